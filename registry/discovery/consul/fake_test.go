package consul

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"supercluster/api/consul/wire"
)

// fakeConsul has one node. Like Consul, it keeps an index for each service, and one for each table.
type fakeConsul struct {
	mu      sync.Mutex
	changed chan struct{}
	index   uint64
	// indexes is keyed by the name of a service, or by "/services" or "/checks".
	indexes   map[string]uint64
	instances map[string]*wire.ServiceEntry
	nodeMeta  map[string]string
	// hidden is the path of a list that the token may not read.
	hidden                string
	silent                bool
	reads, probes, writes int
}

func newFakeConsul() *fakeConsul {
	return &fakeConsul{index: 1, changed: make(chan struct{}), indexes: map[string]uint64{}, instances: map[string]*wire.ServiceEntry{}}
}

func (f *fakeConsul) change(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	close(f.changed)
	f.changed = make(chan struct{})
}

func (f *fakeConsul) raise(keys ...string) {
	f.index++
	for _, key := range keys {
		f.indexes[key] = f.index
	}
}

func (f *fakeConsul) put(s wire.Service, status string) {
	f.change(func() {
		if before := f.instances[s.ID]; before == nil || before.Service.Port != s.Port {
			f.raise("/services")
			s.ModifyIndex = f.index
		} else {
			s.ModifyIndex = before.Service.ModifyIndex
		}
		f.raise(s.Service, "/checks")
		c := &wire.Check{Node: "n", CheckID: checkPrefix + s.ID, Status: status, ServiceName: s.Service, Indexes: wire.Indexes{ModifyIndex: f.index}}
		f.instances[s.ID] = &wire.ServiceEntry{Node: &wire.Node{Node: "n", Address: "10.0.0.1"}, Service: &s, Checks: []*wire.Check{c}}
	})
}

func (f *fakeConsul) remove(id string) {
	f.change(func() {
		if e := f.instances[id]; e != nil {
			f.raise(e.Service.Service, "/services", "/checks")
			delete(f.instances, id)
		}
	})
}

func (f *fakeConsul) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPut {
		f.write(w, r)
		return
	}
	after, _ := strconv.ParseUint(r.FormValue("index"), 10, 64)
	wait, _ := time.ParseDuration(r.FormValue("wait"))
	for timeout, expired := time.After(wait), false; ; {
		f.mu.Lock()
		body, index := f.read(r)
		changed, silent := f.changed, f.silent
		f.mu.Unlock()
		if !silent && (index > after || expired || after == 0) {
			w.Header().Set("X-Consul-Index", strconv.FormatUint(index, 10))
			_ = json.NewEncoder(w).Encode(body)
			return
		}
		select {
		case <-changed:
		case <-timeout:
			expired = true
		case <-r.Context().Done():
			return
		}
	}
}

func (f *fakeConsul) read(r *http.Request) (body any, index uint64) {
	path := strings.TrimPrefix(r.URL.Path, "/v1/")
	name := path[strings.LastIndex(path, "/")+1:]
	if strings.HasPrefix(path, "health/service/") && r.URL.Query().Has("node-meta") {
		f.probes++
		return nil, f.indexes[name]
	}
	names, services := map[string][]string{"consul": {}}, map[string]*wire.Service{}
	var entries []*wire.ServiceEntry
	var checks []*wire.Check
	for id, e := range f.instances {
		names[e.Service.Service], services[id] = append(names[e.Service.Service], e.Service.Tags...), e.Service
		if strings.EqualFold(e.Service.Service, name) && f.hidden == "" {
			entries = append(entries, e)
		}
		if e.Checks[0].Status == name || strings.HasPrefix(path, "health/node/") {
			checks = append(checks, e.Checks[0])
		}
	}
	switch {
	case path == f.hidden:
		return nil, 1
	case path == servicesPath:
		return names, f.indexes["/services"]
	case path == nodesPath:
		return []wire.Node{{Node: "n"}}, 0
	case strings.HasPrefix(path, "health/service/"):
		f.reads++
		return entries, f.indexes[name]
	case strings.HasPrefix(path, "health/"):
		return checks, f.indexes["/checks"]
	case path == "catalog/node/n":
		return map[string]any{"Node": wire.Node{Node: "n"}, "Services": services}, 1
	case f.nodeMeta == nil:
		return nil, 1
	}
	return map[string]any{"Node": wire.Node{Meta: f.nodeMeta}, "Services": services}, 1
}

func (f *fakeConsul) write(w http.ResponseWriter, r *http.Request) {
	var body struct {
		wire.Registration
		ServiceID string
	}
	if json.NewDecoder(r.Body).Decode(&body) != nil || body.Service != nil && body.Service.Service == "forbidden" {
		http.Error(w, "Permission denied", http.StatusForbidden)
		return
	}
	var ids []string
	f.change(func() {
		if f.writes++; body.ServiceID == "" {
			f.nodeMeta, ids = body.NodeMeta, slices.Collect(maps.Keys(f.instances))
		}
	})
	switch {
	case body.Service != nil:
		f.put(*body.Service, body.Check.Status)
	case body.ServiceID != "":
		f.remove(body.ServiceID)
	default:
		for _, id := range ids {
			f.remove(id)
		}
	}
}
