import http from "node:http";
import https from "node:https";
import { serviceAgent } from "./agent.js";
import { checkDuration, checkFunction, checkOptions, checkString } from "./arguments.js";
import type { Binding } from "./binding.js";
import { CacheFile } from "./cache.js";
import { Calls, type CallOptions } from "./calls.js";
import { claim, type CampaignOptions, type LockOptions } from "./claim.js";
import { deleteEntry, getEntry, putEntry } from "./config.js";
import type { ConfigEntry, GetOptions, PutOptions, WriteOptions } from "./config.js";
import { tokenSource, type TlsOptions, type TokenFunction } from "./credentials.js";
import { entryDecoder, type DecodeOptions, type EntryOptions } from "./decode.js";
import { DEFAULT_CONNECT_MS, type Resolver } from "./dial.js";
import { EntryHandle, EntryProjection } from "./entry.js";
import { closed, invalid, reporter, toError, type Report, type SuperClusterError } from "./errors.js";
import { Fetcher } from "./fetch.js";
import type { Flag } from "./flag.js";
import { Flags, decodeFlag } from "./flags.js";
import { deepCopy, deepFreeze, type Json } from "./json.js";
import { deleteKey, getKey, listKeys, putKey, type Bytes, type KeyValue, type PutKeyOptions } from "./keys.js";
import { LayeredHandle, LayersProjection, type Layers } from "./layers.js";
import { Leases, type Lease } from "./lease.js";
import { lockPath, observeLeader, parseHolders, type Holder } from "./lock-watch.js";
import { Leadership, Lock } from "./lock.js";
import { PrefixHandle, PrefixProjection } from "./prefix.js";
import { Registration, type Instance } from "./registration.js";
import { SecretHandle, SecretProjection, type WatchSecretOptions } from "./secret-handle.js";
import { reveal, type GetSecretOptions, type Secret } from "./secret.js";
import { SERVICE_OPTIONS, ServiceHandle, ServiceProjection, noEndpoints, serviceSelector } from "./service.js";
import type { Endpoint, Service, ServiceOptions } from "./service.js";
import { SharedHandles } from "./shared.js";
import { Subscriptions } from "./subscriptions.js";
import { Transport } from "./transport.js";

const CALL_OPTIONS = ["signal", "timeoutMs"] as const;
const LOCK_OPTIONS = [...CALL_OPTIONS, "ttlMs", "permits", "value"] as const;
const DECODE_OPTIONS = [...CALL_OPTIONS, "decode", "largeIntegers"] as const;

export interface ClientOptions {
  /** Default: `default`. */
  tenant?: string;
  /** Default: `default`. */
  namespace?: string;
  /** An API token or a JWT, or a function that is called for each request. */
  token?: string | TokenFunction;
  /** A file with the token, which is read for each request. */
  tokenFile?: string;
  tls?: TlsOptions;
  /** A file that keeps the last values, so that the application can start while every server is down. */
  cacheFile?: string;
  /** The time for a call or a first load, with all its attempts. Default: 10 s. */
  timeoutMs?: number;
  /** Receives background errors. Default: `process.emitWarning`. */
  onError?: (error: SuperClusterError) => unknown;
}

/** `signal` and `timeoutMs` limit only the first load. */
export interface WatchOptions<T> extends CallOptions, EntryOptions<T> {
  /** The value while the entry does not exist. */
  default?: T;
}

export interface HttpOptions extends ServiceOptions {
  /** The time after which the next endpoint is tried. Default: 2 s. */
  connectTimeoutMs?: number;
}

/** A client of one region. An application needs only one for each tenant and namespace. */
export class Client {
  readonly #report: Report;
  readonly #calls: Calls;
  readonly #leases: Leases;
  readonly #cache: CacheFile | undefined;
  readonly #subscriptions: Subscriptions;
  readonly #flags = new SharedHandles((binding: Binding<ReadonlyMap<string, Flag>>) => new Flags(binding));
  readonly #services = new SharedHandles((binding: Binding<Service>) => new ServiceHandle(binding));
  readonly #registrations = new Set<Registration>();
  readonly #closed = new AbortController();
  #closing: Promise<void> | undefined;

  /** Like the global `fetch`, but the host of the URL is the name of a service. */
  readonly fetch: typeof fetch = this.createFetch();

