// Package watch runs the `watches` of Consul's files: each follows a read with blocking queries, and passes every
// new result to a script or an HTTP endpoint.
//
// Invariants:
//
//	I1 a watch runs one handler at a time, and then continues with the latest result
//	I2 a reload does not disturb a watch whose definition is unchanged
//
// A Set is safe for concurrent use.
package watch

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"supercluster/agent/consul/files"
	"supercluster/agent/consul/upstream"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/internal/base/retry"
)

const (
	// queryWait is the duration of a blocking query. A server that hangs is noticed after about that time.
	queryWait = time.Minute
	// The pause after a failed read doubles from firstPause to longestPause.
	firstPause   = 250 * time.Millisecond
	longestPause = 10 * time.Second
	// queryPause limits the rate of queries for data that changes all the time.
	queryPause = 50 * time.Millisecond
)

// Config holds the dependencies of a Set.
type Config struct {
	Servers *upstream.Servers
	// Request returns a request from the agent's node.
	Request func(upstream.Credential) upstream.Request
	// Environ is the environment of scripts.
	Environ []string
	Log     *slog.Logger
}

// Set is the watches of an agent.
type Set struct {
	cfg     Config
	wanted  atomic.Pointer[[]files.Watch]
	changed chan struct{}
}

// NewSet returns a set with some watches. They start with Run.
func NewSet(cfg Config, watches []files.Watch) *Set {
	s := &Set{cfg: cfg, changed: make(chan struct{}, 1)}
	s.Replace(watches)
	return s
}

// Replace makes these the watches of the set.
func (s *Set) Replace(watches []files.Watch) {
	s.wanted.Store(&watches)
	lifecycle.Wake(s.changed)
}

// Run runs the watches until ctx ends, and waits for their handlers to stop.
func (s *Set) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	running := map[string]context.CancelFunc{}
	for lifecycle.Await(ctx, s.changed) {
		next := map[string]context.CancelFunc{}
		for _, w := range *s.wanted.Load() {
			encoded, _ := json.Marshal(w.Definition) // it has only JSON values
			key := string(encoded)
			for next[key] != nil { // equal definitions each run
				key += "+"
			}
			if next[key] = running[key]; next[key] == nil {
				watching, stop := context.WithCancel(ctx)
				next[key] = stop
				all.Go(func() { s.follow(watching, w) })
			}
			delete(running, key)
		}
		for _, stop := range running {
			stop()
		}
		running = next
	}
}

// follow runs one watch until ctx ends. As in Consul, a handler that fails is not run again for the same result.
func (s *Set) follow(ctx context.Context, w files.Watch) {
	log := s.cfg.Log.With("watch", w.Source, "type", w.Definition.Type)
	var index uint64
	var last []byte
	for failures := 0; ctx.Err() == nil; {
		result, next, err := s.read(ctx, w.Definition, index)
		if err != nil {
			if failures == 0 && ctx.Err() == nil {
				log.Warn("cannot read the data of a watch; retrying", "error", err)
			}
			lifecycle.Sleep(ctx, retry.Pause(firstPause, longestPause, failures))
			failures++
			continue
		}
		failures = 0
		if !bytes.Equal(result, last) {
			input := result
			if w.Definition.Type == "event" {
				input = newEvents(last, result)
			}
			if err := s.handle(ctx, w.Definition, next, input); err != nil && ctx.Err() == nil {
				log.Warn("the handler of a watch failed", "error", err)
			}
		}
		if next < index && w.Definition.Type != "event" { // a restore; the indexes of events have no order
			next = 0
		}
		index, last = next, result
		lifecycle.Sleep(ctx, queryPause)
	}
}

// read returns the input of the handler and its index, once that differs from the given one or the query ends.
func (s *Set) read(ctx context.Context, d *files.WatchDefinition, index uint64) (result []byte, next uint64, err error) {
	r := s.cfg.Request(upstream.Credential{Token: d.Token})
	r.Method, r.Timeout = http.MethodGet, queryWait+queryWait/8+upstream.Timeout
	r.Path, r.Query = target(d)
	r.Query.Set("index", strconv.FormatUint(index, 10))
	r.Query.Set("wait", queryWait.String())
	res, err := s.cfg.Servers.Do(ctx, r)
	if err != nil {
		return nil, 0, err
	}
	next, _ = strconv.ParseUint(res.Header.Get("X-Consul-Index"), 10, 64) // an error has none
	if res.Status == http.StatusNotFound && next != 0 {
		return []byte("null"), next, nil
	}
	if err := res.Err(); err != nil {
		return nil, 0, err
	}
	if d.Type != "key" {
		return bytes.TrimSpace(res.Body), max(next, 1), nil
	}
	var entries []json.RawMessage
	if json.Unmarshal(res.Body, &entries) != nil || len(entries) != 1 {
		return nil, 0, fault.New(fault.Internal, "the server has not returned one key")
	}
	return entries[0], max(next, 1), nil
}

// target returns the read that a watch follows.
func target(d *files.WatchDefinition) (path string, query url.Values) {
	query = url.Values{"tag": d.Tag}
	for name, value := range map[string]string{"dc": d.Datacenter, "filter": d.Filter, "name": d.Name} {
		if value != "" {
			query.Set(name, value)
		}
	}
	for name, set := range map[string]bool{"stale": d.Stale, "passing": d.PassingOnly, "recurse": d.Type == "keyprefix"} {
		if set {
			query.Set(name, "")
		}
	}
	switch {
	case d.Type == "key", d.Type == "keyprefix":
		return "/v1/kv/" + strings.TrimPrefix(d.Key+d.Prefix, "/"), query
	case d.Type == "service":
		return "/v1/health/service/" + d.Service, query
	case d.Type == "checks" && d.Service != "":
		return "/v1/health/checks/" + d.Service, query
	case d.Type == "checks":
		return "/v1/health/state/" + cmp.Or(d.State, "any"), query
	case d.Type == "event":
		return "/v1/event/list", query
	}
	return "/v1/catalog/" + d.Type, query
}

// newEvents returns the events of a list that follow the last one of an earlier list.
func newEvents(earlier, now []byte) []byte {
	var seen, events []json.RawMessage
	if json.Unmarshal(earlier, &seen) != nil || len(seen) == 0 || json.Unmarshal(now, &events) != nil {
		return now
	}
	at := slices.IndexFunc(events, func(e json.RawMessage) bool { return bytes.Equal(e, seen[len(seen)-1]) })
	encoded, _ := json.Marshal(events[at+1:]) // they were just decoded
	return encoded
}
