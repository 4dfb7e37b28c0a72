// The URL is the state of every view: /ui/PAGE/…?tenant=T&namespace=N&region=R&….
import { queryString, segment, type Params } from "../api/http";
import { localLabel, onOtherIdentity, session } from "../api/session.svelte";
import { actions } from "../components/action.svelte";

const base = "/ui";

let path = $state(location.pathname);
let search = $state(location.search);

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

const segments = $derived(path.slice(base.length).split("/").filter(Boolean).map(decode));
const params = $derived(new URLSearchParams(search));

export const route = {
  /** The first segment of the path. It is empty for the overview. */
  get page(): string {
    return segments[0] ?? "";
  },
  /** The decoded segments after the page. */
  get rest(): string[] {
    return segments.slice(1);
  },
  param: (name: string): string => params.get(name) ?? "",
  has: (name: string): boolean => params.has(name),
};

const ownTenant = (): string => session.user?.tenant.replace("*", "") || "default";
const tenant = $derived(params.get("tenant") || ownTenant());
const namespace = $derived(params.get("namespace") || "default");

/** The selected tenant and namespace. Spread it into the parameters of a request. */
export const scope = {
  get tenant(): string {
    return tenant;
  },
  get namespace(): string {
    return namespace;
  },
};

/** Reports whether a name is that of the region which serves the UI. */
export const isLocal = (name: string): boolean => name === session.user?.region || name === localLabel();

const region = $derived(isLocal(route.param("region")) ? "" : route.param("region"));

/** Returns the selected region. It is empty for the region which serves the UI. */
export const remoteRegion = (): string => region;

/** Reports whether a change is in the selected namespace. */
export const inScope = (change: { tenant: string; namespace: string }): boolean =>
  change.tenant === tenant && change.namespace === namespace;

/** Returns the URL of a view, such as href(["services", name]), in the selected region and namespace by default. */
export function href(parts: readonly string[], extra: Params = {}): string {
  const all: Params = { tenant, namespace, region, ...extra };
  if (all.tenant === "default" && ownTenant() === "default") delete all.tenant;
  if (all.namespace === "default") delete all.namespace;
  return `${base}/${parts.map(segment).join("/")}${queryString(all)}`;
}

/** Returns the current URL with some parameters changed. An empty value removes a parameter. */
export const withParams = (changed: Params): string =>
  path + queryString({ ...Object.fromEntries([...params].map(([key, value]) => [key, value || true])), ...changed });

let guards: (() => boolean)[] = [];

/** Asks `mayLeave` before each navigation, until the returned function is called. */
export function beforeLeave(mayLeave: () => boolean): () => void {
  guards = [...guards, mayLeave];
  return () => (guards = guards.filter((other) => other !== mayLeave));
}

function read(): void {
  actions.open?.close(false);
  path = location.pathname;
  search = location.search;
}

export function navigate(url: string, { replace = false } = {}): void {
  if (url === path + search || (!replace && !guards.every((mayLeave) => mayLeave()))) return;
  const before = path;
  history[replace ? "replaceState" : "pushState"](null, "", url);
  read();
  if (path !== before) scrollTo(0, 0);
}

/** Changes parameters without adding to the browser's history, as for a filter. */
export const setParams = (changed: Params): void => navigate(withParams(changed), { replace: true });

/** Leaves nothing of the previous user: no dialog or message, and no tenant or name in the URL. */
function startAgain(): void {
  actions.open?.close(false);
  actions.toasts = [];
  navigate(`${base}/`, { replace: true });
}

export function startRouter(): void {
  read();
  onOtherIdentity(startAgain);
  addEventListener("popstate", () => {
    if (location.pathname + location.search === path + search) return;
    // The page must stay to show the result of a running action, which can be the only copy of a token.
    if (!actions.busy && guards.every((mayLeave) => mayLeave())) read();
    else history.pushState(null, "", path + search);
  });
  document.addEventListener("click", (event) => {
    if (event.defaultPrevented || event.button || event.metaKey || event.ctrlKey || event.shiftKey) return;
    const link = (event.target as Element).closest("a");
    const url = link?.getAttribute("href");
    if (!url?.startsWith(`${base}/`) || event.altKey || link?.matches("[target], [download]")) return;
    event.preventDefault();
    navigate(url);
  });
}