  /**
   * `servers` are the URLs of the HTTP API, as a list or separated by commas. The region of the first is the client's
   * own, and `REGION=URL` names the region of a server. Nothing connects yet.
   */
  constructor(servers: string | URL | readonly (string | URL)[], options: ClientOptions = {}) {
    checkOptions(options, ["tenant", "namespace", "token", "tokenFile", "tls", "cacheFile", "timeoutMs", "onError"]);
    const { tenant = "default", namespace = "default", timeoutMs = 10_000, cacheFile, onError } = options;
    if (onError !== undefined) checkFunction("onError", onError);
    const scope = {
      tenant: checkString("tenant", tenant, 1, 63),
      namespace: checkString("namespace", namespace, 1, 63),
    };
    const transport = new Transport(servers, options.tls, tokenSource(options.token, options.tokenFile));
    transport.namespace = `${scope.tenant}/${scope.namespace}`;
    this.#report = reporter(onError);
    this.#calls = new Calls(transport, scope, checkDuration("timeoutMs", timeoutMs), this.#closed.signal);
    this.#leases = new Leases(this.#calls, this.#report);
    if (cacheFile !== undefined) {
      this.#cache = new CacheFile(checkString("cacheFile", cacheFile, 1, 4096), scope, this.#report);
    }
    this.#subscriptions = new Subscriptions(this.#calls, this.#cache, this.#report);
  }

