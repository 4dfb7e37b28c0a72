package transfer

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/secrets/keyring"
	"supercluster/secrets/store"
	"supercluster/test/testutil/testring"
)

// site is a store with its own keys.
type site struct {
	*testring.Region
	t     *testing.T
	store Store
}

func (site) HistoryID() string { return "first" }

func newSite(t *testing.T) *site {
	s := &site{Region: testring.NewRegion(t), t: t}
	ring := s.Start("n1", keyring.Keys{Key: testring.NewKey()})
	s.store = Store{Region: s, View: s.View, Secrets: store.New(s.Region, s.Views(), ring), Envelope: ring.Envelope()}
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *site) open() *Space {
	space, err := s.store.Open(registry.NamespaceOf("", ""))
	s.must(err)
	s.t.Cleanup(space.Close)
	return space
}

func (s *site) hold(epoch uint64) {
	s.Do(record.Op{Type: record.OpHold, Hold: &record.Hold{Tenant: 1, Namespace: 1, Epoch: epoch}})
}

func (s *site) put(id ID, text string) {
	value := []byte(text)
	if id.Kind == record.KindSecretValue {
		var err error
		secret := &pb.SecretValue{Fields: map[string]string{"v": text}}
		value, err = s.store.Secrets.Seal(s.t.Context(), s.open().tenantUID(), "default", id.Name, secret)
		s.must(err)
	}
	s.Put(id.Kind, id.Name, value)
}

// contents returns the keys and the decrypted secrets, and their lineages.
func (s *site) contents() (texts map[ID]string, lineages map[ID]record.Lineage) {
	texts, lineages = map[ID]string{}, map[ID]record.Lineage{}
	for _, rec := range s.Records(record.KindKV, record.KindSecretValue) {
		id := idOf(rec.Key)
		texts[id], lineages[id] = string(rec.Value), record.Lineage{CreateRevision: rec.CreateRevision, Version: rec.Version}
		if id.Kind == record.KindSecretValue {
			secret, err := s.store.Secrets.Unseal(s.t.Context(), s.open().tenantUID(), "default", id.Name, rec.Value)
			s.must(err)
			if texts[id] = secret.GetFields()["v"]; bytes.Contains(rec.Value, []byte(texts[id])) {
				s.t.Fatalf("%s is not encrypted", id.Name)
			}
		}
	}
	return texts, lineages
}

func (s *site) copyTo(to *site) *Copy { return &Copy{From: s.open(), To: to.open(), Kinds: All} }

func TestProperty_CopyFollowsItsSource(t *testing.T) {
	for seed := range uint64(3) {
		random, from, to, want := rand.New(rand.NewPCG(seed, 0)), newSite(t), newSite(t), map[ID]string{}
		for pass := range uint64(3) {
			for range random.IntN(2 * pageRecords) {
				id := ID{[]record.Kind{record.KindKV, record.KindSecretValue}[random.IntN(2)], fmt.Sprint("name", random.IntN(2*pageRecords))}
				delete(want, id)
				if random.IntN(4) == 0 {
					from.Delete(id.Kind, id.Name)
					continue
				}
				want[id] = fmt.Sprint("value ", random.Uint64())
				from.put(id, want[id])
			}
			to.hold(pass + 1)
			to.must(from.copyTo(to).Run(t.Context()))
			got, lineages := to.contents()
			if _, original := from.contents(); !maps.Equal(got, want) || !maps.Equal(lineages, original) {
				t.Fatalf("seed %d, pass %d: got %v with %v, want %v with %v", seed, pass, got, lineages, want, original)
			}
			commits := len(to.Commits())
			to.must(from.copyTo(to).Run(t.Context()))
			if len(to.Commits()) != commits {
				t.Fatalf("seed %d: a repeated pass has written something", seed)
			}
		}
	}
}

func TestCopy_StopsWhenAnotherPassHasBegun(t *testing.T) {
	from, to := newSite(t), newSite(t)
	from.put(ID{record.KindKV, "k"}, "v")
	to.hold(1)
	late := from.copyTo(to)
	to.hold(2)
	if err := late.Run(t.Context()); err == nil || len(to.Records(record.KindKV)) != 0 {
		t.Errorf("the earlier pass has ended with %v, and written %v", err, to.Records(record.KindKV))
	}
}

func TestCopy_NamesADamagedSecret(t *testing.T) {
	from, to := newSite(t), newSite(t)
	from.put(ID{record.KindSecretValue, "good"}, "value")
	from.Put(record.KindSecretValue, "damaged", []byte("not a ciphertext"))
	to.hold(1)
	testring.WantError(t, from.copyTo(to).Run(t.Context()), fault.Corrupt, `secret "damaged"`)
}
