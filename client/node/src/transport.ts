// Single HTTP requests to the servers of a region.
import http from "node:http";
import https from "node:https";
import type { Duplex } from "node:stream";
import { connect, type ConnectionOptions, type TLSSocket } from "node:tls";
import { abortError, abortable, onAbort, pause } from "./abort.js";
import { expectServer, isLoopback, secureContext, type TlsOptions } from "./credentials.js";
import { aboutKeys, aboutSecrets, Detour, GROUP_HEADER, NAMESPACE_HEADER } from "./detour.js";
import { SuperClusterError, invalid, toError, wrap, type ErrorKind } from "./errors.js";
import { parseError } from "./protocol.js";
import { FAILOVER_HEADER, Regions, splitRegion } from "./regions.js";

/** A server that sends nothing for this long has failed. Heartbeats arrive every 5 s. */
export const SILENCE_MS = 12_000;
const CONNECT_MS = 5000;
const PROBE_INTERVAL_MS = 1000;
const PROBE_MS = 2000;
const MAX_ERROR_BYTES = 64 << 10;
const URL_HINT = "check that the URL is that of the HTTP API (port 8500 by default), with the right scheme";

/** The kinds of the responses that do not come from the API, but from a proxy or another program. */
const FOREIGN_KINDS: Record<number, ErrorKind> = {
  401: "unauthenticated",
  403: "denied",
  408: "unavailable",
  413: "too-large",
  429: "busy",
};

export interface Exchange {
  method: string;
  path: string;
  body?: string;
  signal: AbortSignal;
  /** How long to wait for the response to start, and for each later chunk. */
  responseMs: number;
  silenceMs: number;
  /** Uses a connection of its own, which does not keep the process alive. */
  background?: boolean;
  /** Asks whether the server has the keys of the namespace, and receives its answer. */
  onGroup?: (state: string) => void;
  /** Follows the namespace in that question. */
  suffix?: string;
  /** Called when the request may have reached the server. */
  onSent?: () => void;
  /** Called for a successful response. The function that it returns receives the body. */
  onResponse: (token: string | undefined) => (chunk: Buffer) => void;
}

/** Loads the certificates for each connection, so that renewed files take effect. */
class TlsAgent extends https.Agent {
  readonly #tls: TlsOptions;

  constructor(tls: TlsOptions, options: https.AgentOptions) {
    super(options);
    this.#tls = tls;
  }

