// Checks of the arguments that JavaScript callers pass without the help of the compiler.
import { invalid } from "./errors.js";

const MAX_DELAY_MS = 2 ** 31 - 1;

/** Rejects options that would otherwise be ignored, such as misspelled ones. */
export function checkOptions<T extends object>(options: T, known: readonly (keyof T & string)[]): void {
  if (typeof options !== "object" || options === null) throw invalid("the options must be an object");
  for (const key of Object.keys(options)) {
    if (!(known as readonly string[]).includes(key)) {
      throw invalid(`unknown option "${key}"`, `the options are ${known.join(", ")}`);
    }
  }
}

/** Rejects a string that would make the server reject a whole batch of targets. */
export function checkString(what: string, value: unknown, min: number, max: number): string {
  if (typeof value !== "string") throw invalid(`${what} must be a string`);
  const size = Buffer.byteLength(value);
  if (size < min || size > max) throw invalid(`${what} must have ${min} to ${max} bytes`);
  if (/\p{Surrogate}/u.test(value)) throw invalid(`${what} must be valid Unicode`);
  return value;
}

export function checkDuration(what: string, value: unknown): number {
  if (typeof value === "number" && value > 0 && value <= MAX_DELAY_MS) return value;
  throw invalid(`${what} must be a positive number of milliseconds, at most ${MAX_DELAY_MS}`);
}

export function checkFunction(what: string, value: unknown): void {
  if (typeof value !== "function") throw invalid(`${what} must be a function`);
}
