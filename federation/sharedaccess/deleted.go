package sharedaccess

import (
	"context"
	"fmt"
	"strings"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/revocations"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

// deletionOf returns the entry that stands for an adopted binding in a list of revocations.
func deletionOf(a *rbac.Adoption, binding rbac.Item) *pb.StoredToken {
	return &pb.StoredToken{Hash: fmt.Appendf(nil, "binding/%s/%d", binding.Name, a.GetTime()), TenantId: binding.Tenant}
}

// noteDeletions tells the new home which of the adopted bindings an operator has deleted in their origin.
func (s *Sender) noteDeletions(ctx context.Context, b *batch) error {
	a := b.adoption
	h, err := s.holdingsOf(ctx, a.Home())
	if err != nil {
		return err
	}
	row, err := s.federation()
	if err != nil {
		return err
	}
	var deleted revocations.List
	for _, adopted := range h.bundles {
		for _, r := range adopted.records {
			name, labeled := strings.CutSuffix(r.Item.Name, "@"+a.Item.Name)
			if !labeled || r.Item.Tenant != a.Item.Tenant || r.Item.Type != rbac.ItemBinding {
				continue
			}
			by, exists, err := lastWriter(s.cfg.Region, rbac.Item{Tenant: r.Item.Tenant, Type: rbac.ItemBinding, Name: name})
			if err != nil {
				return err
			}
			if !exists && by.Actor != actor && by.Time > row.FencedAt { // a deletion from before a restore may have been undone
				deleted.Add(deletionOf(a, r.Item))
			}
		}
	}
	if deleted.Len() > 0 {
		b.txn.Then = append(b.txn.Then, deleted.Note(time.Now()))
	}
	return b.flush(ctx)
}

// deletedInOrigin reports whether an adopted binding is in a list, and has not been written since its adoption.
func (b *batch) deletedInOrigin(list *revocations.List, binding rbac.Item) (bool, error) {
	if !list.Has(deletionOf(b.adoption, binding)) {
		return false, nil
	}
	by, _, err := lastWriter(b.region, binding)
	return by.Time == b.adoption.GetTime(), err
}

// lastWriter returns who last wrote or deleted an item, or zero if that is unknown.
func lastWriter(region Region, item rbac.Item) (by record.Writer, exists bool, err error) {
	rows, release, err := region.Pin()
	if err != nil {
		return by, false, err
	}
	defer release()
	versions, err := state.History(rows, item.Key(), 1)
	if err != nil || len(versions) == 0 {
		return by, false, err
	}
	_, exists, err = state.Get(rows, item.Key(), 0)
	return versions[0].Attributes.Writer, exists, err
}
