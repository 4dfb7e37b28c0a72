// Secrets, on servers whose reveals the test answers. client/scenario uses real ones.
import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";
import { fake, refuse } from "./support/fake.mjs";
import { broken, connect, script } from "./support/fixtures.mjs";
import { until } from "./support/wait.mjs";

const CANARY = "canary-7f3a";

function revealed(version, password, { revision = 1, expires } = {}) {
  return {
    header: { revision: `${revision}` },
    version: { version: `${version}`, expires },
    value: { fields: { password } },
  };
}

function answer(response, body) {
  response.end(typeof body === "string" ? body : JSON.stringify(body));
  return true;
}

/** Opens a handle of the secret `db`. `reveal` waits for the next reveal, and `password` for the next callback. */
async function watch(t, first = revealed(1, "one")) {
  const server = await fake(t);
  server.records.secret = new Map();
  const announce = (version) => server.write({ db: version && { version } }, "secret");
  announce(1);
  const [reveals, passwords] = [[], []];
  server.intercept = ({ method }, response) => method === "GET" && reveals.push(response);
  const reveal = () => until(() => reveals.shift());
  const client = connect(t, server.url);
  const opening = client.watchSecret("db");
  answer(await reveal(), first);
  const handle = await opening;
  handle.onChange((secret) => passwords.push([secret?.field("password")]));
  answer(await reveal(), first); // the fake server starts each stream with the whole state
  const password = async () => (await until(() => passwords.shift()))[0];
  return { server, client, handle, announce, reveal, password, error: () => handle.status().error?.kind };
}

test("fields are exact, and cannot be changed", async (t) => {
  const server = await fake(t);
  const fields = '{"text": "\\ufeffé\\r\\n", "empty": "", "__proto__": "own"}';
  const body = `{"version": {"version": "7"}, "value": {"fields": ${fields}, "binary_fields": {"key": "/wAK"}}}`;
  server.intercept = (_, response) => answer(response, body);
  const client = connect(t, server.url);
  const secret = await client.getSecret("a b/c#?", { version: 7 });
  secret.bytes("key").fill(0);
  secret.fields().key.fill(0);
  const key = Buffer.from([255, 0, 10]);
  assert.deepEqual(secret.fields(), { text: "\ufeffé\r\n", empty: "", ["__proto__"]: "own", key });
  assert.deepEqual(
    [secret.field("empty"), secret.has("toString"), secret.bytes("text").buffer.byteLength],
    ["", false, 7],
  );
  assert.throws(() => secret.field("key"), { kind: "decode" });
  assert.throws(() => secret.bytes("other"), { kind: "not-found", hint: "its fields are __proto__, empty, key, text" });

  await client.getSecret("db", { previous: true });
  const scope = "tenant=default&namespace=default";
  assert.deepEqual(
    server.requests.map(({ url }) => url),
    [`/api/v1/secrets/a%20b/c%23%3F?${scope}&version=7`, `/api/v1/secrets/db?${scope}&previous=true`],
  );
  for (const options of [{ version: 0 }, { version: "1" }, { version: 1, previous: true }, { verison: 1 }]) {
    await assert.rejects(client.getSecret("db", options), { kind: "invalid" });
  }
});

test("nothing prints a value", async (t) => {
  const { server, client, handle, announce, reveal } = await watch(t);
  handle.onChange((secret) => BigInt(secret.field("password")));
  announce(2);
  answer(await reveal(), revealed(2, CANARY));
  assert.match((await until(() => client.errors[0])).message, /SyntaxError/);
  const shown = [handle.get(), structuredClone(handle.get()), { ...handle.get() }, handle, client.errors];
  for (const body of [JSON.stringify(revealed(1, CANARY)).slice(0, -1), revealed(CANARY, [CANARY])]) {
    server.intercept = (_, response) => answer(response, body);
    shown.push(await client.getSecret("db", { timeoutMs: 200 }).then(assert.fail, (error) => error));
  }
  const text = `${handle.get()} ${JSON.stringify(shown)} ${inspect(shown, { showHidden: true, getters: true, depth: 9 })}`;
  assert.ok(text.includes("password") && !text.includes(CANARY), text);
});

test("a slow reveal blocks nothing, and cannot undo a deletion", async (t) => {
  const { server, client, handle, announce, reveal, password, error } = await watch(t);
  announce(2);
  const slow = await reveal();
  announce(undefined);
  assert.deepEqual([await password(), handle.status().exists, error()], [undefined, false, "not-found"]);
  announce(4);
  const other = await client.watch("other", { default: 0 });
  server.write({ other: 1 });
  await until(() => other.get() === 1);
  answer(slow, revealed(2, "two"));
  answer(await reveal(), revealed(4, "four"));
  assert.deepEqual([await password(), handle.status().revision, error()], ["four", 5, undefined]);
});

