package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/client"
	"supercluster/federation/failover"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/retry"
)

// regionsOf returns the region names in a list of servers, by address.
func regionsOf(list string) map[string]string {
	regions := map[string]string{}
	for entry := range strings.SplitSeq(list, ",") {
		region, address := failover.Split(strings.TrimSpace(entry))
		regions[address] = region
	}
	return regions
}

// named returns addresses with their region names. An address that is not in the target's list is a
// member of the region of its first server.
func (t target) named(addresses []string) (entries []string) {
	for i, address := range addresses {
		region, listed := t.regions[address]
		if !listed || i == 0 && region == "" {
			region = t.regions[t.servers[0]]
		}
		if region != "" {
			address = region + "=" + address
		}
		entries = append(entries, address)
	}
	return entries
}

// answering is the region that served the last federated call of a command.
type answering struct {
	// out is the standard error. It is not App.Err, which a watch discards unless the view changes.
	out io.Writer
	mu  sync.Mutex
	// region is empty for the command's own region.
	region string
}

// set implements client.Config.OnRegion.
func (r *answering) set(region string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch region {
	case r.region:
	case "":
		fmt.Fprintln(r.out, "returned to the region of the first server")
	default:
		fmt.Fprintln(r.out, lines("failed over: region %s answered", region))
	}
	r.region = region
}

func (r *answering) get() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.region
}

// printResync marks the point at which the events of a watch continue in another region, after revision.
func (a *App) printResync(revision uint64) error {
	if a.Flags.Output != OutputTable {
		return a.PrintLine(&structpb.Struct{Fields: map[string]*structpb.Value{"resync": structpb.NewBoolValue(true)}})
	}
	_, err := fmt.Fprintf(a.Out, "%d  resync\n", revision)
	return WriteError(err)
}

// watchState remembers the records of `config watch` or `service watch`, so that the watch can report
// what differs after a change of region.
type watchState struct {
	app     *App
	client  *Client
	request *pb.WatchRequest
	// known is nil unless the records have been listed.
	known map[watchedKey][sha256.Size]byte
}

type watchedKey struct {
	kind pb.Kind
	// region is empty for records that have one home, because that can move.
	name, region string
}

func watchedKeyOf(e *pb.Event) watchedKey {
	if e.GetKind() == pb.Kind_KIND_CONFIG || e.GetKind() == pb.Kind_KIND_SERVICE {
		return watchedKey{kind: e.GetKind(), name: e.GetName()}
	}
	return watchedKey{e.GetKind(), e.GetName(), e.GetMeta().GetRegion()}
}

// contentOf hashes the value of an event, without what differs between regions, or between lists and events.
func contentOf(e *pb.Event) [sha256.Size]byte {
	m := proto.CloneOf(&pb.Event{Value: e.GetValue()}).ProtoReflect()
	m.Range(func(_ protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		names := []protoreflect.Name{"meta", "source"}
		if e.GetInstance() != nil {
			names = append(names, "region", "health", "checks", "check_status")
		}
		for _, name := range names {
			if field := v.Message().Descriptor().Fields().ByName(name); field != nil {
				v.Message().Clear(field)
			}
		}
		return true
	})
	encoded, _ := proto.MarshalOptions{Deterministic: true}.Marshal(m.Interface()) // it has just been decoded
	return sha256.Sum256(encoded)
}

func (s *watchState) apply(events []*pb.Event) {
	for _, e := range events {
		if e.GetType() == pb.Event_TYPE_DELETE {
			delete(s.known, watchedKeyOf(e))
		} else if s.known != nil {
			s.known[watchedKeyOf(e)] = contentOf(e)
		}
	}
}

// begin lists the records at the start of a watch that can fail over. Only a federated region has an incarnation.
func (s *watchState) begin(ctx context.Context, region string) {
	if s.client.ServerCount == 1 || s.request.GetAllNamespaces() || s.request.GetFromIncarnation() == 0 {
		return
	}
	if all, err := s.list(ctx, region); err == nil { // otherwise, resync warns
		s.known = map[watchedKey][sha256.Size]byte{}
		s.apply(slices.DeleteFunc(all, func(e *pb.Event) bool { return e.GetMeta().GetModifyRevision() >= s.request.GetFromRevision() }))
	}
}

// resync passes the differences between the known records and those of a region to fn, which must apply them.
func (s *watchState) resync(ctx context.Context, region string, fn func(*pb.WatchResponse) error) error {
	all, err := s.list(ctx, region)
	if client.Temporary(err) && !fault.Is(err, fault.Deadline) {
		return err
	}
	if err != nil || s.known == nil {
		s.app.Remark("warning: the watch could not list its records in both regions, and may have missed changes; read the current state again")
	}
	w := &pb.WatchResponse{Revision: max(s.request.GetFromRevision(), 1) - 1, Incarnation: s.request.GetFromIncarnation()}
	if err == nil {
		if w.Events = s.differences(all); s.known == nil {
			s.known = map[watchedKey][sha256.Size]byte{}
		}
	}
	if err := s.app.printResync(w.GetRevision()); err != nil {
		return err
	}
	return fn(w)
}

