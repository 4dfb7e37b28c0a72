// Queues for a lock, and leaves the queue unless the lock is acquired.
import { abortError, onAbort } from "./abort.js";
import { checkDuration } from "./arguments.js";
import type { Calls } from "./calls.js";
import { SuperClusterError, invalid, isKind, toError, wrap } from "./errors.js";
import { toBuffer, type Bytes } from "./keys.js";
import { PATIENCE_MS, type Lease, type Leases } from "./lease.js";
import { isTemporary, lockPath } from "./lock-watch.js";
import { asInteger } from "./protocol.js";

/** How long one call waits for the lock. It bounds the delay that a frozen server causes. */
const POLL_MS = 5000;

export interface CampaignOptions {
  /** Ends the wait. It has no effect once the lock is acquired. */
  signal?: AbortSignal;
  /** The time to wait, after which the call fails with `deadline`. Default: no limit. */
  timeoutMs?: number;
  /** The time for which a holder that crashes blocks the others. Default: 15 s. */
  ttlMs?: number;
}

export interface LockOptions extends CampaignOptions {
  /** Makes the lock a semaphore for up to 1,000 holders. All contenders must agree on it. */
  permits?: number;
  /** At most 2,048 bytes that others see with the contender. */
  value?: Bytes;
}

interface Request {
  path: string;
  fields: { limit: number; value: string };
  ttlMs: number;
  wait: boolean;
  ended: AbortController;
}

/** Returns the lease and the token of the holder, or nothing if `wait` is false and others hold the lock. */
export async function claim(leases: Leases, name: string, wait: boolean, options: LockOptions) {
  const { signal, timeoutMs = wait ? undefined : leases.calls.timeoutMs, ttlMs = 15_000 } = options;
  const { permits = 1, value = "" } = options;
  if (!Number.isInteger(permits) || permits < 1 || permits > 1000) throw invalid("permits must be from 1 to 1000");
  if (timeoutMs !== undefined) checkDuration("timeoutMs", timeoutMs);
  const path = lockPath("lock-acquire", name);
  const fields = { limit: permits, value: toBuffer("the value", value).toString("base64") };
  const ended = new AbortController();
  const stop = onAbort(signal, () => ended.abort(abortError(signal as AbortSignal)));
  const late = () => ended.abort(new SuperClusterError("deadline", `timed out waiting for lock "${name}"`));
  const timer = timeoutMs === undefined ? undefined : setTimeout(late, timeoutMs);
  try {
    return await acquire(leases, name, { path, fields, ttlMs, wait, ended });
  } catch (error) {
    throw ended.signal.aborted ? abortError(ended.signal) : error;
  } finally {
    clearTimeout(timer);
    stop();
  }
}

async function acquire(leases: Leases, name: string, request: Request) {
  const { signal } = request.ended;
  for (let first = true; ; first = false) {
    let lease, token;
    try {
      lease = await leases.grant(request.ttlMs, { signal });
      token = await contend(leases.calls, lease, request);
      return token === undefined ? undefined : { lease, token };
    } catch (thrown) {
      const error = toError(thrown, "internal", "cannot acquire the lock");
      const again = lease ? isKind(error, "not-found") : !first && (isTemporary(error) || isKind(error, "deadline"));
      if (signal.aborted || !request.wait || !(again || error.kind === "lost")) throw error;
    } finally {
      // Unlike a release, this also stops a request that is still on its way.
      if (token === undefined) {
        await lease?.revoke({ timeoutMs: 2 * PATIENCE_MS }).catch((cause: unknown) => {
          if (!leases.closed) leases.report(wrap(cause, "unavailable", `cannot leave the queue of lock "${name}"`));
        });
      }
    }
  }
}

/** Waits until the lease holds the lock, and returns its token. */
async function contend(calls: Calls, lease: Lease, request: Request): Promise<number | undefined> {
  const ended = new AbortController();
  const stops = [request.ended.signal, lease.signal].map((signal) => onAbort(signal, () => ended.abort(signal.reason)));
  try {
    for (let waitMs = 0; ; waitMs = POLL_MS) {
      const fields = { ...calls.scope, ...request.fields, lease: String(lease.id), stay_queued: true };
      const patienceMs = waitMs + PATIENCE_MS;
      // Calls that wait have their own connections, so that keep-alives always find a free one.
      const limits = { signal: ended.signal, patienceMs, timeoutMs: 10 * patienceMs, background: waitMs > 0 };
      const wait = waitMs > 0 ? `${waitMs / 1000}s` : undefined;
      const response = await calls.json("POST", request.path, { ...fields, wait }, limits).catch((error: unknown) => {
        if (request.wait && !ended.signal.aborted && isTemporary(error as SuperClusterError)) return undefined;
        throw error;
      });
      if (lease.error) throw lease.error;
      if (response?.acquired === true) return asInteger(response.token);
      if (!request.wait) return undefined;
    }
  } finally {
    for (const stop of stops) stop();
  }
}
