// A lease that keeps itself alive, and reports its loss before the region can expire it.
import { randomBytes } from "node:crypto";
import { pause } from "./abort.js";
import { checkDuration, checkOptions } from "./arguments.js";
import type { CallOptions, Calls } from "./calls.js";
import { SuperClusterError, closed, invalid, isKind, toError, type Report } from "./errors.js";
import { asList } from "./protocol.js";

/** The time that a server initially has to respond to a call about a lease. */
export const PATIENCE_MS = 2000;

/** What the leases of one client share. */
export class Leases {
  readonly calls: Calls;
  readonly report: Report;
  readonly active = new Set<Lease>();
  closed = false;

  constructor(calls: Calls, report: Report) {
    this.calls = calls;
    this.report = report;
  }

  async grant(ttlMs: number, options: CallOptions): Promise<Lease> {
    if (checkDuration("ttlMs", ttlMs) < 1000) throw invalid("ttlMs must be at least 1000");
    if (this.closed) throw closed();
    const lease = new Lease(this, Math.ceil(ttlMs));
    await lease.start(options);
    return lease;
  }

  async close(): Promise<void> {
    this.closed = true;
    const failed = (error: unknown) => this.report(toError(error, "internal", "cannot revoke a lease"));
    await Promise.all(Array.from(this.active, (lease) => lease.revoke().catch(failed)));
  }
}

/** A lease, whose keys are deleted when it ends. It keeps the process alive until it is revoked or lost. */
export class Lease {
  /** The ID, which the CLI shows in hex. */
  readonly id: bigint = randomBytes(8).readBigUInt64BE() >> 1n || 1n;
  readonly ttlMs: number;
  readonly #owner: Leases;
  readonly #ended = new AbortController();
  /** When the last acknowledged keep-alive was sent. */
  #renewed = performance.now();
  #failure = "no server responded";
  #timer: NodeJS.Timeout | undefined;
  #revoked = false;

  /** @internal */
  constructor(owner: Leases, ttlMs: number) {
    this.#owner = owner;
    this.ttlMs = ttlMs;
  }

  /** The earliest `performance.now()` at which the region can expire the lease. */
  get expiry(): number {
    return this.#renewed + this.ttlMs;
  }

  /**
   * Aborts with `error` when the lease is revoked or lost. Without an acknowledged keep-alive, that happens a tenth of
   * the TTL before `expiry`.
   */
  get signal(): AbortSignal {
    this.#checkClock();
    return this.#ended.signal;
  }

  /**
   * Why the lease has ended: `lost`, or `closed` if the program ended it. It reads the clock, so it is also correct
   * right after the event loop was blocked.
   */
  get error(): SuperClusterError | undefined {
    return this.signal.reason as SuperClusterError | undefined;
  }

  /** Ends the lease and deletes its keys. If it fails, it can be repeated, and the lease expires after its TTL. */
  async revoke(options: CallOptions = {}): Promise<void> {
    checkOptions(options, ["signal", "timeoutMs"]);
    this.end(new SuperClusterError("closed", `${this.#name} was revoked by the program`));
    if (this.#revoked) return;
    const { calls } = this.#owner;
    try {
      await calls.json("DELETE", `/api/v1/leases/${this.id}`, calls.scope, { ...options, patienceMs: PATIENCE_MS });
    } catch (error) {
      if (!isKind(error, "not-found")) throw error;
    }
    this.#revoked = true;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.revoke();
  }

  /** @internal */
  async start(options: CallOptions): Promise<void> {
    const { calls } = this.#owner;
    const fields = { ...calls.scope, id: String(this.id), ttl: `${(this.ttlMs / 1000).toFixed(3)}s` };
    try {
      await calls.json("POST", "/api/v1/leases", fields, { ...options, patienceMs: PATIENCE_MS });
    } catch (error) {
      if (!isKind(error, "exists")) throw error; // the ID is random, so an earlier attempt created it
    }
    if (performance.now() - this.#renewed > this.ttlMs / 3) await this.#renew(options);
    if (this.#owner.closed) throw closed();
    this.#owner.active.add(this);
    this.#watchClock();
    void this.#keepAlive();
  }

  /** @internal Stops the keep-alives. */
  end(error: SuperClusterError): void {
    if (this.#ended.signal.aborted) return;
    clearTimeout(this.#timer);
    this.#owner.active.delete(this);
    this.#ended.abort(error);
    if (error.kind === "lost") this.#owner.report(error);
  }

  get #name(): string {
    return `lease ${this.id.toString(16)}`;
  }

  get #leftMs(): number {
    return this.expiry - this.ttlMs / 10 - performance.now();
  }

  #checkClock(): void {
    if (this.#leftMs > 0 || this.#ended.signal.aborted) return;
    this.end(new SuperClusterError("lost", `${this.#name} was not renewed in time: ${this.#failure}`));
  }

  #watchClock(): void {
    if (!this.error) this.#timer = setTimeout(() => this.#watchClock(), Math.max(1, this.#leftMs));
  }

  async #renew(options: CallOptions): Promise<void> {
    const { calls } = this.#owner;
    const sent = performance.now();
    const fields = { ...calls.scope, ids: [String(this.id)] };
    const patienceMs = Math.min(Math.max(this.ttlMs / 8, 250), PATIENCE_MS);
    const { ended } = await calls.json("POST", "/api/v1/lease-keep-alives", fields, { ...options, patienceMs });
    if (asList(ended).length > 0) throw new SuperClusterError("lost", `${this.#name} has expired or was revoked`);
    this.#renewed = sent;
  }

  async #keepAlive(): Promise<void> {
    const { signal } = this.#ended;
    for (let reported = ""; !this.error;) {
      await pause(Math.max(0, this.#renewed + this.ttlMs / 3 - performance.now()), signal);
      try {
        await this.#renew({ signal, timeoutMs: this.ttlMs });
        reported = "";
      } catch (thrown) {
        const error = toError(thrown, "internal", "the keep-alive failed");
        if (error.kind === "lost") this.end(error);
        if (signal.aborted) return;
        this.#failure = error.message;
        if (error.kind !== reported) this.#owner.report(error);
        reported = error.kind;
        await pause(Math.min(this.ttlMs / 10, 1000), signal);
      }
    }
  }
}
