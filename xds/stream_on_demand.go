package xds

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/base/fault"
	"supercluster/xds/ir"
	"supercluster/xds/ondemand"
	"supercluster/xds/resources"
)

// onDemandSince is the first minor version of Envoy that loads hosts on demand safely. In earlier ones a worker that asks
// for a host reads the route configuration while the main thread replaces it, which can crash the process.
const onDemandSince = 40

// scope is which services a sidecar asks to receive.
type scope struct {
	// mode is a value of resources.MetadataServices; empty if the client has neither that nor resources.MetadataUses.
	mode string
	uses []string // as SERVICE.NAMESPACE
	// unable says why the client gets everything regardless; empty if it can load on demand.
	unable  string
	large   int           // see Limits.LargeNamespace
	timeout time.Duration // see Limits.Load
}

// mayLoad reports whether the client's bootstrap allows loading on demand. Unlike loads, it is the same on all its streams.
func (s *scope) mayLoad() bool { return s.mode != "" && s.mode != resources.ServicesAll }

// loads reports whether the client may have to load on demand.
func (s *scope) loads() bool { return s.mayLoad() && s.unable == "" }

// readScope reads and validates the scope of a client whose role and version are known.
func (c *client) readScope(n *corev3.Node, limits *Limits) (err error) {
	for _, key := range []string{resources.MetadataUses, resources.MetadataServices} {
		value, set := n.GetMetadata().GetFields()[key]
		if _, isText := value.GetKind().(*structpb.Value_StringValue); set && !isText {
			return fault.Field(claimField(key), "must be a string")
		}
		if value.GetStringValue() != "" && (c.role != ir.RoleSidecar || metadata(n, resources.MetadataListen) == "") {
			return fault.Field(claimField(key), "requires the role sidecar and %s", resources.MetadataListen)
		}
	}
	c.scope = scope{mode: metadata(n, resources.MetadataServices), large: limits.LargeNamespace, timeout: limits.Load}
	if uses := metadata(n, resources.MetadataUses); uses != "" {
		c.scope.mode = cmp.Or(c.scope.mode, resources.ServicesAuto)
		c.scope.uses, err = resources.ParseUses(claimField(resources.MetadataUses), strings.Split(uses, ","), c.namespace.Namespace)
	}
	if !c.separateHosts || c.dialect.Minor != 0 && c.dialect.Minor < onDemandSince {
		c.scope.unable = fmt.Sprintf("loading on demand requires Envoy 1.%d or later", onDemandSince)
	}
	return cmp.Or(err, resources.CheckServices(claimField(resources.MetadataServices), c.scope.mode, len(c.scope.uses) > 0))
}

// limitScope notes what else keeps the client of a stream from loading on demand.
func (st *stream) limitScope(s *scope) {
	if s.loads() && !st.delta {
		s.unable = "it uses the state-of-the-world protocol"
	}
}

// loading is what the loader of a sidecar waits for. The lock of the session guards it.
type loading struct {
	// asked are the unanswered subscriptions, each with the publication that added its host.
	asked map[string]uint64
	// warming is set while the loader needs a first response, and ready once it was sent one.
	warming, ready bool
}

func (l *loading) due() bool { return l.warming || len(l.asked) > 0 }

func (l *loading) await(name string, seq uint64) {
	if l.asked == nil {
		l.asked = map[string]uint64{}
	}
	l.asked[name] = cmp.Or(l.asked[name], seq)
}

