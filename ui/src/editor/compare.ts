// Line diffs in bounded time.
import { diffArrays } from "diff";

export interface DiffRow {
  type: "same" | "added" | "removed" | "gap";
  /** Line numbers in the two texts, or 0. */
  before: number;
  after: number;
  /** The line with its line ending. For a gap, a description. */
  text: string;
}

export interface Comparison {
  rows: DiffRow[];
  added: number;
  removed: number;
  /** False if the time ran out, so that the changed part is shown as replaced in full. */
  minimal: boolean;
}

const CONTEXT = 3;
const TIMEOUT_MS = 250;

function lines(text: string): string[] {
  return text.match(/[^\n]*\n|[^\n]+/g) ?? [];
}

export function compare(beforeText: string, afterText: string): Comparison {
  const a = lines(beforeText);
  const b = lines(afterText);
  const shorter = Math.min(a.length, b.length);
  let head = 0;
  while (head < shorter && a[head] === b[head]) head++;
  let tail = 0;
  while (tail < shorter - head && a.at(-1 - tail) === b.at(-1 - tail)) tail++;
  const removed = a.slice(head, a.length - tail);
  const added = b.slice(head, b.length - tail);
  const changes = removed.length && added.length ? diffArrays(removed, added, { timeout: TIMEOUT_MS }) : undefined;

  const out: Comparison = { rows: [], added: 0, removed: 0, minimal: !!changes || !removed.length || !added.length };
  let before = 0;
  let after = 0;
  const emit = (type: "same" | "added" | "removed", texts: string[]) => {
    if (type !== "same") out[type] += texts.length;
    for (const text of texts) {
      out.rows.push({ type, text, before: type === "added" ? 0 : ++before, after: type === "removed" ? 0 : ++after });
    }
  };
  const unchanged = (texts: string[], first: number, last: number) => {
    const hidden = texts.length - first - last;
    if (hidden < 2) return emit("same", texts);
    emit("same", texts.slice(0, first));
    out.rows.push({ type: "gap", before: 0, after: 0, text: `${hidden.toLocaleString("en")} unchanged lines` });
    before += hidden;
    after += hidden;
    emit("same", texts.slice(first + hidden));
  };

  unchanged(a.slice(0, head), 0, CONTEXT);
  if (!changes) {
    emit("removed", removed);
    emit("added", added);
  }
  for (const change of changes ?? []) {
    if (change.added || change.removed) emit(change.added ? "added" : "removed", change.value);
    else unchanged(change.value, CONTEXT, CONTEXT);
  }
  unchanged(a.slice(a.length - tail), CONTEXT, 0);
  return out;
}
