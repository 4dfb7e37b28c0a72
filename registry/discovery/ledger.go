package discovery

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"supercluster/registry"
	"supercluster/registry/valid"
)

// reservedPrefix starts the names of the services that proxies trust, such as the authenticator.
const reservedPrefix = "supercluster-"

// ledger tracks how the registry differs from the source. Only instances that are marked as dirty are
// compared, so the cost of a change does not depend on the number of instances.
type ledger struct {
	// observed is the last view whose changes were marked.
	observed *registry.View
	dirty    set[key]
	// wanted has the instances that the source has, and owned those that have this worker's origin.
	wanted set[key]
	owned  keySet

	// adds, updates and removals are waiting to be written.
	adds, updates, removals set[key]
	// missing has the owned instances whose removal the guard has not allowed, and unsure those about
	// which the source has said nothing.
	missing keySet
	unsure  set[key]
	// keep has the objects whose state the provider does not know.
	keep set[string]
	// blocked has the services that another resource imports.
	blocked set[string]
}

// present returns the number of instances that the source has, as far as the guard is concerned.
func (l *ledger) present() int { return len(l.wanted) + len(l.unsure) }

func (l *ledger) markAll(keys set[key]) {
	for k := range keys {
		l.dirty.add(k)
	}
}

// restart prepares for a provider that reports everything again.
func (l *ledger) restart() {
	l.markAll(l.wanted)
	for k := range l.owned.all {
		l.dirty.add(k)
	}
	l.removals, l.keep, l.blocked = nil, nil, nil
}

// observe marks the instances that have changed in the registry.
func (w *worker) observe() {
	v, services, all := w.views.take()
	if v == nil {
		return
	}
	before := w.observed
	if w.observed = v; all {
		w.markAll(w.wanted)
		for k := range w.owned.all {
			w.dirty.add(k)
		}
		for s := range v.Services(w.ref.Tenant, w.ref.Namespace) {
			w.markChanged(nil, s.Local())
		}
		return
	}
	for name := range services {
		w.markChanged(localInstances(before, w.ref.Service(name)), localInstances(v, w.ref.Service(name)))
	}
}

func localInstances(v *registry.View, k registry.ServiceKey) []*registry.InstanceView {
	if s, ok := v.Service(k); ok {
		return s.Local()
	}
	return nil
}

// markChanged compares two lists that are sorted by ID. Views share the instances that did not change.
func (w *worker) markChanged(was, now []*registry.InstanceView) {
	for len(was) > 0 || len(now) > 0 {
		var in *registry.InstanceView
		switch {
		case len(was) > 0 && len(now) > 0 && was[0] == now[0]:
			was, now = was[1:], now[1:]
			continue
		case len(now) == 0 || len(was) > 0 && was[0].Key.ID <= now[0].Key.ID:
			in, was = was[0], was[1:]
		default:
			in, now = now[0], now[1:]
		}
		if k := (key{in.Key.Service.Name, in.Key.ID}); w.owns(in) || w.wanted.has(k) || w.owned.has(k) {
			w.dirty.add(k)
		}
	}
}

func (w *worker) owns(in *registry.InstanceView) bool {
	return in != nil && in.Instance.GetOrigin().GetDiscovery() == w.ref.Name
}

func (w *worker) instanceKey(k key) registry.InstanceKey {
	return w.ref.Service(k.service).Instance(k.id)
}

// reconcile compares what is marked, and asks the guard about the instances that are missing.
func (w *worker) reconcile(v *registry.View, now time.Time) {
	shrunk := map[string]int{}
	for name := range w.source.renamed.take() {
		w.resolve(v, name)
		shrunk[name] = 0
	}
	w.markAll(w.source.dirty.take())
	for k := range w.dirty.take() {
		shrunk[k.service] += w.compare(v, k)
	}
	for name, n := range shrunk {
		w.guard.count(name, n, now)
		if len(w.guard.losses[name]) == 0 { // what it lost has been replaced
			w.releaseMissing(name)
		}
		if w.source.services[name] == nil && len(w.owned.byService[name]) == 0 {
			w.release(w.ref, name)
		}
	}
	if w.resource != nil && w.link.current() {
		held := w.guard.holding()
		if w.guard.decide(now, w.present(), w.missing.size); w.guard.holding() && !held {
			w.log.Warn("holding back removals, because the source has lost many instances", "held", w.missing.size, "remaining", w.present())
		}
	}
	if w.mayRemove() && !w.guard.holding() {
		w.releaseAll()
	}
	for name := range shrunk {
		w.reportHeld(name)
	}
}

// reportHeld lists a service as a problem while the guard holds some of its instances.
func (w *worker) reportHeld(service string) {
	problem := problemKey{heldBack, key{service: service}}
	if held := len(w.missing.byService[service]); held > 0 {
		w.problems.set(problem, "service/"+service,
			fmt.Sprintf("the guard holds %d of its %d imported instances, which the source no longer has", held, len(w.owned.byService[service])))
	} else {
		w.problems.remove(problem)
	}
}

