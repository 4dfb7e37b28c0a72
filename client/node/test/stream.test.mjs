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
