package transfer

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/store"
	"supercluster/test/testutil/testring"
)

var (
	secretDB      = registry.RefTo(record.KindSecret, "", "", "db")
	firstVersion  = ID{record.KindSecretValue, fmt.Sprintf("db\x00%016x", 1)}
	firstMaterial = ID{record.KindSecretValue, fmt.Sprintf("/engine/a/k\x00%016x", 1)}
)

func (s *site) addVersion(password string) {
	_, _, err := s.store.Secrets.Update(s.t.Context(), store.Change{Ref: secretDB, Edit: func(d *store.Draft) error {
		_, err := d.Add(&pb.SecretValue{Fields: map[string]string{"password": password}})
		return err
	}})
	s.must(err)
}

// newFurnishedSite returns a site with a key, two versions of a secret and a transit key.
func newFurnishedSite(t *testing.T) *site {
	s := newSite(t)
	s.put(ID{record.KindKV, "k"}, "v")
	s.addVersion("one")
	s.addVersion("two")
	material := &pb.SecretValue{BinaryFields: map[string][]byte{"key": make([]byte, 32)}}
	sealed, err := s.store.Secrets.Seal(t.Context(), s.open().tenantUID(), "default", firstMaterial.Name, material)
	s.must(err)
	s.Put(firstMaterial.Kind, firstMaterial.Name, sealed)
	s.put(tableID, transitTable("a"))
	s.put(ID{record.KindVaultEngine, "mount/a/key/cards"}, `{"id":"k","type":"aes256-gcm96","created":[1]}`)
	return s
}

// faultyRegion changes the write of one record.
type faultyRegion struct {
	Region
	id    ID
	spoil func(*record.TxnOp)
}

func (r faultyRegion) Propose(ctx context.Context, op record.Op) (record.Result, error) {
	for i := 0; op.Txn != nil && i < len(op.Txn.Then); i++ {
		if write := &op.Txn.Then[i]; idOf(write.Key) == r.id {
			r.spoil(write)
		}
	}
	return r.Region.Propose(ctx, op)
}

func TestProof_FailsUnlessTheDestinationServesEachRecord(t *testing.T) {
	lose := func(op *record.TxnOp) { op.Key.Name += " elsewhere" }
	damage := func(op *record.TxnOp) { op.Value = []byte("damaged") }
	for name, c := range map[string]struct {
		id    ID
		spoil func(*record.TxnOp)
		want  string
	}{
		"intact":           {},
		"lost key":         {ID{record.KindKV, "k"}, lose, `key "k": it is missing`},
		"changed key":      {ID{record.KindKV, "k"}, damage, `key "k": it differs`},
		"older version":    {firstVersion, damage, `a version of secret "db"`},
		"lost metadata":    {ID{record.KindSecret, "db"}, lose, `secret "db": it is missing`},
		"transit material": {firstMaterial, damage, "/engine/a/k"},
	} {
		t.Run(name, func(t *testing.T) {
			from, copied, merged := newFurnishedSite(t), newSite(t), newSite(t)
			copied.store.Region = faultyRegion{copied, c.id, c.spoil}
			merged.store.Region = faultyRegion{merged, c.id, c.spoil}
			copied.hold(1)
			pass := from.copyTo(copied)
			from.must(pass.Run(t.Context()))
			result, merging := from.mergeInto(merged, 1, true, nil)
			for _, err := range []error{pass.Prove(t.Context()), merging} {
				if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) || result.Unproved {
					t.Errorf("got %v and %+v, want %q", err, result, c.want)
				}
			}
		})
	}
}

// All records are equal in both stores, but a client could not use them.
func TestProof_ReadsAsAClient(t *testing.T) {
	for lacking, want := range map[ID]string{firstVersion: `secret "db"`, firstMaterial: "cards"} {
		from, to := newFurnishedSite(t), newSite(t)
		if all, err := from.store.Unreadable(t.Context()); err != nil || len(all) > 0 {
			t.Fatal(all, err)
		}
		from.Delete(lacking.Kind, lacking.Name)
		all, err := from.store.Unreadable(t.Context())
		if err != nil || len(all) != 1 || !strings.Contains(all[0], want) || !strings.Contains(all[0], "version 1") {
			t.Errorf("got %q and %v, want %s", all, err, want)
		}
		to.hold(1)
		pass := from.copyTo(to)
		from.must(pass.Run(t.Context()))
		testring.WantError(t, pass.Prove(t.Context()), fault.Corrupt, want)
	}
}

func TestProof_CoversWhatAnEarlierRunHasStored(t *testing.T) {
	from, to := newFurnishedSite(t), newSite(t)
	_, err := from.mergeInto(to, 1, true, nil)
	from.must(err)
	to.Put(firstVersion.Kind, firstVersion.Name, []byte("damaged"))
	_, err = from.mergeInto(to, 1, true, nil)
	testring.WantError(t, err, fault.Corrupt, `secret "db"`)
}

func TestCopy_ValuesFollowTheirMirror(t *testing.T) {
	group, home := newSite(t), newSite(t)
	for i := range 80 {
		group.put(ID{record.KindKV, fmt.Sprint(i)}, "v")
	}
	group.addVersion("one")
	home.hold(1)
	// The mirror has the metadata at a revision below that of the version in the group.
	group.addVersion("two")
	mirror := group.copyTo(home)
	mirror.Kinds = func(kind record.Kind) bool { return kind == record.KindSecret }
	home.must(mirror.Run(t.Context()))
	last := group.copyTo(home)
	home.must(last.Run(t.Context()))
	home.must(last.Prove(t.Context()))
	metadata := home.Records(record.KindSecret)[0]
	newer := func(r record.Record) bool { return r.CreateRevision > metadata.ModifyRevision }
	if slices.ContainsFunc(home.Records(record.KindSecretValue), newer) {
		t.Error("a node of release 0.5.0 could not read the secret")
	}
}
