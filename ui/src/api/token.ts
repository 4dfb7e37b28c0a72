// The token is in localStorage, so that all tabs have one identity and can share one stream. It is
// not a cookie, so the browser never adds it to a request that another site has caused.
export const tokenKey = "supercluster.token";

export const readToken = (): string => localStorage.getItem(tokenKey) ?? "";

export function writeToken(token: string): void {
  if (token) localStorage.setItem(tokenKey, token);
  else localStorage.removeItem(tokenKey);
}
