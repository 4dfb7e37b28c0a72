// Tracks who is signed in.
import { api, ApiError, onRejected, request } from "./http";
import { loadServers, servers } from "./servers.svelte";
import { readToken, tokenKey, writeToken } from "./token";
import type { WhoAmIResponse } from "./types";

class Session {
  /** The caller. It stays set when the session expires, so that the open page is kept. */
  user = $state.raw<WhoAmIResponse>();
  /** True while the server requires another credential. */
  needsSignIn = $state(false);
  /** The reason why the caller is not known. */
  error = $state.raw<ApiError>();
  /** Increases each time a credential is accepted. */
  epoch = $state(0);
}

export const session = new Session();

function accept(user: WhoAmIResponse): void {
  session.user = user;
  session.needsSignIn = false;
  session.error = undefined;
  session.epoch++;
}

/** Asks the server who the caller is. */
export async function identify(): Promise<void> {
  try {
    accept(await api.get<WhoAmIResponse>("/whoami"));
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
  session.user = undefined;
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
  addEventListener("storage", (event) => {
    if (event.key !== tokenKey) return;
    if (!readToken()) session.user = undefined;
    void identify();
  });
  addEventListener("hashchange", takeHandedToken);
  await takeHandedToken();
  if (!session.user) await identify();
}

/** The name with which the server labels the records of its own region. A rename does not change it. */
export const localLabel = (): string | undefined => session.user?.configured_region || session.user?.region;
