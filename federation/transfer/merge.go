package transfer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/api/vault/vaultengines"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/region/state"
	"supercluster/registry/rbac"
)

// A merge adds the data of a namespace to that of a live namespace in another region. Unlike a Copy, it neither replaces nor deletes
// a record. This file is the side that sends.

// A batch ends at one of these limits.
const (
	batchRecords = 256
	batchBytes   = 256 << 10
)

// Parcel is an Item in a form that JSON keeps intact.
type Parcel struct {
	Kind      record.Kind    `json:"kind"`
	Name      []byte         `json:"name"`
	Value     []byte         `json:"value,omitempty"`
	Secret    []byte         `json:"secret,omitempty"`
	Flags     uint64         `json:"flags,omitempty"`
	LockIndex uint64         `json:"lock_index,omitempty"`
	Lineage   record.Lineage `json:"lineage,omitzero"`
	// Size is that of the stored value.
	Size uint32 `json:"size,omitempty"`
}

func (p Parcel) id() ID { return ID{p.Kind, string(p.Name)} }

// Merge is one call of a merge. A call without Items compares the outlines, and must come first.
type Merge struct {
	From Outline `json:"from"`
	// Write is false for a check, whose items have no Secret, and the SHA-256 instead of the value of a key.
	Write bool     `json:"write,omitempty"`
	Items []Parcel `json:"items,omitempty"`
	// FirstJoins repeats Merged.Joins of the first call.
	FirstJoins string `json:"first_joins,omitempty"`
	// Run identifies an attempt to retire. With Withdraw, the call only asks for Space.Withdraw.
	Run      uint64 `json:"run,omitempty"`
	Withdraw bool   `json:"withdraw,omitempty"`
	// SkipLeft is the number of Merged.Left that earlier calls without Items have returned.
	SkipLeft int `json:"skip_left,omitempty"`
	// Answers repeats Merged.List. Has is true for each of Merged.Copies, because release 0.5.0 keeps a copy otherwise.
	Answers string `json:"answers,omitempty"`
	Has     []bool `json:"has,omitempty"`
}

// Offer is what a space sends in a merge.
type Offer struct {
	Outline Outline
	Counts  []Count
	// Rotating names the secrets whose rotation is paused when they arrive.
	Rotating []string
	// Orphans has the accessors of the tokens whose parents stay behind.
	Orphans []string

	space *Space
	// member is set if the receiver is the group of this region.
	member bool
	// entries is in the order of writing.
	entries []entry
}

type entry struct {
	ID
	rank    int
	created uint64
}

// Len returns the number of records.
func (o *Offer) Len() int { return len(o.entries) }

// Merges reports whether a merge takes a key, a secret or a record of Vault's engines. A secret that several regions have changes
// its home in another way.
func Merges(rec *record.Record) bool {
	if rec.Key.Kind == record.KindSecret {
		m := &pb.Secret{}
		return proto.Unmarshal(rec.Value, m) == nil && isRegional(m)
	}
	return rec.Key.Kind == record.KindKV || rec.Key.Kind == record.KindVaultEngine
}

func isRegional(m *pb.Secret) bool {
	return len(m.GetRegions()) == 0 && m.GetStatus().GetHomeId() == "" && m.GetStatus().GetSuccessor() == ""
}

var (
	tableID          = ID{record.KindVaultEngine, vaultengines.TableRecord}
	consulSettingsID = ID{record.KindSetting, consulRealm + "settings"}
)

// rankOf orders a merge so that no record is usable before what protects it, or is swept because what it depends on is missing.
func rankOf(id ID) int {
	return slices.Index([]bool{
		id.Kind == record.KindSecretValue,
		id.Kind == record.KindVaultEngine && strings.HasPrefix(id.Name, "mount/"),
		id == tableID,
		id == consulSettingsID || id == methodID(tokenMethod) ||
			id.Kind == record.KindSetting && strings.HasPrefix(id.Name, vaultRealm+"policy/"),
		id.Kind == record.KindSetting,
		id.Kind == record.KindSecret,
		id.Kind == record.KindToken,
		id.Kind == record.KindVaultEngine,
		id.Kind == record.KindKV,
		id.Kind == record.KindCertificate,
	}, true)
}

// Offer lists what a merge into another region takes. The view of the store must be current.
func (s *Space) Offer() (*Offer, error) { return s.offer(false) }

// OfferAsMember is Offer for the group of this region. That takes all data as it is, apart from the copies that follow their homes.
func (s *Space) OfferAsMember() (*Offer, error) { return s.offer(true) }

func (s *Space) offer(member bool) (*Offer, error) {
	o := &Offer{space: s, member: member}
	var err error
	if o.Outline, err = s.outline(true); err != nil {
		return nil, err
	}
	for rec, err := range s.records(All) {
		if err != nil {
			return nil, err
		}
		takes, err := o.takes(rec)
		if takes && err == nil {
			err = o.add(rec)
		}
		if err != nil {
			return nil, err
		}
	}
	o.Outline.Secrets = slices.ContainsFunc(o.entries, func(e entry) bool { return e.Kind == record.KindSecret })
	slices.SortFunc(o.entries, func(a, b entry) int { // a parent is older than its child
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.created, b.created), a.Compare(b.ID))
	})
	return o, nil
}

