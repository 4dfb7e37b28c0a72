// The cache file, which lets an application start while every server is down.
import { createHash, randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, resolve } from "node:path";
import { ErrorSlot, wrap, type Report } from "./errors.js";
import { parseQuietly } from "./json.js";
import { asInteger, asList, asObject, asString, parseEntry, selectorKey } from "./protocol.js";
import type { Entry, Selector } from "./protocol.js";
import type { Target } from "./target.js";

const HEADER = "supercluster-cache 1 ";
const CHANGE_MS = 1000;
const REFRESH_MS = 60_000;
const RETENTION_MS = 30 * 24 * 3600_000;
const FILE_OPTIONS = { mode: 0o600, flag: "wx", flush: true };

interface Scope {
  tenant: string;
  namespace: string;
}

/** The last values of a target that could be decoded. */
interface Saved {
  readonly selector: Selector;
  readonly entries: Map<string, Entry>;
  epoch: string;
  revision: number;
  confirmedUnixMs: number;
  /** Set while this process has a handle for the target. */
  target?: Target;
}

/** The files with changes that are not on disk. Their timers do not keep the process alive. */
const unsaved = new Set<CacheFile>();
const saveAtExit = () => unsaved.forEach((file) => file.saveNow());

class ForeignFile extends Error {}

export class CacheFile {
  readonly #path: string;
  readonly #scope: Scope;
  readonly #failure: ErrorSlot;
  readonly #saved = new Map<string, Saved>();
  #timer: NodeJS.Timeout | undefined;
  #savedAt = -Infinity;
  #changed = false;
  #closed = false;
  /** Whether the file belongs to another tenant or namespace, so that it must not be written. */
  readonly #foreign: boolean = false;
  #writing: { temporary: string; done: Promise<void> } | undefined;

