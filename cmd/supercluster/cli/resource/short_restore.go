package resource

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/errtext"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/valid"
)

// Instances have no history. Before those of a route with `to` are deleted, they are therefore noted in the metadata of
// their service, whose history lets a rollback of the route register them again.

const (
	// notePrefix starts the metadata keys of a note. The region of the instances and the number of the part follow.
	notePrefix = "former-backends/"
	// notePart is the number of characters in a metadata value, each of which can have four bytes.
	notePart = 1024
)

// backendNote has what `to` and `check` state about the instances of a route.
type backendNote struct {
	Backends []notedBackend    `json:"backends"`
	Checks   []json.RawMessage `json:"checks,omitempty"`
}

type notedBackend struct {
	Address string `json:"address"`
	Port    uint32 `json:"port,omitempty"`
}

func noteKey(region string, part int) string { return fmt.Sprintf("%s%s/%d", notePrefix, region, part) }

// withNote returns a service with a note of the instances of a region, which all have the same checks.
func withNote(service *pb.Service, region string, instances []*pb.Instance) (*pb.Service, error) {
	var note backendNote
	for _, in := range instances {
		note.Backends = append(note.Backends, notedBackend{in.GetAddress(), in.GetPort()})
	}
	for _, c := range instances[0].GetChecks() {
		if c.GetType() != pb.CheckType_CHECK_TYPE_HTTP && c.GetType() != pb.CheckType_CHECK_TYPE_HTTPS {
			continue
		}
		// `check` sets no other field, and headers could be credentials.
		text, err := protojson.Marshal(&pb.Check{Type: c.GetType(), Path: c.GetPath(), Host: c.GetHost(), Tls: c.GetTls()})
		if err != nil {
			return nil, err
		}
		note.Checks = append(note.Checks, text)
	}
	text, err := json.Marshal(note)
	if err != nil {
		return nil, err
	}
	service, _ = withoutNote(service, region)
	for i, part := range slices.Collect(slices.Chunk([]rune(string(text)), notePart)) {
		service.Metadata[noteKey(region, i)] = string(part)
	}
	return service, valid.Metadata("metadata", service.GetMetadata())
}

// withoutNote returns a service as it can be written without the note of a region, and the text of that note.
func withoutNote(stored *pb.Service, region string) (*pb.Service, string) {
	service, text := proto.CloneOf(stored), ""
	service.Meta, service.Source = nil, nil
	for i := 0; service.GetMetadata()[noteKey(region, i)] != ""; i++ {
		text += service.GetMetadata()[noteKey(region, i)]
	}
	maps.DeleteFunc(service.Metadata, func(key, _ string) bool { return strings.HasPrefix(key, notePrefix+region+"/") })
	return service, text
}

// notedInstances returns the instances for which the text of a note stands.
func notedInstances(service registry.Ref, text string) (all []*pb.Instance, _ error) {
	var note backendNote
	if err := json.Unmarshal([]byte(text), &note); err != nil {
		return nil, err
	}
	checks := make([]*pb.Check, len(note.Checks))
	for i, c := range note.Checks {
		checks[i] = &pb.Check{}
		if err := protojson.Unmarshal(c, checks[i]); err != nil {
			return nil, err
		}
	}
	for _, b := range note.Backends {
		all = append(all, &pb.Instance{
			Tenant: service.Tenant, Namespace: service.Namespace, Service: service.Name, Address: b.Address, Port: b.Port, Checks: checks,
			Metadata: map[string]string{registry.RouteMark: service.Name},
		})
	}
	return all, nil
}

// noteBackends precedes the deletion of all instances that were created for a route. It updates the revision of the service.
func (m *removal) noteBackends(ctx context.Context, s *storedBackends) error {
	instances := slices.DeleteFunc(slices.Clone(s.local), func(in *pb.Instance) bool { return !isMarked(in, s.ref.Name) })
	if m.r.dry || m.short[s.ref] || m.filled[s.ref] || m.documents[s.ref] || m.isNeeded(s.ref) || !s.isMarked() || len(instances) == 0 {
		return nil
	}
	if _, earlier := withoutNote(s.definition, instances[0].GetRegion()); earlier != "" {
		return nil // an interrupted deletion has noted more instances than remain
	}
	service, err := withNote(s.definition, instances[0].GetRegion(), instances)
	if err == nil {
		err = m.r.putService(ctx, s, service)
	}
	if fault.Is(err, fault.Denied) || fault.Is(err, fault.Invalid) { // deleting requires no permission to write
		m.r.a.WarnRoute(s.ref.Name, []string{"a rollback will not restore its backends: " + errtext.Of(err)})
		return nil
	}
	return err
}

