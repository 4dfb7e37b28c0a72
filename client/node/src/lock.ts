// Locks, semaphores and elections that the program holds.
import { checkOptions } from "./arguments.js";
import type { CallOptions, Calls } from "./calls.js";
import { SuperClusterError, describe } from "./errors.js";
import type { Fence } from "./fence.js";
import { putKey, toBuffer, type Bytes } from "./keys.js";
import type { Lease } from "./lease.js";
import { followLock } from "./lock-watch.js";

const MAX_VALUE_BYTES = 2048;

/**
 * A lock, or a permit of a semaphore, that the program has acquired. Each has a lease of its own, so tasks exclude each
 * other as processes do, and a lock is not reentrant.
 */
export class Lock {
  /** The lease of the lock. Keys that are attached to it are deleted with the release. */
  readonly lease: Lease;
  readonly name: string;
  /** The fencing token, which is higher for each later holder. */
  readonly token: number;
  /** Makes a write fail unless this holder still has the lock. */
  readonly fence: Fence;

  /** @internal */
  constructor(calls: Calls, lease: Lease, name: string, token: number) {
    this.lease = lease;
    this.name = name;
    this.token = token;
    this.fence = Object.freeze({ lock: name, token });
    const lose = (why: unknown) =>
      lease.end(new SuperClusterError("lost", `lock "${name}" was lost: ${describe(why)}`));
    followLock(calls, name, lease.signal, (holders) => {
      if (holders.some((holder) => holder.token === token)) return;
      lose("its key was deleted or overwritten, or its lease has ended");
    }).catch(lose);
  }

  /** Aborts when the lock is released, when its key is deleted or its lease revoked, or before the lease can expire. */
  get signal(): AbortSignal {
    return this.lease.signal;
  }

  /** Why the lock is no longer held. See `Lease.error`. */
  get error(): SuperClusterError | undefined {
    return this.lease.error;
  }

  /** Releases the lock by revoking its lease. A lock that was lost or released is not an error. */
  release(options: CallOptions = {}): Promise<void> {
    return this.lease.revoke(options);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }
}

/** The lock of an election, which the program has won. */
export class Leadership extends Lock {
  readonly #calls: Calls;

  /** @internal */
  constructor(calls: Calls, lease: Lease, name: string, token: number) {
    super(calls, lease, name, token);
    this.#calls = calls;
  }

  /** Replaces the value that observers see. It fails with `conflict` if the leadership has ended. */
  async proclaim(value: Bytes, options: CallOptions = {}): Promise<void> {
    checkOptions(options, ["signal", "timeoutMs"]);
    if (toBuffer("the value", value).length > MAX_VALUE_BYTES) {
      throw new SuperClusterError("too-large", "the value must have at most 2048 bytes");
    }
    const { lease, fence, error } = this;
    if (error) throw new SuperClusterError("conflict", `no longer the leader of "${this.name}": ${error.message}`);
    await putKey(this.#calls, `${this.name}/${lease.id.toString(16)}`, value, { ...options, lease, fence });
  }

  /** The same as `release`. */
  resign(options: CallOptions = {}): Promise<void> {
    return this.release(options);
  }
}
