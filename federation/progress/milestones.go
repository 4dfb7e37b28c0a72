package progress

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
)

// A healing region accepts some writes, with revisions that its incarnation has already used for
// lost ones. Their tokens have the ID of the healing in place of the incarnation. healingBit marks
// such an ID; incarnations have at most 32 bits.
const healingBit = 1 << 48

// These limits bound the milestones in a region's document.
const (
	maxHealings  = 16
	maxAdoptions = 256
)

const healingPrefix = "healing/"

func healingEvent(id uint64) string { return fmt.Sprintf("%s%x", healingPrefix, id) }

func adoptionEvent(step *pb.AdoptionStep) string { return fmt.Sprint("adoption/", step.GetTime()) }

func milestone(doc *pb.Region, event string) *pb.RegionMilestone {
	for _, m := range doc.GetMilestones() {
		if m.GetEvent() == event {
			return m
		}
	}
	return nil
}

// healingID includes the ID of the store's history, because two restores of one backup have the
// same fence.
func (t *Tracker) healingID(fencedAt int64) uint64 {
	history := ""
	if store, ok := t.here.Store.(interface{ HistoryID() string }); ok {
		history = store.HistoryID()
	}
	sum := sha256.Sum256(fmt.Append(nil, history, "/", fencedAt))
	return healingBit | binary.BigEndian.Uint64(sum[:])%healingBit
}

// TokenIncarnation returns the incarnation for the session token of a write that was just applied.
func (t *Tracker) TokenIncarnation() uint64 {
	if fencedAt, healing := t.peers.HealingSince(); healing {
		return t.healingID(fencedAt)
	}
	_, incarnation := t.peers.Self()
	return incarnation
}

// resolveHealing replaces a write that was made during a healing by the position at which the healing
// had ended. It returns true if the write belongs to this region's present history.
func (c *sessionCheck) resolveHealing() (current bool, err error) {
	if c.own() {
		if row, _, err := state.ReadFederation(c.rows); err != nil || c.t.healingID(row.FencedAt) == c.write.Incarnation {
			return true, err
		}
	}
	m := milestone(c.document(), healingEvent(c.write.Incarnation))
	switch {
	case m == nil && c.own():
		return false, c.lost(restored)
	case m == nil && c.removed:
		return false, c.lost("is no longer a peer")
	case m == nil:
		return false, c.stillHealing("accepted the write while it was fenced, and has not exported it yet")
	}
	if c.write.Incarnation = m.GetIncarnation(); !c.write.System {
		c.write.Revision = m.GetRevision()
	}
	return false, nil
}

// hasSteps reports whether adoptions may have led to a placement. It has no former home if this
// region has missed, or has lost in a restore, that the home left and came back.
func hasSteps(p record.Placement) bool { return p.From != 0 || p.State != 0 }

// adoptionSteps returns the adoptions that led to a placement of this region.
func adoptionSteps(r state.Reader, space *record.FederatedNamespace, prefix string) ([]*pb.AdoptionStep, error) {
	stored, err := storedAdoption(r, space, prefix)
	return stored.GetSteps(), err
}

// storedAdoption reads a placement of this region.
func storedAdoption(r state.Reader, space *record.FederatedNamespace, prefix string) (*pb.StoredAdoption, error) {
	return adoptionIn(r, record.ScopeRegion, fmt.Sprintf("%x/%s/%s", space.Tenant, space.Namespace, prefix))
}

// adoptionIn reads a placement of the region with an alias.
func adoptionIn(r state.Reader, alias uint32, name string) (*pb.StoredAdoption, error) {
	rec, _, err := state.Get(r, record.Key{Kind: record.KindPlacement, Scope: alias, Name: name}, 0)
	stored := &pb.StoredAdoption{}
	if err == nil {
		err = proto.Unmarshal(rec.Value, stored)
	}
	return stored, err
}

// PublishMilestones adds the healing that has ended and the adoptions that this region has followed
// to its document. Only the leader calls it, from one goroutine.
func (t *Tracker) PublishMilestones(ctx context.Context) error {
	var at record.Positions
	var row record.Federation
	var events []string
	err := t.here.Read(func(r state.Reader) (err error) {
		if at, err = state.PositionsOf(r); err != nil || at.System == t.published {
			return err
		}
		if row, _, err = state.ReadFederation(r); err == nil && row.Fence == record.FenceNone {
			events, err = t.endedEvents(r, &row)
		}
		return err
	})
	if err == nil && len(events) > 0 {
		_, err = t.peers.ChangeSelf(ctx, record.Writer{Actor: "federation"}, func(doc *pb.Region) error {
			for _, event := range events {
				if milestone(doc, event) == nil {
					doc.Milestones = slices.Insert(doc.Milestones, 0, &pb.RegionMilestone{Event: event, Incarnation: row.Incarnation, Revision: at.Data})
				}
			}
			healings := 0
			doc.Milestones = slices.DeleteFunc(doc.Milestones, func(m *pb.RegionMilestone) bool {
				if !strings.HasPrefix(m.GetEvent(), healingPrefix) {
					return !slices.Contains(events, m.GetEvent())
				}
				healings++
				return healings > maxHealings
			})
			return nil
		})
	}
	if err == nil {
		t.published = at.System
	}
	return err
}

func (t *Tracker) endedEvents(r state.Reader, row *record.Federation) (events []string, err error) {
	err = state.EachFederated(r, func(_, _ uint32, space *record.FederatedNamespace) error {
		for _, p := range space.Placements {
			if !hasSteps(p) {
				continue
			}
			steps, err := adoptionSteps(r, space, p.Prefix)
			if err != nil {
				return err
			}
			for _, step := range steps {
				if bytes.Equal(step.GetFrom(), t.here.Identity.RegionID[:]) && len(events) < maxAdoptions {
					events = append(events, adoptionEvent(step))
				}
			}
		}
		return nil
	})
	if row.FencedAt != 0 {
		events = append(events, healingEvent(t.healingID(row.FencedAt)))
	}
	return events, err
}
