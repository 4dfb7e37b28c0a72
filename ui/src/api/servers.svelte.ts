// Chooses the member of the region that receives this tab's requests.
import { readToken } from "./token";

interface Config {
  build: string;
  region: string;
  node: string;
  servers?: string[];
  proxied?: boolean;
  regions?: string[];
}

/** `proxied` is true if `supercluster ui` serves the page, and `several` if the region has other members. */
export const servers = $state({ region: "", node: "", outdated: false, proxied: false, several: false });

let addresses = $state.raw<string[]>([]);

/** Returns the origin of another region's UI, if the server's configuration has it. It is only for links. */
export const addressOf = (region: string): string | undefined =>
  addresses.map((entry) => /^([^=]+)=(https?:\/\/[^/]+)/.exec(entry)).find((parts) => parts?.[1] === region)?.[2];

let current = location.origin;
let members: string[] = [];
let allowed: string[] | undefined;

/** Returns the origin of the server in use. It is not reactive. */
export const origin = (): string => current;

/** Returns the number of servers that a request can try. */
export const serverCount = (): number => candidates().length;

const isLoopback = (server: string): boolean => /^(127\.|\[::1]$|(.*\.)?localhost$)/.test(new URL(server).hostname);

function candidates(): string[] {
  // The other members do not accept this page's client certificate.
  if (location.protocol === "https:" && !readToken()) return [location.origin];
  // For a browser on another machine, a loopback address would be a different program.
  const usable = (member: string) => member !== location.origin && (isLoopback(location.origin) || !isLoopback(member));
  return [location.origin, ...members.filter(usable)];
}

/** Moves to the next server, unless another request has already left the failed one. */
export function failOver(failed: string): void {
  if (failed !== current) return;
  const all = candidates();
  current = all[(all.indexOf(failed) + 1) % all.length];
}

/** Uses the server that another tab has connected to. */
export function follow(server: string): void {
  if (candidates().includes(server)) current = server;
}

/** Reads the members of the region, and notices if the server has another version of the UI. */
export async function loadServers(): Promise<void> {
  const server = current;
  try {
    const response = await fetch(`${server}/ui/config.json`, { cache: "no-store", signal: AbortSignal.timeout(5000) });
    if (!response.ok) return;
    const config = (await response.json()) as Config;
    servers.region = config.region;
    servers.node = config.node;
    addresses = config.regions ?? [];
    if (server !== location.origin) return;
    servers.proxied = !!config.proxied;
    // The content security policy allows only the members that there were when the page was loaded.
    allowed ??= config.servers ?? [];
    members = allowed.filter((member) => config.servers?.includes(member));
    servers.several = members.some((member) => member !== location.origin);
    const script = document.querySelector<HTMLScriptElement>("script[type=module]")?.src ?? "";
    servers.outdated = import.meta.env.PROD && !!config.build && !script.endsWith(config.build);
  } catch {
    // The change stream reports a lost server, and calls this again when it reconnects.
  }
}
