// Keys and values are arbitrary bytes. The API has them in base64, and URLs of the page in hex.
import { ApiError } from "../../api/http";

export type Bytes = Uint8Array<ArrayBuffer>;

export const fromBase64 = (text: string): Bytes => Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
export const toBase64 = (data: Bytes): string => btoa(Array.from(data, (byte) => String.fromCharCode(byte)).join(""));
export const fromText = (text: string): Bytes => new TextEncoder().encode(text);
export const toHex = (data: Bytes): string => Array.from(data, (byte) => byte.toString(16).padStart(2, "0")).join("");

export function fromHex(text: string): Bytes {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) {
    throw new ApiError({ kind: "invalid", message: "hex must consist of pairs of the digits 0 to 9 and a to f" });
  }
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Returns the text that the bytes encode, unless they are not UTF-8 or have unusual control characters. */
export function toText(data: Bytes): string | undefined {
  try {
    const text = utf8.decode(data);
    return /(?![\t\n\r])\p{Cc}/u.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

/** Returns the text of bytes that fit on one line. */
export function toLine(data: Bytes): string | undefined {
  const text = toText(data);
  return text === undefined || /[\p{C}\p{Zl}\p{Zp}]/u.test(text) ? undefined : text;
}

const maxLabel = 200;

/** Shows bytes on one line. Unless they are plain text, all but printable ASCII is escaped as \xNN. */
export function label(data: Bytes): string {
  const escape = (byte: number): string =>
    byte >= 0x20 && byte < 0x7f && byte !== 0x5c ? String.fromCharCode(byte) : `\\x${toHex(Uint8Array.of(byte))}`;
  const line = toLine(data);
  const parts =
    line === undefined || line.includes("\\x") ? Array.from(data.subarray(0, maxLabel + 1), escape) : [...line];
  return parts.slice(0, maxLabel).join("") + (parts.length > maxLabel ? "…" : "");
}

/** Returns the first key after all keys with a prefix, if there is one. */
export function prefixEnd(prefix: Bytes): Bytes | undefined {
  let length = prefix.length;
  while (prefix[length - 1] === 0xff) length--;
  return length ? prefix.slice(0, length).map((byte, i) => (i === length - 1 ? byte + 1 : byte)) : undefined;
}

/** Formats a lease ID as the CLI does. IDs have 64 bits, so they must never become a number. */
export const leaseHex = (id: string): string => BigInt(id).toString(16);

/** Formats 16 bytes per line, with their offset and their ASCII characters. */
export function hexDump(data: Bytes): string {
  const lines = [];
  for (let offset = 0; offset < data.length; offset += 16) {
    const row = data.subarray(offset, offset + 16);
    const ascii = String.fromCharCode(...row.map((byte) => (byte >= 0x20 && byte < 0x7f ? byte : 0x2e)));
    lines.push(`${offset.toString(16).padStart(6, "0")}  ${toHex(row).replace(/../g, "$& ").padEnd(48)} ${ascii}`);
  }
  return lines.join("\n");
}

const maxIndent = 32;

/** Indents a JSON object or array. Only white space changes, so large numbers stay exact. */
export function indentJson(text: string): string | undefined {
  try {
    if (!(JSON.parse(text) instanceof Object)) return undefined;
  } catch {
    return undefined;
  }
  let depth = 0;
  const newline = (change: number): string => `\n${"  ".repeat(Math.min((depth += change), maxIndent))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") return token + newline(1);
    if (token === "}" || token === "]") return newline(-1) + token;
    if (token === ",") return token + newline(0);
    return token === ":" ? ": " : token.trim();
  });
}
