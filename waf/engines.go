package waf

import (
	"encoding/base64"
	"sync"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/fault"
	"supercluster/waf/engine"
	"supercluster/waf/rules"
)

// maxEngines bounds the policies with different rules that are in use at a time. Each takes some 10 MB.
const maxEngines = 64

var errCrowded = fault.New(fault.Exhausted, "more than %d policies with different rules are in use", maxEngines)

// engines are those of the policies that requests came with, by the encoded policy.
type engines struct {
	mu    sync.Mutex
	files map[string]*rules.Set
	all   map[string]*made
	held  map[string]int // the number of holders
	clock uint64
}

// made is an engine that is made once, by the first request that needs it.
type made struct {
	once   sync.Once
	build  func() (*engine.Engine, error)
	engine *engine.Engine
	err    error
	used   uint64
	// usesFiles: the policy names rule sets, so the engine is outdated when they are replaced.
	usesFiles bool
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
		files := e.files
		m = &made{usesFiles: len(p.GetRuleSets()) > 0, build: func() (*engine.Engine, error) { return engine.New(p, files) }}
		e.all[encoded] = m
		e.shrink()
	}
	m.used = e.clock
	e.mu.Unlock()
	return m.get()
}

func (m *made) get() (*engine.Engine, error) {
	m.once.Do(func() { m.engine, m.err = m.build() })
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

// setFiles replaces the rule sets, and drops the engines that were made of the previous ones.
func (e *engines) setFiles(files map[string]*rules.Set) {
	var outdated []*made
	e.mu.Lock()
	e.files = files
	for key, m := range e.all {
		if m.usesFiles {
			outdated = append(outdated, m)
			delete(e.all, key)
		}
	}
	e.mu.Unlock()
	for _, m := range outdated {
		if old, err := m.get(); err == nil {
			_ = old.Close()
		}
	}
}

// shrink gives up the engine that was not needed for longest. Requests that it judges go on.
func (e *engines) shrink() {
	if len(e.all) <= maxEngines {
		return
	}
	oldest, key := e.clock+1, ""
	for k, m := range e.all {
		if m.used > 0 && m.used < oldest {
			oldest, key = m.used, k
		}
	}
	e.drop(key)
}

// hold counts a holder of a policy, and reports whether its engine would displace no other.
func (e *engines) hold(encoded string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.held[encoded]++
	return len(e.all) < maxEngines
}

func (e *engines) release(encoded string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.held[encoded]--; e.held[encoded] == 0 {
		delete(e.held, encoded)
		e.drop(encoded)
	}
}

func (e *engines) drop(key string) {
	old := e.all[key]
	if old == nil {
		return
	}
	delete(e.all, key)
	go func() {
		old.once.Do(func() { old.err = errCrowded }) // waits for one that is being made
		if old.engine != nil {
			_ = old.engine.Close()
		}
	}()
}
