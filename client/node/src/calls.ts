// Calls that try one server after another until their timeout.
import { randomUUID } from "node:crypto";
import { abortError, abortable, backoffMs, onAbort, pause } from "./abort.js";
import { checkDuration } from "./arguments.js";
import { SuperClusterError, toError } from "./errors.js";
import { parseQuietly, type PlainObject } from "./json.js";
import { asObject } from "./protocol.js";
import { mayFailOver } from "./regions.js";
import { SILENCE_MS, type Exchange, type Transport } from "./transport.js";

const FIRST_RESPONSE_MS = 2000;
const MAX_RESPONSE_MS = 30_000;
const SHORT_PAUSE_MS = 200;
const MAX_RESPONSE_BYTES = 16 << 20;

/** After these errors, an earlier attempt with the same request ID is known not to have been applied. */
const CONCLUSIVE = new Set(["invalid", "not-found", "exists", "conflict", "too-large", "exhausted", "not-home"]);

export interface CallOptions {
  /** Cancels the call. */
  signal?: AbortSignal;
  /** The time for all attempts. Default: that of the client. */
  timeoutMs?: number;
}

interface Limits extends CallOptions {
  /** Lets the process exit during the call. */
  background?: boolean;
  /** The time that each server initially has to respond. It also keeps the pauses between rounds short. */
  patienceMs?: number;
}

export interface Call<T> extends Limits {
  method: string;
  path: string;
  body?: string;
  /** Marks the call as a write. */
  requestId?: string;
  /** Creates the reader of one response. */
  read: (token: string | undefined) => { push(chunk: Buffer): void; end(): T };
  /** How long each server may be silent until all have been tried once. */
  firstRoundMs?: number;
  /** Called whenever all servers have failed with a retryable error. */
  onRound?: (error: SuperClusterError) => void;
}

export class Calls {
  readonly transport: Transport;
  readonly scope: { tenant: string; namespace: string };
  readonly timeoutMs: number;
  readonly #closed: AbortSignal;

  constructor(transport: Transport, scope: Calls["scope"], timeoutMs: number, closed: AbortSignal) {
    this.transport = transport;
    this.scope = scope;
    this.timeoutMs = timeoutMs;
    this.#closed = closed;
  }

  /** Calls a method that has no effect or is idempotent. A GET request has its fields in the query. */
  json(method: string, path: string, fields: PlainObject, options: Limits): Promise<PlainObject> {
    return this.run({ ...encode(method, path, fields), ...limits(options), read: readJson });
  }

  /** Calls a method that writes, with the same request ID in every attempt. */
  write(
    method: string,
    path: string,
    fields: PlainObject,
    options: CallOptions & { requestId?: string; message?: string },
  ): Promise<PlainObject> {
    const { requestId = randomUUID(), message } = options;
    const ids =
      method === "DELETE"
        ? { "options.request_id": requestId, "options.message": message }
        : { options: { request_id: requestId, message } };
    return this.run({ ...encode(method, path, { ...fields, ...ids }), ...limits(options), requestId, read: readJson });
  }

  /** Runs a call. Unless it is in the background, its timer keeps the process alive until it has settled. */
  async run<T>(call: Call<T>): Promise<T> {
    const timeoutMs = checkDuration("timeoutMs", call.timeoutMs ?? this.timeoutMs);
    const ended = new AbortController();
    const stops = [call.signal, this.#closed].map((signal) =>
      onAbort(signal, () => ended.abort(abortError(signal as AbortSignal))),
    );
    const late = () => ended.abort(new SuperClusterError("deadline", `no server responded within ${timeoutMs} ms`));
    const timer = setTimeout(late, timeoutMs);
    if (call.background) timer.unref();
    try {
      return await this.#attempts(call, ended.signal, timeoutMs);
    } finally {
      clearTimeout(timer);
      for (const stop of stops) stop();
    }
  }

