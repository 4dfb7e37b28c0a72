// Failover between the endpoints of a service.
import type { Socket } from "node:net";
import { SuperClusterError, describe, invalid } from "./errors.js";
import { choose, noEndpoints, type Endpoint, type Service, type ServiceHandle } from "./service.js";

export const DEFAULT_CONNECT_MS = 2000;

/** Returns the shared handle of a service. */
export type Resolver = (name: string, signal?: AbortSignal) => Promise<ServiceHandle>;

/** Tries the endpoints in order of priority. `attempt` must fail only if it has sent nothing. */
export async function dial<T>(
  service: Service,
  attempt: (endpoint: Endpoint) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  let failure = noEndpoints(service.name);
  for (let rest = service.endpoints, endpoint; (endpoint = choose(rest));) {
    signal?.throwIfAborted();
    try {
      return await attempt(endpoint);
    } catch (cause) {
      const message = `cannot connect to any endpoint of "${service.name}"; ${endpoint.host}: ${describe(cause)}`;
      failure = new SuperClusterError("unavailable", message, { cause });
    }
    const failed = endpoint;
    rest = rest.filter((other) => other !== failed);
  }
  signal?.throwIfAborted();
  throw failure;
}

/** Resolves when a new socket can carry a request. Otherwise, it destroys the socket and rejects. */
export function established(socket: Socket, secure: boolean, timeoutMs: number): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => socket.destroy(new Error(`no connection after ${timeoutMs} ms`)), timeoutMs);
    const fail = (error?: unknown) => {
      clearTimeout(timer);
      reject(error instanceof Error ? error : new Error("the connection was closed"));
    };
    // The listener for errors stays, because the request attaches its own only later.
    socket.on("error", fail).once("close", fail);
    socket.once(secure ? "secureConnect" : "connect", () => {
      clearTimeout(timer);
      socket.off("close", fail);
      resolve();
    });
  });
}

export function portInUrl(name: string): SuperClusterError {
  return invalid(`the URL of the service "${name}" cannot have a port`, "select a named port with the option port");
}