// demand adds to the working set what a request asks for, and what a reconnecting sidecar has. It returns the other
// names. The caller holds the lock of the cache.
func (l *loading) demand(sub *subscription, names []string, has map[string]string) ([]string, error) {
	s, t, w := sub.owner, sub.typ, sub.owner.working
	if w == nil {
		return names, nil
	}
	if w.owner = s; t != resources.Cluster && t != resources.Listener && t != resources.VirtualHost {
		return names, nil
	}
	s.cache.seq++
	p := &publication{cache: s.cache, tenant: s.tenant} // it marks only this session, whose caller sends what is due
	switch {
	case has[w.dir.names.Loader] != "" || has[w.dir.names.CatchAll] != "":
		w.start(p, nil, nil)
	case t == resources.Cluster && s.client.dialect.Builtin: // only its hosts show whether it has loaded on demand
	case t != resources.Listener && w.onDemand() && len(has) > w.dir.large: // it shares the group's sets instead of copying them
		w.loadAll(p, "it had all of them when it connected; restart it to change that")
	}
	if t == resources.Listener {
		return names, nil
	}
	if t == resources.VirtualHost && len(has) > 0 && w.onDemand() && has[w.dir.names.CatchAll] == "" {
		w.grown = s.started // it had everything, and keeps its wildcard hosts until the loader works
	}
	changed := w.adopt(p, t, slices.Sorted(maps.Keys(has)))
	names = slices.DeleteFunc(names, func(name string) bool {
		host, is := w.dir.names.Asked(name)
		if !is || t != resources.VirtualHost {
			return false
		}
		if has[name] == "" { // Envoy lists no version of a name that a request waits for
			l.await(name, s.cache.seq)
		}
		if w.ask(host) {
			changed = true
			s.stats.loaded.Add(1)
		}
		return true
	})
	if len(l.asked) > s.limits.Names {
		return nil, fault.New(fault.TooLarge, "the stream subscribes to more than %d names", s.limits.Names)
	}
	if changed {
		w.refresh(p)
	}
	return names, nil
}

// isAnswer reports whether a resource is an answer to the loader, which stays valid on later streams. w may be nil.
func (w *workingSet) isAnswer(t resources.Type, name string) bool {
	if w == nil || t != resources.VirtualHost {
		return false
	}
	_, is := w.dir.names.Asked(name)
	return is
}

// warm makes the first response for the loader due, if some route configurations that are sent include its own.
func (l *loading) warm(w *workingSet, routes []*entry) {
	if w != nil && slices.ContainsFunc(routes, func(e *entry) bool { return e.name == w.dir.names.Routes }) {
		l.warming = true
	}
}

// awaitedUntil returns until when the hosts of a sidecar that has just begun to load on demand wait for its loader,
// since the catch-all host needs that. It is zero if they do not.
func (l *loading) awaitedUntil(s *subscriber, now time.Time) time.Time {
	if w := s.working; w != nil && !l.ready && !w.grown.IsZero() && !s.client.dialect.Builtin {
		if end := w.grown.Add(s.limits.Gate); now.Before(end) {
			return end
		}
	}
	return time.Time{}
}

// answer returns the answers to the subscriptions whose hosts the sidecar has by now; nil if there are none.
func (l *loading) answer(sub *subscription, now time.Time) *encoded {
	if sub.typ != resources.VirtualHost || !l.due() {
		return nil
	}
	w := sub.owner.working
	var names []string
	if l.warming {
		names, l.warming, l.ready = append(names, w.dir.names.Ready()), false, true
	}
	settled := !sub.upserts() && sub.gone.empty()
	for name, seq := range l.asked {
		if host, _ := w.dir.names.Asked(name); settled || sub.ackedSeq >= seq || w.dir.resolve(host) == nil && host != ondemand.Unusual {
			names = append(names, name)
			delete(l.asked, name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	version := resources.VersionText(uint64(now.UnixNano()) + sub.nonce)
	return &encoded{delta: mem.SliceBuffer(ondemand.Answers(names, version))}
}

// narrow returns the form of a virtual host that a working set has. w may be nil.
func (w *workingSet) narrow(e *entry, form *encoded) *encoded {
	if w == nil || w.narrowed[e] == nil {
		return form
	}
	return encodedOf(resources.NarrowHost(e.name, form.expanded().message, form.marks, w.narrowed[e]))
}

// takeOver fills the working set of a session that has just moved to another variant. Its subscriptions are
// detached. Both sets are nil for a client that cannot load on demand.
func (w *workingSet) takeOver(s *subscriber, from *workingSet) {
	if from == nil {
		return
	}
	from.owner = nil
	p := &publication{cache: s.cache, tenant: s.tenant}
	if !from.started && w.started { // the namespace is large in the new variant
		w.grown = time.Now()
		w.adopt(p, resources.VirtualHost, namesOf(from.sets[resources.VirtualHost].members))
		w.refresh(p)
	}
	w.inherit(p, from)
	w.owner = s
	for e, domains := range w.narrowed {
		if !slices.Equal(domains, from.narrowed[from.dir.listed[e.name].entry]) {
			s.subscriptions[resources.VirtualHost].force(e)
		}
	}
	for e := range from.narrowed {
		if now := w.dir.listed[e.name].entry; now != nil && !w.onDemand() { // it gets its wildcard back
			s.subscriptions[resources.VirtualHost].force(now)
		}
	}
}
