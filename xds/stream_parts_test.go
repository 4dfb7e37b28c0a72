package xds

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"supercluster/xds/ir"
	"supercluster/xds/ondemand"
	"supercluster/xds/resources"
)

// parts is what the parts of a session work on, without a session, a publisher or a registry.
type parts struct {
	subscriber
	acceptance
}

func newParts() *parts {
	p := &parts{acceptance: acceptance{enforced: newEnforcement()}, subscriber: subscriber{
		audience: audience{tenant: newTenantResources(envoyClients)}, cache: newCache(), client: &client{role: ir.RoleSidecar, version: "1.40.0"},
		limits: new(Limits{}.withDefaults()), stats: new(stats), started: time.Unix(1000, 0), delta: true,
	}}
	p.bindSubscriptions()
	for t := range p.subscriptions {
		p.wildcards[t] = newWildcardSet()
		p.subscriptions[t].requested, p.subscriptions[t].wildcard = true, true
	}
	return p
}

// add publishes version 1 of a resource without marking it. A host leads to the clusters.
func (p *parts) add(t resources.Type, name string, clusters ...string) *entry {
	e := &entry{name: name, exists: true, res: &encoded{version: 1, host: &hostSource{clusters: clusters}}}
	p.tenant.tables[t].insert(e)
	(&publication{cache: p.cache, tenant: p.tenant}).setMember(membership{t, p.wildcards[t], name, true})
	return e
}

// inFlight makes some entries the unanswered response of their type.
func (p *parts) inFlight(t resources.Type, entries ...*entry) *subscription {
	sub := &p.subscriptions[t]
	sub.nonce, sub.pending, sub.sentAt = sub.nonce+1, true, p.started
	for _, e := range entries {
		sub.sentEntries = append(sub.sentEntries, sentEntry{e, e.res})
	}
	return sub
}

func wantEntries(t *testing.T, what string, got []*entry, want ...string) {
	t.Helper()
	if !slices.Equal(namesOf(got), want) {
		t.Errorf("%s: %q, want %q", what, namesOf(got), want)
	}
}

func TestAcceptance_FindsTheRejectedHost(t *testing.T) {
	p := newParts()
	hosts := []*entry{p.add(vhs, "a"), p.add(vhs, "b"), p.add(vhs, "c"), p.add(vhs, "d")}
	sub, bad := &p.subscriptions[vhs], hosts[2]
	for due := slices.Clone(hosts); len(due) > 0; due = sub.forced.list {
		c := content{entries: due}
		sub.forced.clear()
		sub.holdBack(&c)
		if p.inFlight(vhs, c.entries...); slices.Contains(c.entries, bad) {
			p.reject(sub, "invalid", p.started)
		} else {
			p.accept(sub, p.started)
		}
	}
	for _, e := range hosts {
		if sub.rejects(e) != (e == bad) || sub.has(e) == (e == bad) {
			t.Errorf("%s: rejected %t, acknowledged %t", e.name, sub.rejects(e), sub.has(e))
		}
	}
	if why := p.openRejection(sub); why == nil || why.text != "invalid" || len(p.judgements) != 1 {
		t.Errorf("the open rejection is %v, with %d judgements", why, len(p.judgements))
	}
}

func TestHostForms_OmitARejectedClusterUntilItIsAccepted(t *testing.T) {
	p, h := newParts(), new(hostForms)
	cluster, host, hosts := p.add(cds, "db"), p.add(vhs, "shop", "db"), &p.subscriptions[vhs]
	due := func() (bool, time.Time) { return h.due(hosts, &p.enforced, new(loading), p.started) }
	hosts.dirty.add(host)
	clusters := p.inFlight(cds, cluster)
	if ok, at := due(); ok || at.Sub(p.started) != p.limits.Gate {
		t.Fatalf("with the cluster in flight: due %t, until %v", ok, at)
	}
	p.reject(clusters, "db is invalid", p.started)
	if ok, _ := due(); ok || len(h.needed) != 1 {
		t.Fatalf("after the rejection: due %t, needs %v", ok, h.needed)
	}
	partial := h.needed[0]
	partial.res = &encoded{version: 2}
	p.cache.partial.store(partial)
	if ok, _ := due(); !ok || h.form(host, &p.acceptance) != partial.res {
		t.Fatal("the partial host is not sent")
	}
	p.resendCompleted(&p.subscriber, p.accept(p.inFlight(cds, cluster), p.started))
	wantEntries(t, "sent again", hosts.forced.list, "shop")
	if ok, _ := due(); !ok || h.form(host, &p.acceptance) != host.res || len(p.omitted) > 0 {
		t.Error("the full host is not sent")
	}
}

