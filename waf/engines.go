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
	files map[string]*rules.Set

	mu    sync.Mutex
	all   map[string]*made
	clock uint64
}

// made is an engine that is made once, by the first request that needs it.
type made struct {
	once   sync.Once
	engine *engine.Engine
	err    error
	used   uint64
}

func (e *engines) of(encoded string) (*engine.Engine, error) {
	e.mu.Lock()
	e.clock++
	m := e.all[encoded]
	if m == nil {
		m = &made{}
		e.all[encoded] = m
		e.shrink()
	}
	m.used = e.clock
	e.mu.Unlock()
	m.once.Do(func() { m.engine, m.err = e.make(encoded) })
	return m.engine, m.err
}

func (e *engines) make(encoded string) (*engine.Engine, error) {
	value, err := base64.RawURLEncoding.DecodeString(encoded)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the policy of a request does not decode")
	}
	p := &pb.Waf{}
	if err := proto.Unmarshal(value, p); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "the policy of a request does not decode")
	}
	return engine.New(p, e.files)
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
	old := e.all[key]
	delete(e.all, key)
	go func() {
		old.once.Do(func() { old.err = errCrowded }) // waits for one that is being made
		if old.engine != nil {
			_ = old.engine.Close()
		}
	}()
}
