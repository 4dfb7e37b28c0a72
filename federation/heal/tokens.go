package heal

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/revocations"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

const (
	// confirmedSetting has the time of the last fence during which all peers have returned the revocations.
	confirmedSetting = rbac.SettingPrefix + "confirmed"
	// recoveredSetting has a recoveredList.
	recoveredSetting = rbac.SettingPrefix + "recovered"
)

// recoveredList has the revocations that the last healing received. It must not be changed.
type recoveredList struct {
	revocations.List
	// incompleteAt is the time of the fence, if the list has forgotten revocations that the old data lacks.
	incompleteAt int64
	revision     uint64
}

// keepRecovered stores the list for CheckToken. It keeps the region fenced while a stored token may be
// among those that the list has forgotten.
func (s *lostSetup) keepRecovered(ctx context.Context, list *revocations.List) error {
	own, _, err := s.f.peers.StoredSelf()
	if err != nil {
		return err
	}
	var old revocations.List
	var incompleteAt int64
	old.Merge(own.GetSetup())
	if forgotten := list.ForgottenSince(&old, s.f.here.Now()); forgotten > 0 {
		doubted, err := s.countDoubted(list)
		if err != nil {
			return err
		}
		if doubted > 0 {
			incompleteAt, s.incomplete = s.row.FencedAt, true
			s.blocked("", reviewLoss, "peers have forgotten %d revocations, so %d restored tokens are suspended; "+
				"repeat the revocations that `supercluster audit list` shows, and run `supercluster region unfence`", forgotten, doubted)
		}
	}
	value := fmt.Appendf(nil, "%d %s", incompleteAt, s.doc.GetSetup().GetRevokedTokens())
	return s.putOnce(ctx, record.TxnOp{Type: record.TxnPut, Key: rbac.SettingKey(recoveredSetting), Value: value})
}

func (s *lostSetup) countDoubted(list *revocations.List) (n int, err error) {
	err = s.f.here.Read(func(r state.Reader) error {
		return state.Load(r, []record.Kind{record.KindToken}, func(rec record.Record) error {
			t := &rbac.Token{StoredToken: &pb.StoredToken{}}
			if rbac.Holds(rec.Key) && proto.Unmarshal(rec.Value, t.StoredToken) == nil && !t.Expired(s.f.here.Now()) &&
				predates(t, &s.row) && list.MayHaveForgotten(t.StoredToken) {
				n++
			}
			return nil
		})
	})
	return n, err
}

func predates(t *rbac.Token, fence *record.Federation) bool {
	return t.GetCreated().AsTime().UnixNano() <= fence.FencedAt
}

// recoveredIn returns nil if no healing has received revocations.
func (f *Healer) recoveredIn(policy *rbac.Policy) *recoveredList {
	setting, found := policy.Setting(recoveredSetting)
	if !found {
		return nil
	}
	if cached := f.recovered.Load(); cached != nil && cached.revision == setting.Revision {
		return cached
	}
	list := &recoveredList{revision: setting.Revision}
	at, entries, _ := bytes.Cut(setting.Value, []byte(" "))
	list.incompleteAt, _ = strconv.ParseInt(string(at), 10, 64) // keepRecovered has formatted it
	list.Merge(&pb.RegionSetup{RevokedTokens: entries})
	f.recovered.Store(list)
	return list
}

// confirmTokens ends the wait of CheckToken once the control channel was compared with the copies of all peers.
// The first peer to respond may have missed a revocation. A region that has fenced itself waits only for the peers that
// respond, because no operator is at hand to end the wait.
func (h *healing) confirmTokens(ctx context.Context, s *survey, more bool) error {
	if more || len(s.sources) == 0 || fencedByRestore(&h.row) && len(h.found.Awaited)+len(h.Report.Unreachable) > 0 {
		return nil
	}
	value := strconv.AppendInt(nil, h.row.FencedAt, 10)
	return h.putOnce(ctx, record.TxnOp{Type: record.TxnPut, Key: rbac.SettingKey(confirmedSetting), Value: value})
}

// fencedByRestore is false for a fence that the region has set itself; see feed.Guard.
func fencedByRestore(row *record.Federation) bool {
	return row.Fence == record.FenceHealing && !row.FencedItself()
}

// CheckToken rejects a token from before a restore until all peers have returned the revocations, or an
// operator has ended the fence. It accepts all tokens in a region without peers.
func (f *Healer) CheckToken(policy *rbac.Policy, t *rbac.Token) error {
	if t.GetShared() != nil { // the setting of a local revocation is recovered only after the fence
		if list := f.recoveredIn(policy); list != nil && list.HasLocal(t.GetShared()) {
			return fault.New(fault.Unauthenticated, "the token is not valid in this region: it was revoked")
		}
	}
	select {
	case <-f.peers.Known():
		if _, healing := f.peers.HealingSince(); !healing {
			return nil
		}
	default:
	}
	return f.here.Read(func(r state.Reader) error {
		row, _, err := state.ReadFederation(r)
		if err != nil || row.Fence != record.FenceHealing || !predates(t, &row) {
			return err
		}
		if list := f.recoveredIn(policy); list != nil && list.incompleteAt == row.FencedAt && list.MayHaveForgotten(t.StoredToken) {
			return fault.New(fault.Unavailable, "the region was restored, and its peers may have forgotten a revocation of this token").
				WithHint("an administrator must review the tokens; see `supercluster federation status`")
		}
		if confirmed, _ := policy.Setting(confirmedSetting); string(confirmed.Value) == fmt.Sprint(row.FencedAt) {
			return nil
		}
		regions, err := state.Regions(r)
		isPeer := func(g record.Region) bool { return !g.Removed && g.ID != f.here.Identity.RegionID }
		if err != nil || !slices.ContainsFunc(regions, isPeer) {
			return err
		}
		return fault.New(fault.Unavailable, "the region was restored, and its peers have yet to confirm that this token was not revoked since").
			WithHint("wait for all peers; if one is lost, an administrator can review the tokens and run `supercluster region unfence`")
	})
}