func (s *watchState) differences(current []*pb.Event) (events []*pb.Event) {
	gone := maps.Clone(s.known)
	for _, e := range current {
		key := watchedKeyOf(e)
		if delete(gone, key); s.known[key] != contentOf(e) {
			e.Type, events = pb.Event_TYPE_PUT, append(events, e)
		}
	}
	for key := range gone {
		events = append(events, &pb.Event{Type: pb.Event_TYPE_DELETE, Kind: key.kind, Name: key.name, Meta: &pb.Meta{Region: key.region}})
	}
	for _, e := range events {
		e.Tenant, e.Namespace = cmp.Or(s.client.Tenant, "default"), cmp.Or(s.client.Namespace, "default")
	}
	slices.SortFunc(events, func(a, b *pb.Event) int {
		return cmp.Or(cmp.Compare(a.GetName(), b.GetName()), cmp.Compare(a.GetKind(), b.GetKind()), cmp.Compare(b.GetType(), a.GetType()))
	})
	return events
}

// list returns the watched records of a region, from a state that is not older than the start of the watch.
func (s *watchState) list(ctx context.Context, region string) ([]*pb.Event, error) {
	ctx, cancel := context.WithTimeout(ctx, s.app.Flags.Timeout)
	defer cancel()
	read := s.services
	if s.request.GetKind() == pb.Kind_KIND_CONFIG {
		read = s.configs
	}
	for backoff := (retry.Backoff{}); ; retry.Sleep(ctx, backoff.Next()) { // read fails once ctx has ended
		all, at, err := read(ctx, &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LOCAL})
		if s.client.answering.get() != region {
			return nil, fault.New(fault.Unavailable, "the answering region has changed again")
		}
		if err != nil || at.GetRevision()+1 >= s.request.GetFromRevision() {
			return all, err
		}
	}
}

func (s *watchState) configs(ctx context.Context, read *pb.ReadOptions) (all []*pb.Event, _ *pb.ReadHeader, _ error) {
	c := s.client
	request := &pb.ListConfigsRequest{Tenant: c.Tenant, Namespace: c.Namespace, Prefix: s.request.GetPrefix(), Read: read}
	configs, first, err := ListAll(ctx, c.Configs.ListConfigs, request, (*pb.ListConfigsResponse).GetConfigs)
	for _, v := range configs {
		all = append(all, &pb.Event{Kind: pb.Kind_KIND_CONFIG, Name: v.GetName(), Meta: v.GetMeta(), Source: v.GetSource(), Value: &pb.Event_Config{Config: v}})
	}
	return all, first.GetHeader(), err
}

func (s *watchState) services(ctx context.Context, read *pb.ReadOptions) (all []*pb.Event, _ *pb.ReadHeader, _ error) {
	c := s.client
	request := &pb.ListServicesRequest{Tenant: c.Tenant, Namespace: c.Namespace, Read: read}
	if name, _, _ := strings.Cut(s.request.GetPrefix(), "/"); name != "" {
		request.Names = []string{name}
	}
	services, first, err := ListAll(ctx, c.Registry.ListServices, request, (*pb.ListServicesResponse).GetServices)
	for _, service := range services {
		get := &pb.GetServiceRequest{Tenant: c.Tenant, Namespace: c.Namespace, Name: service.GetName(), Read: read}
		instances, r, err := ListAll(ctx, c.Registry.GetService, get, (*pb.GetServiceResponse).GetInstances)
		if err != nil && !fault.Is(err, fault.NotFound) {
			return nil, nil, err
		}
		all = append(all, serviceEvents(service.GetName(), r, instances)...)
	}
	return all, first.GetHeader(), err
}

// serviceEvents returns an event for each record of a service.
func serviceEvents(service string, r *pb.GetServiceResponse, instances []*pb.Instance) (all []*pb.Event) {
	add := func(kind pb.Kind, name string, meta *pb.Meta, source *pb.Source) *pb.Event {
		all = append(all, &pb.Event{Kind: kind, Name: name, Meta: meta, Source: source})
		return all[len(all)-1]
	}
	if v := r.GetService(); r.GetDefined() {
		add(pb.Kind_KIND_SERVICE, service, v.GetMeta(), v.GetSource()).Value = &pb.Event_Service{Service: v}
	}
	for _, v := range r.GetSummaries() {
		value := &pb.Event_Summary{Summary: &pb.CapacitySummary{Service: service, Zones: v.GetZones()}}
		add(pb.Kind_KIND_SUMMARY, service, &pb.Meta{Region: v.GetSource().GetRegion()}, v.GetSource()).Value = value
	}
	for _, v := range instances {
		name, owner := service+"/"+v.GetId(), &pb.Meta{Region: v.GetMeta().GetRegion()}
		add(pb.Kind_KIND_INSTANCE, name, v.GetMeta(), v.GetSource()).Value = &pb.Event_Instance{Instance: v}
		for _, check := range v.GetChecks() {
			add(pb.Kind_KIND_CHECK, name+"/"+check.GetId(), owner, v.GetSource()).Value = &pb.Event_Check{Check: check}
		}
		for _, status := range v.GetCheckStatus() {
			add(pb.Kind_KIND_CHECK_STATUS, name+"/"+status.GetCheckId(), owner, v.GetSource()).Value = &pb.Event_CheckStatus{CheckStatus: status}
		}
	}
	return all
}
