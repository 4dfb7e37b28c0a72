import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { existsSync, readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { fake, refuse } from "./support/fake.mjs";
import { broken, connect, directory, serve } from "./support/fixtures.mjs";
import { until } from "./support/wait.mjs";

const unavailable = (_, response) => refuse(response, 503, "unavailable");
const read = (path) => JSON.parse(readFileSync(path, "utf8").split("\n")[1]);

function encode(targets, tenant = "default") {
  const body = JSON.stringify({ tenant, namespace: "default", targets });
  return `supercluster-cache 1 ${createHash("sha256").update(body).digest("hex")}\n${body}`;
}

function saved(name, value, ageMs = 0) {
  const entries = [{ name, revision: "9", format: "json", value: JSON.stringify(value) }];
  const target = { names: [name], raw: false, kind: "config" };
  return { target, epoch: "e.1", revision: "12", confirmed_unix_ms: Date.now() - ageMs, entries };
}

function file(t, content) {
  const path = join(directory(t), "cache");
  writeFileSync(path, content);
  return path;
}

test("an application starts from the last good values while every server is down", async (t) => {
  const server = await fake(t, { a: 1 });
  const cacheFile = join(directory(t), "new", "cache");
  const decode = (value) => (assert.equal(typeof value, "number"), value);
  const first = connect(t, server.url, { cacheFile });
  const handle = await first.watch("a", { decode });
  await until(() => existsSync(cacheFile) && server.streams.size === 1);
  server.write({ a: 2 });
  server.write({ a: "bad" });
  await until(() => handle.status().error);
  await first.close();
  assert.equal(statSync(cacheFile).mode & 0o777, 0o600);

  const failing = connect(t, server.url, { cacheFile });
  await assert.rejects(failing.watch("a", { decode }), { kind: "decode" });
  await failing.close();

  server.intercept = unavailable;
  const second = await connect(t, server.url, { cacheFile }).watch("a", { decode });
  assert.deepEqual([second.get(), second.status().fromCache, second.status().connected], [2, true, false]);
  server.write({ a: 4 });
  server.intercept = () => false;
  await until(() => second.get() === 4 && !second.status().fromCache);
  assert.deepEqual(server.requests.at(-1).body.targets, [{ kind: "config", names: ["a"] }]);
});

test("the file is used if the server hangs, but not if it rejects the client", async (t) => {
  const cacheFile = file(t, encode([saved("a", 1, 3600_000)]));
  const hanging = connect(t, (await serve(t, () => {})).url, { cacheFile });
  const handle = await hanging.watch("a", { timeoutMs: 50 });
  assert.ok(handle.get() === 1 && handle.status().ageMs >= 3600_000);
  await assert.rejects(hanging.watch("b", { timeoutMs: 50 }), { kind: "deadline" });

  const server = await fake(t);
  server.reject = () => ({ kind: "denied", message: "no" });
  await assert.rejects(connect(t, server.url, { cacheFile }).watch("a"), { kind: "denied" });
  server.intercept = (_, response) => refuse(response, 401, "unauthenticated");
  await assert.rejects(connect(t, server.url, { cacheFile }).watch("a"), { kind: "unauthenticated" });
});

test("a server that is behind the file does not bring back an older value", async (t) => {
  const server = await fake(t, { a: "old" });
  for (const recovery of [{ epoch: "e.2" }, { ageMs: 0 }]) {
    Object.assign(server, { epoch: "e.1", ageMs: 6000 });
    const handle = await connect(t, server.url, { cacheFile: file(t, encode([saved("a", "new")])) }).watch("a");
    await until(() => /^http.* behind/.test(handle.status().error.message));
    assert.equal(handle.get(), "new");
    Object.assign(server, recovery);
    await until(() => handle.get() === "old");
  }
});

test("an entry without a JSON form does not look missing", async (t) => {
  const [server, cacheFile] = [await fake(t), join(directory(t), "cache")];
  const first = connect(t, server.url, { cacheFile });
  const handle = await first.watch("a", { default: 1 });
  server.write({ a: { $entry: { error: "it contains NaN" } } });
  await until(() => handle.status().error);
  await first.close();
  server.intercept = unavailable;
  await assert.rejects(connect(t, server.url, { cacheFile }).watch("a", { default: 1 }), { kind: "decode" });
});

test("a corrupt or foreign file is reported, ignored and replaced", async (t) => {
  const [server, down] = [await fake(t, { a: 2 }), await broken(t)];
  const good = encode([saved("a", 1)]);
  const contents = ["", "\0\xff", good.slice(0, -9), good.replace('"1"', '"7"'), encode([null])];
  for (const content of contents) {
    const cacheFile = file(t, content);
    await assert.rejects(connect(t, down.url, { cacheFile }).watch("a", { timeoutMs: 20 }));
    const client = connect(t, server.url, { cacheFile });
    await client.watch("a");
    await client.close();
    assert.deepEqual(
      client.errors.map(({ kind }) => kind),
      ["cache"],
    );
    assert.equal(read(cacheFile).targets[0].entries[0].value, "2");
  }
});

test("targets that were not requested are kept for 30 days", async (t) => {
  const cacheFile = file(t, encode([saved("recent", 1, 29 * 86400_000), saved("old", 1, 31 * 86400_000)]));
  const client = connect(t, (await fake(t, { a: 1 })).url, { cacheFile });
  await client.watch("a");
  await client.close();
  assert.deepEqual(
    read(cacheFile).targets.map(({ target }) => target.names[0]),
    ["recent", "a"],
  );
});

test("clients that share a file leave it valid", async (t) => {
  const server = await fake(t, { a: "x".repeat(100_000) });
  const cacheFile = join(directory(t), "cache");
  const clients = Array.from({ length: 8 }, () => connect(t, server.url, { cacheFile }));
  await Promise.all(clients.map((client) => client.watch("a")));
  await Promise.all(clients.map((client) => client.close()));
  assert.deepEqual([clients.flatMap(({ errors }) => errors), readdirSync(dirname(cacheFile))], [[], ["cache"]]);
  assert.equal((await connect(t, (await broken(t)).url, { cacheFile }).watch("a")).get().length, 100_000);
});

test("a file that cannot be written is reported, and handles still work", async (t) => {
  const client = connect(t, (await fake(t, { a: 1 })).url, { cacheFile: join(file(t, ""), "cache") });
  assert.equal((await client.watch("a")).get(), 1);
  await until(() => client.errors.some(({ kind, message }) => kind === "cache" && /cannot write/.test(message)));
});

test("a file of another tenant is reported and left alone", async (t) => {
  const content = encode([saved("a", 1)], "other");
  const cacheFile = file(t, content);
  const client = connect(t, (await fake(t, { a: 2 })).url, { cacheFile });
  assert.equal((await client.watch("a")).get(), 2);
  await client.close();
  assert.deepEqual([client.errors[0].kind, readFileSync(cacheFile, "utf8")], ["cache", content]);
  const offline = connect(t, (await broken(t)).url, { cacheFile });
  await assert.rejects(offline.watch("a", { timeoutMs: 50 }), { kind: /unavailable|deadline/ });
});

test("every server is asked before the file is used", async (t) => {
  const cacheFile = file(t, encode([saved("a", "old")]));
  const servers = [(await serve(t, () => {})).url, (await fake(t, { a: "new" })).url];
  assert.equal((await connect(t, servers, { cacheFile }).watch("a")).get(), "new");
});

test("only the first handle waits for silent servers", async (t) => {
  const names = ["a", "b", "c"];
  const server = await fake(t, { d: "new" });
  server.intercept = () => true;
  const client = connect(t, server.url, {
    cacheFile: file(t, encode([...names, "d"].map((name) => saved(name, "old")))),
  });
  for (const name of names) assert.equal((await client.watch(name)).get(), "old");
  assert.equal(server.requests.filter(({ body }) => body.once).length, 1);
  server.intercept = () => false;
  server.server.closeAllConnections();
  const first = await client.watch("a");
  await until(() => first.status().connected);
  assert.equal((await client.watch("d")).get(), "new");
});
