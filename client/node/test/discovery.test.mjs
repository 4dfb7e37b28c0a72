import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { brotliCompressSync, deflateRawSync, deflateSync, gzipSync } from "node:zlib";
import { certificate } from "./support/certificates.mjs";
import { fake } from "./support/fake.mjs";
import { connect, defer, serve } from "./support/fixtures.mjs";
import { seeded } from "./support/random.mjs";
import { until } from "./support/wait.mjs";

const endpoint = ({ port }, priority = 0, share = 1) => ({ address: "127.0.0.1", port, priority, share });
const echo = (name) => async (request, response) =>
  response.end(`${name} ${request.method} ${request.headers.host}${request.url} ${await text(request)}`.trim());

async function setup(t, ...endpoints) {
  const server = await fake(t);
  const publish = (...endpoints) => server.write({ web: { protocol: "http", endpoints } }, "service");
  publish(...endpoints);
  return { server, publish, client: connect(t, server.url) };
}

async function get(module, url, agent) {
  const [response] = await once(module.get(url, { agent }), "response");
  return text(response);
}

/** Returns a port that refuses connections. A client socket holds it, so that no other test can listen on it. */
async function refusing(t) {
  const request = http.get((await serve(t, () => {})).url, { agent: false }).on("error", () => {});
  const [socket] = await once(request, "socket");
  await once(socket, "connect");
  return { port: socket.localPort };
}

test("a pick follows the shares of the lowest priority, and a lookup reads memory", async (t) => {
  const ipv6 = { ...endpoint({ port: 2 }, 0, 0.25), address: "::1" };
  const { server, client } = await setup(t, endpoint({ port: 1 }, 0, 0.75), ipv6, endpoint({ port: 3 }, 1));
  assert.equal(await client.lookup("web"), await client.lookup("web"));
  const web = await client.watchService("web");
  assert.equal(server.requests.filter(({ body }) => body.once).length, 1);
  const random = seeded(1);
  t.mock.method(Math, "random", () => random(1e6) / 1e6);
  const counts = {};
  for (let i = 0, host; i < 2000; i++) counts[(host = web.pick().host)] = (counts[host] ?? 0) + 1;
  assert.deepEqual(Object.keys(counts).sort(), ["127.0.0.1:1", "[::1]:2"]);
  assert.ok(Math.abs(counts["[::1]:2"] - 500) < 75);
  await assert.rejects(client.pick("absent"), { kind: "unavailable", message: /no endpoints/ });
});

test("fetch and the agent try the next endpoint if one refuses the connection", async (t) => {
  const [down, near, far] = [await refusing(t), await serve(t, echo("near")), await serve(t, echo("far"))];
  const { client, publish } = await setup(t, endpoint(down), endpoint(near, 1), endpoint(far, 2));
  const send = async (init) => (await client.fetch("http://web/a?b", init)).text();
  assert.equal(await send({ method: "DELETE", body: "é" }), "near DELETE web/a?b é");
  assert.equal(
    await send({ method: "PUT", body: Readable.from([Buffer.from("s")]), duplex: "half" }),
    "near PUT web/a?b s",
  );
  assert.equal(await get(http, "http://web/a", client.httpAgent()), "near GET web/a");
  await assert.rejects(client.fetch("http://web:81/"), { kind: "invalid" });
  await assert.rejects(get(http, "http://web:81/", client.httpAgent()), { kind: "invalid" });
  publish(endpoint(down));
  await until(async () => (await client.lookup("web")).endpoints.length === 1);
  await assert.rejects(send(), { kind: "unavailable", message: /ECONNREFUSED/ });
  await assert.rejects(get(http, "http://web/", client.httpAgent()), { kind: "unavailable" });
});

test("a request that may have been sent is not repeated", async (t) => {
  let requests = 0;
  const backend = await serve(t, (_, response) => (requests++, response.destroy()));
  const { client } = await setup(t, endpoint(backend), endpoint(backend, 1));
  await assert.rejects(client.fetch("http://web/", { method: "POST", body: "x" }), { kind: "outcome-unknown" });
  assert.equal(requests, 1);
});

test("an agent does not reuse a connection to an endpoint that has left", async (t) => {
  const [a, b] = [await serve(t, echo("a")), await serve(t, echo("b"))];
  const { client, publish } = await setup(t, endpoint(a));
  const agent = client.httpAgent({ agent: { keepAlive: true } });
  defer(t, () => agent.destroy());
  let connections = 0;
  a.server.on("connection", () => connections++);
  for (let i = 0; i < 2; i++) assert.equal(await get(http, "http://web/", agent), "a GET web/");
  assert.equal(connections, 1);
  publish(endpoint(b));
  await until(async () => (await client.pick("web")).port === b.port);
  assert.equal(await get(http, "http://web/", agent), "b GET web/");
});

