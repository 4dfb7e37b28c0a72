import assert from "node:assert/strict";
import { test } from "node:test";
import { fake, refuse } from "./support/fake.mjs";
import { connect } from "./support/fixtures.mjs";
import { until } from "./support/wait.mjs";

const streamRequests = (server) => server.requests.filter(({ body }) => body.targets && !body.once);
const update = (name, value, revision) => ({ revision, entries: [{ name, revision, format: "json", value }] });

/** Returns a function that fires the newest timer with a delay in the range. */
function controlTimers(t) {
  const { mock } = t.mock.method(globalThis, "setTimeout");
  return (min, max) => mock.calls.findLast(({ arguments: [, ms] }) => ms >= min && ms <= max).arguments[0]();
}

async function pair(t) {
  const [a, b] = [await fake(t, { k: "a" }), await fake(t, { k: "a" })];
  const client = connect(t, [a.url, b.url]);
  const handle = await client.watch("k");
  a.write({ k: "streaming" });
  await until(() => handle.get() === "streaming");
  b.write({ k: "b" });
  return { a, b, client, handle };
}

test("a stream that ends resumes on the next server from the last heartbeat", async (t) => {
  const { a, b, handle } = await pair(t);
  a.send({ revision: "7", epoch: "e.1" });
  for (const { response } of a.streams) response.end();
  await until(() => handle.get() === "b");
  assert.deepEqual(streamRequests(b)[0].body.targets, [{ kind: "config", names: ["k"], epoch: "e.1", revision: "7" }]);
});

test("a target that has seen no change resumes from its first load", async (t) => {
  const server = await fake(t, { k: 1 });
  await connect(t, server.url).watch("k");
  assert.equal((await until(() => streamRequests(server)[0])).body.targets[0].revision, "1");
});

test("the client leaves a server that is silent", async (t) => {
  const fire = controlTimers(t);
  const { client, handle } = await pair(t);
  fire(12_000, 12_000);
  await until(() => handle.get() === "b");
  assert.match(client.errors[0].message, /is not responding/);
});

test("the client leaves a stale server only if there is another", async (t) => {
  const { a, handle } = await pair(t);
  a.send({ age_ms: "6000" });
  await until(() => handle.get() === "b");

  a.ageMs = 60_000;
  const alone = await connect(t, a.url).watch("k");
  a.write({ k: "stale" });
  await until(() => alone.get() === "stale");
  assert.ok(alone.status().connected && alone.status().ageMs >= 60_000);
});

test("an incomplete or malformed message changes nothing", async (t) => {
  const { a, b, handle } = await pair(t);
  const seen = [];
  handle.onChange((value) => seen.push(value));
  a.send({ updates: [update("k", '"partial"', "9")], more: true });
  a.send("<html>\n");
  await until(() => seen.length > 0);
  assert.deepEqual([seen, streamRequests(b)[0].body.targets[0].revision], [["b"], "2"]);
});

test("an outage keeps the value, backs off, is reported once and causes no callback", async (t) => {
  const server = await fake(t, { k: 1 });
  const client = connect(t, server.url);
  const handle = await client.watch("k");
  const [seen, connections] = [[], []];
  handle.onChange((value) => seen.push(value));
  handle.onConnectionChange(({ connected }) => connections.push(connected));
  t.mock.method(Math, "random", () => 0.5);
  const times = [];
  server.intercept = (_, response) => times.push(performance.now()) && refuse(response, 401, "unauthenticated");
  await until(() => times.length >= 4);
  const { connected, error, ageMs } = handle.status();
  assert.deepEqual([handle.get(), connected, error.kind, client.errors.length], [1, false, "unauthenticated", 1]);
  assert.ok(times[3] - times[0] >= 300 && ageMs >= 300);
  server.intercept = () => false;
  await until(() => handle.status().connected);
  server.write({ k: 2 });
  await until(() => seen.length > 0);
  assert.deepEqual([seen, connections], [[2], [false, true]]);
});

test("an outage that follows a short recovery is reported again", async (t) => {
  const server = await fake(t, { k: 0 });
  const client = connect(t, server.url);
  const handle = await client.watch("k");
  for (const outage of [1, 2]) {
    server.intercept = () => false;
    server.write({ k: outage });
    await until(() => handle.get() === outage && handle.status().connected);
    server.intercept = (_, response) => refuse(response, 503, "unavailable");
    server.disconnect();
    await until(() => !handle.status().connected);
    assert.equal(client.errors.length, outage);
  }
});

test("a new epoch replaces the entries, even with older ones", async (t) => {
  const server = await fake(t, { "p/a": 1 });
  server.write({ "p/b": 2 });
  const handle = await connect(t, server.url).watchPrefix("p/");
  server.disconnect();
  server.records.config.delete("p/b");
  Object.assign(server, { revision: 1, epoch: "e.2" });
  await until(() => handle.get().size === 1);
  server.disconnect();
  await until(() => streamRequests(server).at(-1).body.targets[0].epoch === "e.2");
  assert.equal(streamRequests(server).at(-1).body.targets[0].revision, "1");
});

