package upstream

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
)

const (
	// askTimeout is how long the servers of other regions have to say whether they have the keys of a namespace.
	askTimeout = 2 * time.Second
	// awayWait limits a blocking query in another region, so that the agent notices a silent server and returns to its own region.
	awayWait = 2 * time.Second
	// awayTimeout is how long such a server has for a read. It covers an election.
	awayTimeout = 6 * time.Second
)

// Do returns the response of the first server that is available, or else that of the last one that
// responded. Without any response, the error is of kind Unavailable or OutcomeUnknown.
func (s *Servers) Do(ctx context.Context, r Request) (*Response, error) {
	return s.WithGroup(ctx, r, func() (*Response, error) { return s.InRegion(ctx, r) })
}

// WithGroup calls here, which sends a request to the own region. If that region cannot serve it, and a group stores its
// namespace, another member does.
func (s *Servers) WithGroup(ctx context.Context, r Request, here func() (*Response, error)) (*Response, error) {
	if dc := r.Query.Get("dc"); s.cfg.Region == "" || !failover.ConsulInGroup(r.Path) || dc != "" && !strings.EqualFold(dc, s.cfg.Region) {
		return here()
	}
	r.Idempotent = r.Idempotent || r.Method == http.MethodGet
	attempts := []func() (*Response, error){here, func() (*Response, error) { return s.inGroup(ctx, r) }}
	own := 0
	if s.Down() {
		slices.Reverse(attempts)
		own = 1
	}
	var last *Response
	var failure error
	for i, attempt := range attempts {
		res, err := attempt()
		if !repeatable(r, res, err) {
			return res, err
		}
		if i == own {
			last, failure = res, err
		}
	}
	return last, failure
}

// repeatable reports whether an attempt has failed in a way that allows another.
func repeatable(r Request, res *Response, err error) bool {
	if err != nil {
		return fault.Is(err, fault.Unavailable)
	}
	return res.declined() || r.Idempotent && res.Unavailable()
}

// inGroup sends a request to another member of the group that stores its namespace.
func (s *Servers) inGroup(ctx context.Context, r Request) (*Response, error) {
	header, query := http.Header{}, url.Values{}
	maps.Copy(header, r.Header)
	maps.Copy(query, r.Query)
	header.Set(failover.Header, failover.Region+" "+s.cfg.Region)
	query.Del("dc")
	if wait, err := time.ParseDuration(query.Get("wait")); query.Has("index") && (err != nil || wait <= 0 || wait > awayWait) {
		query.Set("wait", awayWait.String())
	}
	r.Header, r.Query = header, query
	if r.Method == http.MethodGet {
		r.Timeout = awayTimeout
	}
	to := s.findMember(ctx, r)
	if to == nil {
		return nil, fault.New(fault.Unavailable, "no other region has the namespace")
	}
	request, transport, err := s.prepare(to, r)
	if err != nil {
		return nil, err
	}
	res, sent, err := send(ctx, to, transport, request, r)
	switch {
	case err == nil || fault.Is(err, fault.TooLarge):
		return res, err
	case sent && !r.Idempotent:
		return nil, fault.New(fault.OutcomeUnknown, "server %s did not respond, and may have applied the request: %v", to.address, err)
	default:
		return nil, fault.New(fault.Unavailable, "server %s did not respond: %v", to.address, err)
	}
}

// findMember returns a server that may get a request, or nil. It looks for further servers if none of the known ones responds.
func (s *Servers) findMember(ctx context.Context, r Request) *server {
	s.mu.Lock()
	others := s.others
	s.mu.Unlock()
	member, responded := s.ask(ctx, r, others)
	if responded || len(s.cfg.Others) > 0 || s.cfg.DiscoverOthers == nil {
		return member
	}
	limited, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	found := s.cfg.DiscoverOthers(limited)
	if len(found) == 0 {
		return nil
	}
	s.mu.Lock()
	s.others = found
	s.mu.Unlock()
	member, _ = s.ask(ctx, r, found)
	return member
}

// ask returns the first server that serves the namespace of a request, or else one that waits for the group's leader.
// It sends only the names of the tenant and the namespace, and the credential.
func (s *Servers) ask(ctx context.Context, r Request, addresses []string) (member *server, responded bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	question := Request{Method: http.MethodGet, Path: failover.ConsulQuestion, Query: url.Values{}, Credential: r.Credential}
	question.Header = r.Header.Clone()
	question.Header.Set(failover.NamespaceHeader, "true")
	for _, name := range []string{"ns", "partition"} {
		if r.Query.Has(name) {
			question.Query[name] = r.Query[name]
		}
	}
	type answer struct {
		from *server
		res  *Response
	}
	answers := make(chan answer, len(addresses))
	for _, address := range addresses {
		go func() { // ends with ctx
			a := answer{from: &server{address: address, ctx: context.Background()}}
			if request, transport, err := s.prepare(a.from, question); err == nil {
				a.res, _, _ = send(ctx, a.from, transport, request, question) // another server may respond
			}
			answers <- a
		}()
	}
	for range addresses {
		a := <-answers
		if a.res == nil {
			continue
		}
		responded = true
		switch a.res.Header.Get(failover.GroupHeader) {
		case failover.Serving:
			return a.from, true
		case failover.Waiting:
			member = cmp.Or(member, a.from)
		}
	}
	return member, responded
}
