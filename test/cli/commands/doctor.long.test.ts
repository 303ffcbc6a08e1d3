/** What `ayes doctor` finds: each check on something that is really wrong, and nothing where all is well. */

import { spawnSync } from "node:child_process";
import { createPrivateKey, X509Certificate } from "node:crypto";
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { generate } from "selfsigned";
import type { Check, CheckResult, Deployment } from "../../../cli/commands/doctor/check.js";
import { flushes, space } from "../../../cli/commands/doctor/disk.js";
import { lock, rights, stores } from "../../../cli/commands/doctor/folder.js";
import { clock, clockVerdict, memoryVerdict } from "../../../cli/commands/doctor/machine.js";
import { certificate, port, tokens } from "../../../cli/commands/doctor/reach.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { MAIN, runAyes, startAyes } from "../ayes.js";

const folder = temporaryFolder(t);
const data = join(folder, "data");
const well = { owner: undefined, flags: {}, host: "127.0.0.1", port: 0 };
const asRoot = process.getuid?.() === 0 ? {} : { skip: "needs root" };

/** A cluster that was killed, with its lock. */
t.before(async () => {
  const { kill } = await startAyes(folder, ["up", "--data", data, "--replicas", "1", "--port", "0"]);
  await kill();
});

async function look(check: Check, about: Partial<Deployment> = {}): Promise<CheckResult[]> {
  const patient = { ...well, folder: data, ...about };
  return check.look({ ground: patient.folder, ...patient });
}

/** A copy of the data to do harm to. */
function copyFor(t: Test): string {
  const copy = join(temporaryFolder(t), "copy");
  cpSync(data, copy, { recursive: true });
  // `cpSync` does not copy the mode of a folder.
  chmodSync(copy, 0o700);
  return copy;
}

t.test("options that ayes up would refuse", async (t) => {
  await t.rejects(async () => look(stores, { flags: { membership: "up-set" } }), { code: "wrong-cluster" });
  const flags = { membership: "up-set", protocol: "2pc" } as const;
  await t.rejects(async () => look(stores, { folder: join(folder, "new"), flags }), { code: "invalid" });
  t.match(await look(stores, { flags: { record: join(data, "epochs") } }), [{ fix: /--record/ }]);
  await t.rejects(async () => look(port, { flags: { maxStreams: 2 ** 40 } }), { code: "invalid" });
  const missing = { folder: join(folder, "new"), flags: { mustExist: true } };
  await t.rejects(async () => look(stores, missing), { code: "no-cluster" });
  await t.rejects(async () => look(stores, { flags: { register: "etcd://127.0.0.1:1/shop" } }), {
    code: "wrong-cluster",
  });
  await t.rejects(async () => look(stores, { flags: { register: "shop" } }), { code: "invalid" });
  const { out } = await runAyes(folder, ["doctor", data, "--port", "0", "--quiet", "--membership", "up-set"]);
  t.match(out, /^finding\tstores\t/m);
});

t.test("a lock that was left is a finding until the cluster has run again; then there is none at all", async (t) => {
  t.match(await look(lock), [{ says: /was killed/, fix: /start the cluster/ }]);
  const before = await runAyes(folder, ["doctor", data, "--port", "0", "--json"]);
  const findings = before.out
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  t.match(
    findings.filter(({ state }) => state === "finding"),
    [{ check: "lock" }],
  );
  t.equal(before.code, 1);
  t.match(await runAyes(folder, ["--data", data, "-e", "put a 1"]), { code: 0 });
  t.match(await runAyes(folder, ["doctor", data, "--port", "0", "--quiet"]), { code: 0, out: "", err: "" });
});

