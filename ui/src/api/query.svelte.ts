// Keeps the result of a read current while a component is mounted.
import { untrack } from "svelte";
import { onChange, type Change } from "./changes.svelte";
import { ApiError } from "./http";
import { session } from "./session.svelte";

export interface QueryOptions {
  /** Reads again when a record of one of these kinds changes, or a change satisfies the function. */
  on?: readonly string[] | ((change: Change) => boolean);
  /** Reads again at this interval in milliseconds, for values that are measured and not stored. */
  poll?: number;
  /** Skips a poll if it returns false. */
  pollIf?: () => boolean;
  /** Keeps the previous result while the read runs with new arguments, as for a filter. */
  keep?: boolean;
}

/** The shortest time between two reads of one query. */
const spacing = 200;
/** The time after which a read is late. */
const patience = 3000;

export class Query<T> {
  data = $state.raw<T>();
  /** The error of the last read. `data` keeps the earlier result if the server is unavailable. */
  error = $state.raw<ApiError>();
  /** The current read is taking long, so `data` may be out of date. */
  late = $state(false);
  refresh: () => void = () => {};
}

const temporary = (error: ApiError): boolean =>
  ["unreachable", "unavailable", "unauthenticated", "busy", "deadline"].includes(error.kind);

/** Runs one read at a time. Requests to read during a read result in one more. */
function run<T>(result: Query<T>, first: Promise<T>, read: () => Promise<T> | undefined): () => void {
  let stopped = false;
  let busy = false;
  let again = false;
  async function settle(pending: Promise<T> | undefined): Promise<void> {
    busy = true;
    again = false;
    const timer = setTimeout(() => stopped || (result.late = true), patience);
    const outcome = await pending?.then((data) => ({ data }), ApiError.from);
    clearTimeout(timer);
    if (stopped) return;
    result.late = false;
    if (outcome instanceof ApiError) {
      result.error = outcome;
      if (!temporary(outcome)) result.data = undefined;
      else setTimeout(() => stopped || result.refresh(), 2000);
    } else if (outcome) {
      result.data = outcome.data;
      result.error = undefined;
    }
    setTimeout(() => {
      busy = false;
      if (again && !stopped) result.refresh();
    }, spacing);
  }
  result.refresh = () => {
    if (busy) again = true;
    else if (!stopped && !session.needsSignIn) void settle(untrack(read));
  };
  void settle(first);
  return () => (stopped = true);
}

/**
 * Calls `read` now, and again when the state that it reads before its first `await` changes.
 * `read` can return undefined to read nothing. Call this while a component initializes.
 */
export function query<T>(read: () => Promise<T> | undefined, options: QueryOptions = {}): Query<T> {
  const result = new Query<T>();
  const { on = [], poll, pollIf = () => true, keep } = options;
  const concerns = typeof on === "function" ? on : (change: Change) => on.includes(change.kind);

  $effect(() => {
    const first = read();
    if (!keep || !first) result.data = undefined;
    result.error = undefined;
    result.late = false;
    return first && run(result, first, read);
  });

  $effect(() => {
    // A hidden tab reads nothing, and catches up when it is shown.
    let stale = false;
    const refresh = (): void => {
      stale = document.hidden;
      if (!stale) result.refresh();
    };
    const shown = (): void => void (stale && refresh());
    const unsubscribe = onChange((changes) => void ((changes === "all" || changes.some(concerns)) && refresh()));
    const timer = poll ? setInterval(() => pollIf() && refresh(), poll) : undefined;
    document.addEventListener("visibilitychange", shown);
    return () => {
      unsubscribe();
      clearInterval(timer);
      document.removeEventListener("visibilitychange", shown);
    };
  });
  return result;
}
