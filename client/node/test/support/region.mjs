// A real single-node region.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { until } from "./wait.mjs";

const binary =
  process.env.SUPERCLUSTER_BINARY || fileURLToPath(new URL("../../../../bin/supercluster", import.meta.url));
const LISTENERS = ["http", "grpc", "admin", "dns", "raft", "probe", "federation"];

async function freeAddresses() {
  const servers = LISTENERS.map(() => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const addresses = Object.fromEntries(LISTENERS.map((name, i) => [name, `127.0.0.1:${servers[i].address().port}`]));
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return addresses;
}

export async function startRegion() {
  if (!existsSync(binary)) throw new Error(`${binary} is missing; run "make build" or set SUPERCLUSTER_BINARY`);
  for (let attempt = 1; ; attempt++) {
    const region = new Region(await freeAddresses());
    try {
      return await region.start();
    } catch (error) {
      await region.close();
      if (attempt === 3) throw error; // another process can take a port before the server does
    }
  }
}

class Region {
  #directory = mkdtempSync(join(tmpdir(), "supercluster-node-"));
  #env = { PATH: process.env.PATH, HOME: this.#directory };
  #addresses;
  #child;
  #exited;

  constructor(addresses) {
    this.#addresses = addresses;
    this.url = `http://${addresses.http}`;
  }

  async start() {
    const flags = Object.entries(this.#addresses).map(([name, address]) => `--${name}=${address}`);
    const args = ["dev", `--data-dir=${join(this.#directory, "data")}`, ...flags];
    const child = (this.#child = spawn(binary, args, { env: this.#env, stdio: ["ignore", "ignore", "pipe"] }));
    this.#exited = once(child, "close");
    let log = "";
    child.stderr.on("data", (data) => (log += data));
    await until(async () => {
      if (child.exitCode !== null) throw new Error(`the server exited: ${log}`);
      return (await fetch(`${this.url}/readyz`).catch(() => undefined))?.ok;
    });
    return this;
  }

  /** Runs the CLI and returns its output. */
  cli(args, input) {
    const options = { env: this.#env, input, encoding: "utf8", stdio: "pipe" };
    return execFileSync(binary, [...args, "--server", this.#addresses.grpc], options);
  }

  async api(method, path, body) {
    const response = await fetch(`${this.url}/api/v1/${path}`, { method, body: body && JSON.stringify(body) });
    return { status: response.status, ...(await response.json()) };
  }

  async kill() {
    this.#child?.kill("SIGKILL");
    await this.#exited;
  }

  async close() {
    await this.kill();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