func TestLoading_AnswersOnceTheHostIsAcknowledged(t *testing.T) {
	p, l, names := newParts(), new(loading), ondemand.NamesOf("default")
	host, hosts := p.add(vhs, "db"), &p.subscriptions[vhs]
	p.working = &workingSet{dir: &directory{names: names, domains: map[string]*entry{"db": host}}}
	hosts.dirty.add(host)
	l.await(names.Routes+"/db", 5)
	l.await(names.Routes+"/unknown", 5)
	if l.answer(hosts, p.started) == nil || !maps.Equal(l.asked, map[string]uint64{names.Routes + "/db": 5}) {
		t.Fatalf("waiting for %v, want only the host that exists", l.asked)
	}
	if hosts.ackedSeq = 5; l.answer(hosts, p.started) == nil || l.due() {
		t.Errorf("still waiting for %v", l.asked)
	}
}

func TestResumption_SendsOnlyDifferences(t *testing.T) {
	p, r := newParts(), new(resumption)
	clusters, endpoints := &p.subscriptions[cds], &p.subscriptions[eds]
	names, current := []string{"changed", "same"}, resources.VersionText(1)
	for _, name := range names {
		p.add(cds, name)
		endpoints.force(p.add(eds, name))
	}
	r.resume(clusters, &p.acceptance, new(filterStream), map[string]string{"same": current, "changed": resources.VersionText(2), "gone": current}, p.started)
	wantEntries(t, "clusters", clusters.dirty.list, "changed")
	wantEntries(t, "removals", clusters.gone.list, "gone")

	p.client.returning, endpoints.requested = true, false
	r.noteWarming(&p.subscriber, clusters.dirty.list)
	r.resumeNamed(endpoints, &p.acceptance, true, names, map[string]string{"same": current, "changed": current}, p.started)
	wantEntries(t, "endpoints of warming clusters", endpoints.forced.list, "changed")
}

func TestInventory_LacksWhatIsNotAcknowledged(t *testing.T) {
	p := newParts()
	v := inventory{&p.subscriber, &p.acceptance, &slotStream{owner: &p.subscriber}, new(filterStream)}
	p.accept(p.inFlight(cds, p.add(cds, "accepted")), p.started)
	p.reject(p.inFlight(cds, p.add(cds, "bad"), p.add(cds, "other")), "bad is invalid", p.started)
	p.inFlight(lds, p.add(lds, "sent"))
	rejected := map[string]bool{}
	for _, x := range v.lacks(nil) {
		rejected[x.entry.name] = x.why != nil
	}
	if want := (map[string]bool{"bad": true, "other": false, "sent": false}); !maps.Equal(rejected, want) || len(v.gets(nil)) != 4 {
		t.Errorf("lacks %v of %d resources, want %v of 4", rejected, len(v.gets(nil)), want)
	}
}

func TestRejectionReporter_LimitsEachStream(t *testing.T) {
	var out strings.Builder
	p, shared := newParts(), newRejectionLog(slog.New(slog.NewTextHandler(&out, nil)))
	sub := p.inFlight(cds, p.add(cds, "db"))
	bad := p.reject(sub, "invalid", p.started)
	noisy, quiet := &rejectionReporter{shared: shared}, &rejectionReporter{shared: shared}
	for _, r := range append(slices.Repeat([]*rejectionReporter{noisy}, streamBurst+3), quiet) {
		r.prepare(sub, bad)
		r.noteHeld([]string{"db"})
		r.flush()
	}
	if log := out.String(); strings.Count(log, "\n") != streamBurst+1 || !strings.HasSuffix(log, "lines_left_out=3 held_back=[db]\n") {
		t.Errorf("the log is:\n%s", log)
	}
}
