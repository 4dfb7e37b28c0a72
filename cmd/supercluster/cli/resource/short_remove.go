package resource

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

const (
	// firstResults bounds the wait for the health checks of new backends, and pollResults is the time between two reads.
	firstResults, pollResults = 5 * time.Second, 100 * time.Millisecond
	// routeDelay lets proxies receive the routes that replace those of a service before its instances disappear.
	routeDelay = 500 * time.Millisecond
)

// removal finds and deletes the records that were created for a route, and for which no `to` stands any longer.
type removal struct {
	r         *applyRun
	documents map[registry.Ref]bool
	// short has the services of the routes with `to`, and filled the other services with instances among the documents.
	short, filled map[registry.Ref]bool
	// needed says why a service may have users when the run has ended.
	needed map[registry.Ref]string
	// unread is why the search ended early. That must not fail routes that never had `to`.
	unread error
}

// planRemoval takes the resources that the run deletes.
func (r *applyRun) planRemoval(ctx context.Context, deleted []registry.Ref) (*removal, error) {
	m := &removal{
		r: r, documents: map[registry.Ref]bool{}, short: map[registry.Ref]bool{},
		filled: map[registry.Ref]bool{}, needed: map[registry.Ref]string{},
	}
	routes := slices.DeleteFunc(slices.Clone(deleted), func(ref registry.Ref) bool { return ref.Kind != record.KindRoute })
	for _, x := range r.all {
		item := x.Item()
		m.documents[item.Ref] = !x.retired
		if service, ok := x.Service(); ok && x.Origin != "" {
			m.short[service] = true
		} else if x.Kind == record.KindInstance {
			m.filled[service] = true
		} else if x.Kind == record.KindRoute {
			routes = append(routes, item.Ref)
		}
	}
	m.unread = r.findBackends(ctx, routes)
	if len(r.backends) == len(m.short) {
		return m, nil
	}
	for _, x := range r.all {
		m.noteUser(x.Item())
	}
	return m, m.findUsers(ctx, deleted)
}

// prepareRemoval is planRemoval with a check of the permissions. It takes all obsolete members of the set.
func (r *applyRun) prepareRemoval(ctx context.Context, obsolete []registry.Ref) (*removal, error) {
	m, err := r.planRemoval(ctx, obsolete)
	if err != nil || r.dry {
		return m, err
	}
	return m, m.authorize(ctx)
}

// isNeeded reports whether a service must stay with all its instances.
func (m *removal) isNeeded(service registry.Ref) bool {
	return m.needed[service] != "" && !m.short[service] && !m.filled[service]
}

// candidates returns the obsolete records of a service, instances first. Those that must stay have a result.
func (m *removal) candidates(s *storedBackends) (all []*candidate) {
	service := &candidate{Item: registry.Item{Ref: s.ref}, revision: s.revision}
	if m.isNeeded(s.ref) {
		service.decide(resultKept, m.needed[s.ref])
		return []*candidate{service}
	}
	for _, in := range s.local {
		if !isMarked(in, s.ref.Name) {
			service.decide(resultKept, "it has instances that were not created for the route")
		} else if !m.documents[s.instanceRef(in)] {
			all = append(all, &candidate{Item: registry.Item{Ref: s.instanceRef(in), Message: in}})
		}
	}
	if len(s.remote) > 0 {
		service.decide(resultKept, "it has instances in region "+s.remote[0].GetRegion()+", which can only be deregistered there")
	}
	if s.isMarked() && !m.documents[s.ref] && !m.filled[s.ref] {
		all = append(all, service)
	}
	return all
}

// pending returns the services that have candidates.
func (m *removal) pending() []registry.Ref {
	return slices.DeleteFunc(slices.SortedFunc(maps.Keys(m.r.backends), comparePruning), func(service registry.Ref) bool {
		return len(m.candidates(m.r.backends[service])) == 0
	})
}

// authorize fails if the caller may not delete a candidate.
func (m *removal) authorize(ctx context.Context) error {
	for _, service := range m.pending() {
		for _, x := range m.candidates(m.r.backends[service]) {
			if x.result == "" && !m.r.c.May(ctx, access.VerbDelete, x.Kind.Name(), x.Tenant, x.Namespace, x.Name) {
				return fault.New(fault.Denied, "route %s no longer needs %s %s, but you may not delete that", service.Name, x.Kind.Name(), x.Name)
			}
		}
	}
	return nil
}

