package consul

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"supercluster/agent/consul/cache"
	"supercluster/agent/consul/upstream"
	"supercluster/api/consul/endpoint"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

const (
	namespaceHeader = "X-Consul-Namespace"
	partitionHeader = "X-Consul-Partition"
	indexHeader     = "X-Consul-Index"

	// holdPause is how often a blocking query looks for a server during an outage.
	holdPause = 500 * time.Millisecond
	// consistentHold is how long a query that allows no stale data does so, unless a quarter
	// of the node's TTL is less.
	consistentHold = 7 * time.Second
	// electionHold is the minimum for reads without the parameter consistent. Its last probe is after 2.25 s.
	electionHold = 3 * time.Second
	// cachedTimeout is how long a read waits for each server if the cache has an answer.
	cachedTimeout = 3 * time.Second
)

var (
	requestHeaders  = []string{namespaceHeader, partitionHeader, "Accept", "Cache-Control", "Content-Type", "Traceparent", "Tracestate", "X-Request-Id"}
	responseHeaders = []string{"Age", "Allow", "Location", "Retry-After", "X-Cache", "X-Request-Id"}
	// cachedPaths are the prefixes of the reads that the cache keeps.
	cachedPaths = []string{"/v1/catalog/", "/v1/health/", "/v1/kv/", "/v1/query", "/v1/agent/members"}
	// timingParameters affect when a read returns, but not what it is about.
	timingParameters = []string{"index", "wait", "stale", "max_stale", "cached", "consistent", "leader"}
)

// proxy passes a request on to the servers.
func (a *Agent) proxy(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	out := a.request(upstream.Credential{Token: r.Token})
	out.Method, out.Path, out.RawPath, out.Body = r.HTTP.Method, r.HTTP.URL.Path, r.HTTP.URL.RawPath, r.Body
	out.Query, out.Idempotent = maps.Clone(r.Query), strings.HasPrefix(out.Path, "/v1/session/renew/")
	for _, name := range requestHeaders {
		if values := r.HTTP.Header[name]; values != nil {
			out.Header[name] = values
		}
	}
	if out.Query.Get("near") == "_agent" {
		out.Query.Set("near", a.initial.Node)
	}
	if out.Method == http.MethodGet {
		return a.read(ctx, r, out)
	}
	res, err := a.servers.Do(ctx, out)
	return a.relay(res, err)
}

// relay returns the response of a server, or the lack of one.
func (a *Agent) relay(res *upstream.Response, err error) (endpoint.Response, error) {
	if err != nil {
		a.options.Metrics.countRequest(sourceFailed)
		if fault.Is(err, fault.Unavailable) {
			err = endpoint.Errorf(http.StatusInternalServerError, "No known Consul servers: %v", err)
		}
		return endpoint.Response{}, err
	}
	a.options.Metrics.countRequest(sourceServer)
	return respond(res.Status, res.Header, res.Body), nil
}

func respond(status int, from http.Header, body []byte) endpoint.Response {
	header := http.Header{}
	for name, values := range from {
		if strings.HasPrefix(name, "X-Consul-") || slices.Contains(responseHeaders, name) {
			header[name] = values
		}
	}
	return endpoint.Response{Status: status, Header: header, Encoded: body, ContentType: from.Get("Content-Type")}
}

// read is proxy for a GET. During an outage, a blocking query waits for a server until its time ends, unless
// the cache has something newer than the client. One that allows no stale data fails early: that is how
// the holder of a lock learns that it is cut off, before its session ends.
func (a *Agent) read(ctx context.Context, r *endpoint.Request, out upstream.Request) (endpoint.Response, error) {
	key, cacheable := a.cacheKey(out), slices.ContainsFunc(cachedPaths, func(p string) bool { return strings.HasPrefix(out.Path, p) })
	deadline := time.Now()
	if r.Blocks() {
		deadline = deadline.Add(r.Wait)
	}
	var failed time.Time
	unguarded := ctx // the watchdog knows only the own region
	maxStale, watchdog := a.maxStale(r), a.readWatchdog
	if r.Query.Has("consistent") {
		watchdog = a.lockWatchdog
	}
	if maxStale == 0 {
		var done func()
		ctx, done = watchdog.guard(ctx)
		defer done()
	}
	for first := true; ; first = false {
		last, usable := a.cache.Get(key)
		usable = usable && time.Since(last.Received) < maxStale && accepts(r, time.Since(last.Received)) && last.Index >= r.Index
		left := max(time.Until(deadline), 0)
		if out.Timeout = left + left/8 + upstream.Timeout; usable {
			out.Timeout += cachedTimeout - upstream.Timeout
		}
		if !first {
			out.Query.Set("wait", max(left, time.Millisecond).String())
		}
		res, err := a.servers.WithGroup(unguarded, out, func() (*upstream.Response, error) {
			if a.servers.Down() && (!first || usable) {
				return nil, fault.New(fault.Unavailable, "no server is reachable")
			}
			res, err := a.servers.InRegion(ctx, out)
			return res, explain(ctx, err)
		})
		if errors.Is(err, errCutOff) {
			return a.relay(nil, err)
		}
		if err == nil && reportsLostRegion(out.Path, res) {
			a.cache.Delete(key)
			return a.relay(res, nil)
		}
		if !fault.Is(err, fault.Unavailable) && (err != nil || !res.Unavailable() && (res.Status < http.StatusInternalServerError || !usable)) {
			if cacheable && err == nil {
				a.remember(key, res)
			}
			return a.relay(res, err)
		}
		if left = time.Until(deadline); usable && (last.Index > r.Index || left <= 0) {
			return a.fromCache(last), nil
		}
		if first {
			failed = time.Now()
		}
		if left <= 0 || maxStale == 0 && time.Since(failed) >= watchdog.hold {
			return a.relay(res, err)
		}
		if !lifecycle.Sleep(ctx, min(left, retry.Jitter(holdPause))) {
			return a.relay(nil, explain(ctx, ctx.Err()))
		}
	}
}

