// Tracks who is signed in.
import { api, ApiError, onRejected, request } from "./http";
import { loadServers, servers } from "./servers.svelte";
import { readToken, tokenKey, writeToken } from "./token";
import type { WhoAmIResponse } from "./types";

/** A new token with the same name, or another login of the same person, is the same identity. */
const identityOf = (user?: WhoAmIResponse): string => (user ? JSON.stringify([user.tenant, user.name]) : "");

class Session {
  /** The caller. It stays set when the session expires, so that the open page is kept. */
  user = $state.raw<WhoAmIResponse>();
  /** Everything on the page belongs to this identity. It is empty while there is no user. */
  identity = $derived(identityOf(this.user));
  /** True while the server requires another credential. */
  needsSignIn = $state(false);
  /** The reason why the caller is not known. */
  error = $state.raw<ApiError>();
  /** Increases each time a credential is accepted. */
  epoch = $state(0);
}

export const session = new Session();

let otherIdentity = (): void => {};

/** Sets the function that is called when the open page was meant for another user than the next one. */
export function onOtherIdentity(handler: () => void): void {
  otherIdentity = handler;
}

function setUser(user: WhoAmIResponse | undefined): void {
  const replaced = !!session.user && session.identity !== identityOf(user);
  // After a reload, only the tenant in the URL can tell that the sign-in form was somebody else's.
  const selected = new URLSearchParams(location.search).get("tenant");
  const foreign = session.needsSignIn && !!user?.tenant.replace("*", "") && !!selected && selected !== user.tenant;
  session.user = user;
  if (replaced || foreign) otherIdentity();
}

function accept(user: WhoAmIResponse): void {
  setUser(user);
  session.needsSignIn = false;
  session.error = undefined;
  session.epoch++;
}

/** Asks the server who the caller is. */
export async function identify(): Promise<void> {
  try {
    const token = readToken();
    const user = await api.get<WhoAmIResponse>("/whoami");
    if (token === readToken()) accept(user);
    else await identify();
  } catch (error) {
    session.error = ApiError.from(error);
    if (!session.needsSignIn) setTimeout(identify, 2000);
  }
}

/** Stores the token if the server accepts it, and throws otherwise. */
export async function signIn(token: string): Promise<void> {
  const user = await request<WhoAmIResponse>("GET", "/whoami", { token });
  writeToken(token);
  accept(user);
}

/** Forgets the token. A token from single sign-on is also revoked. */
export async function signOut(): Promise<void> {
  if (session.user?.method === "oidc") await api.post("/logout", {}).catch(() => {});
  writeToken("");
  setUser(undefined);
  await identify();
}

/**
 * `supercluster ui` passes its secret in the fragment, which is never sent to a server. Other pages
 * ignore the fragment, because a link could otherwise sign the user in as somebody else.
 */
async function takeHandedToken(): Promise<void> {
  const handed = /^#token=([\w.~-]+)$/.exec(location.hash);
  if (!handed) return;
  history.replaceState(null, "", location.pathname + location.search);
  await loadServers();
  if (servers.proxied) await signIn(handed[1]).catch(() => {});
}

export async function startSession(): Promise<void> {
  onRejected((error) => {
    session.needsSignIn = true;
    session.error = error;
  });
  const follow = (): void => {
    if (!readToken()) setUser(undefined);
    void identify();
  };
  addEventListener("storage", ({ key }) => (key === tokenKey || key === null) && follow());
  // A page in the browser's back/forward cache receives no storage events.
  let hiddenWith = "";
  addEventListener("pagehide", () => (hiddenWith = readToken()));
  addEventListener("pageshow", ({ persisted }) => persisted && hiddenWith !== readToken() && follow());
  addEventListener("hashchange", takeHandedToken);
  await takeHandedToken();
  if (!session.user) await identify();
}

/** The name with which the server labels the records of its own region. A rename does not change it. */
export const localLabel = (): string | undefined => session.user?.configured_region || session.user?.region;
