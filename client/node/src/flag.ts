// The evaluation of one flag, as specified in docs/reference/flag-evaluation.md.
import { createHash } from "node:crypto";
import { attributeReader, compileCondition, knownFields, type Context } from "./condition.js";
import { toError } from "./errors.js";
import { deepCopy, deepFreeze, type Json } from "./json.js";
import { asList, asObject, asString } from "./protocol.js";

const BUCKETS = 10_000;

export type Reason = "STATIC" | "DEFAULT" | "DISABLED" | "TARGETING_MATCH" | "SPLIT" | "ERROR";

/** The result of an evaluation. */
export interface Evaluation<T = Json> {
  readonly value: T;
  readonly reason: Reason;
  /** Absent if the reason is `ERROR`. */
  readonly variant?: string;
  /** The name of the rule that matched, if it has one. */
  readonly rule?: string;
  /** Why the value is the caller's fallback. */
  readonly errorCode?: "FLAG_NOT_FOUND" | "TYPE_MISMATCH" | "INVALID_CONTEXT";
}

type Rule = (context: Context) => Evaluation | undefined;

/** A flag definition that is ready for evaluation. */
export class Flag {
  readonly name: string;
  readonly #variants: Map<string, unknown>;
  readonly #rules: Rule[];
  readonly #default: Evaluation;

  /** Compiles a definition in the form of the HTTP API. It throws a `decode` error if that is invalid. */
  constructor(definition: unknown) {
    try {
      const fields = asObject(definition);
      this.name = asString(fields.name);
      this.#variants = new Map(Object.entries(deepCopy(asObject(fields.variants))));
      const types = new Set(Array.from(this.#variants.values(), (value) => (value === null ? null : typeof value)));
      if (types.size > 1 || types.has(null)) throw new Error("the variants must have one type, and cannot be null");
      const rules = asList(fields.rules).map((rule) => this.#compileRule(rule));
      const disabled = fields.disabled === true;
      this.#rules = disabled ? [] : rules;
      this.#default = this.#serve(fields.default_variant, disabled ? "DISABLED" : rules.length ? "DEFAULT" : "STATIC");
    } catch (cause) {
      throw toError(cause, "decode", "the flag is invalid");
    }
    Object.freeze(this);
  }

  evaluate(context: Context = {}): Evaluation {
    for (const rule of this.#rules) {
      const result = rule(context);
      if (result) return result;
    }
    return this.#default;
  }

  #serve(name: unknown, reason: Reason, rule = ""): Evaluation {
    const variant = asString(name);
    if (!this.#variants.has(variant)) throw new Error(`unknown variant "${variant}"`);
    return deepFreeze({ value: this.#variants.get(variant) as Json, variant, reason, ...(rule && { rule }) });
  }

  #compileRule(definition: unknown): Rule {
    const fields = knownFields(definition, ["name", "when", "variant", "split", "split_by", "seed"]);
    const conditions = asList(fields.when).map(compileCondition);
    const name = asString(fields.name);
    const shares = asList(fields.split);
    let choose: Rule;
    if (shares.length > 0) {
      if (asString(fields.variant)) throw new Error("a rule has both a variant and a split");
      choose = this.#compileSplit(shares, name, asString(fields.split_by), asString(fields.seed));
    } else {
      const result = this.#serve(fields.variant, "TARGETING_MATCH", name);
      choose = () => result;
    }
    return (context) => (conditions.every((matches) => matches(context)) ? choose(context) : undefined);
  }

  #compileSplit(definitions: unknown[], rule: string, attribute: string, seed: string): Rule {
    let end = 0;
    const shares = definitions.map((definition) => {
      const { variant, percent = 0 } = knownFields(definition, ["variant", "percent"]);
      const size = typeof percent === "number" ? percent * 100 : NaN;
      if (!(size >= 0 && Math.abs(size - Math.round(size)) <= 1e-6)) {
        throw new Error("a percentage must be a number from 0 to 100 with at most two decimal places");
      }
      return { end: (end += Math.round(size)), result: this.#serve(variant, "SPLIT", rule) };
    });
    if (end !== BUCKETS) throw new Error(`the percentages add up to ${end / 100}, not 100`);
    const read = attributeReader(attribute || "targetingKey");
    const prefix = `${seed || this.name}\0`;
    return (context) => {
      const key = read(context);
      if (typeof key === "string" ? key === "" : !Number.isSafeInteger(key)) return undefined;
      const digest = createHash("sha256").update(`${prefix}${key}`).digest();
      const bucket = Math.floor((digest.readUInt32BE(0) * BUCKETS) / 2 ** 32);
      return shares.find((share) => bucket < share.end)?.result;
    };
  }
}
