// Cancellation and waiting.
import { SuperClusterError, invalid } from "./errors.js";

/** The listeners of each signal. Sharing one event listener lets thousands of calls use one signal. */
const listeners = new WeakMap<AbortSignal, Set<() => void>>();

/** Calls `listener` when the signal aborts, or at once if it has. Returns a function that unsubscribes. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (signal === undefined) return () => {};
  if (typeof signal?.addEventListener !== "function") throw invalid("signal must be an AbortSignal");
  if (signal.aborted) {
    listener();
    return () => {};
  }
  const known = listeners.get(signal);
  const set = known ?? new Set();
  if (!known) {
    listeners.set(signal, set);
    signal.addEventListener("abort", () => set.forEach((call) => call()), { once: true });
  }
  set.add(listener);
  return () => void set.delete(listener);
}

export function abortError(signal: AbortSignal): SuperClusterError {
  const cause: unknown = signal.reason;
  if (cause instanceof SuperClusterError) return cause;
  return cause instanceof Error && cause.name === "TimeoutError"
    ? new SuperClusterError("deadline", "the call timed out", { cause })
    : new SuperClusterError("canceled", "the call was canceled", { cause });
}

/** Settles like `promise`, or rejects as soon as the signal aborts. */
export function abortable<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return promise;
  return new Promise((resolve, reject) => {
    let stop = () => {};
    promise.finally(() => stop()).then(resolve, reject);
    stop = onAbort(signal, () => reject(abortError(signal)));
  });
}

/** Resolves after the delay, or when the signal aborts. It does not keep the process alive. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => {
      stop();
      resolve();
    }, ms).unref();
    const stop = onAbort(signal, () => {
      clearTimeout(timer);
      resolve();
    });
  });
}

/** The random delay after every server has failed in `rounds` earlier rounds and in this one. */
export function backoffMs(rounds: number): number {
  return Math.random() * Math.min(100 * 2 ** rounds, 5000);
}

/** Keeps the process alive until the returned function is called. */
export function holdProcess(): () => void {
  const timer = setInterval(() => {}, 2 ** 30);
  return () => clearInterval(timer);
}
