package revocations

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

const notePrefix = "revoked-tokens/"

// In returns the unexpired tokens that a transaction deletes or revokes locally, and those that end with a deleted login
// method or role. It omits their descendants, which end with them after a restore too.
func In(p *rbac.Policy, txn *record.Txn, now time.Time) *List {
	l, owners := &List{}, map[string]bool{}
	for _, op := range txn.Then {
		if op.Type != record.TxnDelete {
			l.addLocal(op)
			continue
		}
		if t := p.TokenAt(op.Key); t != nil && !t.Expired(now) {
			l.Add(t.StoredToken)
		} else if strings.HasPrefix(op.Key.Name, rbac.RealmPrefix) {
			owners[op.Key.Name] = true
		}
	}
	if len(owners) == 0 {
		return l
	}
	for t := range p.Granted(rbac.RealmPrefix) {
		if owners[t.GetGrant().GetOwner()] && !t.Expired(now) {
			l.Add(t.StoredToken)
		}
	}
	return l
}

// addLocal adds the local revocation that a write stores, if any. Its fingerprint differs from that of the
// token, so that the token's home does not apply it.
func (l *List) addLocal(put record.TxnOp) {
	item, _ := rbac.ItemOf(put.Key)
	if m := new(pb.StoredSharingSetting); item.Type == rbac.ItemRevocation && proto.Unmarshal(put.Value, m) == nil {
		l.Add(&pb.StoredToken{Hash: []byte(item.Name), TenantId: item.Tenant, Expires: m.GetExpires()})
	}
}

// Note returns the operation that stores a list until the leader publishes it.
func (l *List) Note(now time.Time) record.TxnOp {
	setup := &pb.RegionSetup{}
	l.Store(setup, now)
	value, _ := proto.Marshal(setup) // it has no strings
	key := record.Key{Kind: record.KindSetting, Scope: record.ScopeRegion, Name: fmt.Sprintf("%s%.16x", notePrefix, sha256.Sum256(value))}
	return record.TxnOp{Type: record.TxnPut, Key: key, Value: value}
}

// MergeNotes adds the stored notes to the list, and returns their keys.
func (l *List) MergeNotes(rows state.Reader) (keys []record.Key, err error) {
	type note struct {
		revision uint64
		setup    *pb.RegionSetup
	}
	var notes []note
	all := record.Range{Kind: record.KindSetting, Scope: record.ScopeRegion, From: notePrefix, To: record.PrefixEnd(notePrefix)}
	err = state.EachRecord(rows, all, 0, func(r *record.Record) bool {
		keys = append(keys, r.Key)
		if setup := new(pb.RegionSetup); proto.Unmarshal(r.Value, setup) == nil {
			notes = append(notes, note{r.ModifyRevision, setup})
		}
		return true
	})
	slices.SortFunc(notes, func(a, b note) int { return cmp.Compare(a.revision, b.revision) })
	for _, n := range notes {
		l.Merge(n.setup)
	}
	return keys, err
}