t.test("rights: others may look in, files of somebody else, a folder that cannot be written", async (t) => {
  const copy = copyFor(t);
  t.match(await look(rights, { folder: copy }), [{ fix: undefined }]);
  chmodSync(copy, 0o755);
  t.match(await look(rights, { folder: copy }), [{ says: /other users have access to .*755/, fix: /chmod -R go-rwx/ }]);
  chmodSync(copy, 0o700);
  if (process.getuid?.() === 0) {
    chownSync(join(copy, "epochs"), 65_534, 65_534);
    t.match(await look(rights, { folder: copy }), [{ says: /1 file has a different owner .*epochs/, fix: /chown -R/ }]);
    chownSync(copy, 0, 65_534);
    chmodSync(copy, 0o770);
    const toService = [{ fix: /^chown -R USER .*chmod -R go-rwx/ }, { fix: /^chown -R USER / }];
    t.match(await look(rights, { folder: copy }), toService, "the advice does not lock out a member of the group");
  } else {
    t.match(await look(rights, { folder: "/ayes", ground: "/" }), [{ says: /do not have write permission for \// }]);
  }
});

t.test("stores: a cut one, one of another version", async (t) => {
  const copy = copyFor(t);
  t.match(await look(stores, { folder: copy }), [{ says: "the storage of all 2 nodes can be opened" }]);
  truncateSync(join(copy, "nodes", "n1", "lmdb", "data.mdb"), 4096);
  t.match(await look(stores, { folder: copy }), [{ says: /^n1: .*truncated/, fix: /ayes repair/ }]);
  const shape = JSON.parse(readFileSync(join(copy, "cluster.json"), "utf8"));
  writeFileSync(join(copy, "cluster.json"), JSON.stringify({ ...shape, format: 99 }));
  const ran = await runAyes(folder, ["doctor", copy, "--port", "0", "--quiet"]);
  t.match(ran, {
    code: 1,
    out: /^finding\tstores\t.*has data format 99, .*\tuse a matching version of Ayes\n$/,
    err: "",
  });
});

t.test("clock: behind the data, never set, jumping", async (t) => {
  t.match(await look(clock), [{ fix: undefined }]);
  const copy = copyFor(t);
  const tomorrow = Date.now() / 1000 + 86_400;
  utimesSync(join(copy, "epochs"), tomorrow, tomorrow);
  t.match(await look(clock, { folder: copy }), [{ says: /written 86\d{3} s in the future/, fix: /NTP/ }]);
  const now = { wall: Date.now(), counted: 5000 };
  t.match(clockVerdict({ wall: 0, counted: 0 }, { wall: 5000, counted: 5000 }, 0), { says: /1970/, fix: /NTP/ });
  t.match(clockVerdict({ wall: now.wall - 65_000, counted: 0 }, now, 0), { says: /jumped by 60000 ms/ });
  t.match(clockVerdict({ wall: now.wall - 5000, counted: 0 }, now, 0), { fix: undefined });
});

t.test("flushes: memory that passes for a disk, a library that leaves them out, and one that is slow", async (t) => {
  if (existsSync("/dev/shm")) {
    t.match(await look(flushes, { folder: "/dev/shm" }), [{ says: /file system is in memory/, fix: /on a disk/ }]);
  }
  for (const [body, found] of [
    ["return 0;", /^finding\tflushes\t.*too fast for a real disk.*ignores flushes/],
    ["usleep(150000); return 0;", /^finding\tflushes\ta flush to disk takes at least 1\d\d\./],
  ] as const) {
    const source = join(folder, "flush.c");
    const library = join(folder, "flush.so");
    writeFileSync(source, `#include <unistd.h>\nint fdatasync(int file) { ${body} }\n`);
    const compiled = spawnSync("cc", ["-shared", "-fPIC", "-o", library, source]);
    if (compiled.status !== 0) return t.comment("no C compiler here");
    const ran = await runAyes(folder, ["doctor", "--port", "0", "--quiet"], { LD_PRELOAD: library });
    t.match(ran, { code: 1, out: found });
  }
});

t.test("a folder of somebody else: what cannot be seen is not said to be missing", asRoot, async (t) => {
  const folder = temporaryFolder(t);
  chmodSync(folder, 0o700);
  const program = `
    const { lock, stores } = await import(${JSON.stringify(new URL("../../../cli/commands/doctor/folder.js", import.meta.url).href)});
    process.setuid(65534);
    for (const { look } of [lock, stores]) console.log((await look({ folder: ${JSON.stringify(folder)} }))[0].says);
  `;
  const { stdout } = spawnSync(process.execPath, ["--input-type=module", "-e", program], { encoding: "utf8" });
  t.match(stdout, /^(not checked: you do not have permission to read the data folder\n){2}$/);
});

t.test("space: a disk that is full; rights: one that is read-only", asRoot, async (t) => {
  const small = join(temporaryFolder(t), "small");
  mkdirSync(small);
  const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=8m", "tmpfs", small]);
  if (mounted.status !== 0) return t.comment("this root may not mount");
  t.teardown(() => spawnSync("umount", [small]));
  t.match(await look(space, { folder: small }), [
    { says: /8\.0 MiB of disk space is free .*less than 1\.0 GiB/, fix: /free some/ },
  ]);
  spawnSync("mount", ["-o", "remount,ro", small]);
  t.match(await look(rights, { folder: small }), [{ says: /you do not have write permission/ }]);
});

t.test("limits of files, threads and address space", async (t) => {
  const limited = 'ulimit -n 256; ulimit -u 200; ulimit -v 40000000; exec "$0" "$@"';
  const words = ["-c", limited, process.execPath, MAIN, "doctor", data, "--port", "0", "--quiet"];
  const { stdout, status } = spawnSync("bash", words, { encoding: "utf8", env: { ...process.env, NODE_OPTIONS: "" } });
  t.equal(status, 1);
  const checks = stdout
    .trim()
    .split("\n")
    .map((line) => line.split("\t").slice(1));
  t.match(checks, [
    ["limits", /256 open files/, /ulimit -n/],
    ["limits", /200 threads/, /ulimit -u/],
    ["limits", /limited to 38 GiB of address space/, /ulimit -v/],
  ]);
});

t.test("a port that is taken", async (t) => {
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
  t.teardown(() => other.close());
  const taken = (other.address() as { port: number }).port;
  t.match(await look(port, { port: taken }), [{ says: /another process/, fix: /--port/ }]);
  t.match(
    await look(port, { port: taken, owner: { pid: 1, isHere: true } }),
    [{ fix: undefined }],
    "it is the cluster's own",
  );
  t.match(await look(port, { host: "203.0.113.7" }), [{ says: /cannot listen/, fix: /--host/ }]);
});

t.test("a certificate that ends soon, has ended, is not there, or has another key", async (t) => {
  const [tlsCert, tlsKey] = [join(folder, "cert.pem"), join(folder, "key.pem")];
  const make = async (days: number) => {
    const notBeforeDate = new Date(Date.now() - 10 * 86_400_000);
    const notAfterDate = new Date(Date.now() + days * 86_400_000);
    const made = await generate([{ name: "commonName", value: "localhost" }], { notBeforeDate, notAfterDate });
    writeFileSync(tlsCert, made.cert);
    return made.private;
  };
  const both = { flags: { tlsCert, tlsKey } };
  writeFileSync(tlsKey, await make(3.5));
  t.match(await look(certificate, both), [{ says: /3 days from now/, fix: /a new certificate/ }]);
  writeFileSync(tlsKey, await make(-2));
  t.match(await look(certificate, both), [{ says: /expired on/ }]);
  const key = await make(100);
  t.match(await look(certificate, both), [{ says: /does not match the certificate/, fix: /--tls-key/ }]);
  for (const type of ["pkcs8", "pkcs1"] as const) {
    writeFileSync(
      tlsKey,
      createPrivateKey(key).export({ type, format: "pem", cipher: "aes-256-cbc", passphrase: "tea" }),
    );
    t.match(await look(certificate, both), [{ says: /has a passphrase/, fix: /openssl pkey/ }]);
  }
  writeFileSync(tlsKey, key);
  t.match(await look(certificate, both), [{ says: /valid until/, fix: undefined }]);
  t.match(await look(certificate, { flags: { tlsCert } }), [{ says: /must be used together/, fix: String }]);
  const pem = readFileSync(tlsCert, "utf8");
  for (const unusable of [`${pem}\n${pem.slice(0, 300)}`, new X509Certificate(pem).raw]) {
    writeFileSync(tlsCert, unusable);
    t.match(await look(certificate, both), [{ says: /in PEM format/, fix: String }]);
  }
  const missing = { flags: { tlsCert: "/nowhere", tlsKey } };
  t.match(await look(certificate, missing), [{ says: /cannot read the TLS certificate.*no such file/, fix: String }]);
});

t.test("tokens: one that ends soon, a file that others may read, and none where others come", async (t) => {
  const copy = copyFor(t);
  t.match(await look(tokens, { folder: copy }), [{ says: /no tokens exist/, fix: undefined }]);
  const exposed = { folder: copy, host: "0.0.0.0", flags: { host: "0.0.0.0" } };
  t.match(await look(tokens, exposed), [{ says: /other computers can reach 0\.0\.0\.0/, fix: /ayes token add/ }]);
  t.match(await look(certificate, exposed), [{ says: /needs a TLS certificate/, fix: /--tls-cert/ }]);
  t.match(await runAyes(folder, ["token", "add", "ann", "--role", "admin", "--data", copy]), { code: 0 });
  t.match(await look(tokens, exposed), [{ says: /all tokens \(1\) are valid/, fix: undefined }]);
  const words = ["token", "add", "bob", "--role", "reader", "--expires", "2d", "--data", copy];
  t.match(await runAyes(folder, words), { code: 0 });
  t.match(await look(tokens, exposed), [{ says: /the token bob .* days from now/, fix: /ayes token add bob/ }]);
  chmodSync(join(copy, "tokens.json"), 0o644);
  const ran = await runAyes(folder, ["doctor", copy, "--port", "0", "--quiet"]);
  t.match(ran, { code: 1, out: /^finding\ttokens\tother users can access .*chmod 600/m });
});

t.test("little memory", async (t) => {
  t.match(memoryVerdict(100 * 1024 ** 2), { says: /100 MiB .*less than the 350 MiB .*512 MiB/, fix: /fewer replicas/ });
  t.equal(memoryVerdict(450 * 1024 ** 2).fix, undefined, "a container with 512 MiB is enough");
});
