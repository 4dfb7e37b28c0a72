// Follows the holders of a lock across servers.
import { abortError, backoffMs, holdProcess, onAbort, pause } from "./abort.js";
import { checkString } from "./arguments.js";
import type { Calls } from "./calls.js";
import { toError, type SuperClusterError } from "./errors.js";
import { parseQuietly, type PlainObject } from "./json.js";
import { PATIENCE_MS } from "./lease.js";
import { LineSplitter } from "./lines.js";
import { asInteger, asList, asObject, asString, parseError } from "./protocol.js";

/** The stream has no heartbeats, so only a new one shows that its server still follows the region. */
const SILENCE_MS = 10_000;
const MAX_LINE_BYTES = 16 << 20;
const MAX_PENDING = 1024;

/** The holder of a lock, or the leader of an election. */
export interface Holder {
  readonly lease: bigint;
  readonly token: number;
  readonly value: Buffer;
}

export function parseHolders(response: PlainObject): Holder[] {
  return asList(asObject(response.lock ?? {}).holders)
    .map(asObject)
    .map(({ lease, token, value }) => ({
      lease: BigInt(asString(lease)),
      token: asInteger(token),
      value: Buffer.from(asString(value), "base64"),
    }));
}

/** Escapes a name as one segment. The locks of etcd clients have names such as /jobs/. */
export function lockPath(collection: "locks" | "lock-acquire", name: string): string {
  return `/api/v1/${collection}/${encodeURIComponent(checkString("the name", name, 1, 512)).replaceAll(".", "%2E")}`;
}

export function isTemporary(error: SuperClusterError): boolean {
  return error.retryable || (error.fromServer === true && (error.kind === "deadline" || error.kind === "canceled"));
}

/** Passes the holders to `receive`, possibly repeated. It rejects when the signal aborts, or with a permanent error. */
export async function followLock(
  { transport, scope }: Calls,
  name: string,
  signal: AbortSignal,
  receive: (holders: Holder[]) => void,
): Promise<never> {
  const path = `/api/v1/lock-watch?${new URLSearchParams({ ...scope, name })}`;
  for (let failures = 0; !signal.aborted;) {
    const index = transport.detour.choose(transport.first(false));
    const [start, lines] = [performance.now(), new LineSplitter(MAX_LINE_BYTES)];
    let received = 0;
    const onResponse = (token: string | undefined) => (chunk: Buffer) => {
      for (const line of lines.push(chunk)) {
        const body = asObject(parseQuietly(line));
        if (body.error) throw parseError(body.error, token) ?? new TypeError("the error has no kind");
        received = performance.now();
        receive(parseHolders(body));
      }
    };
    try {
      const limits = { signal, responseMs: PATIENCE_MS, silenceMs: SILENCE_MS, background: true };
      await transport.exchange(index, { method: "GET", path, onResponse, ...limits });
    } catch (thrown) {
      if (signal.aborted) break;
      const error = toError(thrown, "unavailable", "cannot watch the lock");
      // The token may have been replaced since the stream was opened.
      if (!received && !isTemporary(error) && error.kind !== "exhausted") throw error;
      if (!received || performance.now() - received < SILENCE_MS * 0.9) {
        transport.next(index, false);
        await transport.detour.survey();
      }
    }
    failures = performance.now() - start > 1000 ? 0 : failures + 1;
    if (failures > 0) await pause(Math.min(backoffMs(failures - 1), 1000), signal);
  }
  throw abortError(signal);
}

/** Yields the first holder whenever it differs, until one of the signals aborts. */
export async function* observeLeader(
  calls: Calls,
  name: string,
  signals: (AbortSignal | undefined)[],
): AsyncGenerator<Holder | undefined, void> {
  const ended = new AbortController();
  const stops = signals.map((signal) => onAbort(signal, () => ended.abort()));
  const pending: (Holder | undefined)[] = [];
  let last: string | undefined;
  let wake = () => {};
  let failure: unknown;
  followLock(calls, name, ended.signal, ([leader]) => {
    const state = `${leader?.token} ${leader?.value.toString("base64")}`;
    if (state !== last && pending.push(leader) > MAX_PENDING) pending.shift();
    last = state;
    wake();
  }).catch((error: unknown) => {
    failure = error;
    wake();
  });
  try {
    while (!ended.signal.aborted) {
      if (pending.length > 0) yield pending.shift();
      else if (failure) throw failure;
      else await new Promise<void>((resolve) => (wake = resolve)).finally(holdProcess());
    }
  } finally {
    ended.abort();
    for (const stop of stops) stop();
  }
}
