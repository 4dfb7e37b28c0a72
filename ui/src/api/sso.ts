// Signs in with the authorization code flow of OpenID Connect. The server talks to the provider, and
// this tab keeps the secrets that tie the provider's response to it.
import { ApiError, request } from "./http";
import { writeToken } from "./token";
import type { FinishBrowserLoginResponse, ListLoginProvidersResponse, StartBrowserLoginResponse } from "./types";

export const callbackPath = "/ui/callback";
const pendingKey = "supercluster.login";
const requestedKey = "supercluster.login.issuer";

interface Pending {
  issuer: string;
  state: string;
  nonce: string;
  verifier: string;
  /** The view to return to. It is empty in a tab that was opened only to sign in. */
  back: string;
}

const base64url = (bytes: Uint8Array): string =>
  btoa(String.fromCharCode(...bytes))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");

const random = (): string => base64url(crypto.getRandomValues(new Uint8Array(32)));

const failure = (message: string, hint: string): ApiError => new ApiError({ kind: "unauthenticated", message, hint });

function take(key: string): string {
  const value = sessionStorage.getItem(key) ?? "";
  sessionStorage.removeItem(key);
  return value;
}

export async function listProviders(): Promise<string[]> {
  const { providers } = await request<ListLoginProvidersResponse>("GET", "/login", { token: "" });
  return providers.map(({ name }) => name);
}

/** Navigates to a provider. */
export async function startLogin(issuer: string, back: string): Promise<void> {
  if (!isSecureContext) throw failure("single sign-on requires HTTPS", "open this page with an https URL");
  const pending: Pending = { issuer, state: random(), nonce: random(), verifier: random(), back };
  const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(pending.verifier));
  const body = {
    issuer,
    redirect_url: location.origin + callbackPath,
    state: pending.state,
    nonce: pending.nonce,
    code_challenge: base64url(new Uint8Array(hash)),
  };
  const options = { body, token: "", repeatable: true };
  const started = await request<StartBrowserLoginResponse>("POST", "/login/start", options);
  sessionStorage.setItem(pendingKey, JSON.stringify(pending));
  location.assign(started.authorization_url);
}

/** Signs in in a new tab, so that this one keeps its page. Both share the resulting token. */
export function startLoginInNewTab(issuer: string): void {
  // The new tab gets a copy of sessionStorage. A parameter would let any site start a login.
  sessionStorage.setItem(requestedKey, issuer);
  const tab = window.open(callbackPath);
  sessionStorage.removeItem(requestedKey);
  if (!tab) throw failure("the browser has blocked the sign-in tab", "allow pop-ups for this site, and try again");
}

export interface Outcome {
  back: string;
  warnings?: string[];
  error?: ApiError;
}

async function redeem({ issuer, nonce, verifier }: Pending, response: URLSearchParams): Promise<string[]> {
  const code = response.get("code");
  if (!code) {
    const reason = [response.get("error"), response.get("error_description")].filter(Boolean).join(": ");
    throw failure(`${issuer} rejected the sign-in: ${reason.slice(0, 300)}`, "try again, or ask an administrator");
  }
  const redirect_url = location.origin + callbackPath;
  const body = { issuer, redirect_url, nonce, code, code_verifier: verifier, iss: response.get("iss") ?? "" };
  const login = await request<FinishBrowserLoginResponse>("POST", "/login/finish", { body, token: "" });
  writeToken(login.token);
  return login.warnings;
}

/** Does the work of the callback page. It returns nothing if the tab is leaving for a provider. */
export async function continueLogin(): Promise<Outcome | undefined> {
  const response = new URLSearchParams(location.search);
  history.replaceState(null, "", callbackPath);
  const requested = take(requestedKey);
  const pending = JSON.parse(take(pendingKey) || "null") as Pending | null;
  const back = requested ? "" : (pending?.back ?? "/ui/");
  try {
    if (requested) return void (await startLogin(requested, back));
    if (!pending || pending.state !== response.get("state")) {
      throw failure("this tab did not start this sign-in, or has already used it", "sign in again");
    }
    return { back, warnings: await redeem(pending, response) };
  } catch (cause) {
    return { back, error: ApiError.from(cause) };
  }
}
