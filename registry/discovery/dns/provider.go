// Package dns is the discovery provider for A, AAAA and SRV records.
//
// Each question is a group and is repeated on its own schedule. A name that does not exist has no
// instances. A question that no server answers keeps its instances, and the source is lost if no other
// question has records. A provider supports one call of Follow at a time.
package dns

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"codeberg.org/miekg/dns"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lifecycle"
	"supercluster/registry/discovery"
	"supercluster/registry/discoveryspec"
	"supercluster/registry/valid"
)

const (
	// The bounds of an interval that is derived from a TTL.
	minInterval = time.Second
	maxInterval = 30 * time.Second
	// maxConcurrent bounds the questions that wait for a response.
	maxConcurrent = 32
)

// question is one type of record of one name.
type question struct {
	service, name string
	kind          uint16
	port          uint32
}

// object describes the records to a user.
func (q question) object() string { return dns.TypeToString[q.kind] + "/" + q.name }

func (q question) group() string {
	if q.port == 0 {
		return fmt.Sprintf("%s (%s)", q.object(), q.service)
	}
	return fmt.Sprintf("%s:%d (%s)", q.object(), q.port, q.service)
}

type provider struct {
	spec      *pb.DNSDiscovery
	env       discovery.Environment
	questions []question
	// hasTCP has the servers that have responded over TCP.
	hasTCP sync.Map
}

// New returns the provider of a resource with `dns`. It is a discovery.Factory.
func New(spec *pb.Discovery, env discovery.Environment) (discovery.Provider, error) {
	p := &provider{spec: spec.GetDns(), env: env}
	for _, n := range p.spec.GetNames() {
		q := question{service: discoveryspec.ServiceOf(n), name: valid.CanonicalHost(n.GetName()), port: n.GetPort()}
		kinds := []uint16{dns.TypeA, dns.TypeAAAA}
		switch {
		case !env.Selects(q.service):
			continue
		case q.port == 0:
			kinds = []uint16{dns.TypeSRV}
		}
		for _, q.kind = range kinds {
			p.questions = append(p.questions, q)
		}
	}
	return p, nil
}

// result is the outcome of one question.
type result struct {
	question
	endpoints []discovery.Endpoint
	// problem describes the records that were skipped.
	problem string
	ttl     time.Duration
	err     error
}

// Follow implements discovery.Provider.
func (p *provider) Follow(ctx context.Context, sink discovery.Sink) error {
	r, err := newResolver(p.spec.GetServers(), p.env.Dial, &p.hasTCP)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	results, slots := make(chan result), make(chan struct{}, maxConcurrent)
	for _, q := range p.questions {
		running.Go(func() { p.poll(ctx, r, q, slots, results) })
	}
	s := state{sink: sink, questions: p.questions, known: map[string][]discovery.Endpoint{}, failing: map[question]error{}}
	for err = s.report(); err == nil; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case res := <-results:
			err = s.take(res)
		}
	}
	return err
}

// poll repeats a question until ctx ends.
func (p *provider) poll(ctx context.Context, r *resolver, q question, slots chan struct{}, results chan<- result) {
	for {
		slots <- struct{}{} // the holders return when ctx ends
		res := r.resolve(ctx, q)
		<-slots
		select {
		case results <- res:
		case <-ctx.Done():
			return
		}
		pause := min(max(res.ttl, minInterval), maxInterval)
		if every := p.spec.GetInterval(); every != nil && (res.err == nil || every.AsDuration() < pause) {
			pause = every.AsDuration()
		}
		if !lifecycle.Sleep(ctx, pause) {
			return
		}
	}
}

// state passes the results of one call of Follow to the sink.
type state struct {
	sink      discovery.Sink
	questions []question
	// known has the last answer of each group that has had one.
	known    map[string][]discovery.Endpoint
	failing  map[question]error
	tried    int
	complete bool
}

func (s *state) take(res result) error {
	group := res.group()
	old, answered := s.known[group]
	if !answered && s.failing[res.question] == nil {
		s.tried++
	}
	if res.err != nil {
		s.failing[res.question] = res.err
		s.sink.Problem(group, res.err.Error())
		return s.report()
	}
	delete(s.failing, res.question)
	s.known[group] = res.endpoints
	s.sink.Problem(group, res.problem)
	s.reportEmpty(res)
	switch {
	case !s.complete:
		return s.report()
	case answered && slices.EqualFunc(old, res.endpoints, sameRecord):
		s.sink.Contact()
	default:
		s.sink.Update(group, slices.Clone(res.endpoints))
	}
	if !answered {
		s.keepUnknown()
	}
	return nil
}

// reportEmpty reports a name without records. One with only A or only AAAA records has no problem.
func (s *state) reportEmpty(res result) {
	kinds, reason := []uint16{dns.TypeA, dns.TypeAAAA}, "has no A or AAAA records; check that the name is correct and fully qualified"
	if res.kind == dns.TypeSRV {
		kinds, reason = []uint16{dns.TypeSRV}, "has no SRV records; check the name, or set port to use its A and AAAA records"
	}
	q := res.question
	for _, q.kind = range kinds {
		if endpoints, answered := s.known[q.group()]; !answered || len(endpoints) > 0 || res.problem != "" {
			reason = ""
		}
	}
	s.sink.Problem(fmt.Sprintf("name/%s (%s)", q.name, q.service), reason)
}

// report reports the complete state once every question has been tried. It fails if the source is lost:
// some questions fail, and none of the others has records.
func (s *state) report() error {
	if s.tried < len(s.questions) {
		return nil
	}
	if err := s.lost(); err != nil || s.complete {
		return err
	}
	s.complete = true
	s.keepUnknown()
	groups := maps.Clone(s.known)
	for group, endpoints := range groups {
		groups[group] = slices.Clone(endpoints)
	}
	s.sink.Replace(groups)
	return nil
}

func (s *state) lost() (first error) {
	for _, q := range s.questions {
		err := s.failing[q]
		if err == nil && len(s.known[q.group()]) > 0 {
			return nil
		}
		if first == nil && err != nil {
			first = fmt.Errorf("cannot resolve %s: %w", q.object(), err)
		}
	}
	return first
}

// keepUnknown protects the instances of the questions that have had no answer.
func (s *state) keepUnknown() {
	var objects []string
	for q := range s.failing {
		if _, answered := s.known[q.group()]; !answered {
			objects = append(objects, q.object())
		}
	}
	if k, ok := s.sink.(discovery.Keeper); ok {
		k.Keep(objects)
	}
}

func sameRecord(a, b discovery.Endpoint) bool {
	return a.ID == b.ID && a.Weight == b.Weight && a.Priority == b.Priority
}