test("each entry is revealed, and only a difference is published", async (t) => {
  const { server, announce, reveal, password } = await watch(t);
  server.disconnect();
  answer(await reveal(), revealed(1, "recreated", { revision: 9 }));
  assert.equal(await password(), "recreated");
  announce(undefined); // the value is newer than this deletion
  answer(await reveal(), revealed(2, "two"));
  assert.equal(await password(), "two");
});

test("a failed reveal is retried and reported once, while the value stays", async (t) => {
  const { server, client, handle, announce, reveal, password, error } = await watch(t);
  announce(2);
  for (let i = 0; i < 2; i++) refuse(await reveal(), 503, "sealed");
  const [third, failing] = [await reveal(), performance.now()];
  server.write({});
  await until(() => performance.now() > failing + 50);
  assert.ok(performance.now() - failing <= handle.status().ageMs);
  assert.deepEqual([handle.get().version, error()], [1, "sealed"]);
  answer(third, revealed(2, "two"));
  assert.deepEqual([await password(), error(), client.errors.map(({ kind }) => kind)], ["two", undefined, ["sealed"]]);
});

test("the value is dropped while it is denied", async (t) => {
  const { server, handle, reveal, password, error } = await watch(t);
  const denied = { kind: "denied", message: "denied" };
  server.send({ updates: [{ error: denied }], revision: "1", epoch: server.epoch });
  assert.deepEqual([await password(), handle.get(), error()], [undefined, undefined, "denied"]);

  // A resumed stream sends no entry.
  const { intercept } = server;
  const streams = [];
  server.intercept = (call, response) => intercept(call, response) || streams.push(response);
  server.disconnect();
  const stream = await until(() => streams[0]);
  stream.write(`${JSON.stringify({ revision: "1", epoch: server.epoch })}\n`);
  answer(await reveal(), revealed(1, "one"));
  assert.equal(await password(), "one");

  // The end of the stream does not say which permission was lost.
  stream.end(`${JSON.stringify({ error: denied })}\n`);
  refuse(await reveal(), 403, "denied");
  assert.equal(await password(), undefined);
});

test("a version expires without the server", async (t) => {
  const { handle, announce, reveal, password, error } = await watch(t);
  const expires = new Date(Date.now() + 300);
  announce(2);
  answer(await reveal(), revealed(2, "two", { expires }));
  while (await password());
  assert.deepEqual([Date.now() >= expires, handle.get(), error()], [true, undefined, "not-found"]);
});

test("reads check the expiry themselves", async (t) => {
  const { handle } = await watch(t, revealed(1, "one", { expires: "2200-01-01T00:00:00.123456789Z" }));
  const queued = handle.values();
  const { expiresAtMs } = handle.get();
  assert.equal(expiresAtMs, Date.UTC(2200, 0) + 123);
  const clock = t.mock.method(Date, "now", () => expiresAtMs);
  assert.deepEqual([handle.get(), handle.status().exists], [undefined, false]);
  const next = queued.next();
  handle.close();
  assert.equal((await next).done, true);
  clock.mock.restore();
});

test("sealed servers are skipped, and then reported at once", async (t) => {
  const [sealed, recovering, dead] = [await fake(t), await fake(t), await broken(t)];
  sealed.intercept = (_, response) => refuse(response, 503, "sealed");
  recovering.intercept = (_, response) =>
    recovering.requests.length === 1 ? refuse(response, 503, "unavailable") : answer(response, revealed(1, "one"));
  assert.equal((await connect(t, [sealed.url, recovering.url]).getSecret("db")).field("password"), "one");
  sealed.requests.length = 0;
  await assert.rejects(connect(t, [sealed.url, dead.url]).getSecret("db"), { kind: "sealed" });
  assert.equal(sealed.requests.length, 1);
});

test("an expiry and a reveal that hangs do not keep the process alive", async (t) => {
  const server = await fake(t);
  server.records.secret = new Map();
  server.write({ db: { version: 1 } }, "secret");
  let reveals = 0;
  server.intercept = ({ method }, response) =>
    method === "GET" && (++reveals > 1 || answer(response, revealed(1, "one", { expires: "2200-01-01T00:00:00Z" })));
  const source = `import { Client } from "supercluster";
    const handle = await new Client("${server.url}", { timeoutMs: 600_000 }).watchSecret("db");
    process.stdin.resume().on("end", () => console.log(handle.get().version));`;
  const { child, exited } = script(t, source);
  await until(() => reveals > 1);
  child.stdin.end();
  assert.deepEqual(await exited, { code: 0, stdout: "1\n", stderr: "" });
});