test("the name of the service is the TLS server name", async (t) => {
  const [right, wrong] = [certificate(t, "DNS:web"), certificate(t, "IP:127.0.0.1")];
  const [impostor, backend] = [await serve(t, echo("impostor"), wrong), await serve(t, echo("tls"), right)];
  const { client } = await setup(t, endpoint(impostor), endpoint(backend, 1));
  const ca = `${right.cert}${wrong.cert}`;
  assert.equal(await (await client.createFetch({ tls: { ca } })("https://web/")).text(), "tls GET web/");
  assert.equal(await get(https, "https://web/", client.httpsAgent({ agent: { ca } })), "tls GET web/");
  await assert.rejects(client.fetch("https://web/"), { kind: "unavailable", message: /certificate/ });
});

test("fetch follows redirects within the service, decompresses and can be aborted", async (t) => {
  const routes = {
    "/moved": (response) => response.writeHead(303, { location: "/zip" }).end(),
    "/away": (response) => response.writeHead(302, { location: "http://other/" }).end(),
    "/loop": (response) => response.writeHead(302, { location: "/loop" }).end(),
    "/zip": (response) =>
      response.writeHead(200, { "content-encoding": "gzip", "set-cookie": ["a", "b"] }).end(gzipSync("[1]")),
    "/empty": (response) => response.writeHead(204).end(),
    "/endless": (response) => response.write("x"),
    "/silent": () => {},
  };
  const { client } = await setup(t, endpoint(await serve(t, (request, response) => routes[request.url](response))));
  const moved = await client.fetch(new Request("http://web/moved", { method: "POST", body: "x" }));
  assert.deepEqual([await moved.json(), moved.url, moved.headers.getSetCookie()], [[1], "http://web/zip", ["a", "b"]]);
  assert.equal((await client.fetch("http://web/away")).status, 302);
  assert.equal((await client.fetch("http://web/empty")).body, null);
  await assert.rejects(client.fetch("http://web/loop"), { message: /redirected/ });
  await assert.rejects(client.fetch("http://web/silent", { signal: AbortSignal.timeout(20) }), {
    name: "TimeoutError",
  });
  await (await client.fetch("http://web/endless")).body.cancel();
  const controller = new AbortController();
  const endless = await client.fetch("http://web/endless", { signal: controller.signal });
  controller.abort();
  await assert.rejects(endless.text(), { name: "AbortError" });
});

test("closing the client during a registration leaves no instance", async (t) => {
  const { server, client } = await setup(t);
  let closing;
  server.intercept = (_, response) => ((closing ??= client.close()), response.end('{"instance": {"id": "i"}}'));
  await assert.rejects(client.register({ service: "web", address: "127.0.0.1", port: 1 }), { kind: "closed" });
  await closing;
  assert.match(`${server.requests.at(-1).method} ${server.requests.at(-1).url}`, /^DELETE .*\/web\/instances\/i\?/);
});

test("an agent keeps to its limits, and fails the requests in its queue", async (t) => {
  for (const limit of ["maxSockets", "maxTotalSockets"]) {
    const web = await serve(t, echo("a"));
    let connections = 0;
    web.server.on("connection", () => connections++);
    const { client } = await setup(t, endpoint(web));
    const agent = client.httpAgent({ agent: { keepAlive: true, [limit]: 2 } });
    defer(t, () => agent.destroy());
    const many = (send) => Promise.all(Array.from({ length: 20 }, send));
    await many(() => assert.rejects(get(http, "http://missing/", agent), { kind: "unavailable" }));
    await many(() => get(http, "http://web/", agent));
    assert.equal(connections, 2, limit);
  }
});

test("fetch decodes a body as the global fetch does", async (t) => {
  const bodies = [
    ["gzip", "", ""],
    ["br", "", ""],
    ["x-gzip", gzipSync("a"), "a"],
    ["deflate", deflateSync("a"), "a"],
    ["deflate", deflateRawSync("a"), "a"],
    ["gzip, br", brotliCompressSync(gzipSync("a")), "a"],
    ["other", "a", "a"],
  ];
  const web = await serve(t, (request, response) => {
    const [coding, body] = bodies[request.url.slice(1)] ?? ["gzip", "not compressed"];
    response.writeHead(200, { "content-encoding": coding }).end(body);
  });
  const { client } = await setup(t, endpoint(web));
  for (const [index, [coding, , want]] of bodies.entries()) {
    assert.equal(await (await fetch(`${web.url}/${index}`)).text(), want, coding);
    assert.equal(await (await client.fetch(`http://web/${index}`)).text(), want, coding);
  }
  await assert.rejects((await client.fetch("http://web/bad")).text());
});

test("a drain hands the instance over", async (t) => {
  const { server, client } = await setup(t);
  server.intercept = (_, response) => response.end("{}");
  await (await client.register({ service: "web", id: "one", address: "127.0.0.1", port: 1 })).close({ drainMs: 1000 });
  const deletes = server.requests.filter(({ url }) => url.includes("drain="));
  assert.deepEqual(
    deletes.map(({ url }) => url.includes("handover=true")),
    [true],
  );
});
