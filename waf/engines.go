package waf

import (
	"encoding/base64"
	"maps"
	"sync"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
)

// maxEngines is how many policies with different rules a tenant can keep compiled by holding them. It is also the size of
// the cache for all others. Each takes some 10 MB.
const maxEngines = 64

// engines are those of the policies that requests came with, by the encoded policy.
type engines struct {
	reloading sync.Mutex // taken before mu

	mu    sync.Mutex
	files map[string]*rules.Set
	all   map[string]*made
	held  map[string]map[string]int // the number of holders, by tenant and encoded policy
	clock uint64
}

// made is an engine that is made once, by the first request that needs it.
type made struct {
	once   sync.Once
	policy *pb.Waf
	files  map[string]*rules.Set
	engine *engine.Engine
	err    error
	used   uint64
}

func (e *engines) of(encoded string) (*engine.Engine, error) {
	e.mu.Lock()
	e.clock++
	m := e.all[encoded]
	if m == nil {
		p, err := decodePolicy(encoded)
		if err != nil {
			e.mu.Unlock()
			return nil, err
		}
		m = &made{policy: p, files: e.files, used: e.clock}
		e.all[encoded] = m
		e.shrink()
	}
	m.used = e.clock
	e.mu.Unlock()
	return m.get()
}

func (m *made) get() (*engine.Engine, error) {
	m.once.Do(func() { m.engine, m.err = engine.New(m.policy, m.files) })
	return m.engine, m.err
}

func decodePolicy(encoded string) (*pb.Waf, error) {
	p := &pb.Waf{}
	value, err := base64.RawURLEncoding.DecodeString(encoded)
	if err == nil {
		err = proto.Unmarshal(value, p)
	}
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot decode the policy of the request")
	}
	return p, nil
}

// setFiles replaces the rule sets. Each engine that uses any keeps serving until its successor is compiled.
func (e *engines) setFiles(files map[string]*rules.Set) {
	e.reloading.Lock()
	defer e.reloading.Unlock()
	e.mu.Lock()
	e.files = files
	previous := maps.Clone(e.all)
	e.mu.Unlock()
	for key, old := range previous {
		if len(old.policy.GetRuleSets()) == 0 {
			continue
		}
		next := &made{policy: old.policy, files: files}
		_, _ = next.get() // each request gets the error again
		unused := next
		e.mu.Lock()
		if e.all[key] == old {
			e.all[key], next.used, unused = next, old.used, old
		}
		e.mu.Unlock()
		unused.close()
	}
}

// shrink drops the least recently used engines, except those of tenants that hold at most maxEngines.
func (e *engines) shrink() {
	if len(e.all) <= maxEngines {
		return
	}
	cached := maps.Clone(e.all)
	for _, held := range e.held {
		if len(held) <= maxEngines {
			for key := range held {
				delete(cached, key)
			}
		}
	}
	for len(cached) > maxEngines {
		oldest, key := e.clock+1, ""
		for k, m := range cached {
			if m.used < oldest {
				oldest, key = m.used, k
			}
		}
		delete(cached, key)
		e.drop(key)
	}
}

// hold counts a holder of a policy, and reports whether its engine is safe from eviction.
func (e *engines) hold(p Policy) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.held[p.Tenant] == nil {
		e.held[p.Tenant] = map[string]int{}
	}
	e.held[p.Tenant][p.encoded]++
	return len(e.held[p.Tenant]) <= maxEngines
}

func (e *engines) release(p Policy) {
	e.mu.Lock()
	defer e.mu.Unlock()
	own := e.held[p.Tenant]
	if own[p.encoded]--; own[p.encoded] > 0 {
		return
	}
	if delete(own, p.encoded); len(own) == 0 {
		delete(e.held, p.Tenant)
	}
	for _, held := range e.held {
		if held[p.encoded] > 0 {
			return
		}
	}
	e.drop(p.encoded)
}

func (e *engines) drop(key string) {
	old := e.all[key]
	if old == nil {
		return
	}
	delete(e.all, key)
	go old.close()
}

// close frees the engine once it is compiled. Requests that already have it can still use it.
func (m *made) close() {
	if e, err := m.get(); err == nil {
		_ = e.Close()
	}
}