func (o *Offer) takes(rec *record.Record) (bool, error) {
	s := o.space
	switch kind := rec.Key.Kind; {
	case kind == record.KindSecretValue && isMaterial(rec.Key.Name):
		return true, nil
	case kind == record.KindSecretValue:
		secret, err := s.get(secretOf(rec.Key.Name))
		if secret == nil {
			return false, err
		}
		return o.takes(secret)
	case kind == record.KindToken:
		t := s.view.Policy().TokenAt(rec.Key)
		return t != nil && !s.hasEnded(t), nil
	case kind == record.KindSetting:
		return state.RoutedName(rec) != "", nil
	case o.member && (kind == record.KindSecret || kind == record.KindCertificate):
		return s.followed(rec) == "", nil
	}
	return Merges(rec), nil
}

// secretOf returns the secret to which the name of a version belongs.
func secretOf(version string) ID {
	name, _, _ := strings.Cut(version, "\x00")
	return ID{record.KindSecret, name}
}

// isMaterial reports whether the name of a secret's version is that of a transit key.
func isMaterial(name string) bool { return strings.HasPrefix(name, "/engine/") }

func (o *Offer) add(rec *record.Record) error {
	id, s := idOf(rec.Key), o.space
	o.entries = append(o.entries, entry{id, rankOf(id), rec.CreateRevision})
	if what := state.RoutedName(rec); what != "" {
		at := slices.IndexFunc(o.Counts, func(n Count) bool { return n.What == what })
		if at < 0 {
			at, o.Counts = len(o.Counts), append(o.Counts, Count{What: what})
		}
		o.Counts[at].Count++
	}
	if o.member {
		return nil
	}
	if t := s.view.Policy().TokenAt(rec.Key); id.Kind == record.KindToken && s.losesParent(t) {
		o.Orphans = append(o.Orphans, t.Accessor)
	}
	if m := (&pb.Secret{}); id.Kind == record.KindSecret && proto.Unmarshal(rec.Value, m) == nil {
		if m.GetStatus().GetRotation().GetPending() != "" {
			return fault.New(fault.Conflict, "a secret in %s/%s has an unfinished rotation", s.in.Tenant, s.in.Namespace).
				WithHint("repeat the command; if the rotation keeps failing, fix or remove it")
		}
		if cmp.Or(m.GetRotation(), m.GetStatus().GetPausedRotation()) != nil {
			o.Rotating = append(o.Rotating, id.Name)
		}
	}
	return nil
}

// hasEnded also covers an adopted ancestor that was revoked, and whose adoption this region has passed on since.
func (s *Space) hasEnded(t *rbac.Token) bool {
	all, now := s.view.Policy(), time.Now()
	ended := all.Ended(t, now)
	for ; t != nil && !ended; t = all.Parent(t) {
		if a := rbac.AncestryOf(t.GetGrant().GetParentRegion()); a.Origin != "" && !all.IsOrigin(a.Origin) {
			_, ended = all.SharedParent(s.tenant, a, t.GetGrant().GetParent(), now)
		}
	}
	return ended
}

// losesParent reports whether a token has a parent that does not move with it.
func (s *Space) losesParent(t *rbac.Token) bool {
	parent := s.view.Policy().Parent(t)
	return t.GetGrant().GetParent() != "" && (parent == nil || parent.IsRegional() || parent.GetGrant().GetNamespaceId() != s.namespace)
}

// batches returns the calls with the items, each of which has one rank.
func (o *Offer) batches(ctx context.Context, write bool) iter.Seq2[Merge, error] {
	return func(yield func(Merge, error) bool) {
		from := o.Outline
		from.Policies, from.Undefined = nil, nil
		for rest := o.entries; len(rest) > 0; {
			m, rank := Merge{From: from, Write: write}, rest[0].rank
			for size := 0; len(rest) > 0 && rest[0].rank == rank && len(m.Items) < batchRecords && size < batchBytes; rest = rest[1:] {
				p, err := o.pack(ctx, rest[0].ID, write)
				if err != nil {
					yield(Merge{}, err)
					return
				}
				m.Items, size = append(m.Items, p), size+len(p.Name)+len(p.Value)+len(p.Secret)
			}
			if !yield(m, nil) {
				return
			}
		}
	}
}

func (o *Offer) pack(ctx context.Context, id ID, write bool) (Parcel, error) {
	s := o.space
	rec, err := s.get(id)
	if err != nil {
		return Parcel{}, err
	}
	x, err := s.export(ctx, rec)
	if err != nil {
		return Parcel{}, err
	}
	if t := s.view.Policy().TokenAt(rec.Key); id.Kind == record.KindToken && !o.member && s.losesParent(t) {
		change(x, func(m *pb.StoredToken) {
			m.Grant.Parent, m.Grant.ParentRegion = "", ""
			for ; t != nil; t = s.view.Policy().Parent(t) {
				if end := t.GetExpires(); end != nil && (m.GetExpires() == nil || end.AsTime().Before(m.GetExpires().AsTime())) {
					m.Expires = end
				}
			}
		})
	}
	if !write {
		x.conceal()
	}
	return Parcel{x.Kind, []byte(x.Name), x.Value, x.Secret, x.Flags, x.LockIndex, x.Lineage, uint32(len(rec.Value))}, nil
}

// conceal gives an item the form that it has in a check. The record that a secret accompanies reveals a difference.
func (x *Item) conceal() {
	x.Secret = nil
	if x.Kind == record.KindKV {
		sum := sha256.Sum256(x.Value)
		x.Value = sum[:]
	}
	if x.Kind == record.KindSetting && strings.HasPrefix(x.Name, etcdSettings+"user/") {
		x.Value = editJSON(x.Value, func(user map[string]json.RawMessage) {
			delete(user, "hash")
			sum := sha256.Sum256(user["key"]) // it changes with the password
			user["key"], _ = json.Marshal(sum[:])
		})
	}
}
