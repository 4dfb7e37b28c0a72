package auth

import (
	"cmp"
)

const wwwAuthenticate = "www-authenticate"

// Error codes of the Bearer scheme (RFC 6750, section 3.1).
const (
	invalidRequest = "invalid_request"
	invalidToken   = "invalid_token"
)

// takesBearer reports whether the policy accepts a token or key after `authorization: Bearer`.
func (r *request) takesBearer() bool {
	p := r.policy
	return p.GetApiKey().GetHeader() == authorization || p.GetJwt() != nil && p.GetJwt().GetHeader() == "" || r.proxyToken == authorization
}

// challenges returns the names and values of the headers of a 401: one challenge for each scheme
// that the policy accepts (RFC 9110, section 11.6.1). Each has its own header, Basic first, since
// browsers do not reliably parse a list.
func (r *request) challenges() (pairs []string) {
	p := r.policy
	if p.GetBasic() != nil {
		pairs = append(pairs, wwwAuthenticate, `Basic realm="`+cmp.Or(p.GetBasic().GetRealm(), p.GetName())+`", charset="UTF-8"`)
	}
	if p.GetApiKey() != nil && p.GetApiKey().GetHeader() != authorization {
		pairs = append(pairs, wwwAuthenticate, `ApiKey realm="`+p.GetName()+`"`)
	}
	if r.takesBearer() || p.GetJwt() != nil || r.proxyToken != "" || len(pairs) == 0 { // a 401 always has a challenge
		code := ""
		if r.hasToken() {
			code = invalidToken
		}
		pairs = append(pairs, r.bearerChallenge(code)...)
	}
	return pairs
}

// hasToken reports whether the request has a token where the policy expects one.
func (r *request) hasToken() bool {
	return r.takesBearer() && r.credential(authorization) != "" || r.credential(cmp.Or(r.policy.GetJwt().GetHeader(), r.proxyToken)) != ""
}

// bearerChallenge returns the name and value of that header. A request without a token gets no code.
func (r *request) bearerChallenge(code string) []string {
	value := `Bearer realm="` + r.policy.GetName() + `"`
	if code != "" {
		value += `, error="` + code + `"`
	}
	return []string{wwwAuthenticate, value}
}

// tokenError returns the challenge for a 400 or 403, if the request came with a token.
func (r *request) tokenError(code string) []string {
	if !r.hasToken() {
		return nil
	}
	return r.bearerChallenge(code)
}
