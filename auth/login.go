package auth

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/auth/oidc"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
)

const (
	// loginTime is how long a user has at the provider.
	loginTime = 15 * time.Minute
	// maxReturn bounds the path and query that a user returns to, in bytes. It travels in `state`, of which providers take some 2,000.
	maxReturn = 1024
)

// attempt is a login under way. It is sealed into the parameter `state`, so any instance can complete it, and several tabs can have one each.
type attempt struct {
	browser  string // the value of browserCookie
	verifier string // of PKCE
	nonce    string
	target   string // path and query
}

func (a attempt) encode() []byte {
	return []byte(strings.Join([]string{a.browser, a.verifier, a.nonce, a.target}, "\n"))
}

// attemptOf returns the attempt that a callback belongs to, if this browser began it for this policy.
func (r *request) attemptOf(state string) (attempt, bool) {
	text, ok := r.secrets.open(r.purpose("state"), state, r.now.Add(-loginTime))
	parts := strings.SplitN(string(text), "\n", 4)
	own, _ := r.cookies()
	if !ok || len(parts) != 4 || subtle.ConstantTimeCompare([]byte(parts[0]), []byte(own[browserCookie])) != 1 {
		return attempt{}, false
	}
	return attempt{parts[0], parts[1], parts[2], parts[3]}, true
}

// bySession also serves the callback and the logout.
func (s *Server) bySession(ctx context.Context, r *request) (*Verdict, error) {
	l := r.policy.GetLogin()
	if l == nil {
		return nil, nil
	}
	if r.secrets == nil {
		return nil, fault.New(fault.Unsupported, "login requires a session key").WithHint("start supercluster auth, or the built-in proxy, with --secrets")
	}
	switch path, rawQuery, _ := strings.Cut(r.http.GetPath(), "?"); path {
	case l.GetLogout():
		return s.logout(ctx, r), nil
	case l.GetCallback():
		query, _ := url.ParseQuery(rawQuery) // what does not parse is missing
		if a, ok := r.attemptOf(query.Get("state")); ok {
			return s.completeLogin(ctx, r, a, query)
		}
		if answer, err := r.admitSession(r.secrets); answer != nil || err != nil {
			return answer, err // it may be the callback of a later policy
		}
		return nil, fault.New(fault.Invalid, "this login has expired or was started in another browser: allow cookies and reload the page")
	default:
		return r.admitSession(r.secrets)
	}
}

func (s *Server) providerOf(ctx context.Context, l *pb.Login) (*oidc.Provider, error) {
	return s.issuers.Get(ctx, oidc.Source{Issuer: l.GetIssuer()}, policy.DefaultKeepKeys, "")
}

// beginLogin sends a browser to the provider.
func (s *Server) beginLogin(ctx context.Context, r *request) (*Verdict, error) {
	l := r.policy.GetLogin()
	p, err := s.providerOf(ctx, l)
	if err != nil {
		return nil, err
	}
	if !policy.IsHTTPS(p.Authorization) {
		return nil, fault.New(fault.Unavailable, "%s does not advertise an https authorization_endpoint", l.GetIssuer())
	}
	a := attempt{browser: rand.Text(), verifier: rand.Text() + rand.Text(), nonce: rand.Text(), target: r.http.GetPath()}
	if own, _ := r.cookies(); len(own[browserCookie]) == len(a.browser) {
		a.browser = own[browserCookie]
	}
	if len(a.target) > maxReturn || !strings.HasPrefix(a.target, "/") {
		a.target = "/"
	}
	sum := sha256.Sum256([]byte(a.verifier))
	scopes := slices.Compact(slices.Sorted(slices.Values(append([]string{"openid"}, l.GetScopes()...))))
	to := withQuery(p.Authorization, url.Values{
		"response_type": {"code"}, "client_id": {l.GetClientId()}, "redirect_uri": {r.origin() + l.GetCallback()}, "scope": {strings.Join(scopes, " ")},
		"state": {r.secrets.seal(r.purpose("state"), a.encode(), r.now)}, "nonce": {a.nonce},
		"code_challenge": {base64.RawURLEncoding.EncodeToString(sum[:])}, "code_challenge_method": {"S256"},
	})
	return reply(http.StatusFound, "login required", "location", to, setCookie, r.cookie(browserCookie, a.browser, loginTime)), nil
}

func withQuery(endpoint string, query url.Values) string {
	if strings.Contains(endpoint, "?") {
		return endpoint + "&" + query.Encode()
	}
	return endpoint + "?" + query.Encode()
}

