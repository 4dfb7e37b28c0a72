// Chooses the member of the region that receives this tab's requests.

interface Config {
  build: string;
  region: string;
  node: string;
  servers?: string[];
}

export const servers = $state({ region: "", node: "", outdated: false });

let current = location.origin;
let members: string[] = [];

/** Returns the origin of the server in use. It is not reactive. */
export const origin = (): string => current;

/** Returns the number of servers that a request can try. */
export const serverCount = (): number => candidates().length;

const candidates = (): string[] => [location.origin, ...members.filter((member) => member !== location.origin)];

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
    if (server !== location.origin) return;
    members = config.servers ?? [];
    const script = document.querySelector<HTMLScriptElement>("script[type=module]")?.src ?? "";
    servers.outdated = import.meta.env.PROD && !!config.build && !script.endsWith(config.build);
  } catch {
    // The change stream reports a lost server, and calls this again when it reconnects.
  }
}
