// The flags of a namespace.
import type { Binding } from "./binding.js";
import type { Context } from "./condition.js";
import { Flag, type Evaluation } from "./flag.js";
import { Handle } from "./handle.js";
import { parseQuietly, type Json } from "./json.js";
import type { Entry } from "./protocol.js";

/** The type of the values of a flag whose fallback has the type T. */
export type FlagValue<T> = T extends boolean ? boolean : T extends string ? string : T extends number ? number : T;

export type FlagType = "boolean" | "string" | "number" | "integer" | "object";

const NO_CONTEXT: Context = Object.freeze({});

/**
 * Evaluates flags in memory. Evaluation never throws: it returns the fallback if the flag does not
 * exist or has another type.
 */
export class Flags extends Handle<ReadonlyMap<string, Flag>> {
  #value: ReadonlyMap<string, Flag>;

  /** @internal */
  constructor(binding: Binding<ReadonlyMap<string, Flag>>) {
    super(binding);
    this.#value = binding.follow((value) => (this.#value = value));
  }

  /** Returns the flags by name. A flag is the same object until its definition changes. */
  get(): ReadonlyMap<string, Flag> {
    return this.#value;
  }

  boolean(name: string, fallback: boolean, context?: Context): boolean {
    return this.details(name, fallback, context, "boolean").value;
  }

  string(name: string, fallback: string, context?: Context): string {
    return this.details(name, fallback, context, "string").value;
  }

  number(name: string, fallback: number, context?: Context): number {
    return this.details(name, fallback, context, "number").value;
  }

  integer(name: string, fallback: number, context?: Context): number {
    return this.details(name, fallback, context, "integer").value;
  }

  /** Evaluates a flag whose variants are objects or lists. Their shape is not checked against T. */
  object<T = Json>(name: string, fallback: T, context?: Context): T {
    return this.details(name, fallback, context, "object").value as T;
  }

  /** Returns the value with its variant and reason. The type defaults to that of the fallback. */
  details<T>(
    name: string,
    fallback: T,
    context?: Context,
    type = typeof fallback as FlagType,
  ): Evaluation<FlagValue<T>> {
    let errorCode: Evaluation["errorCode"];
    try {
      const result = this.#value.get(name)?.evaluate(context ?? NO_CONTEXT);
      if (result && hasType(result.value, type)) return result as Evaluation<FlagValue<T>>;
      errorCode = result ? "TYPE_MISMATCH" : "FLAG_NOT_FOUND";
    } catch {
      errorCode = "INVALID_CONTEXT"; // a getter of the context has thrown
    }
    return { value: fallback as FlagValue<T>, reason: "ERROR", errorCode };
  }
}

function hasType(value: Json, type: FlagType): boolean {
  return type === "integer" ? Number.isInteger(value) : typeof value === type;
}

export function decodeFlag(entry: Entry): Flag {
  if (entry.error) throw new Error(entry.error);
  return new Flag(parseQuietly(entry.value));
}
