// The conditions of flag rules.
import { own, type PlainObject } from "./json.js";
import { asList, asObject, asString } from "./protocol.js";
import { compareVersions, parseVersion } from "./version.js";

/** The attributes of a user, a request or anything else that a flag is evaluated for. */
export type Context = Readonly<Record<string, unknown>>;

type Test = (value: unknown) => boolean;

/** Each operator compiles its operand to a test of one value. */
const OPERATORS = new Map<string, (operand: unknown) => Test>([
  ["in", (operand) => anyItem(memberOf(operand))],
  ["not_in", (operand) => not(anyItem(memberOf(operand)))],
  ["starts_with", (operand) => anyString(operand, (value, part) => value.startsWith(part))],
  ["ends_with", (operand) => anyString(operand, (value, part) => value.endsWith(part))],
  ["contains", (operand) => anyString(operand, (value, part) => value.includes(part))],
  ["at_least", (operand) => anyNumber(operand, (value, bound) => value >= bound)],
  ["less_than", (operand) => anyNumber(operand, (value, bound) => value < bound)],
  ["version_at_least", (operand) => anyVersion(operand, (order) => order >= 0)],
  ["version_less_than", (operand) => anyVersion(operand, (order) => order < 0)],
]);

/** Rejects a field from a later release. Ignoring it could make a rule match more contexts. */
export function knownFields(value: unknown, fields: readonly string[]): PlainObject {
  const object = asObject(value);
  const unknown = Object.keys(object).find((key) => !fields.includes(key));
  if (unknown !== undefined) throw new Error(`this version of the library does not support the field "${unknown}"`);
  return object;
}

export function compileCondition(definition: unknown): (context: Context) => boolean {
  const fields = knownFields(definition, ["attribute", "exists", ...OPERATORS.keys()]);
  const attribute = asString(fields.attribute);
  const exists = fields.exists ?? undefined;
  if (exists !== undefined && typeof exists !== "boolean") throw new Error("exists must be a boolean");
  const tests: Test[] = [];
  for (const [name, compile] of OPERATORS) {
    const operand = fields[name] ?? "";
    if (operand !== "" && !(Array.isArray(operand) && operand.length === 0)) tests.push(compile(operand));
  }
  if (attribute === "") throw new Error("a condition has no attribute");
  if (tests.length === 0 && exists === undefined) throw new Error("a condition has no operator");
  const read = attributeReader(attribute);
  return (context) => {
    const value = read(context);
    if (value === undefined) return exists === false && tests.length === 0;
    return exists !== false && tests.every((test) => test(value));
  };
}

/** Returns a function that reads an attribute, or returns undefined if it does not exist. */
export function attributeReader(name: string): (context: Context) => unknown {
  const path = name.split(".");
  const step = (parent: unknown, key: string) => {
    const value = asJson(parent);
    return typeof value === "object" && value !== null && !Array.isArray(value) ? own(value, key) : undefined;
  };
  return (context) => {
    const value = step(context, name);
    return asJson(value !== undefined || path.length === 1 ? value : path.reduce(step, context)) ?? undefined;
  };
}

/** Converts a value to what the server would receive, so that both evaluate it in the same way. */
function asJson(value: unknown): unknown {
  if ((typeof value === "object" && value !== null) || typeof value === "bigint") {
    const { toJSON } = value as { toJSON?: unknown };
    if (typeof toJSON === "function") value = toJSON.call(value);
    if (value instanceof String || value instanceof Number || value instanceof Boolean) value = value.valueOf();
  }
  if (typeof value === "number") return Number.isFinite(value) ? value : null;
  if (typeof value === "bigint") return Number(value);
  if (typeof value === "function" || typeof value === "symbol") return null;
  return value;
}

function not(test: Test): Test {
  return (value) => !test(value);
}

function anyItem(test: Test): Test {
  return (value) => (Array.isArray(value) ? value.some((item) => test(asJson(item))) : test(value));
}

function memberOf(operand: unknown): Test {
  const set = new Set(asList(operand));
  for (const member of set) if (typeof member === "object") throw new Error("a set can contain only scalar values");
  return (value) => set.has(value);
}

function anyString(operand: unknown, test: (value: string, part: string) => boolean): Test {
  const parts = asList(operand).map(asString);
  return anyItem((value) => typeof value === "string" && parts.some((part) => test(value, part)));
}

function anyNumber(bound: unknown, test: (value: number, bound: number) => boolean): Test {
  if (typeof bound !== "number") throw new Error("a bound must be a number");
  return anyItem((value) => typeof value === "number" && test(value, bound));
}

function anyVersion(operand: unknown, test: (order: number) => boolean): Test {
  const bound = parseVersion(asString(operand));
  if (!bound) throw new Error(`"${asString(operand)}" is not a version`);
  return anyItem((value) => {
    const version = typeof value === "string" ? parseVersion(value) : undefined;
    return version !== undefined && test(compareVersions(version, bound));
  });
}
