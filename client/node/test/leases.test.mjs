// What the scenario suite cannot show: exact times, and a blocked event loop.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { connect, serve } from "./support/fixtures.mjs";

test("a slow response does not extend the lease", async (t) => {
  let [renewed, silent, lease] = [0, false];
  const { url } = await serve(t, async (request, response) => {
    const keepAlive = request.url.includes("keep-alive");
    if (keepAlive && silent) return;
    renewed = performance.now();
    if (keepAlive) await setTimeout(150).then(() => (silent = lease !== undefined));
    response.end("{}");
  });
  lease = await connect(t, url).grant(1000);
  for (let now = performance.now(); !lease.error; await setTimeout(1), now = performance.now()) {
    assert.ok(now < renewed + 900);
  }
  assert.ok(lease.expiry <= renewed + 1000);
  assert.equal(lease.error.kind, "lost");
});

test("the loss is visible before a timer can run", async (t) => {
  const { url } = await serve(t, (_, response) => response.end("{}"));
  const lease = await connect(t, url).grant(1000);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 910);
  assert.equal(lease.error?.kind, "lost");
  assert.throws(() => lease.signal.throwIfAborted(), { kind: "lost" });
});
