// Agents for node:http and node:https that treat the host of a request as the name of a service.
import http from "node:http";
import https from "node:https";
import { connect, Socket } from "node:net";
import type { Duplex } from "node:stream";
import { connect as connectTls, type ConnectionOptions } from "node:tls";
import { dial, established, portInUrl, type Resolver } from "./dial.js";
import type { ServiceHandle } from "./service.js";

type Connected = (error: Error | null, socket: Duplex) => void;

/** Makes an agent connect to endpoints, and close its idle connections to those that have left. */
export function serviceAgent<A extends http.Agent>(agent: A, resolve: Resolver, connectMs: number): A {
  const secure = agent instanceof https.Agent;
  const origins = new WeakMap<Duplex, { handle: ServiceHandle; host: string }>();
  const followed = new WeakSet<ServiceHandle>();
  const ended = new AbortController();

  const isPreferred = (socket: Duplex) => {
    const origin = origins.get(socket);
    const endpoints = origin?.handle.get().endpoints ?? [];
    return endpoints.some(({ host, priority }) => host === origin?.host && priority === endpoints[0]?.priority);
  };
  const retire = () => {
    for (const socket of Object.values(agent.freeSockets).flat()) if (socket && !isPreferred(socket)) socket.destroy();
  };

  const open = async (options: http.ClientRequestArgs): Promise<Socket> => {
    const name = (options.host ?? "").toLowerCase();
    if (Number(options.port) !== (secure ? 443 : 80)) throw portInUrl(name);
    const handle = await resolve(name);
    if ((agent as { keepAlive?: boolean }).keepAlive && !followed.has(handle)) {
      followed.add(handle);
      handle.onChange(retire, { ref: false, signal: ended.signal });
    }
    return dial(handle.get(), async ({ address, port, host }) => {
      const target = { ...options, host: address, port, path: undefined } as ConnectionOptions & { port: number };
      const socket = secure ? connectTls(target) : connect(target);
      await established(socket, secure, connectMs);
      origins.set(socket, { handle, host });
      return socket;
    });
  };

  const keepSocketAlive = agent.keepSocketAlive.bind(agent) as (socket: Duplex) => unknown;
  const destroy = agent.destroy.bind(agent);
  return Object.assign(agent, {
    createConnection(options: http.ClientRequestArgs, done: Connected) {
      const release = reserve(agent, options);
      const deliver = (socket: Socket) =>
        process.nextTick(() => {
          release();
          done(null, socket);
        });
      open(options).then(deliver, (error: Error) => deliver(failing(error)));
    },
    keepSocketAlive: (socket: Duplex) => isPreferred(socket) && keepSocketAlive(socket),
    destroy() {
      ended.abort();
      destroy();
    },
  });
}

/** The state with which an agent enforces `maxSockets` and `maxTotalSockets`. */
interface Pool {
  sockets: Record<string, Socket[] | undefined>;
  totalSocketCount: number;
  getName(options: http.ClientRequestArgs): string;
}

/** Counts a connection while it is being opened. An agent counts only those that it has received. */
function reserve(agent: http.Agent, options: http.ClientRequestArgs): () => void {
  const pool = agent as unknown as Pool;
  const placeholder = new Socket();
  const sockets = (pool.sockets[pool.getName(options)] ??= []);
  sockets.push(placeholder);
  pool.totalSocketCount++;
  return () => {
    sockets.splice(sockets.indexOf(placeholder), 1);
    pool.totalSocketCount--;
  };
}

/** Returns a socket that fails to connect. An agent serves its queue only when a socket closes. */
function failing(error: Error): Socket {
  const socket = Object.assign(new Socket(), { connecting: true }).on("error", () => {});
  setImmediate(() => socket.destroy(error));
  return socket;
}
