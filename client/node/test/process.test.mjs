// What keeps a process alive.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fake, refuse } from "./support/fake.mjs";
import { defer, directory, script } from "./support/fixtures.mjs";
import { until } from "./support/wait.mjs";

const start = (url, options = "{}") =>
  `import { Client } from "supercluster"; const client = new Client("${url}", ${options});`;
const printed = (stdout) => ({ code: 0, stdout, stderr: "" });

test("a script that only reads waits through retries, and then exits by itself", async (t) => {
  const server = await fake(t, { a: 1 });
  server.intercept = (_, response) => server.requests.length <= 2 && refuse(response, 503, "unavailable");
  const busy = setInterval(() => server.write({ b: server.revision }), 1);
  defer(t, () => clearInterval(busy));
  const cacheFile = join(directory(t), "cache");
  const source = `${start(server.url, JSON.stringify({ cacheFile }))}
    const b = await client.watch("b", { default: 0 });
    for (const first = b.get(); b.get() === first; ) await new Promise((resolve) => setTimeout(resolve, 5));
    console.log((await client.watch("a")).get());`;
  assert.deepEqual(await script(t, source).exited, printed("1\n"));
  assert.match(readFileSync(cacheFile, "utf8"), /"name":"a"/);
});

test("a callback keeps the process alive through an outage, until it is removed", async (t) => {
  const server = await fake(t, { a: 1 });
  const source = `${start(server.url, "{ onError: async () => { throw new Error('hook'); } }")}
    const stop = (await client.watch("a")).onChange((value) => { console.log(value); stop(); });`;
  const { exited } = script(t, source);
  await until(() => server.streams.size === 1);
  server.disconnect();
  server.write({ a: 2 });
  const { code, stdout, stderr } = await exited;
  assert.deepEqual([code, stdout], [0, "2\n"]);
  assert.match(stderr, /onError failed: hook/);
});

test("close ends the process while it is reconnecting", async (t) => {
  const server = await fake(t, { a: 1 });
  server.intercept = ({ body }, response) => !body.once && refuse(response, 503, "unavailable");
  const source = `${start(server.url, "{ onError: () => client.close() }")}
    for await (const value of await client.watch("a")) console.log(value);`;
  assert.deepEqual(await script(t, source).exited, printed("1\n"));
});

test("require loads the package", async (t) => {
  const server = await fake(t, { a: 1 });
  const source = `require("supercluster/openfeature");
    new (require("supercluster").Client)("${server.url}").watch("a").then((a) => console.log(a.get()));`;
  const { code, stdout } = await script(t, source, "commonjs").exited;
  assert.deepEqual([code, stdout], [0, "1\n"]);
});
