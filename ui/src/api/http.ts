// Sends requests to the HTTP API, with the user's token and with failover.
import { failOver, origin, serverCount } from "./servers.svelte";
import { readToken } from "./token";

export type Params = Record<string, string | number | boolean | undefined | readonly string[]>;

interface ErrorBody {
  kind: string;
  message: string;
  hint?: string;
  field?: string;
  revision?: string;
  reason?: string;
  details?: Record<string, string>;
}

/** An error response. `kind` is listed in docs/reference/errors.md, or is "unreachable". */
export class ApiError extends Error {
  readonly kind: string;
  readonly hint: string;
  readonly field: string;
  readonly revision: string;
  readonly reason: string;
  readonly details: Record<string, string>;

  constructor(body: ErrorBody) {
    super(body.message);
    this.kind = body.kind;
    this.hint = body.hint ?? "";
    this.field = body.field ?? "";
    this.revision = body.revision ?? "";
    this.reason = body.reason ?? "";
    this.details = body.details ?? {};
  }

  static from(error: unknown): ApiError {
    if (error instanceof ApiError) return error;
    return new ApiError({ kind: "internal", message: error instanceof Error ? error.message : String(error) });
  }
}

let rejected: (error: ApiError) => void = () => {};

/** Sets the function that is called when the server rejects the current token. */
export function onRejected(handler: (error: ApiError) => void): void {
  rejected = handler;
}

/** Encodes a name for a URL path, and keeps its slashes. */
export const segment = (name: string): string =>
  name === "/" ? "%2F" : name.split("/").map(encodeURIComponent).join("/");

export function queryString(params: Params): string {
  const query = new URLSearchParams();
  for (const [key, value] of Object.entries(params)) {
    for (const item of [value].flat()) {
      if (item !== undefined && item !== "" && item !== false) query.append(key, String(item));
    }
  }
  return query.size ? `?${query}` : "";
}

export interface Options {
  params?: Params;
  body?: unknown;
  /** Replaces the default timeout of 15 s. */
  signal?: AbortSignal;
  /** Replaces the stored token. */
  token?: string;
  /** Marks a request other than GET as safe to repeat on another server. */
  repeatable?: boolean;
}

async function errorOf(response: Response): Promise<ApiError> {
  const body = (await response.json().catch(() => undefined)) as ErrorBody | undefined;
  if (body?.kind) return new ApiError(body);
  const kind = response.status >= 502 ? "unavailable" : "internal";
  return new ApiError({ kind, message: `the server responded with status ${response.status}` });
}

/** Sends a request below /api/v1, and returns the response if it is successful. */
export async function open(method: string, path: string, options: Options = {}): Promise<Response> {
  // The browser would resolve these segments, and address another record than the page names.
  if (path.split("/").some((part) => part === "." || part === "..")) {
    throw new ApiError({ kind: "invalid", message: 'a name cannot have the segment "." or ".."' });
  }
  const token = options.token ?? readToken();
  const headers = new Headers(token ? { Authorization: `Bearer ${token}` } : {});
  const body = options.body === undefined ? undefined : JSON.stringify(options.body);
  if (body) headers.set("Content-Type", "application/json");
  const target = `/api/v1${path}${queryString(options.params ?? {})}`;
  const repeatable = method === "GET" || options.repeatable;

  for (let left = repeatable ? serverCount() : 1; left > 0; left--) {
    const server = origin();
    const signal = options.signal ?? AbortSignal.timeout(15_000);
    const response = await fetch(server + target, { method, headers, body, signal, cache: "no-store" }).catch(() => {});
    options.signal?.throwIfAborted();
    if (!response) {
      failOver(server);
      continue;
    }
    if (response.ok) return response;
    const error = await errorOf(response);
    if (error.kind === "unauthenticated" && options.token === undefined && token === readToken()) rejected(error);
    throw error;
  }
  const hint = repeatable
    ? "check that a server is running and that your network can reach it"
    : "the change may have been applied; check before you repeat it";
  throw new ApiError({ kind: "unreachable", message: "the server did not respond", hint });
}

export async function request<T>(method: string, path: string, options: Options = {}): Promise<T> {
  return (await (await open(method, path, options)).json()) as T;
}

export const api = {
  get: <T>(path: string, params?: Params): Promise<T> => request("GET", path, { params }),
  put: <T>(path: string, body: unknown, params?: Params): Promise<T> => request("PUT", path, { body, params }),
  post: <T>(path: string, body: unknown, params?: Params): Promise<T> => request("POST", path, { body, params }),
  delete: <T>(path: string, params?: Params): Promise<T> => request("DELETE", path, { params }),
};

/** Reads every page of a list. */
export async function listAll<R extends { next_page_token: string }, T>(
  path: string,
  params: Params,
  items: (page: R) => T[],
): Promise<T[]> {
  const all: T[] = [];
  let page_token = "";
  do {
    const page = await api.get<R>(path, { page_size: 5000, ...params, page_token });
    all.push(...items(page));
    page_token = page.next_page_token;
  } while (page_token);
  return all;
}
