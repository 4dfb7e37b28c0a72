import assert from "node:assert/strict";
import { test } from "node:test";
import { fake } from "./support/fake.mjs";
import { connect } from "./support/fixtures.mjs";
import { until } from "./support/wait.mjs";

const stored = (value, format = "json") => ({ $entry: { value, format } });
const kinds = (client) => client.errors.map((error) => error.kind);

function integer(value) {
  if (!Number.isInteger(value)) throw new TypeError("expected an integer");
  return value;
}

async function setup(t, entries) {
  const server = await fake(t, entries);
  return { server, client: connect(t, server.url), streaming: () => until(() => server.streams.size > 0) };
}

test("a missing entry fails, unless there is a default", async (t) => {
  const { server, client } = await setup(t);
  await assert.rejects(client.watch("a"), { name: "SuperClusterError", kind: "not-found", message: /"a"/ });
  const fallback = { list: [1] };
  const handle = await client.watch("a", { default: fallback });
  assert.deepEqual([handle.get(), handle.status().exists, handle.status().error], [fallback, false, undefined]);
  assert.ok(Object.isFrozen(handle.get().list) && !Object.isFrozen(fallback.list));
  assert.equal((await client.watch("a", { default: null })).get(), null);
  server.write({ a: 5 });
  await until(() => handle.get() === 5);
  server.write({ a: undefined });
  await until(() => handle.get().list);
});

test("a deleted entry keeps its last value and is reported", async (t) => {
  const { server, client } = await setup(t, { a: 1 });
  const handle = await client.watch("a");
  server.write({ a: undefined });
  await until(() => client.errors.length > 0);
  assert.deepEqual([handle.get(), handle.status().exists, handle.status().error.kind], [1, false, "not-found"]);
  server.write({ a: 1 });
  await until(() => handle.status().exists && !handle.status().error);
});

test("a wrong type fails at the start, and later leaves the previous value", async (t) => {
  const { server, client, streaming } = await setup(t, { a: 1, b: "x" });
  await assert.rejects(client.watch("b", { decode: integer }), { kind: "decode", message: /"b": expected an integer/ });
  await assert.rejects(client.watch("a", { decode: () => Promise.reject(new Error()) }), { message: /promise/ });
  const [typed, any] = await Promise.all([client.watch("a", { decode: integer }), client.watch("a")]);
  await streaming();
  server.write({ a: "two" });
  server.write({ a: "three" });
  await until(() => any.get() === "three");
  assert.deepEqual([typed.get(), typed.status().revision, typed.status().error.kind], [1, 1, "decode"]);
  assert.deepEqual(kinds(client), ["decode"]);
  server.write({ a: 4 });
  await until(() => typed.get() === 4 && !typed.status().error);
});

test("text is a string, unless the caller asks for another type", async (t) => {
  const { client } = await setup(t, { n: stored("5\r\n", "text"), secret: stored("hunter2", "text") });
  assert.equal((await client.watch("n")).get(), "5\r\n");
  assert.equal((await client.watch("n", { decode: integer })).get(), 5);
  assert.equal((await client.watch("n", { default: 0 })).get(), 5);
  const error = await client.watch("secret", { default: 0 }).catch((error) => error);
  assert.equal(error.kind, "decode");
  assert.doesNotMatch(error.message + error.cause.message, /hunter2/);
});

test("an integer beyond 2^53 is rejected, unless the caller chooses a representation", async (t) => {
  const { client } = await setup(t, { id: stored('{"id": 9007199254740993, "s": "9007199254740993", "n": 1}') });
  await assert.rejects(client.watch("id"), { kind: "decode", message: /largeIntegers/ });
  const exact = await client.watch("id", { largeIntegers: "bigint" });
  assert.deepEqual(exact.get(), { id: 9007199254740993n, s: "9007199254740993", n: 1 });
  assert.equal((await client.watch("id", { largeIntegers: "round" })).get().id, 2 ** 53);
});

test("a prefix changes once per revision, and leaves out what it cannot decode", async (t) => {
  const { server, client, streaming } = await setup(t, { "p/a": 1, "p/b": 1, "p/bad": "x", q: 1 });
  const handle = await client.watchPrefix("p/", { decode: integer });
  const first = handle.get();
  assert.throws(() => first.set("p/c", 1), TypeError);
  assert.equal(handle.status().error.kind, "decode");
  const seen = [];
  handle.onChange((map) => seen.push(Object.fromEntries(map)));
  await streaming();
  server.write({ "p/a": 2, "p/b": 2 });
  server.write({ "p/a": 2, "p/b": "x" });
  server.write({ "p/a": undefined, "p/bad": 3 });
  await until(() => seen.length === 2);
  assert.deepEqual(seen, [
    { "p/a": 2, "p/b": 2 },
    { "p/b": 2, "p/bad": 3 },
  ]);
  assert.deepEqual(Object.fromEntries(first), { "p/a": 1, "p/b": 1 });
  assert.deepEqual(kinds(client), ["decode", "decode"]);
});

