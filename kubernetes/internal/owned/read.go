package owned

import (
	"cmp"
	"context"
	"regexp"
	"strings"
	"time"

	"google.golang.org/grpc"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
)

// maxMarkAge is half of the versions that the region keeps. The region adds versions of its own to a certificate.
const maxMarkAge = record.ConfigVersions / 2

// entry is what is known about a name.
type entry struct {
	// revision is the record's revision in its home, or 0 if there is no record.
	revision uint64
	created  uint64
	home     string
	// stored is the record if it belongs to the owner, and otherwise nil.
	stored *pb.Resource
	// owner and secrets are from the newest mark, which markAge versions have followed.
	owner, secrets string
	markAge        int
	// uncertain is set if the owner could not be determined.
	uncertain bool
	// matches is a document that is known to be equal to stored.
	matches *pb.Resource
	// rolling is set if the owner has started a rollout that a write must end.
	rolling bool
	// fromHomeAt is when another region last confirmed the entry. The local copy may be older for a while.
	fromHomeAt time.Time

	warnings []string
	checked  bool
}

func (e *entry) isOurs() bool { return e != nil && e.stored != nil }

func (e *entry) exists() bool { return e != nil && e.revision != 0 }

var markPattern = regexp.MustCompile(`\[owner ([^\] ]+)(?: ([^\] ]+))?\]$`)

func (s *Set) options(secrets string) *pb.WriteOptions {
	return &pb.WriteOptions{Message: "[owner " + strings.TrimSpace(s.config.Owner+" "+secrets) + "]"}
}

func markOf(version *pb.Resource) (owner, secrets string) {
	if m := markPattern.FindStringSubmatch(version.GetMessage()); m != nil {
		return m[1], m[2]
	}
	return "", ""
}

func latest() *pb.ReadOptions {
	return &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE}
}

func hasHome(kind record.Kind) bool { return kind.Row().Scope == record.ScopePlaced }

func atHome(kind record.Kind) *pb.ReadOptions {
	if hasHome(kind) {
		return &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_HOME}
	}
	return latest()
}

// Namespaces lists the namespaces of a tenant, which are those in which an owner may have records.
func Namespaces(ctx context.Context, conn grpc.ClientConnInterface, tenant string) ([]string, error) {
	all, err := list(ctx, pb.NewResourceServiceClient(conn), record.KindNamespace, tenant, "")
	var names []string
	for _, r := range all {
		names = append(names, r.GetNamespace().GetName())
	}
	return names, err
}

// list returns all records of a kind, or none.
func list(ctx context.Context, api pb.ResourceServiceClient, kind record.Kind, tenant, namespace string) (all []*pb.Resource, err error) {
	for token := ""; ; {
		page, err := api.ListResources(ctx, &pb.ListResourcesRequest{Kind: kind.Name(), Tenant: tenant, Namespace: namespace, PageToken: token, Read: latest()})
		if err != nil {
			return nil, err
		}
		if all, token = append(all, page.GetResources()...), page.GetNextPageToken(); token == "" {
			return all, nil
		}
	}
}

// refresh replaces the entries with this region's records. It does not depend on other regions.
func (s *Set) refresh(ctx context.Context) error {
	now, next := s.config.Now(), map[key]*entry{}
	namespace, err := s.resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: record.KindNamespace.Name(), Tenant: s.config.Tenant, Name: s.config.Namespace, Read: latest(),
	})
	if s.hasNamespace = err == nil; err != nil {
		if fault.Is(err, fault.NotFound) {
			s.entries, s.readAt = next, now
		}
		return ignore(fault.NotFound, err)
	}
	for _, kind := range s.config.Kinds {
		all, err := list(ctx, s.resources, kind, s.config.Tenant, s.config.Namespace)
		if err != nil {
			return err
		}
		for _, r := range all {
			ref, _ := registry.ResourceRef(r) // it has the kind that was requested
			k, meta := key{kind, ref.Name}, registry.ResourceRecord(r).GetMeta()
			first := meta.GetVersion() == 1 && meta.GetRegion() == namespace.GetHeader().GetRegion()
			if next[k], err = s.identify(ctx, k, r, first, latest()); err != nil {
				return err
			}
		}
	}
	for k, old := range s.entries {
		switch {
		case now.Sub(old.fromHomeAt) < Interval:
			next[k] = old
		case old.rolling && next[k] == nil:
			next[k] = &entry{rolling: true}
		}
	}
	for _, e := range next {
		e.checked = false
	}
	s.entries, s.readAt = next, now
	return nil
}

