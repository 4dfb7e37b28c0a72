import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inspect } from "node:util";
import { Client } from "supercluster";
import { certificate } from "./support/certificates.mjs";
import { fake, refuse } from "./support/fake.mjs";
import { broken, connect, directory, serve } from "./support/fixtures.mjs";
import { until } from "./support/wait.mjs";

test("a write keeps its request ID on every server", async (t) => {
  const servers = [await fake(t), await fake(t), await fake(t), await fake(t)];
  servers[0].intercept = (_, response) => response.destroy();
  servers[1].intercept = (_, response) => response.writeHead(502).end("<html>");
  servers[2].intercept = (_, response) => refuse(response, 429, "busy");
  servers[3].intercept = (_, response) => response.end('{"header": {"revision": "9"}}');
  const client = connect(
    t,
    servers.map(({ url }) => url),
  );
  assert.equal(await client.put("a", 1), 9);
  await client.put("a", 2);
  const ids = servers.flatMap(({ requests }) => requests.map(({ body }) => body.options.request_id));
  assert.deepEqual(
    ids.map((id) => id === ids[0]),
    [true, true, true, true, false],
  );
});

test("a server that hangs leaves time for the next", async (t) => {
  const [hanging, healthy] = [await serve(t, () => {}), await fake(t, { a: 1 })];
  assert.equal((await connect(t, [hanging.url, healthy.url]).watch("a")).get(), 1);
});

test("a write that may have been applied fails with its request ID", async (t) => {
  const server = await fake(t);
  server.intercept = (_, response) =>
    server.requests.length === 1 ? response.destroy() : refuse(response, 403, "denied");
  const client = connect(t, server.url);
  const error = await client.put("a", 1).catch((error) => error);
  assert.deepEqual([error.kind, error.requestId], ["outcome-unknown", server.requests[0].body.options.request_id]);
  await assert.rejects(client.put("a", 1), { kind: "denied", retryable: false });
  assert.equal(server.requests.length, 3);
});

test("a timeout, a signal and close each end a pending call", async (t) => {
  const server = await fake(t);
  server.intercept = () => true;
  const client = connect(t, server.url);
  for (const method of ["get", "watch"]) {
    await assert.rejects(client[method]("a", { timeoutMs: 20 }), { kind: "deadline" });
    await assert.rejects(client[method]("a", { signal: AbortSignal.abort() }), { kind: "canceled" });
    await assert.rejects(client[method]("a", { signal: AbortSignal.timeout(20) }), { kind: "deadline" });
  }
  const pending = [client.get("a"), client.watch("a")].map((call) => assert.rejects(call, { kind: "closed" }));
  await client.close();
  await Promise.all(pending);
  await assert.rejects(client.put("a", 1), { kind: "closed" });
  await assert.rejects(client.flags(), { kind: "closed" });
});

test("canceling one caller does not cancel another that shares its load", async (t) => {
  const client = connect(t, (await fake(t, { a: 1 })).url);
  const controller = new AbortController();
  const [canceled, other] = [client.watch("a", { signal: controller.signal }), client.watch("a")];
  controller.abort();
  await assert.rejects(canceled, { kind: "canceled" });
  assert.equal((await other).get(), 1);
});

test("the token file is read for each request, with or without a BOM and CRLF", async (t) => {
  const server = await fake(t, { a: 1, b: 1 });
  const tokenFile = join(directory(t), "token");
  const client = connect(t, server.url, { tokenFile });
  await assert.rejects(client.watch("a"), { kind: "invalid", message: /cannot read the token file/ });
  writeFileSync(tokenFile, "\ufeffone\r\n");
  await client.watch("a");
  await until(() => server.streams.size === 1);
  writeFileSync(tokenFile, "\ufefftwo\r\n", "utf16le");
  await client.watch("b");
  const sent = server.requests.filter(({ body }) => body.once).map(({ headers }) => headers.authorization);
  assert.deepEqual(sent, ["Bearer one", "Bearer two"]);
});

