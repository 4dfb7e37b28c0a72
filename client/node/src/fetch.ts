// A fetch function that treats the host of a URL as the name of a service.
import http from "node:http";
import https from "node:https";
import { Readable, pipeline, type Transform } from "node:stream";
import type { ReadableStream as WebStream } from "node:stream/web";
import zlib from "node:zlib";
import { onAbort } from "./abort.js";
import { expectServer, secureContext, type TlsOptions } from "./credentials.js";
import { dial, established, portInUrl, type Resolver } from "./dial.js";
import { SuperClusterError, invalid, wrap } from "./errors.js";
import type { Endpoint } from "./service.js";

const MAX_REDIRECTS = 20;
const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const WITHOUT_BODY = new Set([204, 205, 304]);
const MAX_CODINGS = 5;
/** Like the global fetch, the decoders accept a body that ends early, such as an empty one. */
const LENIENT = { finishFlush: zlib.constants.Z_SYNC_FLUSH };
const DECODERS = new Map<string, (first: Buffer) => Transform>([
  ["gzip", () => zlib.createGunzip(LENIENT)],
  ["x-gzip", () => zlib.createGunzip(LENIENT)],
  // Some servers omit the zlib header, which names the method 8.
  ["deflate", (first) => (first.readUInt8() % 16 === 8 ? zlib.createInflate : zlib.createInflateRaw)(LENIENT)],
  ["br", () => zlib.createBrotliDecompress({ finishFlush: zlib.constants.BROTLI_OPERATION_FLUSH })],
]);

/** One request. A redirect changes it. */
interface Hop {
  url: URL;
  method: string;
  headers: Headers;
  body: Buffer | ReadableStream | null;
  signal: AbortSignal;
}

export class Fetcher {
  readonly #resolve: Resolver;
  readonly #connectMs: number;
  readonly #serverName: string | undefined;
  readonly #plain: http.Agent;
  readonly #secure: https.Agent;

  constructor(resolve: Resolver, connectMs: number, tls: TlsOptions | undefined) {
    this.#resolve = resolve;
    this.#connectMs = connectMs;
    this.#serverName = tls?.serverName;
    // Idle connections close before the 5 s after which a Node.js server closes them.
    const pool = { keepAlive: true, timeout: 4000 };
    this.#plain = new http.Agent(pool);
    this.#secure = new https.Agent({ ...pool, secureContext: tls && secureContext(tls) });
  }

