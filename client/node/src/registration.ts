// The registration of an instance, which heartbeats keep healthy.
import { randomUUID } from "node:crypto";
import { holdProcess, pause } from "./abort.js";
import { checkDuration, checkOptions, checkString } from "./arguments.js";
import type { CallOptions, Calls } from "./calls.js";
import { ErrorSlot, SuperClusterError, invalid, toError, type Report } from "./errors.js";
import type { PlainObject } from "./json.js";
import { asList, asObject, asString } from "./protocol.js";

export interface Instance {
  service: string;
  /** Registrations with the same ID share one instance. Default: `ADDRESS-PORT-RANDOM`. */
  id?: string;
  /** An IPv4 or IPv6 address. */
  address: string;
  port: number;
  /** Additional ports by name. */
  ports?: Record<string, number>;
  zone?: string;
  weight?: number;
  tags?: readonly string[];
  metadata?: Record<string, string>;
  /** The port on which the instance's sidecar accepts calls from the mesh. */
  sidecarPort?: number;
  /** Whether the instance is an xDS-enabled gRPC server that terminates mutual TLS itself. */
  proxyless?: boolean;
  /** The time without a heartbeat after which the instance is critical. Default: 15 s. */
  ttlMs?: number;
  /** The time after which the region removes the instance if it stays critical. Default: 1 min, or never with `id`. */
  deregisterAfterMs?: number;
}

const FIELDS = ["service", "id", "address", "port", "ports", "zone", "weight", "tags", "metadata"] as const;

/** An instance that stays registered, and keeps the process alive, until it is closed. */
export class Registration {
  readonly service: string;
  readonly #calls: Calls;
  readonly #instance: PlainObject;
  readonly #intervalMs: number;
  readonly #failure: ErrorSlot;
  readonly #stopped = new AbortController();
  readonly #onClosed: () => void;
  #id = "";
  /** Whether the region may have the instance. */
  #written = false;
  #activity: Promise<unknown> = Promise.resolve();
  #closing: Promise<void> | undefined;

  /** @internal */
  constructor(calls: Calls, instance: Instance, report: Report, onClosed: () => void) {
    checkOptions(instance, [...FIELDS, "sidecarPort", "proxyless", "ttlMs", "deregisterAfterMs"]);
    const { sidecarPort, proxyless, ...rest } = instance;
    const { ttlMs = 15_000, deregisterAfterMs = instance.id ? undefined : 60_000, ...fields } = rest;
    if (checkDuration("ttlMs", ttlMs) < 1000) throw invalid("ttlMs must be at least 1000");
    this.service = checkString("service", instance.service, 1, 63);
    this.#calls = calls;
    this.#instance = {
      ...structuredClone(fields),
      id: instance.id || uniqueId(instance),
      ...calls.scope,
      // A server without the mesh rejects these fields, so they are sent only if they are set.
      ...(sidecarPort ? { sidecar_port: sidecarPort } : {}),
      ...(proxyless ? { proxyless } : {}),
      checks: [{ type: "CHECK_TYPE_TTL", ttl: duration("ttlMs", ttlMs) }],
      deregister_after: duration("deregisterAfterMs", deregisterAfterMs),
    };
    this.#intervalMs = ttlMs / 3;
    this.#failure = new ErrorSlot(report);
    this.#onClosed = onClosed;
  }

  /** The ID of the instance. */
  get id(): string {
    return this.#id;
  }

  /** Why the last heartbeat failed, if it did. */
  get error(): SuperClusterError | undefined {
    return this.#failure.error;
  }

  /** @internal Registers the instance and sends the first heartbeat. */
  async start(options: CallOptions): Promise<void> {
    const started = this.#register(options).then(() => this.#heartbeat(options));
    this.#activity = started.then(
      () => this.#run(),
      () => {},
    );
    try {
      await started;
    } catch (error) {
      const undone = this.close({ timeoutMs: options.timeoutMs }).catch(() => {}); // the first error is the cause
      if (!options.signal?.aborted) await undone;
      throw error;
    }
  }

  /** Stops the heartbeats and deregisters the instance. With `drainMs`, it drains before it is removed. */
  async close(options: CallOptions & { drainMs?: number } = {}): Promise<void> {
    checkOptions(options, ["signal", "timeoutMs", "drainMs"]);
    await (this.#closing ??= this.#deregister(duration("drainMs", options.drainMs), options));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #deregister(drain: string | undefined, options: CallOptions): Promise<void> {
    this.#stopped.abort();
    try {
      await this.#activity; // a registration in flight must not arrive after the deregistration
      if (!this.#written) return;
      const path = `/api/v1/services/${encodeURIComponent(this.service)}/instances/${encodeURIComponent(this.#id)}`;
      const handover = drain ? true : undefined;
      await this.#calls.write("DELETE", path, { ...this.#calls.scope, drain, handover }, options);
    } catch (error) {
      if (!(error instanceof SuperClusterError && error.kind === "not-found")) throw error;
    } finally {
      this.#onClosed();
    }
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopped;
    const release = holdProcess();
    const timeoutMs = Math.min(this.#intervalMs, this.#calls.timeoutMs);
    for (let last = performance.now(); ;) {
      await pause(Math.max(0, last + this.#intervalMs - performance.now()), signal);
      if (signal.aborted) return release();
      last = performance.now();
      try {
        if (!(await this.#heartbeat({ signal, timeoutMs })) && !signal.aborted) {
          await this.#register({});
          await this.#heartbeat({ signal, timeoutMs });
        }
        this.#failure.set(undefined);
      } catch (thrown) {
        const error = toError(thrown, "internal", "the heartbeat failed");
        if (!signal.aborted && error.kind !== this.error?.kind) this.#failure.set(error);
      }
    }
  }

  async #register(options: CallOptions): Promise<void> {
    const response = await this.#calls.write("POST", "/api/v1/instances", { instance: this.#instance }, options);
    this.#id ||= asString(asObject(response.instance ?? {}).id) || asString(this.#instance.id);
    this.#written = true;
  }

  /** Returns whether the region knows the instance. */
  async #heartbeat(options: CallOptions): Promise<boolean> {
    const targets = [{ ...this.#calls.scope, service: this.service, instance: this.#id }];
    const response = await this.#calls.json("POST", "/api/v1/heartbeat", { targets }, options);
    return asList(response.unknown).length === 0;
  }
}

/** During a restart, two processes have the same address, and each must remove only its own instance. */
function uniqueId({ address, port }: Instance): string {
  const host = String(address).replace(/[^0-9A-Za-z.]/g, "-");
  return `${host.replace(/^-+/, "")}-${port}-${randomUUID().slice(0, 8)}`;
}

function duration(what: string, ms: number | undefined): string | undefined {
  if (ms === undefined) return undefined;
  if (!Number.isFinite(ms) || ms < 0) throw invalid(`${what} must be a number of milliseconds`);
  return `${(ms / 1000).toFixed(3)}s`;
}
