// Conversions that keep a value byte for byte on its way through an editor.

const BOM = "\ufeff";

/** What an editor cannot represent about a text: every editor turns CR and CRLF into LF. */
export interface Layout {
  bom: boolean;
  /** Every line ends with CRLF. */
  crlf: boolean;
  /** The character that shows any other CR, or '' if there is none. */
  cr: string;
}

export function layoutOf(text: string): Layout {
  const crlf = text.includes("\r\n") && !/(?<!\r)\n/.test(text);
  let cr = "";
  if ((crlf ? /\r(?!\n)/ : /\r/).test(text)) {
    cr = "␍";
    for (let code = 0xf0000; text.includes(cr); code++) cr = String.fromCodePoint(code);
  }
  return { bom: text.startsWith(BOM), crlf, cr };
}

/** Returns the text as an editor shows it. */
export function toEditor(text: string, layout: Layout): string {
  if (layout.bom) text = text.slice(1);
  if (layout.crlf) text = text.replaceAll("\r\n", "\n");
  return layout.cr ? text.replaceAll("\r", layout.cr) : text;
}

/** Reverses toEditor. */
export function fromEditor(text: string, layout: Layout): string {
  if (layout.crlf) text = text.replaceAll("\n", "\r\n");
  if (layout.cr) text = text.replaceAll(layout.cr, "\r");
  return layout.bom ? BOM + text : text;
}

export function byteLength(text: string): number {
  return new TextEncoder().encode(text).length;
}

export function toBase64(text: string): string {
  const bytes = new TextEncoder().encode(text);
  let binary = "";
  for (let i = 0; i < bytes.length; i += 0x4000) binary += String.fromCharCode(...bytes.subarray(i, i + 0x4000));
  return btoa(binary);
}

/** Decodes UTF-8 and keeps a byte order mark. It throws if the value is not text. */
export function fromBase64(value: string): string {
  const binary = atob(value);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; i++) bytes[i] = binary.charCodeAt(i);
  try {
    return new TextDecoder("utf-8", { ignoreBOM: true, fatal: true }).decode(bytes);
  } catch {
    throw new Error("The value is not UTF-8 text. Read it with `supercluster config get`.");
  }
}
