import { setTimeout } from "node:timers/promises";

/** Polls until the condition returns a truthy value, and returns that. */
export async function until(condition, timeoutMs = 60_000) {
  for (const deadline = Date.now() + timeoutMs; Date.now() < deadline; await setTimeout(5)) {
    const result = await condition();
    if (result) return result;
  }
  throw new Error(`timed out waiting for ${condition}`);
}
