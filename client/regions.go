package client

import (
	"context"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/metadata"

	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
)

var regionName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,62}$`)

// regions records which servers belong to the client's own region, and orders the attempts of a call.
// Servers are indexes into Config.Servers. A federated call is one that may fail over.
type regions struct {
	// active is false if the client has one server and no region name.
	active bool

	mu sync.Mutex
	// own is the name of the client's region, or empty until a server has confirmed it.
	own     string
	servers []serverRegion
	// anchor is the last server of the own region that answered.
	anchor int
	// away is the server of another region that gets the federated calls, or -1.
	away    int
	probing bool
	// seen is a revision that PrepareWrite read at the time seenAt.
	seen   uint64
	seenAt time.Time
}

type serverRegion struct {
	// verdict is empty until the server or the list has told.
	verdict, name string
	// addresses returns the address of the server, and those that it resolves to.
	addresses func() string
}

// parse removes the region names from a list of servers.
func (r *regions) parse(servers []string) error {
	r.own, _ = failover.Split(servers[0])
	r.active, r.away = len(servers) > 1 || r.own != "", -1
	for i, entry := range servers {
		name, address := failover.Split(entry)
		s := serverRegion{name: name, addresses: sync.OnceValue(func() string { return resolveServer(address) })}
		switch {
		case name == "":
		case !regionName.MatchString(name):
			return fault.New(fault.Invalid, "server %q is not host:port or REGION=host:port", entry)
		case r.own == "":
			return fault.New(fault.Invalid, "if any server names its region, the first must too: list it as REGION=ADDRESS")
		case name != r.own:
			s.verdict = failover.Other
		}
		servers[i], r.servers = address, append(r.servers, s)
	}
	return nil
}

func resolveServer(address string) string {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	host, port, _ := net.SplitHostPort(address)
	ips, _ := net.DefaultResolver.LookupHost(ctx, host) // the server may know the name
	all := []string{address}
	for _, ip := range ips {
		all = append(all, net.JoinHostPort(ip, port))
	}
	return strings.Join(slices.Compact(all), ",")
}

// introduce adds the header that lets a server decide whether the client belongs to its region. It
// returns false if that is already known.
func (r *regions) introduce(ctx context.Context, at int) (context.Context, bool) {
	if !r.active {
		return ctx, false
	}
	r.mu.Lock()
	own, verdict := r.own, r.servers[at].verdict
	r.mu.Unlock()
	header := failover.First
	switch {
	case verdict == failover.Own:
		return ctx, false
	case own != "":
		header = failover.Region + " " + own
	case at > 0:
		header = failover.Servers + " " + r.servers[0].addresses() + " " + r.servers[at].addresses()
	}
	return metadata.AppendToOutgoingContext(ctx, failover.Header, header), true
}

// note records the verdict in the header or trailer of a response.
func (r *regions) note(at int, md metadata.MD) {
	values := md.Get(failover.Header)
	if len(values) == 0 {
		return
	}
	verdict, name, _ := strings.Cut(values[0], " ")
	if name == "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.servers[at].verdict, r.servers[at].name = verdict, name
	if verdict == failover.Own && r.own == "" {
		r.own = name
	}
}

// foreign requires r.mu.
func (r *regions) foreign(at int) bool {
	verdict := r.servers[at].verdict
	return verdict == failover.Other || verdict == failover.Unknown
}

// skips requires r.mu. The first server is always tried, so that it can explain a wrong region name.
func (r *regions) skips(at int) bool { return at > 0 && r.servers[at].verdict == failover.Other }

// name returns the name of the client's region, or the empty string if it is not known.
func (r *regions) name() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.own
}

// several reports whether a server is known to be in another region.
func (r *regions) several() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.servers, func(s serverRegion) bool { return s.verdict == failover.Other })
}

// maySpan reports whether the list can have servers of several regions.
func (r *regions) maySpan() bool {
	if len(r.servers) == 1 {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.servers, func(s serverRegion) bool { return s.name == "" || s.name != r.own })
}

// of returns the name of a server's region, or the empty string for the client's own.
func (r *regions) of(at int) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.foreign(at) {
		return r.servers[at].name
	}
	return ""
}

// first returns the server for the first attempt of a call.
func (r *regions) first(current int, federated bool) int {
	if !r.active {
		return current
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if federated && r.away >= 0 {
		return r.away
	}
	for !federated && r.skips(current) {
		current = (current + 1) % len(r.servers)
	}
	return current
}

// after returns the server that follows one that failed. Other regions come after all of the own.
func (r *regions) after(failed int, federated bool) int {
	if !federated {
		return r.first((failed+1)%len(r.servers), false)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	var ring, others []int
	for i := range r.servers {
		if at := (r.anchor + i) % len(r.servers); !r.foreign(at) {
			ring = append(ring, at)
		}
		if r.foreign(i) {
			others = append(others, i)
		}
	}
	ring = append(ring, others...)
	return ring[(slices.Index(ring, failed)+1)%len(ring)]
}

// answered records a successful call. It returns true if the caller must start to probe the own region.
func (r *regions) answered(at int, federated bool) (probe bool) {
	if !r.active {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.foreign(at) {
		probe, r.away, r.probing = !r.probing, at, true
	} else if r.anchor = at; federated {
		r.away = -1
	}
	return probe
}

// leave stops preferring a server of another region.
func (r *regions) leave(at int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.away == at {
		r.away = -1
	}
}

// returned reports whether federated calls go to the own region first.
func (r *regions) returned() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.away < 0
}

// keepProbing reports whether the client still uses another region. If not, the probe must end.
func (r *regions) keepProbing() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.probing = r.away >= 0
	return r.probing
}

// newRequestAge is the time for which a request ID from PrepareWrite counts as new in another region.
const newRequestAge = time.Minute

// prepared records the revision of a new request ID.
func (r *regions) prepared(revision uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if revision < r.seen || time.Since(r.seenAt) > newRequestAge/2 {
		r.seen, r.seenAt = revision, time.Now()
	}
}

// recent reports whether the own region had not passed a revision until a moment ago.
func (r *regions) recent(revision uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return revision >= r.seen && time.Since(r.seenAt) < newRequestAge
}