test("the token follows no redirect and appears in no error", async (t) => {
  const [server, other] = [await fake(t), await fake(t)];
  const client = connect(t, server.url, { token: async () => "hunter2" });
  server.intercept = (_, response) => response.writeHead(307, { location: other.url }).end();
  await assert.rejects(client.get("a"), { kind: "unsupported", hint: /redirects/ });
  assert.equal(other.requests.length, 0);
  server.intercept = ({ headers }, response) =>
    refuse(response, 401, "unauthenticated", `bad ${headers.authorization}`);
  const errors = [
    await client.watch("a").catch((error) => error),
    await connect(t, server.url, { token: () => "hunter2\nx" })
      .get("a")
      .catch((error) => error),
  ];
  assert.deepEqual(
    errors.map(({ kind }) => kind),
    ["unauthenticated", "invalid"],
  );
  assert.doesNotMatch(inspect([errors, connect(t, server.url, { token: "hunter2" })], { depth: 9 }), /hunter2/);
});

test("the expected name of a server can be an IP address", async (t) => {
  const { cert, key } = certificate(t, "IP:192.0.2.1");
  const { url } = await fake(t, { a: 1 }, { cert, key });
  const watch = (serverName) => connect(t, url, { tls: { ca: cert, serverName } }).watch("a");
  assert.equal((await watch("192.0.2.1")).get(), 1);
  await assert.rejects(watch("192.0.2.2"), { kind: "unauthenticated" });
});

test("TLS verifies the server and presents the client certificate", async (t) => {
  const [own, peer] = [certificate(t, "IP:127.0.0.1"), certificate(t, "DNS:client")];
  const server = await fake(t, { a: 1 }, { cert: own.cert, key: own.key, ca: peer.cert, requestCert: true });
  const identity = { certFile: peer.certFile, keyFile: peer.keyFile };
  const tls = { caFile: own.certFile, ...identity };
  for (const wrong of [identity, { ca: peer.cert, ...identity }, { ...tls, serverName: "other" }]) {
    await assert.rejects(connect(t, server.url, { tls: wrong }).watch("a"), {
      kind: "unauthenticated",
      message: /TLS/,
    });
  }
  assert.equal(server.requests.length, 0);
  const down = (await broken(t)).url.replace("http", "https");
  const handle = await connect(t, [down, server.url], { tls }).watch("a");
  server.write({ a: 2 });
  await until(() => handle.get() === 2);

  const client = connect(t, server.url, { tls });
  writeFileSync(own.certFile, "");
  await assert.rejects(client.get("a"), { kind: "invalid", message: /PEM/ });
});

test("settings that cannot be honored are rejected", () => {
  const [plain, secure] = ["http://127.0.0.1:8500", "https://127.0.0.1:8500"];
  for (const [servers, options, message] of [
    [[], {}, /at least one/],
    ["localhost:8500", {}, /http:\/\//],
    ["http://user:hunter2@localhost", {}, /^(?!.*hunter2).*credentials/],
    [[plain, secure], {}, /same scheme/],
    ["http://127.0.0.1.example", { token: "t" }, /without TLS/],
    [plain, { token: "" }, /empty/],
    [plain, { token: "t", tokenFile: "f" }, /not both/],
    [plain, { tls: {} }, /https/],
    [plain, { tennant: "t" }, /unknown option/],
    [secure, { tls: { ca: "ca.pem" } }, /PEM/],
    [secure, { tls: { rejectUnauthorized: false } }, /unknown option/],
  ]) {
    assert.throws(() => new Client(servers, options), { kind: "invalid", message });
  }
});

test("values and names that would be altered are rejected before they are sent", async (t) => {
  const server = await fake(t);
  const client = connect(t, server.url);
  for (const value of [undefined, { n: NaN }, new Map()])
    await assert.rejects(client.put("a", value), { kind: "invalid" });
  for (const name of ["a/../b", "a//b", "/a"]) await assert.rejects(client.delete(name), { kind: "invalid" });
  await assert.rejects(client.put("a", 1, { expectRevision: 0 }), { kind: "invalid" });
  assert.equal(server.requests.length, 0);
});