// identify finds out whose record a version is. first says that the record has no earlier version.
func (s *Set) identify(ctx context.Context, k key, r *pb.Resource, first bool, read *pb.ReadOptions) (*entry, error) {
	at, old := registry.ResourceRecord(r), s.entries[k]
	e := &entry{
		revision: cmp.Or(at.GetSource().GetRevision(), at.GetMeta().GetModifyRevision()),
		created:  at.GetMeta().GetCreateRevision(), home: at.GetMeta().GetRegion(),
	}
	known := old.exists() && !old.uncertain
	if known && old.revision == e.revision && old.home == e.home {
		same := *old
		return &same, nil
	}
	e.owner, e.secrets = markOf(r)
	switch {
	case r.GetCertificate().GetOrigin() != "": // a copy from another region
		e.owner = ""
	case e.owner != "" || first:
	case known && !old.isOurs() && old.created == e.created:
		e.owner = old.owner
	default:
		if err := s.findMark(ctx, k, e, read); err != nil {
			return nil, err
		}
	}
	if e.owner == "" && registry.WantsRollout(r) {
		// A manual promotion stores the policy with the operator's message. The next write restores the mark.
		ctx, cancel := context.WithTimeout(ctx, homeTimeout)
		defer cancel()
		rollout, err := s.lastRollout(ctx, k)
		e.owner, _ = markOf(rollout.GetCandidate())
		e.uncertain, e.markAge = err != nil, maxMarkAge
	}
	if e.owner == s.config.Owner {
		e.stored, e.rolling = r, old != nil && old.rolling
	}
	return e, nil
}

// findMark looks for the newest mark since the record was created.
func (s *Set) findMark(ctx context.Context, k key, e *entry, read *pb.ReadOptions) error {
	for token := ""; ; {
		page, err := s.resources.ListResourceHistory(ctx, &pb.ListResourceHistoryRequest{
			Kind: k.kind.Name(), Tenant: s.config.Tenant, Namespace: s.config.Namespace, Name: k.name,
			Read: read, PageSize: record.ConfigVersions, PageToken: token,
		})
		if err != nil {
			return ignore(fault.NotFound, err)
		}
		for _, v := range page.GetVersions() {
			if v.GetDeleted() {
				return nil
			}
			if v.Candidate != nil {
				continue
			}
			if e.owner, e.secrets = markOf(v.GetResource()); e.owner != "" {
				return nil
			}
			e.markAge++
		}
		if token = page.GetNextPageToken(); token == "" {
			return nil
		}
	}
}

// fetch reads the entry of a name from its home.
func (s *Set) fetch(ctx context.Context, k key) (*entry, error) {
	response, err := s.resources.GetResource(ctx, &pb.GetResourceRequest{
		Kind: k.kind.Name(), Tenant: s.config.Tenant, Namespace: s.config.Namespace, Name: k.name, Read: atHome(k.kind),
	})
	if err != nil {
		return &entry{}, ignore(fault.NotFound, err)
	}
	return s.identify(ctx, k, response.GetResource(), false, atHome(k.kind))
}

// unfinishedRollout is like lastRollout, but returns nil for one that was promoted.
func (s *Set) unfinishedRollout(ctx context.Context, k key) (*pb.RolloutStatus, error) {
	r, err := s.lastRollout(ctx, k)
	if r.GetState() == pb.RolloutState_ROLLOUT_STATE_PROMOTED {
		return nil, nil
	}
	return r, err
}

// lastRollout returns the rollout of a policy, or nil if it has none.
func (s *Set) lastRollout(ctx context.Context, k key) (*pb.RolloutStatus, error) {
	response, err := s.rollouts.ListRollouts(ctx, &pb.ListRolloutsRequest{
		Kind: k.kind.Name(), Tenant: s.config.Tenant, Namespace: s.config.Namespace, Name: k.name, Read: atHome(k.kind),
	})
	if all := response.GetRollouts(); len(all) > 0 {
		return all[0], nil
	}
	return nil, ignore(fault.NotFound, ignore(fault.Invalid, err)) // some kinds have no rollouts
}

// readWarnings asks for the warnings about the documents that were written or read since the last call.
func (p *pass) readWarnings(ctx context.Context) {
	byHome := map[string][]*item{}
	for _, x := range p.items {
		if e := p.entries[x.key]; x.State == Written && !e.checked {
			byHome[e.home] = append(byHome[e.home], x)
		}
	}
	for _, items := range byHome {
		response, _ := p.check(ctx, items) // after a failure, the earlier warnings remain until the next refresh
		for i, x := range items {
			e := p.entries[x.key]
			if e.checked = true; response != nil {
				e.warnings = response.GetResults()[i].GetWarnings()
			}
		}
	}
}