  constructor(path: string, scope: Scope, report: Report) {
    this.#path = resolve(path);
    this.#scope = scope;
    this.#failure = new ErrorSlot(report);
    try {
      for (const saved of parse(readFileSync(this.#path), scope)) this.#saved.set(selectorKey(saved.selector), saved);
    } catch (cause) {
      this.#foreign = cause instanceof ForeignFile;
      const missing = (cause as NodeJS.ErrnoException).code === "ENOENT";
      if (!missing) report(wrap(cause, "cache", `the cache file ${this.#path} is ignored`));
    }
  }

  /** Returns the position that the file has for a target. */
  position(target: Target): { epoch: string; revision: number } | undefined {
    return this.#saved.get(target.key);
  }

  /** Fills a target from the file, if the file has it. */
  restore(target: Target): boolean {
    const saved = this.#saved.get(target.key);
    if (!saved || target.secret) return false;
    target.entries = new Map(saved.entries);
    target.epoch = saved.epoch;
    target.revision = saved.revision;
    target.confirmedAt = performance.now() - Math.max(0, Date.now() - saved.confirmedUnixMs);
    target.fromCache = true;
    return true;
  }

  /** Saves the entries of a target from now on, except those that one of its handles rejects. */
  track(target: Target): void {
    if (this.#foreign || target.secret) return;
    const empty = { selector: target.selector, entries: new Map(), epoch: "", revision: 0, confirmedUnixMs: 0 };
    const saved: Saved = this.#saved.get(target.key) ?? empty;
    saved.target = target;
    this.#saved.set(target.key, saved);
    const pending = new Set([...saved.entries.keys(), ...target.entries.keys()]);
    target.onChanged = (names) => {
      for (const name of names) pending.add(name);
      const observers = [...target.observers];
      for (const name of pending) {
        const [entry, old] = [target.entries.get(name), saved.entries.get(name)];
        // Without an earlier value, an entry that has no JSON form is saved, or it would look missing.
        if (!(old ?? entry)?.error && observers.some((observer) => observer.rejects(name))) continue;
        if (entry) saved.entries.set(name, entry);
        else saved.entries.delete(name);
        pending.delete(name);
      }
      this.#change();
    };
    target.onChanged(new Set());
  }

  untrack(target: Target): void {
    const saved = this.#saved.get(target.key);
    if (saved?.target !== target) return;
    copyPosition(saved);
    saved.target = target.onChanged = undefined;
    this.#change();
  }

  async close(): Promise<void> {
    this.#closed = true;
    clearTimeout(this.#timer);
    await this.#writing?.done;
    if (this.#changed) await this.#save();
    this.#forget();
  }

  /** Writes the file while the process exits, when asynchronous calls no longer complete. */
  saveNow(): void {
    const temporary = this.#temporary();
    try {
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 });
      writeFileSync(temporary, this.#encode(), FILE_OPTIONS);
      renameSync(temporary, this.#path);
    } catch {
      // The error hook can no longer run, and the previous file stays in place.
    }
    discard(temporary);
    if (this.#writing) discard(this.#writing.temporary);
  }

  #change(): void {
    if (this.#changed) return;
    this.#changed = true;
    if (unsaved.size === 0) process.on("exit", saveAtExit);
    unsaved.add(this);
    this.#schedule();
  }

  #forget(): void {
    if (unsaved.delete(this) && unsaved.size === 0) process.off("exit", saveAtExit);
  }

  #schedule(): void {
    if (this.#closed || this.#writing) return;
    clearTimeout(this.#timer);
    const delay = this.#savedAt + (this.#changed ? CHANGE_MS : REFRESH_MS) - performance.now();
    this.#timer = setTimeout(() => void this.#save(), Math.max(0, delay)).unref();
  }

  async #save(): Promise<void> {
    this.#changed = false;
    const temporary = this.#temporary();
    this.#writing = { temporary, done: this.#write(temporary) };
    await this.#writing.done;
    this.#writing = undefined;
    this.#savedAt = performance.now();
    if (!this.#changed) this.#forget();
    this.#schedule();
  }

  async #write(temporary: string): Promise<void> {
    try {
      const content = this.#encode();
      await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
      await writeFile(temporary, content, FILE_OPTIONS);
      renameSync(temporary, this.#path); // synchronous, so that it cannot overtake saveNow
      this.#failure.set(undefined);
    } catch (cause) {
      discard(temporary);
      // The message of the cause has the name of the temporary file, which differs each time.
      const { code } = cause as NodeJS.ErrnoException;
      this.#failure.set(wrap(code ?? cause, "cache", `cannot write the cache file ${this.#path}`));
    }
  }

  #temporary(): string {
    return `${this.#path}.${randomUUID()}.tmp`;
  }

  #encode(): string {
    const targets = [];
    for (const [key, saved] of this.#saved) {
      copyPosition(saved);
      if (!saved.target && Date.now() - saved.confirmedUnixMs > RETENTION_MS) {
        this.#saved.delete(key);
        continue;
      }
      targets.push({
        target: JSON.parse(key) as unknown,
        epoch: saved.epoch,
        revision: String(saved.revision),
        confirmed_unix_ms: saved.confirmedUnixMs,
        entries: Array.from(saved.entries.values(), ({ name, revision, format, value, error, override }) => {
          return { name, revision: String(revision), format, value, error: error || undefined, override };
        }),
      });
    }
    const body = `${JSON.stringify({ ...this.#scope, targets })}\n`;
    return `${HEADER}${hash(body)}\n${body}`;
  }
}

function copyPosition(saved: Saved): void {
  const { target } = saved;
  if (!target || target.fromCache) return;
  saved.epoch = target.epoch;
  saved.revision = target.revision;
  saved.confirmedUnixMs = Math.max(0, Math.round(Date.now() - (performance.now() - target.confirmedAt)));
}

function discard(temporary: string): void {
  try {
    rmSync(temporary, { force: true });
  } catch {
    // The directory is not usable, so the file was never created.
  }
}

function hash(content: string | Buffer): string {
  return createHash("sha256").update(content).digest("hex");
}

function parse(content: Buffer, scope: Scope): Saved[] {
  const end = content.indexOf("\n");
  const header = content.subarray(0, Math.max(0, end)).toString().trim();
  if (!header.startsWith(HEADER)) throw new Error(`it does not start with "${HEADER.trim()}"`);
  const body = content.subarray(end + 1);
  if (header.slice(HEADER.length) !== hash(body)) throw new Error("its checksum does not match");
  const file = asObject(parseQuietly(body.toString()));
  if (file.tenant !== scope.tenant || file.namespace !== scope.namespace) {
    throw new ForeignFile("it belongs to another tenant or namespace, so this client runs without a cache");
  }
  return asList(file.targets).map((item) => {
    const saved = asObject(item);
    const entries = asList(saved.entries).map(parseEntry);
    return {
      selector: asObject(saved.target) as unknown as Selector,
      entries: new Map(entries.map((entry) => [entry.name, entry])),
      epoch: asString(saved.epoch),
      revision: asInteger(saved.revision),
      confirmedUnixMs: asInteger(saved.confirmed_unix_ms),
    };
  });
}
