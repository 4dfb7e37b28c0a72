// The messages of the Subscribe method.
import { SuperClusterError, type ErrorKind } from "./errors.js";
import { isPlainObject, parseQuietly, type PlainObject } from "./json.js";
import { LineSplitter } from "./lines.js";

export const SUBSCRIBE_PATH = "/api/v1/subscribe";

const MAX_AGE_MS = 5000;
const MAX_LINE_BYTES = 64 << 20;
const MAX_MESSAGE_BYTES = 1 << 30;

/** The records that a target selects, as in a request. */
export interface Selector {
  kind: string;
  names?: string[];
  prefix?: string;
  raw?: boolean;
  expand_region?: boolean;
  port?: string;
  tag?: string;
  zone?: string;
}

export interface Entry {
  name: string;
  revision: number;
  deleted: boolean;
  format: string;
  value: string;
  error: string;
  override?: true;
}

export interface Update {
  replace: boolean;
  entries: Entry[];
  revision: number;
  error: SuperClusterError | undefined;
  sourceAgeMs: number | undefined;
}

/** A complete message, with its updates by the index of their target. */
export interface Message {
  updates: Map<number, Update[]>;
  revision: number;
  epoch: string;
  ageMs: number;
  /** The server is still replaying changes that the targets have missed. */
  behind: boolean;
}

/** Whether the server that sent the message may have missed changes. */
export function isStale(message: Message): boolean {
  return message.ageMs > MAX_AGE_MS;
}

/** Whether a stale server would replace the state of a target at a position with an older one. */
export function undoes(message: Message, target: number, position: { epoch: string; revision: number }): boolean {
  const update = message.updates.get(target)?.at(-1);
  if (!update || update.error || !isStale(message) || message.epoch !== position.epoch) return false;
  return Math.max(update.revision, message.revision) < position.revision;
}

/** Returns a string that is the same for equal selectors. */
export function selectorKey({ kind, names, prefix, raw, expand_region, port, tag, zone }: Selector): string {
  const fields = { kind, names: names?.length && names, prefix, raw, expand_region, port, tag, zone };
  return JSON.stringify(fields, (_, value: unknown) => value || undefined);
}

/** Reads an error object of the API. The token is removed, in case a proxy repeats the request. */
export function parseError(body: unknown, token?: string): SuperClusterError | undefined {
  if (!isPlainObject(body) || typeof body.kind !== "string" || body.kind === "") return undefined;
  const text = (value: unknown) =>
    typeof value !== "string" ? "" : token ? value.replaceAll(token, "[token]") : value;
  return new SuperClusterError(body.kind as ErrorKind, text(body.message) || body.kind, {
    hint: text(body.hint),
    field: text(body.field),
    retryAfterMs: Number(body.retry_after_seconds) * 1000,
    fromServer: true,
  });
}

export function parseEntry(value: unknown): Entry {
  const entry = asObject(value);
  return {
    name: asString(entry.name),
    revision: asInteger(entry.revision),
    deleted: entry.deleted === true,
    format: asString(entry.format),
    value: asString(entry.value),
    error: asString(entry.error),
    ...(entry.override === true && { override: true }),
  };
}

/** Assembles the complete messages of one response. */
export class MessageReader {
  readonly #lines = new LineSplitter(MAX_LINE_BYTES);
  readonly #targets: number;
  readonly #token: string | undefined;
  #updates = new Map<number, Update[]>();
  #size = 0;

  constructor(targets: number, token?: string) {
    this.#targets = targets;
    this.#token = token;
  }

  /** Returns the messages that the chunk completes. It throws at an error line or a malformed line. */
  *push(chunk: Buffer): Generator<Message> {
    for (const line of this.#lines.push(chunk)) {
      this.#size += line.length;
      if (this.#size > MAX_MESSAGE_BYTES) throw new SuperClusterError("too-large", "a message exceeds 1 GiB");
      const part = asObject(parseQuietly(line));
      if (part.error) throw parseError(part.error, this.#token) ?? new TypeError("an error has no kind");
      for (const update of asList(part.updates)) this.#add(asObject(update));
      if (part.more === true) continue;
      const updates = this.#updates;
      this.#updates = new Map();
      this.#size = 0;
      yield {
        updates,
        revision: asInteger(part.revision),
        epoch: asString(part.epoch),
        ageMs: asInteger(part.age_ms),
        behind: part.behind === true,
      };
    }
  }

  #add(update: PlainObject): void {
    const target = asInteger(update.target);
    if (target >= this.#targets) throw new RangeError("an update refers to an unknown target");
    const updates = this.#updates.get(target) ?? [];
    this.#updates.set(target, updates);
    updates.push({
      replace: update.replace === true,
      entries: asList(update.entries).map(parseEntry),
      revision: asInteger(update.revision),
      error: parseError(update.error, this.#token),
      sourceAgeMs: (update.source_age_ms ?? null) === null ? undefined : asInteger(update.source_age_ms),
    });
  }
}

// The following functions read one field. A field that is omitted has its default value.

export function asObject(value: unknown): PlainObject {
  if (!isPlainObject(value)) throw new TypeError("expected an object");
  return value;
}

export function asList(value: unknown): unknown[] {
  const list = value ?? [];
  if (!Array.isArray(list)) throw new TypeError("expected a list");
  return list;
}

export function asString(value: unknown): string {
  const text = value ?? "";
  if (typeof text !== "string") throw new TypeError("expected a string");
  return text;
}

export function asInteger(value: unknown): number {
  const number = typeof value === "string" ? Number(value) : (value ?? 0);
  if (typeof number !== "number" || !Number.isSafeInteger(number) || number < 0) {
    throw new TypeError("expected an integer from 0 to 2^53 - 1");
  }
  return number;
}
