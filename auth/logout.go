package auth

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"supercluster/registry/policy"
)

// entraID begins the issuers of Microsoft Entra ID, whose logout needs no ID token and rejects a
// query with a long one.
const entraID = "https://login.microsoftonline."

// logout deletes the session and redirects to the provider's logout. Otherwise the provider's
// session would log the user in again on the next page.
func (s *Server) logout(ctx context.Context, r *request) *Verdict {
	l, deleted := r.policy.GetLogin(), slices.Concat(r.sessionCookies(""), r.idTokenCookies(""))
	p, err := s.providerOf(ctx, l)
	if err != nil || !policy.IsHTTPS(p.EndSession) {
		return reply(http.StatusOK, "logged out", deleted...)
	}
	// Amazon Cognito requires logout_uri, which other providers ignore. The standard
	// post_logout_redirect_uri is not sent: providers reject one that is not registered.
	query := url.Values{"client_id": {l.GetClientId()}, "logout_uri": {r.origin() + "/"}}
	if token := r.idToken(); token != "" && !strings.HasPrefix(l.GetIssuer(), entraID) {
		query.Set("id_token_hint", token)
	}
	return reply(http.StatusFound, "logged out", append(deleted, "location", withQuery(p.EndSession, query))...)
}

// idTokenPrefix begins the names of the cookies with the ID token. Browsers send them only to the
// logout path, which __Host- does not allow, so other requests do not grow.
func (r *request) idTokenPrefix() string {
	return strings.Replace(r.cookiePrefix(), "__Host-", "__Secure-", 1) + "id"
}

// idTokenCookies returns the names and values of the headers that store a sealed ID token, or with
// an empty one delete it. A token that does not fit is not stored.
func (r *request) idTokenCookies(sealed string) (pairs []string) {
	if len(sealed) > sessionParts*partSize {
		sealed = ""
	}
	l := r.policy.GetLogin()
	for n := range sessionParts {
		size := min(len(sealed), partSize)
		c := r.newCookie(r.idTokenPrefix()+strconv.Itoa(n), sealed[:size], l.GetSession().AsDuration())
		c.Path = l.GetLogout()
		pairs, sealed = append(pairs, setCookie, c.String()), sealed[size:]
	}
	return pairs
}

// idToken returns the ID token of the browser's session; empty if it has none.
func (r *request) idToken() string {
	parts, _ := r.cookiesNamed(r.idTokenPrefix())
	token, _ := r.secrets.open(r.purpose("id_token"), joinParts(parts), r.now.Add(-r.policy.GetLogin().GetSession().AsDuration()))
	return string(token)
}