  async fetch(input: string | URL | Request, init?: RequestInit): Promise<Response> {
    const request = new Request(input, init);
    if (request.integrity || init?.dispatcher) throw invalid("integrity and dispatcher are not supported");
    // The signal of a Request stops following its source once the Request is garbage-collected.
    const signal = init?.signal ?? (input instanceof Request && init?.signal !== null ? input : request).signal;
    const streamed = Symbol.asyncIterator in Object(init?.body);
    const body = request.body && !streamed ? Buffer.from(await request.arrayBuffer()) : request.body;
    const hop = { url: new URL(request.url), method: request.method, headers: request.headers, body, signal };
    for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
      const incoming = await this.#send(hop).catch((error: unknown) => {
        throw signal.aborted ? signal.reason : error;
      });
      try {
        if (!redirect(hop, incoming, request.redirect)) return toResponse(hop, incoming, redirects > 0, input);
      } catch (error) {
        incoming.destroy();
        throw error;
      }
      incoming.destroy();
    }
    throw new SuperClusterError("unsupported", `"${hop.url.hostname}" redirected more than ${MAX_REDIRECTS} times`);
  }

  async #send(hop: Hop): Promise<http.IncomingMessage> {
    const { url, signal, body } = hop;
    if (url.protocol !== "http:" && url.protocol !== "https:") throw invalid("the scheme must be http or https");
    if (url.port) throw portInUrl(url.hostname);
    const service = (await this.#resolve(url.hostname, signal)).get();
    const request = await dial(service, (endpoint) => this.#connect(hop, endpoint), signal);
    return new Promise((resolve, reject) => {
      const fail = (cause: unknown) =>
        reject(wrap(cause, "outcome-unknown", `the request to "${url.hostname}" failed`));
      request.on("error", fail).once("response", resolve);
      request.once("close", () => request.destroyed && !request.writableEnded && fail("the connection was closed"));
      request.once("upgrade", (_, socket) => {
        socket.destroy();
        fail("the endpoint switched protocols");
      });
      if (request.destroyed) fail("the connection was closed");
      else if (body instanceof ReadableStream)
        pipeline(Readable.fromWeb(body as WebStream), request, (e) => e && fail(e));
      else request.end(body ?? undefined);
    });
  }

  /** Resolves when the request has a connection. Nothing has been written at that point. */
  #connect({ url, method, headers, body, signal }: Hop, endpoint: Endpoint): Promise<http.ClientRequest> {
    const secure = url.protocol === "https:";
    return new Promise((resolve, reject) => {
      const request = (secure ? https : http).request({
        host: endpoint.address,
        port: endpoint.port,
        ...expectServer(this.#serverName ?? url.hostname),
        agent: secure ? this.#secure : this.#plain,
        method,
        path: url.pathname + url.search,
        headers: { accept: "*/*", ...Object.fromEntries(headers), ...framing(body, headers), host: url.host },
      });
      let response: http.IncomingMessage | undefined;
      request.on("error", reject).once("response", (incoming) => (response = incoming));
      request.once(
        "close",
        onAbort(signal, () => (response ?? request).destroy(signal.reason as Error)),
      );
      request.once("socket", (socket) => {
        if (request.reusedSocket) resolve(request);
        else established(socket, secure, this.#connectMs).then(() => resolve(request), reject);
      });
    });
  }
}

/** Returns the header that delimits the body. Node.js adds none for methods such as DELETE. */
function framing(body: Hop["body"], headers: Headers): http.OutgoingHttpHeaders {
  if (Buffer.isBuffer(body)) return { "content-length": body.length };
  return body && !headers.has("content-length") ? { "transfer-encoding": "chunked" } : {};
}

/** Changes the hop to follow a redirect within the service. Any other response is for the caller. */
function redirect(hop: Hop, { statusCode = 0, headers }: http.IncomingMessage, mode: Request["redirect"]): boolean {
  if (!REDIRECTS.has(statusCode) || mode === "manual") return false;
  if (mode === "error") throw new SuperClusterError("unsupported", `"${hop.url.hostname}" responded with a redirect`);
  if (!headers.location || !URL.canParse(headers.location, hop.url.href)) return false;
  const url = new URL(headers.location, hop.url);
  if (url.origin !== hop.url.origin) return false;
  if (statusCode === 303 ? hop.method !== "HEAD" : statusCode < 303 && hop.method === "POST") {
    hop.method = "GET";
    hop.body = null;
    for (const name of [...hop.headers.keys()]) if (name.startsWith("content-")) hop.headers.delete(name);
  } else if (hop.body instanceof ReadableStream) {
    return false; // a stream cannot be sent again
  }
  hop.url = url;
  return true;
}

/** The input of each response. A Request must outlive the body, or its signal stops working. */
const inputs = new WeakMap<http.IncomingMessage, unknown>();

function toResponse(hop: Hop, incoming: http.IncomingMessage, redirected: boolean, input: unknown): Response {
  inputs.set(incoming, input);
  const headers = new Headers();
  for (const [name, values = []] of Object.entries(incoming.headersDistinct)) {
    for (const value of values) headers.append(name, value);
  }
  const { statusCode: status = 0, statusMessage: statusText } = incoming;
  let body = null;
  if (hop.method === "HEAD" || WITHOUT_BODY.has(status)) {
    incoming.resume();
  } else {
    const codings = headers.get("content-encoding")?.toLowerCase().split(",") ?? [];
    if (codings.length > MAX_CODINGS) throw new SuperClusterError("unsupported", "the response has too many encodings");
    const decoders = codings.flatMap((coding) => DECODERS.get(coding.trim()) ?? []);
    const chunks = incoming[Symbol.asyncIterator]() as Chunks;
    body = toWebStream(incoming, decoders.length === codings.length ? decoders.reduceRight(decode, chunks) : chunks);
  }
  const response = new Response(body, { status, statusText, headers });
  return Object.defineProperties(response, { url: { value: hop.url.href }, redirected: { value: redirected } });
}

type Chunks = AsyncIterableIterator<Buffer, undefined>;

async function* decode(chunks: Chunks, create: (first: Buffer) => Transform): Chunks {
  const first = await chunks.next();
  if (first.done) return;
  const decoder = create(first.value);
  decoder.write(first.value);
  yield* pipeline(Readable.from(chunks), decoder, () => {});
}

/** Unlike `Readable.toWeb`, this never enqueues after a cancellation, which is an uncaught exception. */
function toWebStream(source: Readable, chunks: Chunks): ReadableStream<Uint8Array> {
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next().catch((error: unknown) => {
        source.destroy();
        throw error;
      });
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: () => void source.destroy(),
  });
}
