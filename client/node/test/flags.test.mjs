import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { OpenFeature, ProviderEvents } from "@openfeature/server-sdk";
import { Flag } from "supercluster";
import { SuperClusterProvider } from "supercluster/openfeature";
import { fake, refuse } from "./support/fake.mjs";
import { connect, defer } from "./support/fixtures.mjs";
import { until } from "./support/wait.mjs";

const vectors = JSON.parse(readFileSync(new URL("../../flags/testdata/vectors.json", import.meta.url)));
const toggle = (name, rest) => ({ name, variants: { on: true, off: false }, default_variant: "off", ...rest });
const forStaff = { rules: [{ name: "staff", when: [{ attribute: "staff", in: [true] }], variant: "on" }] };

test("the shared vectors", () => {
  assert.ok(vectors.cases.length > 0 && vectors.invalid.length > 0);
  for (const { name, flag, evaluations } of vectors.cases) {
    const compiled = new Flag(flag);
    for (const { context, ...want } of evaluations) {
      const { value, variant, reason } = compiled.evaluate(context);
      assert.deepEqual({ value, variant, reason }, want, `${name}: ${JSON.stringify(context)}`);
    }
  }
  for (const { name, flag } of vectors.invalid) assert.throws(() => new Flag(flag), { kind: "decode" }, name);
});

test("inherited properties are not attributes, and __proto__ is an ordinary name", () => {
  const rules = (attribute) => `[{"when": [{"attribute": "${attribute}", "exists": true}], "variant": "__proto__"}]`;
  const flag = (attribute) =>
    new Flag(
      JSON.parse(`{"variants": {"__proto__": 1, "off": 0}, "default_variant": "off", "rules": ${rules(attribute)}}`),
    );
  for (const attribute of ["__proto__", "constructor", "user.toString", "name.length", "list.length"]) {
    assert.equal(flag(attribute).evaluate({ user: {}, name: "x", list: [] }).value, 0, attribute);
  }
  assert.equal(flag("__proto__").evaluate(JSON.parse('{"__proto__": 1}')).value, 1);
});

test("a missing flag, another type and an unreadable context give the fallback", async (t) => {
  const server = await fake(t);
  const ratio = { name: "ratio", variants: { a: 0.5 }, default_variant: "a" };
  server.write({ checkout: toggle("checkout", forStaff), ratio }, "flag");
  const client = connect(t, server.url);
  const [flags, same] = await Promise.all([client.flags(), client.flags()]);
  assert.equal(flags, same);
  assert.equal(flags.boolean("checkout", false, { staff: true }), true);
  assert.equal(flags.boolean("checkout", true, null), false);
  assert.equal(flags.number("ratio", 7), 0.5);
  assert.equal(flags.integer("ratio", 7), 7);
  assert.deepEqual(flags.details("checkout", "x"), { value: "x", reason: "ERROR", errorCode: "TYPE_MISMATCH" });
  assert.equal(flags.details("constructor", true).errorCode, "FLAG_NOT_FOUND");
  const hostile = Object.defineProperty({}, "staff", { get: () => assert.fail() });
  assert.equal(flags.details("checkout", true, hostile).errorCode, "INVALID_CONTEXT");
  server.write({ ratio: undefined }, "flag");
  await until(() => server.streams.size && flags.number("ratio", 7) === 7);
});

for (const [problem, rule, message] of [
  ["percentages that do not sum to 100", { split: [{ variant: "off", percent: 90 }] }, /add up to 90/],
  ["an unknown variant", { variant: "maybe" }, /unknown variant "maybe"/],
]) {
  test(`a definition with ${problem} is reported, and the previous one stays`, async (t) => {
    const server = await fake(t);
    server.write({ checkout: toggle("checkout", { default_variant: "on" }) }, "flag");
    const client = connect(t, server.url);
    const flags = await client.flags();
    server.write({ checkout: toggle("checkout", { rules: [rule] }) }, "flag");
    assert.match((await until(() => client.errors[0])).message, message);
    assert.equal(flags.status().error.kind, "decode");
    assert.equal(flags.boolean("checkout", false), true);
  });
}

test("the OpenFeature provider evaluates flags and emits events", async (t) => {
  const server = await fake(t);
  server.write({ checkout: toggle("checkout", forStaff), other: toggle("other") }, "flag");
  await OpenFeature.setProviderAndWait(t.name, new SuperClusterProvider(connect(t, server.url)));
  defer(t, () => OpenFeature.clearProviders());
  const features = OpenFeature.getClient(t.name);
  const details = await features.getBooleanDetails("checkout", false, { staff: true });
  assert.deepEqual([details.value, details.variant, details.reason], [true, "on", "TARGETING_MATCH"]);
  assert.deepEqual(details.flagMetadata, { rule: "staff" });
  assert.equal((await features.getStringDetails("checkout", "x")).errorCode, "TYPE_MISMATCH");
  assert.equal((await features.getObjectDetails("absent", {})).errorCode, "FLAG_NOT_FOUND");

  const changes = [];
  features.addHandler(ProviderEvents.ConfigurationChanged, (event) => changes.push(event.flagsChanged));
  server.write({ checkout: toggle("checkout", { default_variant: "on" }) }, "flag");
  assert.deepEqual(await until(() => changes[0]), ["checkout"]);

  server.intercept = (_, response) => refuse(response, 503, "unavailable");
  server.disconnect();
  await until(() => features.providerStatus === "STALE");
  assert.equal(await features.getBooleanValue("checkout", false), true);
  server.intercept = () => false;
  await until(() => features.providerStatus === "READY");
  assert.equal(changes.length, 1);
});

test("the OpenFeature provider recovers from a failed start", async (t) => {
  const server = await fake(t);
  server.write({ checkout: toggle("checkout", { default_variant: "on" }) }, "flag");
  server.intercept = (_, response) => refuse(response, 401, "unauthenticated");
  const provider = new SuperClusterProvider(connect(t, server.url));
  await assert.rejects(OpenFeature.setProviderAndWait(t.name, provider), { kind: "unauthenticated" });
  defer(t, () => OpenFeature.clearProviders());
  const features = OpenFeature.getClient(t.name);
  assert.equal(await features.getBooleanValue("checkout", false), false);
  server.intercept = () => false;
  await until(() => features.providerStatus === "READY");
  assert.equal(await features.getBooleanValue("checkout", false), true);
});

test("attributes are evaluated as JSON.stringify sends them", () => {
  const flag = new Flag(
    toggle("f", { rules: [{ when: [{ attribute: "user.id", not_in: ["blocked"] }], variant: "on" }] }),
  );
  for (const name of ["blocked", "other"]) {
    const id = { toJSON: () => name };
    for (const user of [{ id }, { id: [id] }, { id: Object(name) }, { toJSON: () => ({ id }) }]) {
      assert.equal(flag.evaluate({ user }).value, name === "other", JSON.stringify(user));
    }
  }
});
