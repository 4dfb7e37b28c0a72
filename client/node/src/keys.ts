// Reads and writes of keys, which can consist of any bytes.
import { checkOptions, checkString } from "./arguments.js";
import type { CallOptions, Calls } from "./calls.js";
import { WRITE_OPTIONS, revisionOf, type WriteOptions } from "./config.js";
import { invalid } from "./errors.js";
import { comparisons, type Conditions } from "./fence.js";
import { Lease } from "./lease.js";
import { asInteger, asList, asObject, asString } from "./protocol.js";

/** A string stands for its UTF-8 encoding. */
export type Bytes = string | Uint8Array;

/** One version of a key. */
export interface KeyValue {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly createRevision: number;
  /** The revision of the last write, for `expectRevision`. */
  readonly revision: number;
  readonly version: number;
  /** The ID of the lease that the key is attached to, or 0. */
  readonly lease: bigint;
}

export interface PutKeyOptions extends WriteOptions {
  /** Attaches the key to a lease, or to the lease with an ID. */
  lease?: Lease | bigint;
  /** Fails with `conflict` if the key exists. */
  createOnly?: boolean;
}

export function toBuffer(what: string, data: Bytes): Buffer {
  if (data instanceof Uint8Array) return Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  return Buffer.from(checkString(what, data, 0, Infinity));
}

export async function getKey(calls: Calls, key: Bytes, options: CallOptions): Promise<KeyValue> {
  checkOptions(options, ["signal", "timeoutMs"]);
  return parse((await calls.json("GET", "/api/v1/kv/key", { ...calls.scope, key: encode(key) }, options)).kv);
}

export async function* listKeys(calls: Calls, prefix: Bytes, options: CallOptions): AsyncGenerator<KeyValue, void> {
  checkOptions(options, ["signal", "timeoutMs"]);
  const fields = { ...calls.scope, "range.key": encode(prefix), "range.prefix": true, page_token: "" };
  do {
    const page = await calls.json("GET", "/api/v1/kv/keys", fields, options);
    yield* asList(page.kvs).map(parse);
    fields.page_token = asString(page.next_page_token);
  } while (fields.page_token);
}

export async function putKey(calls: Calls, key: Bytes, value: Bytes, options: PutKeyOptions): Promise<number> {
  checkOptions(options, [...WRITE_OPTIONS, "lease", "createOnly"]);
  const lease = options.lease instanceof Lease ? options.lease.id : (options.lease ?? 0n);
  if (typeof lease !== "bigint") throw invalid("lease must be a Lease or a bigint");
  const put = { key: encode(key), value: toBuffer("the value", value).toString("base64"), lease: String(lease) };
  const fields = { ...calls.scope, put, compare: compare(key, options) };
  return revisionOf(await calls.write("POST", "/api/v1/kv/put", fields, options));
}

export async function deleteKey(calls: Calls, key: Bytes, options: WriteOptions): Promise<boolean> {
  checkOptions(options, WRITE_OPTIONS);
  const fields = { ...calls.scope, delete: { range: { key: encode(key) } }, compare: compare(key, options) };
  return asInteger((await calls.write("POST", "/api/v1/kv/delete", fields, options)).deleted) > 0;
}

function encode(key: Bytes): string {
  return toBuffer("the key", key).toString("base64");
}

function compare(key: Bytes, conditions: Conditions) {
  return comparisons(key, conditions).map(({ name, ...rest }) => ({ range: { key: encode(name) }, ...rest }));
}

function parse(value: unknown): KeyValue {
  const kv = asObject(value);
  return {
    key: Buffer.from(asString(kv.key), "base64"),
    value: Buffer.from(asString(kv.value), "base64"),
    createRevision: asInteger(kv.create_revision),
    revision: asInteger(kv.modify_revision),
    version: asInteger(kv.version),
    lease: BigInt(asString(kv.lease)),
  };
}
