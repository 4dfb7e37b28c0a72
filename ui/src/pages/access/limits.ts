// Describes the limits of a tenant's quota, and converts them to and from the text of a form.
import { bytes, number } from "../../components/format";

export const limits = [
  { id: "entries", title: "Entries", hint: "Config entries, services, routes and policies." },
  { id: "bytes", title: "Storage", hint: "A size such as 500kB or 64MiB." },
  { id: "instances", title: "Instances", hint: "In the whole region." },
  { id: "requests", title: "API requests", hint: "Per second on each node." },
  { id: "watches", title: "Watches", hint: "On each node." },
  { id: "proxies", title: "Proxies", hint: "On each node." },
] as const;

export type Limit = (typeof limits)[number]["id"];

const units: Record<string, number> = {
  TiB: 2 ** 40,
  GiB: 2 ** 30,
  MiB: 2 ** 20,
  KiB: 2 ** 10,
  TB: 1e12,
  GB: 1e9,
  MB: 1e6,
  kB: 1e3,
  B: 1,
};

/** Formats a usage or a limit for reading. */
export const amount = (limit: Limit, value: string): string =>
  limit === "bytes" ? bytes(value) : number(value) + (limit === "requests" ? "/s" : "");

/** Formats a limit exactly, in a form that the CLI accepts. No limit is the empty string. */
export function limitText(limit: Limit, value: number): string {
  if (!value) return "";
  if (limit !== "bytes") return String(value);
  const forms = Object.entries(units).flatMap(([unit, size]) => (value % size ? [] : [{ unit, count: value / size }]));
  const [{ count, unit }] = forms.sort((a, b) => a.count - b.count);
  return `${count}${unit}`;
}

/** Returns the value of a limit, 0 for no limit, or undefined if the text is not valid. */
export function parseLimit(limit: Limit, text: string): number | undefined {
  if (/^(unlimited)?$/i.test(text.trim())) return 0;
  const [, digits, unit] = /^(\d{1,16}(?:\.\d+)?) ?([a-z]*)$/i.exec(text.trim()) ?? [];
  if (!digits) return undefined;
  if (!unit) return digits.includes(".") ? undefined : Number(digits);
  const size = Object.entries(units).find(([name]) => name.toLowerCase() === unit.toLowerCase())?.[1];
  // Rounding down could turn a small limit into 0, which removes it.
  return limit === "bytes" && size ? Math.max(Math.round(Number(digits) * size), Math.sign(Number(digits))) : undefined;
}
