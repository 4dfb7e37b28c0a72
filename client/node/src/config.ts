// Reads and writes of config entries that go to a server.
import { checkOptions, checkString } from "./arguments.js";
import type { CallOptions, Calls } from "./calls.js";
import { decodeError, entryDecoder, type EntryOptions } from "./decode.js";
import { SuperClusterError, invalid, toError } from "./errors.js";
import { comparisons, expected, type Fence } from "./fence.js";
import { encodeJson, parseQuietly, type PlainObject } from "./json.js";
import { asInteger, asList, asObject, asString } from "./protocol.js";

const FORMATS = ["json", "yaml", "toml", "text"] as const;
export const WRITE_OPTIONS = ["signal", "timeoutMs", "expectRevision", "fence", "message", "requestId"] as const;

export type Format = (typeof FORMATS)[number];

export interface ConfigEntry<T> {
  readonly name: string;
  readonly value: T;
  /** The format in which the value is stored. */
  readonly format: Format;
  /** The revision to pass as `expectRevision`. */
  readonly revision: number;
  /** Set if the value is a temporary override of the region. A write rejects its revision. */
  readonly override?: true;
}

export interface GetOptions<T> extends CallOptions, EntryOptions<T> {
  /** Reads the stored value even if the region has an override. */
  ignoreOverrides?: boolean;
}

export interface WriteOptions extends CallOptions {
  /** Fails with `conflict` unless the entry is at this revision. */
  expectRevision?: number;
  /** Fails with `conflict` unless the token holds the lock, as from `Lock.fence`. */
  fence?: Fence;
  /** The reason for the change, for the history. */
  message?: string;
  /** Identifies the write, so that it is applied at most once. Default: a random ID. */
  requestId?: string;
}

export interface PutOptions extends WriteOptions {
  /** States that the value is a string in this format. Without it, the value is encoded as JSON. */
  format?: Format;
  /** Fails with `exists` if the entry exists, or with `conflict` if `fence` is set too. */
  createOnly?: boolean;
}

export async function getEntry<T>(calls: Calls, name: string, options: GetOptions<T>): Promise<ConfigEntry<T>> {
  checkOptions(options, ["signal", "timeoutMs", "decode", "raw", "largeIntegers", "ignoreOverrides"]);
  const decode = entryDecoder(options);
  const response = await calls.json(
    "GET",
    recordPath("config", name),
    {
      ...calls.scope,
      as_json: !options.raw || undefined,
      ignore_overrides: options.ignoreOverrides ? true : undefined,
    },
    options,
  );
  const config = asObject(response.config);
  const format = FORMATS.find((known) => config.format === `FORMAT_${known.toUpperCase()}`) ?? "text";
  const revision = asInteger(asObject(config.source ?? {}).revision ?? asObject(config.meta ?? {}).modify_revision);
  const mark = asObject(config.source ?? {}).override_expires ? { override: true as const } : {};
  try {
    let value = asString(response.json);
    if (options.raw) value = Buffer.from(asString(config.value), "base64").toString();
    else if (format === "text") value = asString(parseQuietly(value));
    const entry = { name, revision, deleted: false, format, value, error: "" };
    return Object.freeze({ name, value: decode(entry), format, revision, ...mark });
  } catch (cause) {
    throw decodeError(`"${name}"`, cause);
  }
}

export async function putEntry(calls: Calls, name: string, value: unknown, options: PutOptions): Promise<number> {
  checkOptions(options, [...WRITE_OPTIONS, "format", "createOnly"]);
  const config = {
    ...calls.scope,
    value: Buffer.from(encodeValue(value, options.format)).toString("base64"),
    format: `FORMAT_${(options.format ?? "json").toUpperCase()}`,
  };
  if (options.fence !== undefined) {
    return writeFenced(calls, name, { put: { name, value: config.value, format: config.format } }, options);
  }
  const fields = { config, expect_revision: expected(options), create_only: options.createOnly };
  return revisionOf(await calls.write("PUT", recordPath("config", name), fields, options));
}

export async function deleteEntry(calls: Calls, name: string, options: WriteOptions): Promise<number> {
  checkOptions(options, WRITE_OPTIONS);
  if (options.fence !== undefined) return writeFenced(calls, name, { delete: { name } }, options);
  const fields = { ...calls.scope, expect_revision: expected(options) };
  return revisionOf(await calls.write("DELETE", recordPath("config", name), fields, options));
}

async function writeFenced(calls: Calls, name: string, operation: PlainObject, options: PutOptions): Promise<number> {
  const compare = comparisons(name, options);
  const response = await calls.write("POST", "/api/v1/txn", { ...calls.scope, compare, then: [operation] }, options);
  if (response.succeeded !== true) {
    const other = compare.length > 1 ? ", or the entry is at another revision" : "";
    const message = `token ${options.fence?.token} does not hold lock "${options.fence?.lock}"${other}`;
    throw new SuperClusterError("conflict", message);
  }
  if (operation.delete && asInteger(asObject(asList(response.results)[0]).deleted) === 0) {
    throw new SuperClusterError("not-found", `config "${name}" does not exist`);
  }
  return revisionOf(response);
}

function encodeValue(value: unknown, format: Format | undefined): string {
  if (format !== undefined) {
    if (!FORMATS.includes(format)) throw invalid(`format must be one of ${FORMATS.join(", ")}`);
    return checkString("a value with a format", value, 0, Infinity);
  }
  try {
    return encodeJson(value);
  } catch (cause) {
    throw toError(cause, "invalid", "cannot encode the value");
  }
}

export function revisionOf(response: PlainObject): number {
  return asInteger(asObject(response.header ?? {}).revision);
}

export function recordPath(collection: "config" | "secrets", name: string): string {
  const segments = checkString("the name", name, 1, 512).split("/");
  // A server or a proxy would resolve such a path to that of another entry.
  if (segments.some((segment) => segment === "" || segment === "." || segment === "..")) {
    throw invalid('no segment of a name can be empty, "." or ".."');
  }
  return `/api/v1/${collection}/${segments.map(encodeURIComponent).join("/")}`;
}
