package auth

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	setCookie = "set-cookie"
	// A session is split into at most sessionParts cookies of partSize bytes: browsers drop one of more than 4,096 with its name.
	sessionParts = 3
	partSize     = 3800
	// browserCookie ties a login to the browser that began it.
	browserCookie = "browser"
)

// purpose binds a sealed value to its use, policy, provider and origin.
func (r *request) purpose(use string) string {
	l := r.policy.GetLogin()
	return fmt.Sprintf("%q", []string{use, r.policyName(), l.GetIssuer(), l.GetClientId(), r.origin()})
}

// cookiePrefix begins the names of the policy's cookies. With __Host- browsers let no other host of the domain set them.
func (r *request) cookiePrefix() string {
	sum := sha256.Sum256([]byte(r.policyName()))
	if r.secure() {
		return fmt.Sprintf("__Host-sc-%x-", sum[:6])
	}
	return fmt.Sprintf("sc-%x-", sum[:6])
}

// cookies returns those of the policy by the rest of their names, and all others as they came.
func (r *request) cookies() (own map[string]string, others []string) {
	return r.cookiesNamed(r.cookiePrefix())
}

func (r *request) cookiesNamed(prefix string) (own map[string]string, others []string) {
	own, idToken := map[string]string{}, r.idTokenPrefix()
	all, _ := r.http.HeaderValues("cookie", ";")
	for pair := range strings.SplitSeq(all, ";") {
		pair = strings.TrimSpace(pair)
		if rest, ours := strings.CutPrefix(pair, prefix); ours {
			name, value, _ := strings.Cut(rest, "=")
			own[name] = value
		} else if pair != "" && !strings.HasPrefix(pair, idToken) {
			others = append(others, pair)
		}
	}
	return own, others
}

// cookie returns the value of a set-cookie header. An empty value deletes the cookie.
func (r *request) cookie(name, value string, life time.Duration) string {
	return r.newCookie(r.cookiePrefix()+name, value, life).String()
}

func (r *request) newCookie(name, value string, life time.Duration) *http.Cookie {
	c := &http.Cookie{Name: name, Value: value, Path: "/", MaxAge: int(life.Seconds()), HttpOnly: true, Secure: r.secure(), SameSite: http.SameSiteLaxMode}
	if value == "" {
		c.MaxAge = -1
	}
	return c
}

// joinParts returns a value that was split over numbered cookies.
func joinParts(parts map[string]string) (sealed string) {
	for n := range sessionParts {
		sealed += parts[strconv.Itoa(n)]
	}
	return sealed
}

// sessionCookies returns the names and values of the headers that store a sealed session, or with an empty one delete it.
func (r *request) sessionCookies(sealed string) (pairs []string) {
	for n := range sessionParts {
		size := min(len(sealed), partSize)
		pairs, sealed = append(pairs, setCookie, r.cookie(strconv.Itoa(n), sealed[:size], r.policy.GetLogin().GetSession().AsDuration())), sealed[size:]
	}
	return pairs
}

// admitSession lets in a request with a valid session; nil without one. The service does not get the session's cookies.
func (r *request) admitSession(secrets *Secrets) (*Verdict, error) {
	own, others := r.cookies()
	claims, valid := secrets.open(r.purpose("session"), joinParts(own), r.now.Add(-r.policy.GetLogin().GetSession().AsDuration()))
	if !valid {
		return nil, nil
	}
	answer, err := admitClaims(claims)
	if err != nil {
		return nil, err
	}
	if answer.Headers = append(answer.Headers, "cookie", strings.Join(others, "; ")); len(others) == 0 {
		answer.Remove = "cookie"
	}
	return answer, nil
}
