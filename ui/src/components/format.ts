// Formats API values for display.

/** Returns the seconds in a protobuf duration such as "0.250s". */
export const seconds = (duration: string | undefined): number | undefined =>
  duration === undefined ? undefined : parseFloat(duration);

const grouped = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });

/** Formats a number, or a 64-bit integer that JSON carries as a string. */
export const number = (value: number | string): string => grouped.format(Number(value));

export const count = (value: number | string, noun: string, plural = `${noun}s`): string =>
  `${number(value)} ${Number(value) === 1 ? noun : plural}`;

/** Formats a protobuf duration or a number of seconds. */
export function duration(value: string | number | undefined): string {
  const s = typeof value === "number" ? value : seconds(value);
  if (s === undefined) return "–";
  if (s < 1) return `${number(s < 0.01 ? s * 1000 : Math.round(s * 1000))} ms`;
  if (s < 90) return `${number(s)} s`;
  if (s < 5400) return `${Math.round(s / 60)} min`;
  return s < 172_800 ? `${Math.round(s / 3600)} h` : count(Math.round(s / 86_400), "day");
}

/** Formats an offset from now, in milliseconds. */
export function relative(offset: number): string {
  if (Math.abs(offset) < 5000) return "just now";
  const text = duration(Math.round(Math.abs(offset) / 1000));
  return offset < 0 ? `${text} ago` : `in ${text}`;
}

/** Converts a timestamp to the value of a datetime-local input, which has no time zone. */
export function inputTime(text: string, precision: "minutes" | "seconds" = "minutes"): string {
  const time = new Date(text);
  if (isNaN(time.getTime())) return "";
  const local = new Date(time.getTime() - time.getTimezoneOffset() * 60_000);
  return local.toISOString().slice(0, precision === "seconds" ? 19 : 16);
}

export function bytes(value: number | string): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Number(value) || 1) / 10));
  return `${number(Number(value) / 1024 ** power)} ${units[power]}`;
}

/** Turns an enum value into words: enumText("HEALTH_PASSING", "HEALTH_") is "passing". */
export const enumText = (value: string, prefix: string): string =>
  value.replace(prefix, "").replaceAll("_", " ").toLowerCase();

/** Capitalizes a message of the server, unless it starts with a command or a field name. */
export const sentence = (text: string): string =>
  text.replace(/^(?!supercluster )[a-z](?=[a-z]*[ ,])/, (first) => first.toUpperCase());

/** Escapes control characters, including those that change the direction of text. */
export const visible = (text: string): string =>
  text.replace(
    /(?![\n\t])[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu,
    (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