func (w *worker) releaseAll() {
	for service := range w.missing.byService {
		w.releaseMissing(service)
		w.reportHeld(service)
	}
}

func (l *ledger) releaseMissing(service string) {
	for id := range l.missing.byService[service] {
		l.missing.put(key{service, id}, false)
		l.removals.add(key{service, id})
	}
}

// compare files an instance under what must happen to it. It returns 1 if its service has lost it, and
// -1 if its service has gained it.
func (w *worker) compare(v *registry.View, k key) (loss int) {
	have, _ := v.Instance(w.instanceKey(k))
	x, mine, problem := w.source.entry(k), w.owns(have), problemKey{ofInstance, k}
	w.owned.put(k, mine)
	w.adds.remove(k)
	w.updates.remove(k)
	w.unsure.remove(k)
	w.rejected.remove(k)
	switch {
	case x != nil && have != nil && !mine:
		w.problems.set(problem, x.object(), fmt.Sprintf("service %q already has an instance %q that this provider did not import", k.service, k.id))
	case x != nil && x.problem != "":
		w.problems.set(problem, x.object(), x.problem)
	default:
		w.problems.remove(problem)
	}
	if x != nil && x.instance != nil {
		return w.compareWanted(x, have)
	}
	w.wanted.remove(k)
	switch {
	case !mine:
		w.missing.put(k, false)
		w.removals.remove(k)
	case w.missing.has(k) || w.removals.has(k):
	case !w.mayRemove() || w.keep.has(have.Instance.GetOrigin().GetObject()):
		w.unsure.add(k)
	case have.Instance.GetDraining(): // the source has announced this removal
		w.removals.add(k)
	default:
		w.missing.put(k, true)
		return 1
	}
	return 0
}

func (w *worker) compareWanted(x *entry, have *registry.InstanceView) (loss int) {
	k := x.key
	fresh, held, leaving := w.wanted.add(k), w.missing.put(k, false), w.removals.remove(k)
	if fresh && (have == nil || held || leaving) {
		loss = -1
	}
	if have == nil {
		w.adds.add(k)
	} else if registration, health := x.differences(have); w.owns(have) && (registration || health) {
		w.updates.add(k)
	}
	return loss
}

// resolve decides which service of the source, if any, is imported under a name.
func (w *worker) resolve(v *registry.View, name string) {
	problem, sv := problemKey{ofService, key{service: name}}, w.source.services[name]
	w.problems.remove(problem)
	if w.blocked.remove(name); sv == nil {
		return
	}
	names := slices.Sorted(maps.Keys(sv.names))
	if strings.HasPrefix(name, reservedPrefix) {
		w.problems.set(problem, "service/"+names[0], "names that start with `"+reservedPrefix+"` are reserved; exclude the service, or set service_prefix")
		return
	}
	if owner := w.claim(w.ref, name); owner != w.ref.Name {
		w.blocked.add(name)
		w.problems.set(problem, "service/"+names[0],
			fmt.Sprintf("service %q belongs to the discovery resource %q; exclude it from one of them, or set service_prefix", name, owner))
		return
	}
	chosen := w.choose(v, name, names)
	w.source.choose(name, chosen, true)
	if others := slices.DeleteFunc(names, func(n string) bool { return n == chosen }); len(others) > 0 {
		w.problems.set(problem, "service/"+strings.Join(others, ", service/"),
			fmt.Sprintf("the name collides with %s: they map to %q; exclude or rename one of them", valid.Quote(chosen), name))
	}
}

// choose returns the one of several colliding names that is imported. The one that has instances stays.
func (w *worker) choose(v *registry.View, name string, names []string) string {
	sv := w.source.services[name]
	if sv.imported && sv.names[sv.chosen] != nil {
		return sv.chosen
	}
	if len(names) == 1 {
		return names[0]
	}
	best, most := "", -1
	for _, candidate := range names {
		score := 0
		if w.source.spec.GetServicePrefix()+candidate == name {
			score = 1
		}
		for id, entries := range sv.names[candidate] {
			have, _ := v.Instance(w.instanceKey(key{name, id}))
			if w.owns(have) && have.Instance.GetOrigin().GetObject() == entries[0].object() && have.Instance.GetAddress() == entries[0].instance.GetAddress() {
				score += 2
			}
		}
		if score > most {
			best, most = candidate, score
		}
	}
	return best
}

// retryBlocked marks what failed for a reason that may have passed.
func (w *worker) retryBlocked() {
	for name := range w.blocked {
		if w.claim(w.ref, name) == w.ref.Name {
			w.source.renamed.add(name)
		}
	}
	if len(w.rejected) > 0 && time.Since(w.rejectedAt) > retryRejected {
		w.markAll(w.rejected)
	}
}
