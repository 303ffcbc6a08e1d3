/** The image and its compose file, without building them: linted, parsed, and held against what the server takes. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { validate } from "dockerfile-utils";
import { parse } from "yaml";
import { createProgram } from "../../cli/program.js";
import { addToken } from "../../runtime/server/access/token-desk.js";
import { newAuthority, serverCertificate } from "../contract/certificates.js";
import { open, serve } from "../fixture.js";
import { t } from "../tap.js";

const ROOT = fileURLToPath(new URL("../../../", import.meta.url));
const dockerfile = readFileSync(join(ROOT, ".docker", "Dockerfile"), "utf8");
const [, image = ""] = dockerfile.split(/^FROM .*$/m).slice(1);

/** `AYES_TLS_CERT` for `--tls-cert`. */
const up = createProgram(() => undefined).commands.find((command) => command.name() === "up");
const variables = up?.options.map(({ long }) => `AYES_${long?.slice(2).toUpperCase().replaceAll("-", "_")}`) ?? [];

t.test("the Dockerfile is clean, and the linter would say if it were not", async (t) => {
  t.same(validate(dockerfile), []);
  t.not(validate(dockerfile.replace("STOPSIGNAL SIGTERM", "STOPSIGNAL")).length, 0);
});

t.test("the image runs as nobody special, keeps its data on a volume, and is asked how it is", async (t) => {
  for (const line of [/^USER node$/m, /^VOLUME \/var\/lib\/ayes$/m, /^STOPSIGNAL SIGTERM$/m, /^HEALTHCHECK /m]) {
    t.match(image, line);
  }
  for (const [, path = ""] of dockerfile.matchAll(/^COPY (?!--from|\. )(\S+)/gm))
    t.ok(existsSync(join(ROOT, path)), path);
  for (const [variable] of image.matchAll(/AYES_\w+/g)) t.ok(variables.includes(variable), variable);
});

type Compose = { services: Record<string, { environment: Record<string, string>; volumes: string[]; build: object }> };

t.test("the compose file says nothing that the server does not understand", async (t) => {
  const { services, volumes } = parse(readFileSync(join(ROOT, ".docker", "compose.yaml"), "utf8")) as Compose & {
    volumes: object;
  };
  const { environment = {}, volumes: mounts = [], build } = services.ayes ?? {};
  t.match(build, { context: "..", dockerfile: ".docker/Dockerfile" });
  for (const variable of Object.keys(environment)) t.ok(variables.includes(variable), variable);
  t.ok(mounts.includes("data:/var/lib/ayes") && "data" in volumes);
});

t.test(
  "the health check finds a healthy server under a certificate for a public name, and misses one that is gone",
  async (t) => {
    const folder = t.testdir({});
    const { certificate, key } = await serverCertificate(["db.example"], await newAuthority("us"));
    const tls = { cert: join(folder, "cert.pem"), key: join(folder, "key.pem") };
    writeFileSync(tls.cert, certificate);
    writeFileSync(tls.key, key);
    await using cluster = await open({ temporary: true, replicas: 1 });
    await addToken((await cluster.status()).data, { name: "operator", role: "admin" });
    const serving = await serve(cluster, { port: 0, host: "0.0.0.0", chaos: false, tls });
    const port = String(serving.port);
    const environment = { AYES_PORT: port, AYES_HOST: "0.0.0.0", AYES_TLS_CERT: tls.cert };
    t.equal(await health(environment), 0);
    t.equal(await health({ AYES_PORT: port }), 1, "it serves TLS only");
    await serving.close();
    t.equal(await health(environment), 1);
    const plain = await serve(cluster);
    t.teardown(() => plain.close());
    t.equal(await health({ AYES_PORT: String(plain.port) }), 0);
  },
);

async function health(environment: Record<string, string>): Promise<number | null> {
  const script = join(ROOT, ".docker", "health.mjs");
  const [code] = await once(spawn(process.execPath, [script], { env: environment }), "exit");
  return code;
}