// putService replaces a service unless it has changed since it was read.
func (r *applyRun) putService(ctx context.Context, s *storedBackends, service *pb.Service) (err error) {
	ctx, cancel := context.WithTimeout(ctx, r.a.Flags.Timeout)
	defer cancel()
	req := &pb.PutResourceRequest{
		Resource: registry.ResourceOf(record.KindService, service), ExpectRevision: s.revision, CreateOnly: s.definition == nil,
	}
	if req.Options, err = r.c.PartOptions(ctx, r.message, req); err != nil {
		return err
	}
	resp, err := r.c.Resources.PutResource(ctx, req)
	if err == nil {
		_, _, _, s.revision = Unwrap(resp.GetResource())
	}
	return err
}

// restoreBackends precedes the rollback of a route. If that version had `to`, it brings back the service and the instances
// that were deleted since. It leaves a rollback that cannot succeed to the server, which explains why.
func (r *applyRun) restoreBackends(ctx context.Context, req *pb.RollbackResourceRequest) error {
	ref := registry.RefTo(record.KindService, req.GetTenant(), req.GetNamespace(), req.GetName())
	last, region, err := r.formerService(ctx, req)
	if last == nil {
		return err
	}
	stored, err := r.readBackends(ctx, ref)
	if err != nil {
		return err
	}
	service, note := withoutNote(last, region)
	if note == "" {
		return nil
	}
	instances, err := notedInstances(ref, note)
	if err != nil {
		return fault.Wrap(fault.Invalid, err, "the former backends in the metadata of service %s are damaged", ref.Name).
			WithHint("run `supercluster apply -f FILE` with a document of the route that has `to`")
	}
	for _, in := range instances {
		name := registry.ItemOf(record.KindInstance, in).Name
		if slices.ContainsFunc(stored.local, func(other *pb.Instance) bool { return stored.instanceRef(other).Name == name }) {
			continue
		}
		register := &pb.RegisterInstanceRequest{Instance: in}
		if register.Options, err = r.c.PartOptions(ctx, r.message, register); err != nil {
			return err
		}
		if _, err := r.c.Registry.RegisterInstance(ctx, register); err != nil {
			return err
		}
		r.a.Say("instance %s restored", name)
	}
	// The service comes last, so that the note outlasts an interruption.
	if err := r.putService(ctx, stored, service); err != nil {
		return err
	}
	r.a.Say("service %s restored", ref.Name)
	return nil
}

// formerService returns the last version of the service that was created for a route, or nil if a rollback does not need it.
// It also returns the name of this region.
func (r *applyRun) formerService(ctx context.Context, req *pb.RollbackResourceRequest) (*pb.Service, string, error) {
	routes, _, err := resourceHistory(ctx, r.c, record.KindRoute.Name(), req.GetName(), 0)
	revisionOf := func(v *pb.ResourceVersion) uint64 {
		_, _, _, revision := Unwrap(v.GetResource())
		return revision
	}
	at := slices.IndexFunc(routes, func(v *pb.ResourceVersion) bool { return !v.GetDeleted() && revisionOf(v) == req.GetToRevision() })
	if at < 0 || routes[at].GetResource().GetRoute().GetService() != req.GetName() {
		return nil, "", unlessHidden(err)
	}
	if expected := req.GetExpectRevision(); expected != 0 && (routes[0].GetDeleted() || revisionOf(routes[0]) != expected) {
		return nil, "", nil
	}
	services, h, err := resourceHistory(ctx, r.c, record.KindService.Name(), req.GetName(), 2)
	at = slices.IndexFunc(services, func(v *pb.ResourceVersion) bool { return !v.GetDeleted() })
	if at < 0 || !isMarked(services[at].GetResource().GetService(), req.GetName()) {
		return nil, "", unlessHidden(err)
	}
	return services[at].GetResource().GetService(), h.GetRegion(), nil
}

func unlessHidden(err error) error {
	if fault.Is(err, fault.Denied) {
		return nil
	}
	return unlessNotFound(err)
}
