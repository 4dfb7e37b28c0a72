// The conversion of entries to the values that an application reads.
import { checkFunction } from "./arguments.js";
import { invalid, wrap, type SuperClusterError } from "./errors.js";
import { deepFreeze, parseJson, type LargeIntegers } from "./json.js";
import type { Entry } from "./protocol.js";

export interface DecodeOptions<T> {
  /** Validates or converts each value, and throws if it is not acceptable. It must be synchronous. */
  decode?: (value: unknown) => T;
  /** What to do with an integer beyond 2^53 - 1. Default: `reject`, which is a `decode` error. */
  largeIntegers?: LargeIntegers;
}

export interface EntryOptions<T> extends DecodeOptions<T> {
  /** Returns the stored text instead of parsing it. */
  raw?: boolean;
}

export type Decoder<T> = (entry: Entry) => T;

export function checkDecodeOptions({ decode, largeIntegers }: DecodeOptions<unknown>): void {
  if (decode !== undefined) checkFunction("decode", decode);
  if (largeIntegers !== undefined && !["reject", "bigint", "round"].includes(largeIntegers)) {
    throw invalid('largeIntegers must be "reject", "bigint" or "round"');
  }
}

/** Returns a function that decodes an entry or throws. `example` is a value of the expected type. */
export function entryDecoder<T>(options: EntryOptions<T>, example?: unknown): Decoder<T> {
  checkDecodeOptions(options);
  const { decode, raw, largeIntegers } = options;
  const wantsJson = !decode && typeof (example ?? "") !== "string";
  return (entry) => {
    if (raw) return convert(entry.value, decode);
    if (entry.format !== "text" || wantsJson) return convert(parseEntryValue(entry, largeIntegers), decode);
    try {
      return convert(entry.value, decode);
    } catch (rejection) {
      let parsed;
      try {
        parsed = parseEntryValue(entry, largeIntegers);
      } catch (cause) {
        throw cause instanceof SyntaxError ? rejection : cause;
      }
      return convert(parsed, decode);
    }
  };
}

export function parseEntryValue(entry: Entry, largeIntegers: LargeIntegers = "reject"): unknown {
  if (entry.error) throw new Error(entry.error);
  return parseJson(entry.value, largeIntegers);
}

/** Applies the application's function, if there is one, and freezes the result. */
export function convert<T>(value: unknown, decode: ((value: unknown) => T) | undefined): T {
  const result = decode ? decode(value) : (value as T);
  if (result instanceof Promise) {
    result.catch(() => {});
    throw new TypeError("decode must not return a promise");
  }
  return deepFreeze(result);
}

export function decodeError(what: string, cause: unknown): SuperClusterError {
  return wrap(cause, "decode", `cannot decode ${what}`);
}
