// Handles that merge defaults and several entries.
import { isDeepStrictEqual } from "node:util";
import { checkOptions, checkString } from "./arguments.js";
import type { Binding, Projection } from "./binding.js";
import { checkDecodeOptions, convert, decodeError, parseEntryValue, type DecodeOptions } from "./decode.js";
import { ErrorSlot, invalid, type Report, type SuperClusterError } from "./errors.js";
import { Handle } from "./handle.js";
import { deepCopy, isPlainObject, own, type PlainObject } from "./json.js";
import type { Target } from "./target.js";

const STORED = ["shared", "service", "region"] as const;

export type LayerName = "defaults" | (typeof STORED)[number];

/** The layers, in ascending order of precedence. The server replaces `{region}` in the names of entries. */
export interface Layers<T = object> {
  defaults?: T;
  shared?: string;
  service?: string;
  region?: string;
}

/** The result of merging several layers of configuration. */
export class LayeredHandle<T> extends Handle<T> {
  #value: T;
  readonly #projection: LayersProjection<T>;

  /** @internal */
  constructor(binding: Binding<T>, projection: LayersProjection<T>) {
    super(binding);
    this.#value = binding.follow((value) => (this.#value = value));
    this.#projection = projection;
  }

  get(): T {
    return this.#value;
  }

  /** Returns the highest layer that sets the path of keys, or undefined if the result lacks it. */
  origin(...path: string[]): LayerName | undefined {
    return this.#projection.origin(path);
  }
}

export class LayersProjection<T> implements Projection<T> {
  value!: T;
  revision = 0;
  exists = false;
  readonly #defaults: PlainObject;
  readonly #stored: [LayerName, string][] = [];
  readonly #options: DecodeOptions<T>;
  readonly #failure: ErrorSlot;
  /** The layers of `value`, and the result of merging them. */
  #layers: [LayerName, PlainObject][] = [];
  #merged: PlainObject | undefined;

  constructor(layers: Layers<unknown>, options: DecodeOptions<T>, report: Report) {
    checkOptions(layers, ["defaults", ...STORED]);
    checkDecodeOptions(options);
    const { defaults = {} } = layers;
    if (!isPlainObject(defaults)) throw invalid("defaults must be a plain object");
    for (const layer of STORED) {
      if (layers[layer] !== undefined) this.#stored.push([layer, checkString(layer, layers[layer], 1, 512)]);
    }
    this.#defaults = deepCopy(defaults);
    this.#options = { ...options };
    this.#failure = new ErrorSlot(report);
  }

  get names(): string[] {
    return [...new Set(this.#stored.map(([, name]) => name))];
  }

  get error(): SuperClusterError | undefined {
    return this.#failure.error;
  }

  start(target: Target): void {
    const error = this.#read(target);
    if (error) throw error;
  }

  update(target: Target): boolean {
    const previous = this.value;
    this.#failure.set(this.#read(target));
    return !Object.is(previous, this.value);
  }

  rejects(): boolean {
    return this.error !== undefined;
  }

  origin(path: string[]): LayerName | undefined {
    if (follow(this.#merged, path) === undefined) return undefined;
    return this.#layers.findLast(([, layer]) => (follow(layer, path) ?? null) !== null)?.[0];
  }

  #read(target: Target): SuperClusterError | undefined {
    this.exists = target.entries.size > 0;
    const layers: [LayerName, PlainObject][] = [["defaults", this.#defaults]];
    for (const [layer, name] of this.#stored) {
      const entry = target.entries.get(name);
      if (!entry) continue;
      try {
        if (!entry.error && entry.value.trim() === "") continue;
        const value = parseEntryValue(entry, this.#options.largeIntegers) ?? {};
        if (!isPlainObject(value)) throw new TypeError("a layer must be an object");
        layers.push([layer, value]);
      } catch (cause) {
        return decodeError(`"${name}"`, cause);
      }
    }
    try {
      const merged = layers.reduce<PlainObject>((lower, [, layer]) => merge(lower, layer), {});
      if (!isDeepStrictEqual(merged, this.#merged)) this.value = convert(deepCopy(merged), this.#options.decode);
      this.#merged = merged;
    } catch (cause) {
      return decodeError(`the layers ${this.names.join(", ")}`, cause);
    }
    this.#layers = layers;
    this.revision = target.revision;
    return undefined;
  }
}

/** Merges two objects. Keys pass through a Map, so `__proto__` is a key like any other. */
function merge(lower: PlainObject, upper: PlainObject): PlainObject {
  const merged = new Map(Object.entries(lower));
  for (const [key, value] of Object.entries(upper)) {
    const below = merged.get(key);
    if (value === null || value === undefined) continue;
    merged.set(key, isPlainObject(value) ? merge(isPlainObject(below) ? below : {}, value) : value);
  }
  return Object.fromEntries(merged);
}

function follow(root: unknown, path: readonly string[]): unknown {
  return path.reduce((value, key) => (isPlainObject(value) ? own(value, key) : undefined), root);
}
