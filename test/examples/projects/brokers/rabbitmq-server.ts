/** A RabbitMQ of a test's own, on ports of this machine alone, if this computer has the package. */

import { existsSync } from "node:fs";
import { freePorts } from "../../../contract/ports.js";
import { skipWithout } from "../../../requirements.js";
import { ServerProcess } from "../../../servers/server-process.js";

const PROGRAM = "/usr/lib/rabbitmq/bin/rabbitmq-server";

export const NO_RABBITMQ = skipWithout("RabbitMQ", existsSync(PROGRAM)) !== false;

export class RabbitServer extends ServerProcess {
  /** The register of Erlang's nodes, which would go on for ever if the server started it. */
  readonly #register = new ServerProcess("epmd", "rabbitmq");
  readonly url: string;

  private constructor(readonly port: number) {
    super("rabbitmq", "rabbitmq");
    this.url = `amqp://127.0.0.1:${port}`;
  }

  static async start(): Promise<RabbitServer> {
    const [port = 0, distPort = 0, registerPort = 0] = await freePorts(3);
    const server = new RabbitServer(port);
    const { folder } = server;
    const env = {
      HOME: folder,
      ERL_EPMD_PORT: registerPort,
      ERL_EPMD_ADDRESS: "127.0.0.1",
      RABBITMQ_NODENAME: "ayes@localhost",
      RABBITMQ_NODE_IP_ADDRESS: "127.0.0.1",
      RABBITMQ_NODE_PORT: port,
      RABBITMQ_DIST_PORT: distPort,
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: "-kernel inet_dist_use_interface {127,0,0,1}",
      RABBITMQ_MNESIA_BASE: `${folder}/data`,
      RABBITMQ_LOG_BASE: `${folder}/log`,
      RABBITMQ_ENABLED_PLUGINS_FILE: `${folder}/plugins`,
      RABBITMQ_CONF_ENV_FILE: "/dev/null",
      // Without it a shell stands between the server and the signals that it gets.
      RUNNING_UNDER_SYSTEMD: "1",
    };
    const set = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    await server.#register.startWith({
      program: "epmd",
      words: ["-d", "-port", String(registerPort), "-address", "127.0.0.1"],
      ready: /running/,
      stillThere: /in use/,
    });
    await server.startWith({
      program: "/usr/bin/env",
      // It speaks on its standard output.
      words: [...set, "/bin/sh", "-c", 'exec "$0" >&2', PROGRAM],
      ready: /completed with \d+ plugins/,
      stillThere: /already running/,
    });
    return server;
  }

  override async stop(): Promise<void> {
    await super.stop();
    await this.#register.stop();
  }
}
