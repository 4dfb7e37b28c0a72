// The long-lived request that keeps loaded targets current.
import { backoffMs, pause } from "./abort.js";
import { Budget } from "./budget.js";
import type { Calls } from "./calls.js";
import { SuperClusterError, toError, type Report } from "./errors.js";
import { isStale, MessageReader, SUBSCRIBE_PATH, undoes, type Message } from "./protocol.js";
import type { Target } from "./target.js";
import { SILENCE_MS } from "./transport.js";

const STABLE_MS = 1000;
const RETRY_TARGET_MS = 10_000;

/** One request of a stream. */
interface Connection {
  /** The index of the server. */
  readonly index: number;
  readonly targets: readonly Target[];
  readonly rejected: Set<Target>;
  readonly ended: AbortController;
  readonly openedAt: number;
  /** When the server finished replaying what the targets had missed. */
  establishedAt?: number;
  /** Whether a complete message has arrived. */
  started?: boolean;
  timer?: NodeJS.Timeout;
}

export class Stream {
  readonly #calls: Calls;
  readonly #report: Report;
  readonly #targets = new Set<Target>();
  /** The failures since a connection was last established, by server and kind. Each is reported once. */
  readonly #reported = new Set<string>();
  /** The last rejection that was reported for each target. */
  readonly #rejections = new WeakMap<Target, string>();
  readonly #budget = new Budget();
  #running = false;
  /** Whether the targets differ from those of the current connection. */
  #outdated = false;
  #connection: Connection | undefined;
  #backoff: AbortController | undefined;

  constructor(calls: Calls, report: Report) {
    this.#calls = calls;
    this.#report = report;
  }

  /** Adds a target, unless the request would exceed the limits of the server. */
  add(target: Target): boolean {
    if (!this.#budget.add(target)) return false;
    this.#targets.add(target);
    if (!target.fromCache) this.#backoff?.abort(); // a server has just responded
    this.#reopen();
    if (!this.#running) void this.#run();
    return true;
  }

  remove(target: Target): void {
    if (!this.#targets.delete(target)) return;
    this.#budget.remove(target);
    if (this.#targets.size > 0) return this.#reopen();
    this.#connection?.ended.abort();
    this.#backoff?.abort();
  }

  #intervalMs(): number {
    return Math.max(10, this.#targets.size / 10);
  }

  /** Schedules a new request. The current one first catches up, so that changes keep arriving. */
  #reopen(): void {
    if (this.#outdated) return;
    this.#outdated = true;
    if (this.#connection?.establishedAt !== undefined) this.#endAfter(this.#connection, this.#intervalMs());
  }

  #endAfter(connection: Connection, sinceOpenMs: number): void {
    clearTimeout(connection.timer);
    const delay = Math.max(0, connection.openedAt + sinceOpenMs - performance.now());
    connection.timer = setTimeout(() => connection.ended.abort(), delay).unref();
  }

  async #run(): Promise<void> {
    this.#running = true;
    const { transport } = this.#calls;
    await pause(0, new AbortController().signal); // lets the other targets of a batch join
    for (let index = transport.first(true), failures = 0; this.#targets.size > 0;) {
      const { error, stable } = await this.#connect(index);
      if (stable) failures = 0;
      if (!error && transport.regions.foreign(index)) index = transport.first(true);
      if (!error) continue;
      for (const target of this.#targets) target.setConnection(error);
      const key = `${index} ${error.kind}`;
      if (!this.#reported.has(key) && this.#reported.size < 1000) this.#report(error);
      if (this.#reported.size < 1000) this.#reported.add(key);
      index = transport.next(index, true);
      if (++failures % transport.servers.length > 0) continue;
      this.#backoff = new AbortController();
      await pause(backoffMs(failures / transport.servers.length - 1), this.#backoff.signal);
      this.#backoff = undefined;
    }
    this.#running = false;
  }

  /** Runs one request. There is no error if the client ended it. */
  async #connect(index: number): Promise<{ error?: SuperClusterError; stable: boolean }> {
    const { transport, scope } = this.#calls;
    const targets = [...this.#targets];
    const ended = new AbortController();
    const connection: Connection = { index, targets, ended, rejected: new Set(), openedAt: performance.now() };
    this.#connection = connection;
    this.#outdated = false;
    const server = transport.servers[index]?.origin;
    let error;
    try {
      await transport.exchange(index, {
        method: "POST",
        path: SUBSCRIBE_PATH,
        body: JSON.stringify({ ...scope, targets: targets.map((target) => target.resume()) }),
        signal: ended.signal,
        responseMs: SILENCE_MS,
        silenceMs: SILENCE_MS,
        background: true,
        onResponse: (token) => {
          const reader = new MessageReader(targets.length, token);
          return (chunk) => {
            for (const message of reader.push(chunk)) this.#receive(connection, message, `${server}`);
          };
        },
      });
      error = new SuperClusterError("unavailable", `${server} ended the stream`);
    } catch (thrown) {
      if (!ended.signal.aborted) error = toError(thrown, "internal", "the stream failed");
    }
    clearTimeout(connection.timer);
    this.#connection = undefined;
    return { error, stable: performance.now() - (connection.establishedAt ?? Infinity) >= STABLE_MS };
  }

  #receive(connection: Connection, message: Message, server: string): void {
    const { targets, rejected } = connection;
    const first = connection.establishedAt === undefined && !message.behind;
    if (isStale(message) && targets.some((target, index) => target.fromCache && undoes(message, index, target))) {
      throw new SuperClusterError("unavailable", `${server} is behind the cache file`);
    }
    if (!connection.started) for (const target of targets) target.sourceAt = Infinity;
    connection.started = true;
    for (const [index, updates] of message.updates) {
      const target = targets[index] as Target;
      const error = updates.find((update) => update.error)?.error;
      if (error) this.#reject(connection, target, error);
      else target.apply(updates, message);
    }
    const now = performance.now();
    const stale = isStale(message) && this.#calls.transport.servers.length > 1;
    for (const target of targets) {
      if (rejected.size > 0 && rejected.has(target)) continue;
      target.confirm(message, now);
      if (!first || stale) continue;
      target.setConnection(undefined);
      this.#rejections.delete(target);
    }
    if (stale) throw new SuperClusterError("unavailable", `${server} has not been up to date for more than 5 s`);
    const { transport } = this.#calls;
    if (
      !first &&
      !message.behind &&
      transport.regions.away === undefined &&
      transport.regions.foreign(connection.index)
    ) {
      this.#reopen();
    }
    if (!first) return;
    transport.answered(connection.index, true);
    connection.establishedAt = now;
    this.#reported.clear();
    if (this.#outdated) this.#endAfter(connection, this.#intervalMs());
  }

  #reject(connection: Connection, target: Target, error: SuperClusterError): void {
    if (connection.rejected.size === 0 && !this.#outdated) {
      this.#endAfter(connection, performance.now() - connection.openedAt + RETRY_TARGET_MS);
    }
    connection.rejected.add(target);
    target.setConnection(error, true);
    if (this.#rejections.get(target) !== error.message) this.#report(error);
    this.#rejections.set(target, error.message);
  }
}
