// JSON values: parsing without loss of precision, freezing and encoding.
import { randomUUID } from "node:crypto";

export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json };

/** What to do with an integer that a `number` cannot hold exactly. */
export type LargeIntegers = "reject" | "bigint" | "round";

export type PlainObject = Record<string, unknown>;

export function isPlainObject(value: unknown): value is PlainObject {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}

/** Reads a property without consulting the prototype. */
export function own(object: object, key: string): unknown {
  return Object.hasOwn(object, key) ? (object as PlainObject)[key] : undefined;
}

export function parseJson(text: string, large: LargeIntegers): unknown {
  const value = parseQuietly(text);
  if (large === "round" || !/\d{16}|\d[eE]\+?\d{3}/.test(text)) return value;
  const marker = randomUUID();
  let marked = "";
  let copied = 0;
  for (const { literal, index } of numberLiterals(text)) {
    if (/[.eE]/.test(literal)) {
      if (!Number.isFinite(Number(literal))) throw new RangeError("a number exceeds the range of a 64-bit float");
    } else if (!Number.isSafeInteger(Number(literal))) {
      if (large === "reject") {
        throw new RangeError('an integer exceeds 2^53 - 1; set the option largeIntegers to "bigint" or "round"');
      }
      marked += `${text.slice(copied, index)}"${marker}${literal}"`;
      copied = index + literal.length;
    }
  }
  if (copied === 0) return value;
  return JSON.parse(marked + text.slice(copied), (_, item: unknown) =>
    typeof item === "string" && item.startsWith(marker) ? BigInt(item.slice(marker.length)) : item,
  );
}

/** Parses JSON. Unlike that of `JSON.parse`, its error does not quote the text, which can be a secret. */
export function parseQuietly(text: string): unknown {
  try {
    return JSON.parse(text.charCodeAt(0) === 0xfeff ? text.slice(1) : text);
  } catch {
    throw new SyntaxError("the text is not valid JSON");
  }
}

/** Finds the numbers in a valid JSON document. */
function* numberLiterals(text: string): Generator<{ literal: string; index: number }> {
  let quoted = false;
  for (const { 0: token, index } of text.matchAll(/\\.|"|-?\d[\d.eE+-]*/g)) {
    if (token === '"') quoted = !quoted;
    else if (!quoted) yield { literal: token, index };
  }
}

/** Encodes a value, including bigints. It rejects what `JSON.stringify` would silently lose. */
export function encodeJson(value: unknown): string {
  const marker = randomUUID();
  const text = JSON.stringify(value, (_, item: unknown) => {
    if (typeof item === "bigint") return `${marker}${item}`;
    if (typeof item === "number" && !Number.isFinite(item)) throw new TypeError(`${item} has no JSON form`);
    if (item instanceof Map || item instanceof Set || typeof item === "function" || typeof item === "symbol") {
      throw new TypeError("a Map, Set, function or symbol has no JSON form");
    }
    return item;
  }) as string | undefined;
  if (text === undefined) throw new TypeError("undefined has no JSON form");
  return text.replace(new RegExp(`"${marker}(-?\\d+)"`, "g"), "$1");
}

/** Freezes the plain objects and arrays of a value. Instances of classes are left as they are. */
export function deepFreeze<T>(value: T): T {
  if (typeof value !== "object") return value;
  const found = new Set<unknown>([value]);
  for (const item of found) {
    if (!Array.isArray(item) && !isPlainObject(item)) continue;
    for (const child of Object.values(Object.freeze(item))) if (typeof child === "object") found.add(child);
  }
  return value;
}

/** Copies the plain objects and arrays of a value, so that freezing does not affect the original. */
export function deepCopy<T>(value: T): T {
  if (Array.isArray(value)) return value.map(deepCopy) as T;
  if (!isPlainObject(value)) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, deepCopy(item)])) as T;
}