  /** Loads an entry and keeps it current. Without `decode`, the value is not checked against T. */
  async watch<T = Json>(name: string, options: WatchOptions<T> = {}): Promise<EntryHandle<T>> {
    checkOptions(options, [...DECODE_OPTIONS, "raw", "default"]);
    const selector = { kind: "config", names: [checkString("the name of an entry", name, 1, 512)], raw: options.raw };
    const fallback = deepFreeze(deepCopy(options.default));
    const projection = new EntryProjection(name, entryDecoder(options, fallback), fallback, this.#report);
    return new EntryHandle(await this.#subscriptions.bind(selector, projection, options));
  }

  /** Loads all entries whose names start with the prefix, and keeps them current. */
  async watchPrefix<T = Json>(prefix: string, options: CallOptions & EntryOptions<T> = {}): Promise<PrefixHandle<T>> {
    checkOptions(options, [...DECODE_OPTIONS, "raw"]);
    const selector = { kind: "config", prefix: checkString("the prefix", prefix, 0, 512), raw: options.raw };
    const projection = new PrefixProjection(entryDecoder(options), this.#report);
    return new PrefixHandle(await this.#subscriptions.bind(selector, projection, options));
  }

  /** Merges defaults and up to three entries, and keeps the result current. `decode` receives the result. */
  watchLayers<T>(
    layers: Layers,
    options: CallOptions & DecodeOptions<T> & { decode: object },
  ): Promise<LayeredHandle<T>>;
  watchLayers<T = Readonly<Record<string, Json>>>(
    layers: Layers<T>,
    options?: CallOptions & DecodeOptions<T>,
  ): Promise<LayeredHandle<T>>;
  async watchLayers<T>(layers: Layers<unknown>, options: CallOptions & DecodeOptions<T> = {}) {
    checkOptions(options, DECODE_OPTIONS);
    const projection = new LayersProjection(layers, options, this.#report);
    const { names } = projection;
    const selector = { kind: "config", names, expand_region: true };
    const binding =
      names.length > 0
        ? await this.#subscriptions.bind(selector, projection, options)
        : this.#subscriptions.constant(projection);
    return new LayeredHandle(binding, projection);
  }

  /** Reveals a secret and follows its current version. The value is never written to the cache file. */
  async watchSecret(name: string, options: WatchSecretOptions = {}): Promise<SecretHandle> {
    checkOptions(options, [...CALL_OPTIONS, "optional"]);
    const { signal, timeoutMs = this.#calls.timeoutMs, optional = false } = options;
    const started = performance.now();
    const selector = { kind: "secret", names: [checkString("the name of a secret", name, 1, 512)] };
    const projection = new SecretProjection(this.#calls, name, optional, this.#report);
    const binding = await this.#subscriptions.bind(selector, projection, options);
    try {
      await projection.load(binding, {
        signal,
        timeoutMs: Math.max(1, Math.round(started + timeoutMs - performance.now())),
      });
    } catch (error) {
      binding.close();
      throw error;
    }
    return new SecretHandle(binding);
  }

  /** Reveals the current version of a secret, or another one. */
  async getSecret(name: string, options: GetSecretOptions = {}): Promise<Secret> {
    return (await reveal(this.#calls, name, options)).secret;
  }

  /** Returns the flags of the namespace, or those with a prefix. Later calls return the same handle. */
  async flags(options: CallOptions & { prefix?: string } = {}): Promise<Flags> {
    checkOptions(options, [...CALL_OPTIONS, "prefix"]);
    const prefix = checkString("the prefix", options.prefix ?? "", 0, 512);
    return this.#flags.get(prefix, () =>
      this.#subscriptions.bind({ kind: "flag", prefix }, new PrefixProjection(decodeFlag, this.#report), options),
    );
  }

  /** Loads the endpoints of a service and keeps them current. */
  async watchService(name: string, options: CallOptions & ServiceOptions = {}): Promise<ServiceHandle> {
    checkOptions(options, [...CALL_OPTIONS, ...SERVICE_OPTIONS]);
    return new ServiceHandle(await this.#bindService(name, options));
  }

  /** Returns the endpoints of a service. The first call subscribes to it, and later calls read memory. */
  async lookup(name: string, options: CallOptions & ServiceOptions = {}): Promise<Service> {
    checkOptions(options, [...CALL_OPTIONS, ...SERVICE_OPTIONS]);
    return (await this.#service(name, options)).get();
  }

  /** Like `lookup`, but chooses one endpoint. It fails with `unavailable` if there is none. */
  async pick(name: string, options: CallOptions & ServiceOptions = {}): Promise<Endpoint> {
    checkOptions(options, [...CALL_OPTIONS, ...SERVICE_OPTIONS]);
    const endpoint = (await this.#service(name, options)).pick();
    if (!endpoint) throw noEndpoints(name);
    return endpoint;
  }

  /** Returns a function like `fetch` with other settings. `tls` applies to the endpoints. */
  createFetch(options: HttpOptions & { tls?: TlsOptions } = {}): typeof fetch {
    const { tls, ...rest } = options;
    const fetcher = new Fetcher(...this.#dialer(rest), tls);
    return (input, init) => fetcher.fetch(input, init);
  }

  /** Returns an agent for `node:http` that treats the host of a request as the name of a service. */
  httpAgent(options: HttpOptions & { agent?: http.AgentOptions } = {}): http.Agent {
    const { agent, ...rest } = options;
    return serviceAgent(new http.Agent(agent), ...this.#dialer(rest));
  }

  /** Like `httpAgent`, for `node:https`. The name of the service is the TLS server name. */
  httpsAgent(options: HttpOptions & { agent?: https.AgentOptions } = {}): https.Agent {
    const { agent, ...rest } = options;
    return serviceAgent(new https.Agent(agent), ...this.#dialer(rest));
  }

  /** Registers an instance with a TTL check, and sends heartbeats until it or the client is closed. */
  async register(instance: Instance, options: CallOptions = {}): Promise<Registration> {
    checkOptions(options, CALL_OPTIONS);
    if (this.#closing) throw closed();
    const forget = () => void this.#registrations.delete(registration);
    const registration = new Registration(this.#calls, instance, this.#report, forget);
    this.#registrations.add(registration);
    await registration.start(options);
    if (this.#closing) throw closed();
    return registration;
  }

  /** Reads an entry from a server. The result includes every write that has been acknowledged. */
  get<T = Json>(name: string, options: GetOptions<T> = {}): Promise<ConfigEntry<T>> {
    return getEntry(this.#calls, name, options);
  }

  /** Writes an entry, and returns the revision of the write. */
  put(name: string, value: unknown, options: PutOptions = {}): Promise<number> {
    return putEntry(this.#calls, name, value, options);
  }

  /** Deletes an entry, and returns the revision of the deletion. */
  delete(name: string, options: WriteOptions = {}): Promise<number> {
    return deleteEntry(this.#calls, name, options);
  }

  /** Reads a key. It fails with `not-found` if the key does not exist. */
  getKey(key: Bytes, options: CallOptions = {}): Promise<KeyValue> {
    return getKey(this.#calls, key, options);
  }

  /** Yields the keys with a prefix at one revision, in byte order. It reads one page at a time. */
  listKeys(prefix: Bytes = "", options: CallOptions = {}): AsyncGenerator<KeyValue, void> {
    return listKeys(this.#calls, prefix, options);
  }

  /** Writes a key, and returns the revision of the write. */
  putKey(key: Bytes, value: Bytes, options: PutKeyOptions = {}): Promise<number> {
    return putKey(this.#calls, key, value, options);
  }

  /** Deletes a key, and returns whether it existed. */
  deleteKey(key: Bytes, options: WriteOptions = {}): Promise<boolean> {
    return deleteKey(this.#calls, key, options);
  }

  /** Creates a lease with a TTL of at least 1 s, and keeps it alive. The options limit only the creation. */
  async grant(ttlMs: number, options: CallOptions = {}): Promise<Lease> {
    checkOptions(options, CALL_OPTIONS);
    return this.#leases.grant(ttlMs, options);
  }

  /** Waits for a lock, in the order of the requests. It keeps its position when a server fails. */
  async acquire(name: string, options: LockOptions = {}): Promise<Lock> {
    checkOptions(options, LOCK_OPTIONS);
    return (await this.#claim(Lock, name, true, options)) as Lock;
  }

  /** Acquires a lock, or returns `undefined` if others hold it. */
  async tryAcquire(name: string, options: LockOptions = {}): Promise<Lock | undefined> {
    checkOptions(options, LOCK_OPTIONS);
    return this.#claim(Lock, name, false, options);
  }

  /** Waits like `acquire` until the program leads an election. Observers then see `value`. */
  async campaign(name: string, value: Bytes, options: CampaignOptions = {}): Promise<Leadership> {
    checkOptions(options, [...CALL_OPTIONS, "ttlMs"]);
    return (await this.#claim(Leadership, name, true, { ...options, value })) as Leadership;
  }

  /** Returns the leader of an election, if it has one. */
  async leader(name: string, options: CallOptions = {}): Promise<Holder | undefined> {
    checkOptions(options, CALL_OPTIONS);
    return parseHolders(await this.#calls.json("GET", lockPath("locks", name), this.#calls.scope, options))[0];
  }

  /**
   * Yields the leader of an election, and again whenever the leader or its value changes. It can skip states, waits
   * while no server is reachable, and ends when the signal aborts or the client is closed.
   */
  observe(name: string, options: { signal?: AbortSignal } = {}): AsyncGenerator<Holder | undefined, void> {
    checkOptions(options, ["signal"]);
    return observeLeader(this.#calls, checkString("the name", name, 1, 512), [options.signal, this.#closed.signal]);
  }

  /** Closes handles, revokes leases, deregisters instances and saves the cache file. Failures go to `onError`. */
  close(): Promise<void> {
    return (this.#closing ??= this.#close());
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #close(): Promise<void> {
    this.#subscriptions.close();
    const failed = (error: unknown) => this.#report(toError(error, "internal", "cannot deregister"));
    const deregistered = Array.from(this.#registrations, (registration) => registration.close().catch(failed));
    await Promise.all([...deregistered, this.#leases.close(), this.#cache?.close()]);
    this.#closed.abort(closed());
    this.#calls.transport.close();
  }

  async #claim(kind: typeof Lock, name: string, wait: boolean, options: LockOptions): Promise<Lock | undefined> {
    const held = await claim(this.#leases, name, wait, options);
    return held && new kind(this.#calls, held.lease, name, held.token);
  }

  #bindService(name: string, options: CallOptions & ServiceOptions): Promise<Binding<Service>> {
    return this.#subscriptions.bind(serviceSelector(name, options), new ServiceProjection(name, this.#report), options);
  }

  #service(name: string, options: CallOptions & ServiceOptions): Promise<ServiceHandle> {
    const key = JSON.stringify([name, options.port, options.tag, options.zone]);
    return this.#services.get(key, () => this.#bindService(name, options));
  }

  #dialer(options: HttpOptions): [Resolver, number] {
    checkOptions(options, [...SERVICE_OPTIONS, "connectTimeoutMs"]);
    const { connectTimeoutMs = DEFAULT_CONNECT_MS, ...service } = options;
    if (typeof service.port === "number") throw invalid("port must be the name of a port");
    const resolve: Resolver = (name, signal) => this.#service(name, { ...service, signal });
    return [resolve, checkDuration("connectTimeoutMs", connectTimeoutMs)];
  }
}
