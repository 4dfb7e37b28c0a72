// An OpenFeature provider for the server SDK. It imports only types from the SDK, so that it works
// with the application's copy even if this package is linked from another directory.
import type { EvaluationContext, JsonValue, Provider, ResolutionDetails } from "@openfeature/server-sdk";
import { abortError } from "./abort.js";
import { checkOptions } from "./arguments.js";
import type { Client } from "./client.js";
import { SuperClusterError, describe } from "./errors.js";
import type { FlagType, Flags } from "./flags.js";

const RETRY_MS = 5000;

type Emitter = NonNullable<Provider["events"]>;
type Handler = (details?: object) => unknown;

/** The part of the SDK's emitter that the SDK uses on a provider. */
class Events {
  readonly #handlers = new Map<string, Handler[]>();
  #logger: Pick<Console, "error"> | undefined;

  emit(event: string, details?: object): void {
    for (const handler of this.getHandlers(event)) {
      (async () => await handler(details))().catch((error) => this.#logger?.error("an event handler failed", error));
    }
  }

  addHandler(event: string, handler: Handler): void {
    this.#handlers.set(event, [...this.getHandlers(event), handler]);
  }

  removeHandler(event: string, handler: Handler): void {
    const handlers = this.getHandlers(event);
    const index = handlers.lastIndexOf(handler);
    if (index >= 0) this.#handlers.set(event, handlers.toSpliced(index, 1));
  }

  removeAllHandlers(event?: string): void {
    if (event) this.#handlers.delete(event);
    else this.#handlers.clear();
  }

  getHandlers(event: string): Handler[] {
    return this.#handlers.get(event) ?? [];
  }

  setLogger(logger: Pick<Console, "error">): this {
    this.#logger = logger;
    return this;
  }
}

/** Evaluates flags in process. It does not keep the process alive, and does not close the client. */
export class SuperClusterProvider implements Provider {
  readonly metadata = { name: "supercluster" } as const;
  readonly runsOn = "server";
  readonly #events = new Events();
  readonly events: Emitter = this.#events as unknown as Emitter;
  readonly #client: Client;
  readonly #prefix: string | undefined;
  #flags: Flags | undefined;
  #ended = new AbortController();

  /** With `prefix`, only the flags whose names start with it are available. */
  constructor(client: Client, options: { prefix?: string } = {}) {
    checkOptions(options, ["prefix"]);
    this.#client = client;
    this.#prefix = options.prefix;
  }

  /** Loads the flags. If that fails, the provider keeps trying, and emits `Ready` once it succeeds. */
  async initialize(): Promise<void> {
    this.#ended.abort();
    const { signal } = (this.#ended = new AbortController());
    try {
      this.#follow(await this.#client.flags({ prefix: this.#prefix, signal }), signal);
    } catch (error) {
      this.#retry(error, signal);
      throw error;
    }
    // The SDK marks the provider as ready when this method has returned.
    setImmediate(() => !signal.aborted && this.#flags?.status().connected === false && this.#emitConnection());
  }

  async onClose(): Promise<void> {
    this.#ended.abort();
    this.#flags = undefined;
  }

  async resolveBooleanEvaluation(name: string, fallback: boolean, context: EvaluationContext) {
    return this.#resolve(name, fallback, context, "boolean");
  }

  async resolveStringEvaluation(name: string, fallback: string, context: EvaluationContext) {
    return this.#resolve(name, fallback, context, "string");
  }

  async resolveNumberEvaluation(name: string, fallback: number, context: EvaluationContext) {
    return this.#resolve(name, fallback, context, "number");
  }

  async resolveObjectEvaluation<T extends JsonValue>(name: string, fallback: T, context: EvaluationContext) {
    return this.#resolve(name, fallback, context, "object");
  }

  #resolve<T>(name: string, fallback: T, context: EvaluationContext, type: FlagType): ResolutionDetails<T> {
    const result = this.#flags?.details(name, fallback, context, type);
    if (result && !result.errorCode) {
      const { value, variant, reason, rule } = result;
      return { value: value as T, variant, reason, flagMetadata: rule ? { rule } : {} };
    }
    const code = result?.errorCode ?? "PROVIDER_NOT_READY";
    const errorMessage = {
      FLAG_NOT_FOUND: `the flag "${name}" does not exist`,
      TYPE_MISMATCH: `the flag "${name}" is not of type ${type}`,
      INVALID_CONTEXT: "the context cannot be read",
      PROVIDER_NOT_READY: "the flags have not been loaded",
    }[code];
    return { value: fallback, reason: "ERROR", errorCode: code as ResolutionDetails<T>["errorCode"], errorMessage };
  }

  #retry(error: unknown, signal: AbortSignal): void {
    if (signal.aborted || (error instanceof SuperClusterError && ["closed", "invalid"].includes(error.kind))) return;
    const attempt = async () => {
      this.#follow(await this.#client.flags({ prefix: this.#prefix, signal, timeoutMs: RETRY_MS }), signal);
      this.#emitConnection();
    };
    const delay = (RETRY_MS * (1 + Math.random())) / 4;
    setTimeout(() => void attempt().catch((next) => this.#retry(next, signal)), delay).unref();
  }

  #follow(flags: Flags, signal: AbortSignal): void {
    if (signal.aborted) throw abortError(signal);
    this.#flags = flags;
    let previous = flags.get();
    flags.onChange(
      (current) => {
        const names = [...new Set([...previous.keys(), ...current.keys()])];
        const flagsChanged = names.filter((name) => previous.get(name) !== current.get(name));
        previous = current;
        this.#events.emit("PROVIDER_CONFIGURATION_CHANGED", { flagsChanged });
      },
      { signal, ref: false },
    );
    flags.onConnectionChange((status) => this.#emitConnection(status), { signal, ref: false });
  }

  #emitConnection(status = this.#flags?.status()): void {
    if (status?.connected) this.#events.emit("PROVIDER_READY");
    else this.#events.emit("PROVIDER_STALE", { message: describe(status?.error) });
  }
}
