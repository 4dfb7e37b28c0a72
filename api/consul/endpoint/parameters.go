package endpoint

import (
	"cmp"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"supercluster/api/core"
	"supercluster/registry"
)

// The wait of a blocking query. Up to a sixteenth is added, so that clients do not return together.
const (
	defaultWait    = 5 * time.Minute
	maxWait        = 10 * time.Minute
	jitterFraction = 16
)

// unsupportedParameters select features of Consul that have no equivalent.
var unsupportedParameters = [...]struct{ name, alternative string }{
	{"peer", "use ?dc= to read a federated region"},
	{"sameness-group", "use ?dc= or a prepared query with failover"},
	{"segment", "regions have no network segments"},
}

// Token returns the token of a request, or "". The order of precedence is Consul's.
func Token(r *http.Request) string {
	var query url.Values
	if strings.Contains(r.URL.RawQuery, "token=") {
		query = r.URL.Query()
	}
	return token(r.Header, query)
}

func token(header http.Header, query url.Values) string {
	if token := cmp.Or(query.Get("token"), first(header, "X-Consul-Token")); token != "" {
		return strings.TrimSpace(token)
	}
	if scheme, token, _ := strings.Cut(first(header, "Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return ""
}

// first is Header.Get for a name in canonical form.
func first(header http.Header, name string) string {
	if values := header[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// parse fills in the request from its URL and headers. It sets the token even if it fails.
func (x *exchange) parse() (err error) {
	r := &x.request
	if raw := r.HTTP.URL.RawQuery; raw != "" {
		r.Query, err = url.ParseQuery(strings.ReplaceAll(raw, ";", "%3B"))
	} else {
		r.Query = url.Values{}
	}
	r.Token = token(r.HTTP.Header, r.Query)
	delete(r.Query, "token")
	r.selected.Tenant = cmp.Or(r.Query.Get("partition"), first(r.HTTP.Header, "X-Consul-Partition"))
	r.selected.Namespace = cmp.Or(r.Query.Get("ns"), first(r.HTTP.Header, "X-Consul-Namespace"))
	r.Namespace = registry.NamespaceOf(r.selected.Tenant, r.selected.Namespace)
	switch {
	case err != nil: // its text quotes the query, which may contain a token
		return Errorf(http.StatusBadRequest, "Failed to decode the query: it has an invalid escape sequence")
	case r.selected.Tenant == "*" || r.selected.Namespace == "*":
		return Errorf(http.StatusBadRequest, "The wildcard * is not supported as a namespace or partition: send one request for each")
	case len(r.Query) == 0:
		return nil
	}
	for _, p := range unsupportedParameters {
		if value := r.Query.Get(p.name); value != "" && (p.name != "segment" || value != "_all") {
			return Errorf(http.StatusBadRequest, "The parameter ?%s is not supported: %s", p.name, p.alternative)
		}
	}
	if dc := cmp.Or(r.Query.Get("datacenter"), r.Query.Get("dc")); dc != "" && !x.h.isLocal(dc) {
		r.Datacenter = strings.ToLower(dc)
	}
	if err := x.parseConsistency(); err != nil {
		return err
	}
	return r.parseWait()
}

func (x *exchange) parseConsistency() error {
	r := &x.request
	r.Stale, r.Consistent = r.Query.Has("stale"), r.Query.Has("consistent")
	if text := r.Query.Get("max_stale"); text != "" {
		var err error
		if x.maxStale, err = time.ParseDuration(text); err != nil {
			return Errorf(http.StatusBadRequest, "Invalid max_stale value %q", text)
		}
	}
	switch {
	case r.Consistent && (r.Stale || x.maxStale > 0):
		return Errorf(http.StatusBadRequest, "Cannot specify ?stale with ?consistent, conflicting semantics.")
	case r.Consistent && r.Query.Has("cached"):
		return Errorf(http.StatusBadRequest, "Cannot specify ?cached with ?consistent, conflicting semantics.")
	case x.maxStale > 0:
		_, age := x.freshness()
		r.Stale, r.Consistent = age <= x.maxStale, age > x.maxStale
	}
	if r.Query.Has("cached") && r.HTTP.Method == http.MethodGet {
		return x.cache.parse(first(r.HTTP.Header, "Cache-Control"))
	}
	return nil
}

func (r *Request) parseWait() (err error) {
	var wait time.Duration
	if text := r.Query.Get("wait"); text != "" {
		if wait, err = time.ParseDuration(text); err != nil {
			return Errorf(http.StatusBadRequest, "Invalid wait time")
		}
	}
	if text := r.Query.Get("index"); text != "" {
		if r.Index, err = strconv.ParseUint(text, 10, 64); err != nil {
			r.Index = 0
			return Errorf(http.StatusBadRequest, "Invalid index")
		}
	}
	if wait <= 0 {
		wait = defaultWait
	}
	wait = min(wait, maxWait)
	r.Wait = wait + rand.N(wait/jitterFraction+1)
	return nil
}

// Blocks reports whether a request may wait for a change, of an index or of a content hash.
func (r *Request) Blocks() bool {
	return r.HTTP.Method == http.MethodGet && (r.Index > 0 || r.Query.Get("hash") != "")
}

// SetCaller sets the caller. If the request names no tenant or namespace, those to which the
// credential is bound apply.
func (r *Request) SetCaller(c *core.Caller) {
	r.Caller = c
	r.Namespace = registry.NamespaceOf(cmp.Or(r.selected.Tenant, c.HomeTenant()), cmp.Or(r.selected.Namespace, c.Principal.Namespace))
}