test("layers are merged, and name the origin of each value", async (t) => {
  const { server, client } = await setup(t, {
    shared: { db: { host: "s", pool: 2 }, list: [1, 2], gone: 1 },
    service: { db: { pool: 3, extra: { none: null } }, list: [3], gone: null },
  });
  const defaults = { db: { host: "d", port: 1 } };
  const handle = await client.watchLayers({ defaults, shared: "shared", service: "service", region: "region" });
  assert.deepEqual(handle.get(), { db: { host: "s", port: 1, pool: 3, extra: {} }, list: [3], gone: 1 });
  const origins = () =>
    [["db", "port"], ["db", "host"], ["db", "pool"], ["gone"], ["toString"]].map((p) => handle.origin(...p));
  assert.deepEqual(origins(), ["defaults", "shared", "service", "shared", undefined]);
  const before = handle.get();
  server.write({ region: { db: { host: "s" } } });
  await until(() => handle.origin("db", "host") === "region");
  server.write({ region: [1] });
  await until(() => handle.status().error?.kind === "decode");
  assert.equal(handle.get(), before);
  assert.deepEqual((await client.watchLayers({ defaults })).get(), defaults);
});

test("__proto__ in a layer or a name is an ordinary key", async (t) => {
  const attack = stored('{"__proto__": {"admin": true}, "constructor": {"prototype": {"admin": true}}}');
  const { client } = await setup(t, { a: attack, b: attack, ["__proto__"]: { admin: true } });
  const handle = await client.watchLayers({ defaults: {}, shared: "a", service: "b" });
  assert.deepEqual([handle.get().admin, {}.admin], [undefined, undefined]);
  assert.equal(handle.origin("__proto__", "admin"), "service");
  assert.deepEqual((await client.watchPrefix("__")).get().get("__proto__"), { admin: true });
});

test("a callback that blocks delays only itself, and receives the last value", async (t) => {
  const { server, client, streaming } = await setup(t, { a: 0 });
  const handle = await client.watch("a");
  let release;
  const gate = new Promise((resolve) => (release = resolve));
  const [slow, fast] = [[], []];
  handle.onChange((value) => (slow.push(value), gate));
  handle.onChange((value) => fast.push(value));
  await streaming();
  const all = Array.from({ length: 1500 }, (_, i) => i + 1);
  for (const a of all) server.write({ a });
  await until(() => fast.at(-1) === 1500);
  assert.deepEqual([fast, slow, handle.get()], [all, [1], 1500]);
  release();
  await until(() => slow.at(-1) === 1500);
  assert.deepEqual(slow, [1, ...all.slice(-1024)]);
});

test("a callback that throws or rejects is reported once and stays registered", async (t) => {
  const { server, client, streaming } = await setup(t, { a: 0 });
  const handle = await client.watch("a");
  let calls = 0;
  handle.onChange(() => (calls++, assert.fail("sync")));
  handle.onChange(() => (calls++, Promise.reject(Object.create(null))));
  handle.onChange(() => assert.fail("removed"))();
  await streaming();
  for (const a of [1, 1, 2]) server.write({ a });
  await until(() => calls === 4);
  assert.deepEqual(kinds(client), ["callback", "callback"]);
});

test("iteration yields the current value and each change, until the handle closes", async (t) => {
  const { server, client, streaming } = await setup(t, { a: 0 });
  const handle = await client.watch("a");
  await streaming();
  const seen = [];
  for await (const value of handle) {
    if (seen.push(value) === 3) handle.close();
    else server.write({ a: value + 1 });
  }
  assert.deepEqual(seen, [0, 1, 2]);
  assert.deepEqual([handle.get(), handle.status().connected, handle.status().error.kind], [2, false, "closed"]);
  assert.throws(() => handle.onChange(() => {}), { kind: "closed" });
  await until(() => server.streams.size === 0);
});

test("concurrent handles share loads, and use a second stream beyond 10,000 targets", async (t) => {
  const names = Array.from({ length: 10_001 }, (_, i) => `n/${i}`);
  const { server, client } = await setup(t, Object.fromEntries(names.map((name, i) => [name, i])));
  const { signal } = new AbortController();
  const handles = await Promise.all([...names, "n/0"].map((name) => client.watch(name, { signal })));
  assert.equal(handles[9999].get(), 9999);
  assert.equal(server.requests.filter((request) => request.body.once).length, 2);
  server.write({ "n/0": -1, "n/10000": -1 });
  await until(() => [0, 10_000, 10_001].every((i) => handles[i].get() === -1));
  assert.ok(server.requests.every((request) => request.body.targets.length <= 10_000));
});

test("bad arguments fail only their own call", async (t) => {
  const { client } = await setup(t, { a: 1 });
  const good = client.watch("a");
  for (const args of [
    [""],
    [5],
    ["x".repeat(513)],
    ["\ud800"],
    ["a", { defualt: 1 }],
    ["a", { timeoutMs: NaN }],
    ["a", { signal: 1 }],
  ]) {
    await assert.rejects(client.watch(...args), { kind: "invalid" });
  }
  assert.equal((await good).get(), 1);
});