// reportsLostRegion reports whether a server withholds the instances of a region, which the cache must then not supply.
func reportsLostRegion(path string, res *upstream.Response) bool {
	return res.Status == http.StatusInternalServerError && bytes.HasPrefix(res.Body, []byte("No path to datacenter")) &&
		(strings.HasPrefix(path, "/v1/health/") || strings.HasPrefix(path, "/v1/catalog/"))
}

// explain replaces the error of a read that the watchdog has ended.
func explain(ctx context.Context, err error) error {
	if err != nil && errors.Is(context.Cause(ctx), errCutOff) {
		return errCutOff
	}
	return err
}

func (a *Agent) cacheKey(r upstream.Request) cache.Key {
	query, c := maps.Clone(r.Query), a.servers.Resolve(r.Credential)
	for _, name := range timingParameters {
		query.Del(name)
	}
	return cache.KeyOf(c.Token, strconv.FormatBool(c.Own), r.Header.Get(partitionHeader), r.Header.Get(namespaceHeader), r.Path, query.Encode())
}

// maxStale returns the age up to which a read may get a response from the cache. A read of keys must
// ask for that, because it could name a former holder of a lock. Discovery keeps working by default.
func (a *Agent) maxStale(r *endpoint.Request) time.Duration {
	limit, _ := time.ParseDuration(r.Query.Get("max_stale")) // the handler has validated it
	switch path := r.HTTP.URL.Path; {
	case r.Query.Has("consistent"):
		return 0
	case limit > 0:
		return limit
	case r.Query.Has("stale"), r.Query.Has("cached"):
	case r.Query.Has("leader"), strings.HasPrefix(path, "/v1/kv/"), strings.HasPrefix(path, "/v1/session/"):
		return 0
	case strings.HasPrefix(path, "/v1/catalog/"), strings.HasPrefix(path, "/v1/health/"):
		if limit := a.settings.Load().files.DiscoveryMaxStale; limit != nil {
			return time.Duration(*limit)
		}
	}
	return cache.MaxAge
}

// accepts reports whether the Cache-Control header of a request allows a response that has an age.
func accepts(r *endpoint.Request, age time.Duration) bool {
	limits := map[string]time.Duration{}
	for directive := range strings.SplitSeq(strings.ToLower(r.HTTP.Header.Get("Cache-Control")), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(directive), "=")
		seconds, _ := strconv.ParseUint(value, 10, 31) // a directive without a number allows no age
		limits[name] = time.Duration(seconds) * time.Second
	}
	_, maxAge := limits["max-age"]
	_, ifError := limits["stale-if-error"]
	_, revalidate := limits["must-revalidate"]
	return !r.Query.Has("cached") || !maxAge && !ifError && !revalidate || age <= max(limits["max-age"], limits["stale-if-error"])
}

// remember keeps a response, or forgets the last one if the caller has lost its access.
func (a *Agent) remember(key cache.Key, res *upstream.Response) {
	switch res.Status {
	case http.StatusOK, http.StatusNotFound:
		index, _ := strconv.ParseUint(res.Header.Get(indexHeader), 10, 64) // some reads have none
		age, _ := strconv.ParseUint(res.Header.Get("X-Consul-Lastcontact"), 10, 40)
		a.cache.Put(key, cache.Entry{
			Status: res.Status, Header: res.Header, Body: res.Body, Index: index, Received: time.Now().Add(-time.Duration(age) * time.Millisecond),
		})
	case http.StatusUnauthorized, http.StatusForbidden:
		a.cache.Delete(key)
	}
}

func (a *Agent) fromCache(e cache.Entry) endpoint.Response {
	a.options.Metrics.countRequest(sourceCache)
	res, age := respond(e.Status, e.Header, e.Body), time.Since(e.Received)
	res.Header.Del("X-Request-Id")
	res.Header.Set("X-Cache", "HIT")
	res.Header.Set("Age", strconv.FormatInt(int64(age/time.Second), 10))
	res.Header.Set("X-Consul-LastContact", strconv.FormatInt(age.Milliseconds(), 10))
	res.Header.Set("X-Consul-KnownLeader", "false")
	res.Header.Set("X-Consul-Effective-Consistency", "stale")
	return res
}