  override createConnection(options: ConnectionOptions, done?: (error: Error | null, socket: Duplex) => void): Duplex {
    try {
      const expected = expectServer(this.#tls.serverName ?? options.servername);
      return connect({ ...options, ...expected, secureContext: secureContext(this.#tls), rejectUnauthorized: true });
    } catch (error) {
      done?.(error as Error, undefined as never);
      return undefined as never;
    }
  }
}

export class Transport {
  readonly servers: readonly URL[];
  /** The index of the server to try first. Staying on one server lets a client read its own writes. */
  preferred = 0;
  readonly regions: Regions;
  /** The tenant and namespace of the keys, leases, locks and secrets. */
  namespace = "default/default";
  readonly detour: Detour;
  /** A witness has the keys, but no secrets. */
  readonly #secrets: Detour;
  #probing = false;
  readonly #closed = new AbortController();
  readonly #token: (() => Promise<string>) | undefined;
  readonly #pooled: http.Agent;
  readonly #dedicated: http.Agent;

  constructor(servers: unknown, tls: TlsOptions | undefined, token: (() => Promise<string>) | undefined) {
    const entries = (typeof servers === "string" ? servers.split(",") : [servers ?? []].flat()).map(splitRegion);
    const names = entries.map(({ region }) => region);
    this.servers = parseServers(entries.map(({ url }) => url));
    this.regions = new Regions(this.servers, names);
    this.detour = new Detour(this.regions, this.servers.length, (index) => this.#ask(index, ""));
    this.#secrets = new Detour(this.regions, this.servers.length, (index) => this.#ask(index, "/secrets"));
    this.#token = token;
    const secure = this.servers[0]?.protocol === "https:";
    if (tls !== undefined) {
      if (!secure) throw invalid("TLS settings require https:// servers");
      secureContext(tls);
    }
    const exposed = this.servers.find((server) => !secure && !isLoopback(server));
    if (token && exposed) throw invalid(`a token cannot be sent to ${exposed.origin} without TLS`, "use https://");
    const agent = (options: http.AgentOptions) =>
      secure ? new TlsAgent({ ...tls }, options) : new http.Agent(options);
    this.#pooled = agent({ keepAlive: true, maxSockets: 64, timeout: 30_000 });
    this.#dedicated = agent({});
  }

  /** Returns the server to try after the one that has failed. */
  next(failed: number, federated: boolean): number {
    const next = this.regions.after(failed, federated);
    if (this.preferred === failed || (!federated && this.first(false) === failed)) this.preferred = next;
    return next;
  }

  /** Returns the server for the first attempt. A federated call is one that may fail over. */
  first(federated: boolean): number {
    return this.regions.first(this.preferred, federated);
  }

  /** Records that a server has served a call. */
  answered(index: number, federated: boolean): void {
    const { regions } = this;
    if (regions.foreign(index)) {
      regions.away = index;
      if (!this.#probing) void this.#awaitReturn();
      return;
    }
    regions.anchor = index;
    if (!federated || (regions.away === undefined && !regions.foreign(this.preferred))) return;
    regions.away = undefined;
    this.preferred = index;
  }

  /** Sends federated calls to the own region again once one of its servers has a leader. */
  async #awaitReturn(): Promise<void> {
    this.#probing = true;
    const { signal } = this.#closed;
    const limits = { signal, responseMs: PROBE_MS, silenceMs: PROBE_MS, background: true };
    while (this.regions.away !== undefined && !signal.aborted) {
      await pause(PROBE_INTERVAL_MS, signal);
      for (const index of this.servers.keys()) {
        if (signal.aborted || this.regions.away === undefined || this.regions.foreign(index)) continue;
        try {
          await this.exchange(index, { method: "GET", path: "/readyz", onResponse: () => () => {}, ...limits });
          this.answered(index, true);
        } catch {
          // The server is still down.
        }
      }
    }
    this.#probing = false;
  }

  /** Returns the detour of a call that another member of a group may serve. */
  detourOf(path: string): Detour | undefined {
    if (aboutSecrets(path)) return this.#secrets;
    return aboutKeys(path) ? this.detour : undefined;
  }

  /** Asks a server whether it has the keys or secrets of the namespace. It gets only the name. */
  async #ask(index: number, suffix: string): Promise<string | undefined> {
    let state: string | undefined;
    const path = "/api/v1/tenants?page_size=1&read.consistency=CONSISTENCY_LOCAL";
    const limits = { signal: this.#closed.signal, responseMs: PROBE_MS, silenceMs: PROBE_MS, background: true };
    const onGroup = (answer: string) => (state = answer);
    try {
      await this.exchange(index, { method: "GET", path, onGroup, suffix, onResponse: () => () => {}, ...limits });
    } catch {
      // An error can have the answer too.
    }
    return state;
  }

  /** Sends a request to one server, and resolves at the end of a successful response. */
  async exchange(index: number, exchange: Exchange): Promise<void> {
    const token = this.#token && (await readToken(this.#token, exchange.signal));
    // A server that is known to be in the own region gets no introduction, but a question requires one.
    const region = (await this.regions.header(index)) ?? (exchange.onGroup && "first");
    if (exchange.signal.aborted) throw abortError(exchange.signal);
    const server = this.servers[index] as URL;
    const headers: http.OutgoingHttpHeaders = { "user-agent": "supercluster-node" };
    if (region) headers[FAILOVER_HEADER] = region;
    if (exchange.onGroup) headers[NAMESPACE_HEADER] = this.namespace + (exchange.suffix ?? "");
    if (token) headers.authorization = `Bearer ${token}`;
    if (exchange.body !== undefined) headers["content-type"] = "application/json";
    const request = (server.protocol === "https:" ? https : http).request(server, {
      method: exchange.method,
      path: server.pathname.replace(/\/+$/, "") + exchange.path,
      agent: exchange.background ? this.#dedicated : this.#pooled,
      headers,
    });
    request.on("response", ({ headers: { [FAILOVER_HEADER]: verdict, [GROUP_HEADER]: state } }) => {
      if (region) this.regions.note(index, verdict);
      if (verdict?.includes(" ")) exchange.onGroup?.(String(state ?? ""));
    });
    await complete(request, server, exchange, token);
  }

  close(): void {
    this.#closed.abort();
    this.#pooled.destroy();
    this.#dedicated.destroy();
  }
}

/** Reads the token. A token function that never returns must not stop the stream forever. */
async function readToken(source: () => Promise<string>, signal: AbortSignal): Promise<string> {
  let timer;
  const late = new Promise<never>((_, reject) => {
    const fail = () => reject(new SuperClusterError("unavailable", "the token function did not return in time"));
    timer = setTimeout(fail, SILENCE_MS).unref();
  });
  try {
    return await abortable(Promise.race([source(), late]), signal);
  } finally {
    clearTimeout(timer);
  }
}

function complete(request: http.ClientRequest, server: URL, exchange: Exchange, token?: string): Promise<void> {
  return new Promise((resolve, reject) => {
    let timer: NodeJS.Timeout | undefined;
    let stop = () => {};
    let settled = false;
    const settle = (error?: SuperClusterError) => {
      if (settled) return;
      settled = true;
      clearTimeout(timer);
      stop();
      if (!error) return resolve();
      request.destroy();
      reject(error);
    };
    const expect = (ms: number) => {
      clearTimeout(timer);
      const silent = () => settle(new SuperClusterError("unavailable", `${server.origin} is not responding`));
      if (!settled) timer = setTimeout(silent, ms).unref();
    };
    request.on("error", (cause) => settle(connectionError(server, cause, request.socket)));
    request.on("socket", (socket) => {
      if (exchange.background) socket.unref();
      const sent = () => {
        exchange.onSent?.();
        expect(exchange.responseMs);
      };
      if (!socket.connecting) return sent();
      expect(Math.min(CONNECT_MS, exchange.responseMs));
      socket.once(server.protocol === "https:" ? "secureConnect" : "connect", sent);
    });
    request.on("response", (response) => {
      expect(exchange.silenceMs);
      const status = response.statusCode ?? 0;
      let text = "";
      const receive = status === 200 ? exchange.onResponse(token) : undefined;
      if (!receive) response.setEncoding("utf8");
      response.on("data", (chunk: Buffer) => {
        if (settled) return;
        timer?.refresh();
        try {
          if (receive) receive(chunk);
          else if ((text += String(chunk)).length > MAX_ERROR_BYTES) settle(responseError(server, status, "", token));
        } catch (cause) {
          settle(toError(cause, "unavailable", `${server.origin} sent a malformed response`));
        }
      });
      response.on("error", (cause) => settle(wrap(cause, "unavailable", `lost the connection to ${server.origin}`)));
      response.on("end", () => settle(receive ? undefined : responseError(server, status, text, token)));
    });
    request.end(exchange.body);
    stop = onAbort(exchange.signal, () => settle(abortError(exchange.signal)));
  });
}

function connectionError(server: URL, cause: NodeJS.ErrnoException, socket: unknown): SuperClusterError {
  if (/wrong version number|packet length too long/.test(cause.message)) {
    const message = `TLS with ${server.origin} failed: the port does not seem to use TLS`;
    return new SuperClusterError("unauthenticated", message, { hint: "check the port, or use http://", cause });
  }
  if ((socket as TLSSocket | null)?.authorizationError || /^(ERR_SSL_|ERR_TLS_|EPROTO$)/.test(cause.code ?? "")) {
    return wrap(cause, "unauthenticated", `TLS with ${server.origin} failed`);
  }
  if (cause.code?.startsWith("HPE_")) {
    // The cause is left out. It holds the raw response, which can repeat the token.
    return new SuperClusterError("unavailable", `${server.origin} did not respond with HTTP/1.1`, { hint: URL_HINT });
  }
  if (cause.code === "ECONNRESET" || cause.code === "EPIPE") {
    const message = `cannot reach ${server.origin}: ${cause.message}`;
    return new SuperClusterError("unavailable", message, { hint: URL_HINT, cause });
  }
  return toError(cause, "unavailable", `cannot reach ${server.origin}`);
}

function responseError(server: URL, status: number, text: string, token?: string): SuperClusterError {
  try {
    const error = parseError(JSON.parse(text), token);
    if (error) return error;
  } catch {
    // The response is not from the API.
  }
  const kind = FOREIGN_KINDS[status] ?? (status >= 500 ? "unavailable" : "unsupported");
  const hint = status >= 300 && status < 400 ? "redirects are not followed; use the final URL" : undefined;
  return new SuperClusterError(kind, `${server.origin} responded with HTTP status ${status}`, {
    hint: hint ?? URL_HINT,
  });
}

function parseServers(list: string[]): URL[] {
  if (list.length === 0) throw invalid("at least one server is required");
  const urls = list.map((server) => {
    // The text is not quoted, because it can contain a password.
    const url = URL.canParse(server) ? new URL(server) : undefined;
    if (url?.protocol !== "http:" && url?.protocol !== "https:") {
      throw invalid("a server must be an http:// or https:// URL, such as http://127.0.0.1:8500");
    }
    if (url.username || url.password || url.search || url.hash) {
      throw invalid("the URL of a server cannot have credentials, a query or a fragment");
    }
    return url;
  });
  if (new Set(urls.map((url) => url.protocol)).size > 1) throw invalid("all servers must use the same scheme");
  return urls;
}
