// The conditions of a write that a transaction checks.
import { checkString } from "./arguments.js";
import { invalid } from "./errors.js";

/** The name of a lock, and the fencing token of one of its holders. */
export interface Fence {
  readonly lock: string;
  readonly token: number;
}

export interface Conditions {
  fence?: Fence;
  expectRevision?: number;
  createOnly?: boolean;
}

export function expected({ expectRevision }: Conditions): string | undefined {
  if (expectRevision === undefined) return undefined;
  if (Number.isSafeInteger(expectRevision) && expectRevision > 0) return String(expectRevision);
  throw invalid("expectRevision must be a positive integer", "to require that the entry is new, set createOnly");
}

/** Returns the comparisons for a write of the entry or key with a name. */
export function comparisons<N>(name: N, conditions: Conditions) {
  const all: { name: N | string; target: string; number: string }[] = [];
  const [{ fence }, revision] = [conditions, expected(conditions)];
  if (fence !== undefined) {
    if (!Number.isSafeInteger(fence?.token) || fence.token < 1) throw invalid("fence must have a lock and a token");
    all.push({ name: checkString("fence.lock", fence.lock, 1, 512), target: "TARGET_LOCK", number: `${fence.token}` });
  }
  if (revision) all.push({ name, target: "TARGET_MODIFY_REVISION", number: revision });
  if (conditions.createOnly) all.push({ name, target: "TARGET_CREATE_REVISION", number: "0" });
  return all;
}
