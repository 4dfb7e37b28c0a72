// Which servers belong to the client's own region, and the order in which a call tries them.
import { lookup } from "node:dns/promises";
import { setTimeout as delay } from "node:timers/promises";
import { invalid } from "./errors.js";
import { SUBSCRIBE_PATH } from "./protocol.js";

export const FAILOVER_HEADER = "x-failover";
const RESOLVE_MS = 1000;

/** Whether another region may serve a call. Its server also checks the request. */
export function mayFailOver(path: string): boolean {
  return path === SUBSCRIBE_PATH || path.startsWith("/api/v1/config/");
}

/** Separates an entry of a server list, `[REGION=]URL`. */
export function splitRegion(entry: unknown): { region?: string; url: string } {
  const [, region, url = String(entry)] = /^\s*([a-z0-9][a-z0-9-]{0,62})=(.*)$/.exec(String(entry)) ?? [];
  return { region, url };
}

export class Regions {
  /** The server of another region that gets the calls that may fail over. */
  away: number | undefined;
  /** The last server of the own region that answered. */
  anchor = 0;
  #own: string | undefined;
  readonly #servers: readonly URL[];
  readonly #verdicts: (string | undefined)[];
  readonly #resolved: Promise<string>[] = [];

  constructor(servers: readonly URL[], names: readonly (string | undefined)[]) {
    this.#servers = servers;
    this.#own = names[0];
    if (!this.#own && names.some(Boolean)) {
      throw invalid("if any server names its region, the first must too: REGION=URL");
    }
    this.#verdicts = names.map((name) => (name && name !== this.#own ? "other" : undefined));
  }

  /** Returns what a server needs to decide whether the client belongs to its region. */
  async header(index: number): Promise<string | undefined> {
    if (this.#verdicts[index] === "own") return undefined;
    if (this.#own) return `region ${this.#own}`;
    if (index === 0) return this.#servers.length > 1 ? "first" : undefined;
    const both = [0, index].map((i) => (this.#resolved[i] ??= addresses(this.#servers[i] as URL)));
    return `servers ${(await Promise.all(both)).join(" ")}`;
  }

  /** Records the verdict in a response. */
  note(index: number, header: unknown): void {
    const [verdict, name] = typeof header === "string" ? header.split(" ") : [];
    if (!name) return;
    this.#verdicts[index] = verdict;
    if (verdict === "own") this.#own ??= name;
  }

  /** Whether a server is known to be in another region. */
  several(): boolean {
    return this.#verdicts.includes("other");
  }

  /** Whether the client's region is known, and a server can be in another one. */
  maySpan(): boolean {
    return Boolean(this.#own) && this.#verdicts.slice(1).some((verdict) => verdict !== "own");
  }

  foreign(index: number): boolean {
    return (this.#verdicts[index] ?? "own") !== "own";
  }

  /** Returns the server for the first attempt of a call. */
  first(current: number, federated: boolean): number {
    if (federated) return this.away ?? current;
    // The first server is always tried, so that it can explain a wrong region name.
    while (current > 0 && this.#verdicts[current] === "other") current = (current + 1) % this.#servers.length;
    return current;
  }

  /** Returns the server after one that failed. Other regions come after all of the own. */
  after(failed: number, federated: boolean): number {
    const count = this.#servers.length;
    if (!federated) return this.first((failed + 1) % count, false);
    const rank = (i: number) => (this.foreign(i) ? count + i : (i + count - this.anchor) % count);
    const ring = [...this.#servers.keys()].sort((a, b) => rank(a) - rank(b));
    return ring[(ring.indexOf(failed) + 1) % count] as number;
  }
}

/** Returns the address of a server, and those that it resolves to. */
async function addresses({ hostname, port, protocol }: URL): Promise<string> {
  const resolved = hostname.startsWith("[") ? [] : lookup(hostname, { all: true }).catch(() => []);
  const found = await Promise.race([resolved, delay(RESOLVE_MS, [], { ref: false })]);
  const hosts = new Set([hostname, ...found.map(({ address, family }) => (family === 6 ? `[${address}]` : address))]);
  return [...hosts].map((host) => `${host}:${port || (protocol === "https:" ? 443 : 80)}`).join(",");
}
