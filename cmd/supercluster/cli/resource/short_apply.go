package resource

import (
	"context"
	"fmt"
	"slices"

	"github.com/rogpeppe/go-internal/diff"

	"supercluster/api/document"
	"supercluster/api/document/docfile"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/access"
)

// claimBackends compares the records that the routes with `to` generate with those that are stored. It rejects a
// service that someone else has created, and returns the documents without the instances that someone else has.
func (r *applyRun) claimBackends(ctx context.Context, all []applied) ([]applied, error) {
	var found problems
	r.backends = map[registry.Ref]*storedBackends{}
	foreign, notes := map[registry.Ref]bool{}, map[registry.Ref][]string{}
	for i := range all {
		x := &all[i]
		if x.Origin == "" {
			continue
		}
		service, _ := x.Service()
		if x.Kind == record.KindService { // it precedes its instances
			stored, err := r.readBackends(ctx, service)
			if err != nil {
				return nil, addHint(err, x.Problem("the service must be read first")+"; nothing was written")
			}
			r.backends[service], stored.wanted = stored, x.Message.(*pb.Service)
			found.addIfAny(x, r.claimService(ctx, stored))
			continue
		}
		ref, wanted := x.Item().Ref, x.Message.(*pb.Instance)
		stored := r.backends[service].instance(wanted.GetId())
		if stored != nil && !isMarked(stored, service.Name) && !r.adopts(ctx, ref) {
			foreign[ref] = true
			notes[service] = append(notes[service], fmt.Sprintf("instance %s was registered by someone else, and stays as it is", ref.Name))
		} else if r.diff {
			x.diff = string(diff.Diff("instance "+x.Name, backendText(stored), "instance "+x.Name+" of "+x.File, backendText(wanted)))
		}
	}
	if len(found.texts) > 0 {
		return nil, addHint(fault.List(found.kind, found.texts), "nothing was written")
	}
	all = slices.DeleteFunc(all, func(x applied) bool { return x.Origin != "" && foreign[x.Item().Ref] })
	r.warnOfBackends(ctx, all, notes)
	return r.handOver(ctx, all), nil
}

func (p *problems) addIfAny(x *applied, err error) {
	if err != nil {
		p.add(x, err, false)
	}
}

// claimService fails if a service exists that was not created for the route.
func (r *applyRun) claimService(ctx context.Context, s *storedBackends) error {
	const hint = "rename the route, or replace `to` with `service: %s`"
	if s.definition != nil {
		if s.isMarked() || r.adopts(ctx, s.ref) {
			return nil
		}
		return fault.New(fault.Exists, "the service %q exists, and was not created for this route", s.ref.Name).WithHint(hint, s.ref.Name)
	}
	for _, in := range slices.Concat(s.local, s.remote) {
		if !isMarked(in, s.ref.Name) && !r.adopts(ctx, s.instanceRef(in)) {
			return fault.New(fault.Exists, "the service %q has the instance %q, which was not created for this route", s.ref.Name, in.GetId()).
				WithHint(hint, s.ref.Name)
		}
	}
	return nil
}

// adopts reports whether a record is one that the set wrote and would now prune, as when files change to the short form.
func (r *applyRun) adopts(ctx context.Context, ref registry.Ref) bool {
	if !r.prune {
		return false
	}
	state, err := r.set.get(ctx, memberOf(ref))
	if err != nil || !state.GetMember() || !state.GetConfirmed() || !state.GetOriginal() {
		return false
	}
	r.adopted = append(r.adopted, ref)
	return true
}

// backendText describes the fields of an instance that `to` and `check` decide.
func backendText(in *pb.Instance) []byte {
	if in == nil {
		return nil
	}
	shown := &pb.Instance{Service: in.GetService(), Id: in.GetId(), Address: in.GetAddress(), Port: in.GetPort(), Draining: in.GetDraining()}
	for _, c := range in.GetChecks() {
		if registry.Probes(c.GetType()) {
			shown.Checks = append(shown.Checks, &pb.Check{Type: c.GetType(), Path: c.GetPath(), Host: c.GetHost()})
		}
	}
	text, _ := document.Describe(record.KindInstance.Name(), shown) // it fails only for values that these fields cannot have
	return text
}

// warnOfBackends adds the notes about its service to each route with `to`, and warns if a takeover would lose its backends.
func (r *applyRun) warnOfBackends(ctx context.Context, all []applied, notes map[registry.Ref][]string) {
	if len(r.backends) == 0 {
		return
	}
	federated, wanted := map[registry.NamespaceKey]bool{}, map[registry.Ref][]string{}
	for _, x := range all {
		if x.Kind == record.KindPlacement {
			federated[x.Item().NamespaceKey] = true
		}
		if in, ok := x.Message.(*pb.Instance); ok && x.Origin != "" {
			service, _ := x.Service()
			wanted[service] = append(wanted[service], in.GetId())
		}
	}
	for i := range all {
		x := &all[i]
		service := docfile.ServiceOfRoute(x.Item().Ref)
		stored := r.backends[service]
		if x.Kind != record.KindRoute || stored == nil {
			continue
		}
		if _, known := federated[service.NamespaceKey]; !known {
			federated[service.NamespaceKey] = r.isFederated(ctx, service.NamespaceKey)
		}
		onlyHere := func(id string) bool {
			return !slices.ContainsFunc(stored.remote, func(in *pb.Instance) bool { return in.GetId() == id })
		}
		if x.onlyHere = slices.ContainsFunc(wanted[service], onlyHere); x.onlyHere && federated[service.NamespaceKey] {
			notes[service] = append(notes[service], registry.TakeoverWarning)
		}
		x.Warnings = slices.Concat(x.Warnings, notes[service])
		x.ownWarnings = x.Warnings
	}
}

// isFederated is false if the caller may not find out. The server's check tells any caller; see noteTakeover.
func (r *applyRun) isFederated(ctx context.Context, in registry.NamespaceKey) bool {
	ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
	defer cancel()
	if !r.c.May(ctx, access.VerbGet, record.KindPlacement.Name(), in.Tenant, in.Namespace, "") {
		return false
	}
	_, err := r.c.Resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: record.KindPlacement.Name(), Tenant: in.Tenant, Namespace: in.Namespace, Name: "/",
	})
	return err == nil
}
