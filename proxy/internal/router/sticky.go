package router

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"supercluster/proxy/internal/forward"
	"supercluster/proxy/internal/message"
	"supercluster/proxy/internal/upstream"
	"supercluster/proxy/internal/variables"
)

// hash returns the hash of the first attribute that a request has, and the cookie to set if it creates one.
// It equals Envoy's, so that both engines select the same backend.
func (f *forwarding) hash(q *message.Request) (hash uint64, found bool, setCookie string) {
	for _, p := range f.hashes {
		var value string
		switch cookie := p.GetCookie(); {
		case p.GetHeader() != nil:
			name := strings.ToLower(p.GetHeader().GetHeaderName())
			if value, found = q.Lookup(name); strings.Contains(value, ",") && len(q.Header.Values(name)) > 1 {
				return hashLines(q.Header.Values(name)), true, ""
			}
		case cookie != nil:
			if value = unquote(q.Header.Cookie(cookie.GetName())); value == "" && cookie.GetTtl() != nil {
				value, setCookie = f.newCookie(q, cookie)
			}
		case p.GetConnectionProperties().GetSourceIp():
			value = variables.IP(q.Client)
		}
		if found || value != "" {
			return xxhash.Sum64String(value), true, setCookie
		}
	}
	return 0, false, ""
}

// hashLines returns the hash of a repeated header, which does not depend on the order of its lines.
func hashLines(values []string) (hash uint64) {
	slices.Sort(values)
	for _, value := range values {
		digest := xxhash.NewWithSeed(hash)
		_, _ = digest.WriteString(value)
		hash = digest.Sum64()
	}
	return hash
}

// newCookie gives the concurrent first requests of a connection the same value. A split needs a value for each
// request: behind another proxy, few connections would not keep to its weights.
func (f *forwarding) newCookie(q *message.Request, c *routev3.RouteAction_HashPolicy_Cookie) (value, header string) {
	id := rand.Uint64()
	if len(f.split) < 2 && q.Client.IsValid() {
		id = xxhash.Sum64String(q.Client.String())
	}
	value = fmt.Sprintf("%016x", id)
	return value, cookieHeader(c, value)
}

func cookieHeader(c *routev3.RouteAction_HashPolicy_Cookie, value string) string {
	header := c.GetName() + `="` + value + `"`
	if seconds := c.GetTtl().GetSeconds(); seconds > 0 {
		header += fmt.Sprint("; Max-Age=", seconds)
	}
	return header + "; Path=" + c.GetPath() + "; HttpOnly"
}

// session returns the endpoint that the persistent cookie of a request names, or nil.
func (f *forwarding) session(q *message.Request, c *upstream.Cluster) *upstream.Endpoint {
	id, err := strconv.ParseUint(unquote(q.Header.Cookie(f.persistent)), 16, 64)
	if err != nil {
		return nil
	}
	return c.WithSession(id)
}

// sendPersistently prefers the endpoint that the cookie names, and makes the cookie name the one that has responded.
// created is the cookie that hash has returned.
func (f *forwarding) sendPersistently(q *message.Request, to forward.Destination, created string) *message.Response {
	to.Session = f.session(q, to.Cluster)
	res := forward.Send(q, to, &f.policy)
	if created != "" && !strings.HasPrefix(created, f.persistent+"=") {
		res.Header.Add("set-cookie", created)
	}
	at := slices.IndexFunc(f.hashes, func(p *routev3.RouteAction_HashPolicy) bool {
		return p.GetCookie().GetName() == f.persistent && p.GetCookie().GetTtl() != nil
	})
	if at >= 0 && q.Endpoint != "" && (to.Session == nil || to.Session.Address() != q.Endpoint) {
		res.Header.Add("set-cookie", cookieHeader(f.hashes[at].GetCookie(), fmt.Sprintf("%016x", upstream.SessionID(q.Endpoint))))
	}
	return res
}

func unquote(value string) string {
	if n := len(value); n >= 2 && value[0] == '"' && value[n-1] == '"' {
		return value[1 : n-1]
	}
	return value
}