  async #attempts<T>(call: Call<T>, signal: AbortSignal, timeoutMs: number): Promise<T> {
    const { transport } = this;
    const count = transport.servers.length;
    const federated = mayFailOver(call.path);
    const detour = transport.detourOf(call.path);
    let turn = transport.first(federated);
    let index = turn;
    let regional = !federated && transport.regions.several() ? "this call cannot fail over to another region" : "";
    let last: SuperClusterError | undefined;
    let sealed: SuperClusterError | undefined;
    let recovering = false;
    let uncertain = false;
    let handshakeFailures = 0;
    let slow = 0;
    for (let failures = 0; !signal.aborted; turn = transport.next(turn, federated)) {
      index = detour?.choose(turn) ?? turn;
      const round = Math.floor(failures / count);
      let sent = false;
      // A server that hangs must leave time for the others.
      const patience = call.patienceMs ?? (count === 1 ? SILENCE_MS : Math.min(FIRST_RESPONSE_MS, timeoutMs / count));
      const limit = round === 0 ? call.firstRoundMs : undefined;
      const silenceMs = limit ?? SILENCE_MS;
      const responseMs =
        limit ?? Math.min(patience * 2 ** (call.patienceMs ? Math.floor(slow / count) : round), MAX_RESPONSE_MS);
      const started = performance.now();
      try {
        const result = await this.#attempt(call, index, { signal, responseMs, silenceMs, onSent: () => (sent = true) });
        if (index !== turn) return result;
        transport.preferred = index;
        transport.answered(index, federated);
        return result;
      } catch (thrown) {
        const error = toError(thrown, "unavailable", "the response is malformed");
        uncertain ||= sent && (signal.aborted || (error.retryable && error.kind !== "busy" && !isRefusal(error)));
        if (signal.aborted) break;
        last = error;
        if (performance.now() - started > responseMs * 0.9) slow++;
        if (error.kind === "sealed") sealed = error;
        else if (error.kind === "unavailable" && error.field === "servers") regional = error.message;
        else recovering ||= isRefusal(error);
        if (!error.retryable && !detour && transport.regions.foreign(index)) transport.answered(index, federated);
        // TLS can be misconfigured on only some of the servers.
        const handshake = error.kind === "unauthenticated" && !isRefusal(error);
        handshakeFailures = handshake ? handshakeFailures + 1 : 0;
        if (!error.retryable && !(handshake && handshakeFailures < count)) break;
      }
      if (detour) await abortable(detour.survey(), signal).catch(() => {});
      if (++failures % count > 0) continue;
      // A server stays sealed until an operator acts, so only the others are waited for.
      if (sealed && !recovering) break;
      recovering = false;
      call.onRound?.(last);
      const backoff = Math.min(backoffMs(round), call.patienceMs ? SHORT_PAUSE_MS : Infinity);
      await pause(Math.max(backoff, Math.min(last.retryAfterMs ?? 0, timeoutMs)), signal);
    }
    if (sealed && last?.retryable) last = sealed;
    const reason = signal.aborted ? abortError(signal) : undefined;
    const error = (reason?.kind === "deadline" ? (last ?? reason) : (reason ?? last)) as SuperClusterError;
    if (detour?.survives) regional = "";
    if (error.kind === "unavailable" && !error.message.includes(regional)) error.message += `; ${regional}`;
    // Another region may not know the request ID, unless it is a member of the same group.
    const conclusive = CONCLUSIVE.has(error.kind) && (detour !== undefined || !transport.regions.foreign(index));
    if (!call.requestId || !uncertain || conclusive) throw error;
    throw new SuperClusterError("outcome-unknown", `the write may have been applied: ${error.message}`, {
      hint: "repeat the write with the same requestId, or read the record",
      requestId: call.requestId,
      cause: error,
    });
  }

  async #attempt<T>(
    call: Call<T>,
    index: number,
    rest: Pick<Exchange, "signal" | "responseMs" | "silenceMs" | "onSent">,
  ) {
    let reader: ReturnType<Call<T>["read"]> | undefined;
    const onResponse = (token: string | undefined) => (reader = call.read(token)).push;
    const { method, path, body, background } = call;
    await this.transport.exchange(index, {
      method,
      path,
      body,
      background,
      onResponse,
      ...rest,
    });
    return (reader as NonNullable<typeof reader>).end();
  }
}

/** Whether a server has stated that it did not execute the call. */
function isRefusal(error: SuperClusterError): boolean {
  return error.fromServer === true && error.kind !== "outcome-unknown";
}

function limits({ signal, timeoutMs, background, patienceMs }: Limits): Limits {
  return { signal, timeoutMs, background, patienceMs };
}

function encode(method: string, path: string, fields: PlainObject): Pick<Call<unknown>, "method" | "path" | "body"> {
  if (method !== "GET" && method !== "DELETE") return { method, path, body: JSON.stringify(fields) };
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(fields)) if (value !== undefined) query.set(name, String(value));
  return { method, path: `${path}?${query}` };
}

function readJson(): ReturnType<Call<PlainObject>["read"]> {
  const chunks: Buffer[] = [];
  let size = 0;
  return {
    push(chunk) {
      if ((size += chunk.length) > MAX_RESPONSE_BYTES) throw new RangeError("it exceeds 16 MiB");
      chunks.push(chunk);
    },
    end: () => asObject(parseQuietly(Buffer.concat(chunks).toString())),
  };
}