// run deletes the candidates. It comes after the writes and the deletions of routes.
func (m *removal) run(ctx context.Context) error {
	r, pending := m.r, m.pending()
	if m.unread != nil {
		r.a.Remark("warning: cannot look for the backends of an earlier `to`: %s", errtext.Of(m.unread))
	}
	if len(pending) > 0 && !r.dry {
		if err := r.awaitForwarded(ctx); err != nil {
			return err
		}
		if len(r.all) > 0 && slices.ContainsFunc(pending, func(service registry.Ref) bool { return !m.short[service] }) {
			lifecycle.Sleep(ctx, routeDelay)
		}
	}
	deadline := time.Now().Add(firstResults)
	for _, service := range pending {
		stored, err := m.current(ctx, service, deadline)
		if err == nil {
			err = m.noteBackends(ctx, stored)
		}
		if err != nil {
			return addHint(err, "the former backends of route "+service.Name+" were not removed")
		}
		for _, x := range m.candidates(stored) {
			var header *pb.WriteHeader
			switch {
			case x.result != "":
			case r.dry:
				x.result = resultWouldDelete
			default:
				x.result = resultDeleted
				if header, err = m.delete(ctx, x); unlessNotFound(err) != nil {
					return addHint(err, x.Kind.Name()+" "+x.Name+", which was created for route "+service.Name+", was not deleted")
				}
			}
			r.reportObsolete(x, x.Kind.Name()+" "+x.Name, header)
		}
	}
	return nil
}

func (m *removal) delete(ctx context.Context, x *candidate) (*pb.WriteHeader, error) {
	ctx, cancel := context.WithTimeout(ctx, m.r.a.Flags.Timeout)
	defer cancel()
	return (&pruner{r: m.r}).delete(ctx, x)
}

// current reads a service again, since instances have no conditional deletion. An instance receives no requests before
// its first check, so it waits until the deadline for a healthy one among those that stay.
func (m *removal) current(ctx context.Context, service registry.Ref, deadline time.Time) (*storedBackends, error) {
	if m.r.dry {
		return m.r.backends[service], nil
	}
	for {
		s, err := m.r.readBackends(ctx, service)
		ready := slices.ContainsFunc(s.local, func(in *pb.Instance) bool {
			return in.GetHealth() != pb.Health_HEALTH_CRITICAL && (m.documents[s.instanceRef(in)] || !isMarked(in, service.Name))
		})
		if err != nil || ready || !m.short[service] && !m.filled[service] {
			return s, err
		}
		if time.Now().After(deadline) {
			m.r.a.WarnRoute(service.Name, []string{"none of its backends has passed its check yet"})
			return s, nil
		}
		lifecycle.Sleep(ctx, pollResults)
	}
}

// DeleteBackends deletes the service and the instances that `apply` created for a route which has just been deleted.
func DeleteBackends(ctx context.Context, a *cli.App, c *cli.Client, route, message string) error {
	return (&applyRun{a: a, c: c, message: message}).deleteBackends(ctx, route)
}

// DeleteLeftBackends handles the failure to delete a route. One that was deleted in another region has left its instances
// in this one. Deleting them counts as success.
func DeleteLeftBackends(ctx context.Context, a *cli.App, c *cli.Client, route, message string, failure error) error {
	if !fault.Is(failure, fault.NotFound) {
		return failure
	}
	r := &applyRun{a: a, c: c, message: message}
	err := r.deleteBackends(ctx, route)
	if err != nil || !slices.ContainsFunc(r.results, func(x applyResult) bool { return x.Result == resultDeleted }) {
		return cmp.Or(err, failure)
	}
	return a.Print(&pb.DeleteRouteResponse{}, func(t *cli.Table) { t.Note("route %s is already deleted", route) })
}

func (r *applyRun) deleteBackends(ctx context.Context, route string) error {
	r.backends = map[registry.Ref]*storedBackends{}
	m, err := r.prepareRemoval(ctx, []registry.Ref{registry.RefTo(record.KindRoute, r.c.Tenant, r.c.Namespace, route)})
	if err != nil { // deleting a route requires no other permission
		r.a.WarnRoute(route, []string{"a service and instances that were created for it stay: " + errtext.Of(err)})
		return nil
	}
	return m.run(ctx)
}
