package sidecar

import (
	"fmt"
	"maps"
	"slices"

	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	"google.golang.org/protobuf/proto"
)

// subscription is what a sidecar wants and has of one type. It outlives streams.
type subscription struct {
	wildcard bool
	// users counts, for each subscribed name, the resources that need it.
	users map[string]int
	have  map[string]*resource
	// awaited are the names that a new or changed resource waits for. "" stands for the first answer to a wildcard.
	awaited map[string]bool

	// requested is set once the current stream has had a request of this type.
	requested bool
	// These go into the next requests.
	added, removed, nonces []string
}

// state is the protocol state of a sidecar, without I/O.
type state struct {
	cfg      *Config
	types    [typeCount]subscription
	sentNode bool
	loaded   bool
}

func newState(cfg *Config) *state {
	s := &state{cfg: cfg}
	for t := range s.types {
		s.types[t] = subscription{users: map[string]int{}, have: map[string]*resource{}, awaited: map[string]bool{}}
	}
	s.need(reference{typ: Clusters})
	return s
}

func (s *state) names(t Type) []string { return slices.Sorted(maps.Keys(s.types[t].have)) }

// open sends the first requests of a stream.
func (s *state) open(send func([]byte)) error {
	s.sentNode = false
	for t := range s.types {
		s.types[t].requested, s.types[t].nonces = false, nil
	}
	return s.flush(send)
}

// receive applies a response, and sends the requests that follow from it.
func (s *state) receive(message []byte, send func([]byte)) error {
	r, err := s.cfg.Decoder.response(message)
	if err != nil {
		return fmt.Errorf("%w: %w", errInvalid, err)
	}
	s.cfg.Counters.Responses.Add(1)
	s.cfg.Counters.Bytes.Add(int64(len(message)))
	s.cfg.Counters.Resources.Add(int64(len(r.resources)))
	if r.typ == Secrets {
		s.cfg.Counters.Secrets.Add(int64(len(r.resources)))
	}
	sub := &s.types[r.typ]
	sub.nonces = append(sub.nonces, r.nonce)
	delete(sub.awaited, "")
	for _, one := range r.resources {
		if sub.wildcard || sub.users[one.name] > 0 {
			s.put(r.typ, one)
		}
	}
	for _, name := range r.removed {
		s.remove(r.typ, name)
	}
	if !s.loaded {
		s.initialize()
	}
	return s.flush(send)
}

func (s *state) put(t Type, r *resource) {
	sub := &s.types[t]
	old := sub.have[r.name]
	sub.have[r.name] = r
	delete(sub.awaited, r.name)
	if old != nil && old.hash == r.hash {
		s.cfg.Counters.Repeated.Add(1)
		return
	}
	for _, ref := range r.needs {
		s.need(ref)
	}
	s.release(old)
	if t == Endpoints && s.cfg.OnEndpoints != nil {
		s.cfg.OnEndpoints(r.name, r.endpoints)
	}
}

func (s *state) remove(t Type, name string) {
	sub := &s.types[t]
	old := sub.have[name]
	delete(sub.have, name)
	delete(sub.awaited, name)
	s.release(old)
}

// need subscribes to a resource. A changed cluster waits for its endpoints even if the sidecar has them.
func (s *state) need(ref reference) {
	sub := &s.types[ref.typ]
	if ref.name == "" {
		if !sub.wildcard {
			sub.wildcard, sub.awaited[""] = true, true
		}
		return
	}
	if sub.users[ref.name]++; sub.users[ref.name] == 1 {
		sub.added = append(sub.added, ref.name)
		sub.removed = slices.DeleteFunc(sub.removed, func(name string) bool { return name == ref.name })
	}
	if ref.typ == Endpoints || sub.have[ref.name] == nil {
		sub.awaited[ref.name] = true
	}
}

// release unsubscribes from what only a replaced or removed resource needed. r may be nil.
func (s *state) release(r *resource) {
	if r == nil {
		return
	}
	for _, ref := range r.needs {
		sub := &s.types[ref.typ]
		if ref.name == "" {
			continue
		}
		if sub.users[ref.name]--; sub.users[ref.name] == 0 {
			delete(sub.users, ref.name)
			sub.added = slices.DeleteFunc(sub.added, func(name string) bool { return name == ref.name })
			sub.removed = append(sub.removed, ref.name)
			s.remove(ref.typ, ref.name)
		}
	}
}

// initialize advances the first load if nothing is awaited: listeners follow clusters.
func (s *state) initialize() {
	for t := range s.types {
		if len(s.types[t].awaited) > 0 {
			return
		}
	}
	if !s.types[Listeners].wildcard {
		s.need(reference{typ: Listeners})
		return
	}
	s.loaded = true
	s.cfg.Counters.Loaded.Add(1)
}

// flush sends acknowledgements and changes of subscriptions.
func (s *state) flush(send func([]byte)) error {
	for t := range typeCount {
		sub := &s.types[t]
		if t == Clusters && s.loaded && sub.requested && len(s.types[Endpoints].awaited) > 0 {
			continue // clusters are warming
		}
		for sub.due() {
			req := sub.request()
			req.TypeUrl = typeURLs[t]
			if !s.sentNode {
				req.Node, s.sentNode = s.cfg.Node, true
			}
			message, err := proto.Marshal(req)
			if err != nil {
				return err
			}
			send(message)
		}
	}
	return nil
}

func (sub *subscription) due() bool {
	if !sub.requested {
		return sub.wildcard || len(sub.users) > 0
	}
	return len(sub.nonces)+len(sub.added)+len(sub.removed) > 0
}

// request returns the next request. The first of a stream states all that the sidecar wants and has.
func (sub *subscription) request() *discoveryv3.DeltaDiscoveryRequest {
	req := &discoveryv3.DeltaDiscoveryRequest{ResourceNamesSubscribe: sub.added, ResourceNamesUnsubscribe: sub.removed}
	sub.added, sub.removed = nil, nil
	if len(sub.nonces) > 0 {
		req.ResponseNonce, sub.nonces = sub.nonces[0], sub.nonces[1:]
	}
	if !sub.requested {
		sub.requested = true
		req.ResourceNamesSubscribe, req.ResourceNamesUnsubscribe = slices.Sorted(maps.Keys(sub.users)), nil
		req.InitialResourceVersions = make(map[string]string, len(sub.have))
		for name, r := range sub.have {
			req.InitialResourceVersions[name] = r.version
		}
	}
	return req
}
