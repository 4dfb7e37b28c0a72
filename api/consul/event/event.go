// Package event serves /v1/event. Events are records of their namespace, so every server lists the same ones in the
// same order. Their filters are applied when they are listed, to the node that the client talks to.
//
// It keeps no state, and is safe for concurrent use.
package event

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"uuid"

	"supercluster/api/consul/convert"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/kv"
	"supercluster/api/core"
	"supercluster/api/keyspace"
	"supercluster/api/rpc"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/access"
	"supercluster/registry/consulname"
)

// Size limits in bytes: that of the payload, and that of the name and of each filter.
const (
	maxPayload = 8 << 10
	maxText    = 512
)

// Event is a user event.
type Event struct {
	ID            string
	Name          string
	Payload       []byte
	NodeFilter    string
	ServiceFilter string
	TagFilter     string
	Version       int
	LTime         uint64
}

// Config holds the dependencies of the endpoints.
type Config struct {
	Keys  *keyspace.Keys
	Views core.Views
	// Node is the name of this server.
	Node string
}

// Endpoints returns the endpoints under /v1/event/.
func Endpoints(cfg Config) []endpoint.Endpoint {
	fire := rpc.Row("EventFire", access.VerbCreate, record.KindEvent, core.ClassWrite, maxPayload, slog.LevelDebug)
	list := rpc.Row("EventList", access.VerbList, record.KindEvent, core.ClassRead, rpc.Small, slog.LevelDebug)
	return []endpoint.Endpoint{
		{Verb: http.MethodPut, Path: "/v1/event/fire/", Row: fire, Handle: cfg.fire},
		{Verb: http.MethodGet, Path: "/v1/event/list", Row: list.OrAnyGrant(), Handle: cfg.list},
	}
}

func (cfg Config) fire(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	e := &Event{
		ID: uuid.NewV4().String(), Name: r.Rest, Payload: r.Body, Version: 1,
		NodeFilter: r.Query.Get("node"), ServiceFilter: r.Query.Get("service"), TagFilter: r.Query.Get("tag"),
	}
	if err := e.validate(); err != nil {
		return endpoint.Response{}, err
	}
	value, err := json.Marshal(e)
	if err != nil {
		return endpoint.Response{}, err
	}
	return endpoint.Response{Encoded: value}, kv.Space(cfg.Keys, r).Fire(ctx, e.ID, e.Name, value)
}

func (e *Event) validate() error {
	switch {
	case e.Name == "":
		return endpoint.Errorf(http.StatusBadRequest, "Missing name")
	case max(len(e.Name), len(e.NodeFilter), len(e.ServiceFilter), len(e.TagFilter)) > maxText:
		return endpoint.Errorf(http.StatusBadRequest, "The name and each filter of an event can have at most %d bytes", maxText)
	case e.TagFilter != "" && e.ServiceFilter == "":
		return endpoint.Errorf(http.StatusInternalServerError, "Cannot provide tag filter without service filter")
	}
	for _, f := range [...][2]string{{"node", e.NodeFilter}, {"service", e.ServiceFilter}, {"tag", e.TagFilter}} {
		if _, err := regexp.Compile(f[1]); err != nil {
			return endpoint.Errorf(http.StatusInternalServerError, "Invalid %s filter: %v", f[0], err)
		}
	}
	return nil
}

// list blocks while the index equals that of the request. The indexes of events have no order, so Block sees only
// whether it differs.
func (cfg Config) list(ctx context.Context, r *endpoint.Request) (endpoint.Response, error) {
	const same, different = 1, 2
	var index uint64
	blocking := *r
	blocking.Index = min(r.Index, same)
	res, err := kv.Block(ctx, cfg.Keys, &blocking, record.KindEvent, keyspace.Span{}, func(local bool) (endpoint.Response, error) {
		records, l, err := kv.Filtered(cfg.Keys, r, record.KindEvent).Events(ctx, local)
		if err != nil {
			return endpoint.Response{}, err
		}
		events, err := cfg.selected(r, records)
		if index, l.Index = indexOf(events), different; index == r.Index {
			l.Index = same
		}
		return kv.Response(events, l), err
	})
	res.Index = index
	return res, err
}

func (cfg Config) selected(r *endpoint.Request, records []*record.Record) ([]*Event, error) {
	events, name := []*Event{}, r.Query.Get("name")
	for _, rec := range records {
		e := &Event{}
		if err := json.Unmarshal(rec.Value, e); err != nil {
			return nil, fault.Wrap(fault.Corrupt, err, "cannot decode an event")
		}
		if e.LTime = rec.CreateRevision; (name == "" || e.Name == name) && cfg.reaches(r, e) {
			events = append(events, e)
		}
	}
	return events, nil
}

// reaches reports whether the filters of an event select the node of a request.
func (cfg Config) reaches(r *endpoint.Request, e *Event) bool {
	node := r.Node(cfg.Node)
	if !matcher(e.NodeFilter)(node) {
		return false
	}
	if e.ServiceFilter == "" {
		return true
	}
	service, tag := matcher(e.ServiceFilter), matcher(e.TagFilter)
	for in := range cfg.Views.View().NodeInstances(r.Namespace, record.ScopeRegion, consulname.Node(node)) {
		if (service(convert.ServiceName(in.Instance)) || service(convert.ServiceID(in.Instance))) &&
			(e.TagFilter == "" || slices.ContainsFunc(convert.Tags(in.Instance), tag)) {
			return true
		}
	}
	return false
}

func matcher(filter string) func(string) bool {
	if filter == "" {
		return func(string) bool { return true }
	}
	re, err := regexp.Compile(filter)
	return func(s string) bool { return err == nil && re.MatchString(s) }
}

// indexOf returns the index of a list as clients compute it: the two halves of the last ID, combined with XOR.
func indexOf(events []*Event) uint64 {
	if len(events) == 0 {
		return 1
	}
	digits := strings.ReplaceAll(events[len(events)-1].ID, "-", "")
	high, _ := strconv.ParseUint(digits[:len(digits)/2], 16, 64) // the ID is a UUID
	low, _ := strconv.ParseUint(digits[len(digits)/2:], 16, 64)
	return high ^ low
}
