// Tests against a real server.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { connect, directory, serve } from "./support/fixtures.mjs";
import { startRegion } from "./support/region.mjs";
import { until } from "./support/wait.mjs";

let region;
before(async () => (region = await startRegion()));
after(() => region?.close());

test("get, put and delete", async (t) => {
  const client = connect(t, region.url);
  const name = "crud/a b?#%2F+é:x";
  const revision = await client.put(name, { id: 2n ** 63n }, { createOnly: true, message: "first" });
  const entry = await client.get(name, { largeIntegers: "bigint" });
  assert.deepEqual(entry, { name, value: { id: 2n ** 63n }, format: "json", revision });
  await assert.rejects(client.put(name, 1, { createOnly: true }), { kind: "exists" });
  await assert.rejects(client.put(name, 1, { expectRevision: revision + 99 }), { kind: "conflict" });
  await assert.rejects(client.put(name, "{", { format: "json" }), { kind: "invalid" });
  const second = await client.put(name, 2, { expectRevision: revision, requestId: "once" });
  assert.equal(await client.put(name, 2, { expectRevision: revision, requestId: "once" }), second);
  await assert.rejects(client.put(name, 3, { requestId: "once" }), { kind: "conflict" });
  await assert.rejects(client.delete(name, { expectRevision: revision }), { kind: "conflict" });
  const deleted = await client.delete(name, { requestId: "delete" });
  assert.equal(await client.delete(name, { requestId: "delete" }), deleted);
  await assert.rejects(client.get(name), { kind: "not-found" });
});

test("get marks an override, or ignores it", async (t) => {
  const client = connect(t, region.url);
  const name = "overridden";
  const revision = await client.put(name, 1);
  const body = { resource: { config: { name, value: "Mg==" } }, duration: "3600s" };
  await until(async () => (await region.api("PUT", "overrides", body)).status === 200);
  const entry = await client.get(name);
  assert.deepEqual([entry.value, entry.override], [2, true]);
  assert.deepEqual(await client.get(name, { ignoreOverrides: true }), { name, value: 1, format: "json", revision });
});

test("JSON, YAML and TOML decode to the same value", async (t) => {
  const client = connect(t, region.url);
  for (const [format, text] of Object.entries({ json: '{"max": 5}', yaml: "max: 5\r\n", toml: "max = 5" })) {
    await client.put(`formats/${format}`, text, { format });
    assert.deepEqual((await client.watch(`formats/${format}`)).get(), { max: 5 });
    assert.deepEqual((await client.get(`formats/${format}`)).value, { max: 5 });
    assert.equal((await client.watch(`formats/${format}`, { raw: true })).get(), text);
    assert.equal((await client.get(`formats/${format}`, { raw: true })).value, text);
  }
  await client.put("formats/nan", "x: .nan", { format: "yaml" });
  await assert.rejects(client.watch("formats/nan"), { kind: "decode" });
});

test("a 1 MiB value arrives intact, and a larger one is rejected", async (t) => {
  const client = connect(t, region.url);
  const handle = await client.watch("large", { default: "" });
  const value = "😀é\n\u0001".repeat(2 ** 17);
  assert.equal(Buffer.byteLength(value), 2 ** 20);
  await client.put("large", value, { format: "text" });
  await until(() => handle.get() === value);
  assert.ok((await client.get("large")).value === value);
  await assert.rejects(client.put("large", `${value}x`, { format: "text" }), { kind: "too-large" });
  await assert.rejects(client.put("large", value.repeat(4), { format: "text" }), { kind: "too-large" });
});

test("layers follow the region of the server", async (t) => {
  const client = connect(t, region.url);
  const handle = await client.watchLayers({ defaults: { a: 1, b: 1 }, region: "layers/{region}" });
  await client.put("layers/dc1", "b = 2", { format: "toml" });
  await until(() => handle.get().b === 2);
  assert.deepEqual([handle.origin("a"), handle.origin("b")], ["defaults", "region"]);
});

test("flags follow the server, which rejects invalid definitions", async (t) => {
  const flags = await connect(t, region.url).flags();
  const put = (rules) => {
    const flag = { name: "checkout", variants: { on: true, off: false }, default_variant: "off", rules };
    return region.api("PUT", "resources", { resource: { flag } });
  };
  assert.equal((await put([{ variant: "maybe" }])).kind, "invalid");
  assert.equal((await put([{ split: [{ variant: "on", percent: 90 }] }])).kind, "invalid");
  await put([
    { when: [{ attribute: "age", at_least: 0 }], split: [{ variant: "off" }, { variant: "on", percent: 100 }] },
  ]);
  await until(() => flags.boolean("checkout", false, { targetingKey: "u", age: 0 }));
  assert.equal(flags.details("checkout", true, { targetingKey: "u" }).reason, "DEFAULT");
});