test("a rejected target keeps its position, does not affect the others and is tried again", async (t) => {
  const fire = controlTimers(t);
  const server = await fake(t, { open: 1, secret: 1 });
  const client = connect(t, server.url);
  const [open, secret] = await Promise.all([client.watch("open"), client.watch("secret")]);
  server.reject = ({ names }) => (names[0] === "secret" ? { kind: "denied", message: "no" } : undefined);
  await until(() => secret.status().error?.kind === "denied");
  server.write({ open: 2, secret: 2 });
  await until(() => open.get() === 2);
  assert.deepEqual([secret.get(), secret.status().connected], [1, false]);
  server.reject = () => undefined;
  fire(9000, 10_001);
  await until(() => secret.get() === 2 && !secret.status().error);
  assert.deepEqual(
    streamRequests(server)
      .at(-1)
      .body.targets.map(({ revision }) => revision),
    ["2", "1"],
  );
});

test("changes keep arriving while handles are added without a pause", async (t) => {
  const server = await fake(t, { k: 1 });
  const client = connect(t, server.url);
  const handle = await client.watch("k");
  server.write({ k: 2 });
  for (let i = 0; i < 50 || handle.get() !== 2; i++) await client.watch(`n/${i}`, { default: 0 });
  await until(() => server.streams.size === 1);
  assert.deepEqual([handle.status().connected, client.errors], [true, []]);
});

test("a replay is not interrupted by new targets, and does not refresh the age", async (t) => {
  const server = await fake(t, { k: 1 });
  server.ageMs = 600_000;
  const streams = [];
  server.intercept = ({ body }, response) => !body.once && streams.push(response);
  const client = connect(t, server.url);
  const handle = await client.watch("k");
  await until(() => streams.length === 1);
  const send = (line) => streams[0].write(`${JSON.stringify({ epoch: "e.1", ...line })}\n`);
  for (let n = 2; n < 20; n++) {
    send({ updates: [update("k", String(n), String(n))], revision: String(n), behind: true });
    await until(() => handle.get() === n);
    await client.watch(`other/${n}`, { default: 0 });
    assert.ok(handle.status().ageMs >= 600_000);
  }
  assert.equal(streams.length, 1);
  send({ revision: "20" });
  await until(() => streams.length === 2);
  assert.ok(handle.status().ageMs < 600_000);
});

test("the first load prefers a server that is up to date", async (t) => {
  const serve = async (k, ageMs) => {
    const intercept = ({ body }) => !body.once; // streams deliver nothing
    return Object.assign(await fake(t, { k }), { ageMs, intercept });
  };
  const [fresh, old, older, other] = [await serve(3, 0), await serve(2, 6000), await serve(1, 9000), await fake(t)];
  const load = async (...servers) => {
    const urls = servers.map(({ url }) => url);
    return (await connect(t, urls).watch("k")).get();
  };
  other.intercept = (_, response) => refuse(response, 503, "unavailable");
  assert.equal(await load(old, other, fresh), 3);
  assert.equal(await load(old, older, other), 2);
  assert.equal(await load(older, old), 2);
  other.intercept = (_, response) => refuse(response, 403, "denied");
  await assert.rejects(load(old, other), { kind: "denied" });
});

test("targets that overlap too much are spread over several requests", async (t) => {
  const server = await fake(t);
  const client = connect(t, server.url);
  await Promise.all([
    ...Array.from({ length: 17 }, (_, i) => client.watchPrefix("p".repeat(20 - i))),
    ...Array.from({ length: 257 }, (_, i) => client.watchLayers({ shared: "shared", service: `s${i}` })),
  ]);
  await until(() => [...server.streams].flatMap(({ targets }) => targets).length === 17 + 257);
  for (const { body } of server.requests) {
    const prefixes = body.targets.filter(({ prefix }) => prefix).length;
    assert.ok(prefixes <= 16 && body.targets.length - prefixes <= 256);
  }
});

test("the age includes that of the source", async (t) => {
  const { a, handle } = await pair(t);
  const seen = [];
  handle.onChange((value) => seen.push(value));
  const old = () => handle.status().ageMs >= 3_600_000;
  for (const age of [3_600_000, 0, 3_600_000]) {
    a.send({ updates: [{ revision: "2", source_age_ms: String(age) }], revision: "2", epoch: "e.1" });
    await until(() => old() === age > 0);
  }
  a.write({ k: "later" });
  await until(() => seen.length > 0);
  assert.deepEqual([seen, old(), handle.status().connected, a.streams.size], [["later"], true, true, 1]);
  a.disconnect();
  await until(() => !old());
});
