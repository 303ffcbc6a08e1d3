/**
 * With `--late-commits`, the runner preloads this file into each test, and from there into every thread and process. A replica then
 * receives a decision only with the next message of its sender, or after a delay. The protocol allows that, because each link keeps
 * its order.
 */

const { ChildProcess } = require("node:child_process");
const Module = require("node:module");
const { join } = require("node:path");
const threads = require("node:worker_threads");

/** After 500 ms, the replica would ask for the outcome. */
const DELAY_MS = 300;
const BUNDLES = join(__dirname, "..", "..", "dist", "bundled");
const SELF = JSON.stringify(__filename);

exports.delayDecisions = (arrivals, { self, replicas }, gate) => {
  if (!replicas.includes(self)) return arrivals;
  const held = new Map();
  const release = (source) => {
    const envelope = held.get(source);
    if (held.delete(source)) arrivals.receive(envelope);
  };
  return {
    receive(envelope) {
      const { source, bodies } = envelope;
      release(source);
      // While a person steps, that person decides when a message arrives.
      if (gate.closed || bodies.length === 0 || bodies.some(({ kind }) => kind !== "decide")) return arrivals.receive(envelope);
      held.set(source, envelope);
      setTimeout(() => held.get(source) === envelope && release(source), DELAY_MS);
    },
    // The last messages of a node come before the report of its end, including those that are read in this turn of the event loop.
    peer(node, ...rest) {
      setImmediate(release, node);
      return arrivals.peer(node, ...rest);
    },
  };
};

const load = Module._extensions[".js"];
Module._extensions[".js"] = (module, filename) => {
  const compile = module._compile.bind(module);
  const delayed = (arrivals) => `require(${SELF}).delayDecisions(${arrivals}, spec, this.#gate)`;
  if (filename.startsWith(BUNDLES))
    module._compile = (code, ...rest) => compile(code.replace("new Arrivals(this.#loop)", delayed), ...rest);
  load(module, filename);
};

// The product and the tests start threads and processes without their own flags, so each gets the preload here.
threads.Worker = class Worker extends threads.Worker {
  constructor(program, options) {
    super(program, options?.execArgv ? { ...options, execArgv: [`--require=${__filename}`, ...options.execArgv] } : options);
  }
};
const { spawn } = ChildProcess.prototype;
ChildProcess.prototype.spawn = function (options) {
  const given = options.envPairs.find((pair) => pair.startsWith("NODE_OPTIONS=")) ?? "NODE_OPTIONS=";
  const others = options.envPairs.filter((pair) => pair !== given);
  return spawn.call(this, { ...options, envPairs: [...others, `${given} --require=${SELF}`] });
};
Module.syncBuiltinESMExports();
