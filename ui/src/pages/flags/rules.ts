// Describes targeting rules in words, and reads the context that they are tried on.
import type { FlagCondition, FlagRule } from "../../api/types";

const operators: Partial<Record<keyof FlagCondition, string>> = {
  in: "is",
  not_in: "is not",
  starts_with: "starts with",
  ends_with: "ends with",
  contains: "contains",
  at_least: "≥",
  less_than: "<",
  version_at_least: "≥ version",
  version_less_than: "< version",
};

function operands(value: unknown): string {
  const all = [value].flat().map((item) => JSON.stringify(item));
  return all.length > 4 ? `one of ${all.length} values` : all.join(" or ");
}

function tests(condition: FlagCondition): string[] {
  const phrases = Object.entries(operators).flatMap(([field, words]) => {
    const value: unknown = condition[field as keyof FlagCondition];
    const unset = value == null || value === "" || (Array.isArray(value) && !value.length);
    return unset ? [] : [`${words} ${operands(value)}`];
  });
  if (condition.exists != null) phrases.push(condition.exists ? "exists" : "does not exist");
  return phrases.map((phrase) => `${condition.attribute} ${phrase}`);
}

export function describe(rule: FlagRule): string {
  const result = rule.variant || rule.split.map(({ variant, percent }) => `${percent} % ${variant}`).join(", ");
  return `${rule.when.length ? `If ${rule.when.flatMap(tests).join(" and ")}` : "Everyone"}: ${result}`;
}

/** Returns the context that a text contains, or undefined if the text is not a JSON object. */
export function parseContext(text: string): object | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value && !Array.isArray(value) ? value : undefined;
  } catch {
    return undefined;
  }
}
