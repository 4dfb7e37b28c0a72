// Resources that are released when a test ends.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Client } from "supercluster";

const cleanups = new WeakMap();

/** Runs the function when the test ends, before those that were deferred earlier. */
export function defer(t, cleanup) {
  if (!cleanups.has(t)) {
    cleanups.set(t, []);
    t.after(async () => {
      for (const run of cleanups.get(t).reverse()) await run();
    });
  }
  cleanups.get(t).push(cleanup);
}

/** Returns a client with the property `errors`, which collects its background errors. */
export function connect(t, servers, options) {
  const errors = [];
  const client = new Client(servers, { onError: (error) => errors.push(error), timeoutMs: 60_000, ...options });
  defer(t, () => client.close());
  return Object.assign(client, { errors });
}

export function directory(t) {
  const path = mkdtempSync(join(tmpdir(), "supercluster-node-"));
  defer(t, () => rmSync(path, { recursive: true, force: true }));
  return path;
}

export async function serve(t, handler, tls) {
  const server = tls ? https.createServer(tls, handler) : http.createServer(handler);
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address();
  const stop = () => server.close().closeAllConnections();
  defer(t, stop);
  return { server, port, stop, url: `${tls ? "https" : "http"}://127.0.0.1:${port}` };
}

/** Returns a server that resets every connection. Unlike a closed port, no other test can take it. */
export async function broken(t) {
  const result = await serve(t);
  result.server.on("connection", (socket) => socket.resetAndDestroy());
  return result;
}

/** Starts Node.js with a module that can import the package. */
export function script(t, source, type = "module") {
  const child = spawn(process.execPath, [`--input-type=${type}`, "-e", source], {
    cwd: new URL("../..", import.meta.url),
  });
  const result = { child, stdout: "", stderr: "" };
  child.stdout.on("data", (data) => (result.stdout += data));
  child.stderr.on("data", (data) => (result.stderr += data));
  result.exited = once(child, "close").then(([code]) => ({ code, stdout: result.stdout, stderr: result.stderr }));
  defer(t, () => child.kill("SIGKILL"));
  return result;
}
