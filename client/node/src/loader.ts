// The first load of targets. Targets that are requested together share a request.
import { Budget } from "./budget.js";
import type { CacheFile } from "./cache.js";
import type { Calls } from "./calls.js";
import { SuperClusterError, toError } from "./errors.js";
import { isStale, MessageReader, SUBSCRIBE_PATH, undoes, type Message } from "./protocol.js";
import type { Target } from "./target.js";

/** The servers share this time before the cache file is used, but each has at least MIN_PATIENCE_MS. */
const CACHE_AFTER_MS = 2000;
const MIN_PATIENCE_MS = 1000;

/** The callers limit the time of a load, so its request has no timeout of its own. */
const UNLIMITED_MS = 2 ** 31 - 1;

interface Load {
  resolve(): void;
  reject(error: SuperClusterError): void;
  batch?: Batch;
}

interface Batch {
  readonly targets: readonly Target[];
  readonly waiting: Set<Target>;
  readonly ended: AbortController;
  /** Why the last round of attempts failed. */
  error?: SuperClusterError;
  /** The most recent response of a stale server, which is the last resort. */
  stale?: Message;
}

export class Loader {
  readonly #calls: Calls;
  readonly #cache: CacheFile | undefined;
  readonly #loads = new Map<Target, Load>();
  readonly #queue = new Set<Target>();
  /** The last target that waited for all servers in vain. */
  #outage: { target: Target; error: SuperClusterError; at: number } | undefined;

  constructor(calls: Calls, cache: CacheFile | undefined) {
    this.#calls = calls;
    this.#cache = cache;
  }

  /** Fills the target from a server or from the cache file. It tries until `cancel` is called. */
  load(target: Target): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#loads.set(target, { resolve, reject });
      const outage = this.#currentOutage();
      if (outage && this.#useCache(target, outage)) return;
      if (this.#queue.size === 0) setImmediate(() => this.#flush());
      this.#queue.add(target);
    });
  }

  cancel(target: Target): void {
    this.#finish(target, new SuperClusterError("canceled", "the call was canceled"));
  }

  /** Ends a load that a caller no longer waits for with the cache file, or returns why it has failed. */
  expire(target: Target, timeoutMs: number): SuperClusterError | undefined {
    const load = this.#loads.get(target);
    if (load?.batch?.stale) this.#fillAll(load.batch, load.batch.stale);
    if (!load || !this.#loads.has(target)) return undefined;
    const error = load.batch?.error ?? new SuperClusterError("deadline", `no server responded within ${timeoutMs} ms`);
    return this.#useCache(target, error) ? undefined : error;
  }

  /** Returns why no server responds, so that a program with many handles waits only once. */
  #currentOutage(): SuperClusterError | undefined {
    if (!this.#outage) return undefined;
    const { target, error, at } = this.#outage;
    // While the target has a handle, its stream shows when a server is back.
    const current = target.observers.size > 0 || performance.now() - at < CACHE_AFTER_MS;
    return current && target.fromCache && target.error?.retryable ? error : undefined;
  }

  #finish(target: Target, error?: SuperClusterError): void {
    const load = this.#loads.get(target);
    if (!load) return;
    this.#loads.delete(target);
    this.#queue.delete(target);
    load.batch?.waiting.delete(target);
    if (load.batch?.waiting.size === 0) load.batch.ended.abort();
    if (error) load.reject(error);
    else load.resolve();
  }

  #flush(): void {
    let targets: Target[] = [];
    let budget = new Budget();
    for (const target of this.#queue) {
      if (!budget.add(target)) {
        void this.#request(targets);
        [targets, budget] = [[], new Budget()];
        budget.add(target);
      }
      targets.push(target);
    }
    this.#queue.clear();
    if (targets.length > 0) void this.#request(targets);
  }

  async #request(targets: Target[]): Promise<void> {
    const batch: Batch = { targets, waiting: new Set(targets), ended: new AbortController() };
    for (const target of targets) (this.#loads.get(target) as Load).batch = batch;
    const started = performance.now();
    const fallBack = (error: SuperClusterError) => {
      if (batch.stale) this.#fillAll(batch, batch.stale);
      const at = performance.now();
      for (const target of batch.waiting) {
        if (this.#useCache(target, error) && at - started > MIN_PATIENCE_MS / 2) this.#outage = { target, error, at };
      }
    };
    const accept = (message: Message) => {
      if (!isStale(message) || this.#calls.transport.servers.length === 1) return message;
      if (message.ageMs < (batch.stale?.ageMs ?? Infinity)) batch.stale = message;
      throw new SuperClusterError("unavailable", "a server has not been up to date for more than 5 s");
    };
    const servers = this.#calls.transport.servers.length;
    const share = Math.min(Math.max(CACHE_AFTER_MS / servers, MIN_PATIENCE_MS), this.#calls.timeoutMs / servers);
    const cached = targets.some((target) => this.#cache?.position(target));
    // An attempt can also hang before its request is sent, for example in the token function.
    const silent = () => fallBack(batch.error ?? new SuperClusterError("unavailable", "no server responded"));
    const timer = cached ? setTimeout(silent, share * servers + MIN_PATIENCE_MS) : undefined;
    try {
      const message = await this.#calls.run({
        method: "POST",
        path: SUBSCRIBE_PATH,
        body: JSON.stringify({ ...this.#calls.scope, once: true, targets: targets.map((target) => target.selector) }),
        signal: batch.ended.signal,
        timeoutMs: UNLIMITED_MS,
        firstRoundMs: cached ? share : undefined,
        read: (token) => readSnapshot(targets.length, token, accept),
        onRound: (error) => fallBack((batch.error = error)),
      });
      this.#outage = undefined;
      this.#fillAll(batch, message);
    } catch (thrown) {
      const error = toError(thrown, "internal", "the load failed");
      // TLS can be misconfigured on only some of the servers.
      if (batch.stale && error.kind === "unauthenticated" && !error.fromServer) this.#fillAll(batch, batch.stale);
      for (const target of batch.waiting) this.#finish(target, error);
    } finally {
      clearTimeout(timer);
    }
  }

  #fillAll({ targets, waiting }: Batch, message: Message): void {
    targets.forEach((target, index) => waiting.has(target) && this.#fill(target, index, message));
  }

  #fill(target: Target, index: number, message: Message): void {
    const saved = this.#cache?.position(target);
    if (saved && undoes(message, index, saved)) {
      this.#useCache(target, new SuperClusterError("unavailable", "the server is behind the cache file"));
      return;
    }
    const updates = message.updates.get(index) ?? [];
    const error = updates.find((update) => update.error)?.error;
    if (error?.retryable && this.#useCache(target, error)) return;
    if (!error) {
      target.apply(updates, message);
      target.confirm(message, performance.now());
      target.setConnection(undefined);
    }
    this.#finish(target, error);
  }

  #useCache(target: Target, error: SuperClusterError): boolean {
    if (!this.#cache?.restore(target)) return false;
    target.setConnection(error);
    this.#finish(target);
    return true;
  }
}

function readSnapshot(targets: number, token: string | undefined, accept: (message: Message) => Message) {
  const reader = new MessageReader(targets, token);
  let snapshot: Message | undefined;
  return {
    push(chunk: Buffer): void {
      for (const message of reader.push(chunk)) snapshot ??= message;
    },
    end(): Message {
      if (snapshot?.updates.size === targets) return accept(snapshot);
      throw new SuperClusterError("unavailable", "the response ended before the state of every target");
    },
  };
}