// completeLogin turns the code of a callback into a session.
func (s *Server) completeLogin(ctx context.Context, r *request, a attempt, query url.Values) (*Verdict, error) {
	issuer := r.policy.GetLogin().GetIssuer()
	switch {
	case query.Has("iss") && query.Get("iss") != issuer: // RFC 9207
		return nil, fault.New(fault.Invalid, "the login response is from a different provider")
	case query.Get("code") == "":
		return nil, fault.New(fault.Denied, "the provider rejected the login: %.40q", query.Get("error"))
	}
	var claims []byte
	var idToken string
	if err := s.issuers.Bounded(oidc.Source{Issuer: issuer}, func() (err error) {
		claims, idToken, err = s.redeem(ctx, r, a, query.Get("code"))
		return err
	}); err != nil {
		return nil, err
	}
	sealed := r.secrets.seal(r.purpose("session"), claims, r.now)
	if len(sealed) > sessionParts*partSize {
		return nil, fault.New(fault.TooLarge, "the user's claims are %d bytes long, too large to store in cookies", len(claims)).WithHint("request fewer scopes or groups")
	}
	cookies := slices.Concat(r.sessionCookies(sealed), r.idTokenCookies(r.secrets.seal(r.purpose("id_token"), []byte(idToken), r.now)))
	// The origin goes first: a browser would take a target such as //other.example for another host.
	return reply(http.StatusFound, "logged in", append(cookies, "location", r.origin()+a.target)...), nil
}

// redeem exchanges a code for the claims and the ID token of its user.
func (s *Server) redeem(ctx context.Context, r *request, a attempt, code string) ([]byte, string, error) {
	l := r.policy.GetLogin()
	p, err := s.providerOf(ctx, l)
	if err != nil {
		return nil, "", err
	}
	form := url.Values{"grant_type": {"authorization_code"}, "code": {code}, "redirect_uri": {r.origin() + l.GetCallback()}, "code_verifier": {a.verifier}}
	credentials := identify(p, form, l.GetClientId(), r.secrets.clients[client{r.policy.GetTenant(), l.GetIssuer(), l.GetClientId()}])
	var tokens struct {
		ID     string `json:"id_token"`
		Access string `json:"access_token"`
	}
	if err := s.issuers.Ask(ctx, p.Token, credentials, form.Encode(), &tokens); err != nil {
		return nil, "", err
	}
	payload, _, err := s.verify(ctx, rulesOf(&pb.Jwt{Issuer: l.GetIssuer(), Audiences: []string{l.GetClientId()}}), tokens.ID, s.cfg.Now())
	if err != nil {
		return nil, "", err
	}
	var claims claimSet
	if json.Unmarshal(payload, &claims) != nil || claims.text("nonce") != a.nonce || claims.text("sub") == "" || claims["azp"] != nil && claims.text("azp") != l.GetClientId() {
		return nil, "", fault.New(fault.Denied, "the provider's token does not belong to this login")
	}
	claims = s.withUserinfo(ctx, p, tokens.Access, claims)
	for _, name := range []string{"nonce", "at_hash", "c_hash", "exp", "nbf", "jti"} { // about the token, which the session outlives
		delete(claims, name)
	}
	encoded, err := json.Marshal(claims)
	return encoded, tokens.ID, err
}

// identify names the client in a form, or returns the header `authorization` that does. Without a secret it is a public client.
func identify(p *oidc.Provider, form url.Values, id, secret string) string {
	if secret != "" && (len(p.AuthMethods) == 0 || slices.Contains(p.AuthMethods, "client_secret_basic")) {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(url.QueryEscape(id)+":"+url.QueryEscape(secret)))
	}
	if form.Set("client_id", id); secret != "" {
		form.Set("client_secret", secret)
	}
	return ""
}

// claimSet keeps values as they were written, so that large numbers are not rounded.
type claimSet map[string]json.RawMessage

func (c claimSet) text(name string) (text string) {
	_ = json.Unmarshal(c[name], &text) // what is no text is empty
	return text
}

// withUserinfo adds the claims that many providers leave out of the ID token, such as email. The login goes on without them: rules only allow.
func (s *Server) withUserinfo(ctx context.Context, p *oidc.Provider, accessToken string, claims claimSet) claimSet {
	if p.Userinfo == "" {
		return claims
	}
	var more claimSet
	if err := s.issuers.Ask(ctx, p.Userinfo, "Bearer "+accessToken, "", &more); err != nil || more.text("sub") != claims.text("sub") {
		s.cfg.Log.Warn("auth: userinfo failed or returned a different subject; the session has only the claims of the ID token", "issuer", p.Issuer, "error", err)
		return claims
	}
	maps.Copy(more, claims)
	return more
}