test("a registration is discovered, repaired and removed on close", async (t) => {
  const [provider, consumer] = [connect(t, region.url), connect(t, region.url)];
  const { port } = await serve(t, (request, response) => response.end(request.headers.host));
  await assert.rejects(provider.register({ service: "web", address: "not an address", port }), { kind: "invalid" });
  const registration = await provider.register({
    service: "web",
    address: "127.0.0.1",
    port,
    ttlMs: 1500,
    tags: ["a"],
  });
  const web = await consumer.watchService("web", { tag: "a" });
  assert.equal((await until(() => web.pick())).instance, registration.id);
  await until(async () => (await consumer.lookup("web")).endpoints.length === 1);
  assert.equal(await (await consumer.fetch("http://web/")).text(), "web");

  const instances = async () => (await region.api("GET", "services/web/instances")).instances ?? [];
  assert.equal((await region.api("DELETE", `services/web/instances/${registration.id}`)).status, 200);
  await until(async () => (await instances())[0]?.health === "HEALTH_PASSING");
  await provider.close();
  assert.deepEqual(await instances(), []);
  await until(() => !web.status().exists);

  const draining = await consumer.register({ service: "web", id: "a:b@c+~", address: "127.0.0.1", port });
  await draining.close({ drainMs: 60_000 });
  assert.equal((await instances())[0].draining, true);
});

test("a revoked token leaves the last value, and a new token resumes", async (t) => {
  const tokenFile = join(directory(t), "token");
  const issue = (name) => writeFileSync(tokenFile, region.cli(["token", "create", name, "-t", "shop"]));
  region.cli(["tenant", "create", "shop"]);
  issue("first");
  const subjects = [{ token: "first" }, { token: "second" }];
  region.cli(
    ["apply", "-f", "-"],
    JSON.stringify({ kind: "binding", tenant: "shop", name: "b", roles: ["admin"], subjects }),
  );
  const admin = connect(t, region.url, { tenant: "shop" });
  await admin.put("a", 1);
  const handle = await connect(t, region.url, { tenant: "shop", tokenFile }).watch("a");
  await assert.rejects(connect(t, region.url, { tokenFile }).watch("a"), { kind: "denied" });
  region.cli(["token", "revoke", "first", "-t", "shop"]);
  await until(() => handle.status().error?.kind === "unauthenticated");
  await admin.put("a", 2);
  assert.deepEqual([handle.get(), handle.status().connected], [1, false]);
  issue("second");
  await until(() => handle.get() === 2 && handle.status().connected);
});

test("an overlapping restart keeps the new instance", async (t) => {
  const client = connect(t, region.url);
  const instance = { service: "roll", address: "::1", port: 80, ttlMs: 3600_000 };
  const [old, next] = [await client.register(instance), await client.register(instance)];
  await old.close();
  const { instances } = await region.api("GET", "services/roll/instances");
  assert.deepEqual(
    instances.map((each) => [each.id, each.deregister_after]),
    [[next.id, "60s"]],
  );
});

test("an instance joins the mesh", async (t) => {
  const client = connect(t, region.url);
  const instance = { service: "meshed", address: "::1", port: 80 };
  await client.register({ ...instance, id: "a", sidecarPort: 21000 });
  await client.register({ ...instance, id: "b", proxyless: true });
  await assert.rejects(client.register({ ...instance, sidecarPort: 80 }), { kind: "invalid" });
  const { instances } = await region.api("GET", "services/meshed/instances");
  assert.deepEqual(
    instances.map((each) => `${each.id} ${each.sidecar_port} ${each.proxyless}`),
    ["a 21000 false", "b 0 true"],
  );
});

test("empty layers and keys set nothing", async (t) => {
  const client = connect(t, region.url);
  await client.put("comments", "# db: 1", { format: "yaml" });
  await client.put("key", "db:\n  # port: 2", { format: "yaml" });
  await client.put("empty", "", { format: "text" });
  const defaults = { db: { port: 1 } };
  const handle = await client.watchLayers({ defaults, shared: "comments", service: "key", region: "empty" });
  assert.deepEqual([handle.get(), handle.origin("db")], [defaults, "defaults"]);
});

test("https to a plain port has a hint", async (t) => {
  await assert.rejects(connect(t, region.url.replace("http:", "https:")).get("a"), { hint: /use http:/ });
});

test("more tasks than pooled connections exclude each other", async (t) => {
  const client = connect(t, region.url);
  const tokens = [];
  const work = async () => {
    const lock = await client.acquire("crowded", { ttlMs: 600_000 });
    tokens.push(lock.token);
    await client.putKey("owner", String(lock.token), { fence: lock.fence });
    assert.equal(tokens.at(-1), lock.token);
    await lock.release();
  };
  await Promise.all(Array.from({ length: 70 }, work));
  assert.ok(tokens.length === 70 && tokens.every((token, i) => i === 0 || token > tokens[i - 1]));
});

test("bad requests for locks leave nothing behind", async (t) => {
  const client = connect(t, region.url);
  for (const options of [{ ttlMs: 999 }, { permits: 0 }, { ttl: 5 }]) {
    await assert.rejects(client.acquire("bad", options), { kind: "invalid" });
  }
  await assert.rejects(client.acquire("bad", { value: "x".repeat(2049) }), { kind: "too-large" });
  await assert.rejects(client.acquire("bad", { signal: AbortSignal.abort() }), { kind: "canceled" });
  await assert.rejects(client.putKey("bad/key", "", { lease: 5 }), { kind: "invalid" });
  await assert.rejects(client.put("bad", 1, { fence: null }), { kind: "invalid" });
  const leadership = await client.campaign("bad", "a");
  await leadership.resign();
  await assert.rejects(leadership.proclaim("b"), { kind: "conflict" });
  assert.equal((await client.listKeys("bad/").next()).done, true);
});
