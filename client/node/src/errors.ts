/** The kinds of errors of the server, followed by those that the library adds. */
export type ErrorKind =
  | "internal"
  | "invalid"
  | "unauthenticated"
  | "denied"
  | "not-found"
  | "exists"
  | "conflict"
  | "compacted"
  | "future-revision"
  | "too-large"
  | "exhausted"
  | "busy"
  | "unavailable"
  | "outcome-unknown"
  | "idempotency-expired"
  | "unsupported"
  | "corrupt"
  | "canceled"
  | "deadline"
  | "slow-consumer"
  | "not-home"
  | "sealed"
  | "decode"
  | "callback"
  | "cache"
  | "lost"
  | "closed";

export interface ErrorDetails {
  hint?: string;
  field?: string;
  requestId?: string;
  retryAfterMs?: number;
  fromServer?: boolean;
  cause?: unknown;
}

const RETRYABLE = new Set<ErrorKind>(["busy", "unavailable", "outcome-unknown", "slow-consumer", "sealed"]);

/** Every error of the library. Check `kind`; the message can change between releases. */
export class SuperClusterError extends Error {
  readonly kind: ErrorKind;
  /** How to fix the problem. */
  declare readonly hint?: string;
  /** The invalid field of the request. */
  declare readonly field?: string;
  /** For `outcome-unknown`: the ID with which the write can be repeated safely. */
  declare readonly requestId?: string;
  /** The delay that the server asks for before a retry. */
  declare readonly retryAfterMs?: number;
  /** True if a server sent the error, as opposed to a proxy or the library. */
  declare readonly fromServer?: boolean;

  constructor(kind: ErrorKind, message: string, { cause, ...details }: ErrorDetails = {}) {
    super(message, cause === undefined ? undefined : { cause });
    this.kind = kind;
    Object.assign(this, Object.fromEntries(Object.entries(details).filter(([, value]) => value)));
  }

  override get name(): string {
    return "SuperClusterError";
  }

  /** Whether the same call can succeed later or on another server. */
  get retryable(): boolean {
    return RETRYABLE.has(this.kind);
  }
}

/** Returns the message of anything that can be thrown. */
export function describe(thrown: unknown): string {
  try {
    if (thrown instanceof AggregateError && !thrown.message) return thrown.errors.map(describe).join("; ");
    return String(thrown instanceof Error ? thrown.message : thrown).trim();
  } catch {
    return "an error without a message";
  }
}

/** Converts anything that was thrown, and leaves an error of the library unchanged. */
export function toError(thrown: unknown, kind: ErrorKind, context: string): SuperClusterError {
  return thrown instanceof SuperClusterError ? thrown : wrap(thrown, kind, context);
}

export function wrap(cause: unknown, kind: ErrorKind, context: string): SuperClusterError {
  return new SuperClusterError(kind, `${context}: ${describe(cause)}`, { cause });
}

export function isKind(thrown: unknown, kind: ErrorKind): boolean {
  return thrown instanceof SuperClusterError && thrown.kind === kind;
}

export function invalid(message: string, hint?: string): SuperClusterError {
  return new SuperClusterError("invalid", message, { hint });
}

export function closed(): SuperClusterError {
  return new SuperClusterError("closed", "the client or the handle is closed");
}

/** Receives background errors. It never throws. */
export type Report = (error: SuperClusterError) => void;

/** Protects the library from an error hook that fails. Without a hook, errors become process warnings. */
export function reporter(hook: ((error: SuperClusterError) => unknown) | undefined): Report {
  if (!hook) return (error) => process.emitWarning(error.message, { type: error.name, code: error.kind });
  return (error) => {
    Promise.resolve(error)
      .then(hook)
      .catch((thrown) => process.emitWarning(`onError failed: ${describe(thrown)}`, "SuperClusterError"));
  };
}

/** The current error of one activity. An error that repeats is reported once. */
export class ErrorSlot {
  error: SuperClusterError | undefined;
  readonly #report: Report;

  constructor(report: Report) {
    this.#report = report;
  }

  set(error: SuperClusterError | undefined): void {
    const previous = this.error;
    this.error = error;
    if (error && (error.kind !== previous?.kind || error.message !== previous.message)) this.#report(error);
  }
}
