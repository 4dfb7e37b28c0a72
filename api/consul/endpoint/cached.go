package endpoint

import (
	"hash/maphash"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// cacheUse is how a request with `cached` is served. The cache is this node's replica. As in Consul,
// the first request for something is a miss and an ordinary read, and later ones are hits that do not
// involve the leader.
type cacheUse struct {
	wanted, hit bool
	// maxAge is the age above which the replica is not good enough. staleIfError is how much older it
	// may be while there is no leader.
	maxAge, staleIfError time.Duration
}

func (c *cacheUse) parse(cacheControl string) error {
	c.wanted, c.maxAge = true, math.MaxInt64
	for directive := range strings.SplitSeq(strings.ToLower(cacheControl), ",") {
		name, value, _ := strings.Cut(strings.TrimSpace(directive), "=")
		seconds, err := strconv.ParseInt(value, 10, 32)
		switch {
		case name == "must-revalidate":
			c.maxAge = 0
		case name != "max-age" && name != "stale-if-error":
		case err != nil:
			return Errorf(http.StatusBadRequest, "Invalid Cache-Control header.")
		case name == "max-age":
			c.maxAge = min(c.maxAge, time.Duration(seconds)*time.Second)
		default:
			c.staleIfError = time.Duration(seconds) * time.Second
		}
	}
	return nil
}

// useCache selects the consistency of a request with `cached`.
func (x *exchange) useCache() {
	c, r := &x.cache, &x.request
	if !c.wanted || r.Consistent {
		return
	}
	knownLeader, age := x.freshness()
	seen := x.h.cached.add(r)
	switch {
	case age < c.maxAge:
		c.hit = seen || !knownLeader
		r.Stale = r.Stale || c.hit
	case !knownLeader && age < c.staleIfError:
		c.hit, r.Stale = true, true
	default:
		r.Stale, r.Consistent = false, true
	}
}

// cachedQueries remembers the hashes of recent requests with `cached`. One that is displaced is a
// miss again.
type cachedQueries [4096]atomic.Uint64

var querySeed = maphash.MakeSeed()

// add records a request, and reports whether it was known.
func (q *cachedQueries) add(r *Request) bool {
	sum := maphash.Comparable(querySeed, [...]string{
		r.Token, r.HTTP.URL.Path, r.Namespace.Tenant, r.Namespace.Namespace, r.Datacenter, r.Query.Get("tag"), r.Query.Get("filter"),
	})
	return q[sum%uint64(len(q))].Swap(sum) == sum
}
