//go:build integration

package federation

import (
	"encoding/hex"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/adoption"
	"supercluster/region/record"
	"supercluster/region/state"
)

// copiesSecretOf stores the copy of a secret that names all regions. It never follows an adoption.
func (s *site) copiesSecretOf(home *site) {
	status := &pb.SecretStatus{HomeId: hex.EncodeToString(home.id[:]), Created: timestamppb.Now()}
	for _, o := range s.w.regions {
		status.HomeRegions = append(status.HomeRegions, hex.EncodeToString(o.id[:]))
	}
	value, err := proto.Marshal(&pb.Secret{Name: "db", Status: status})
	s.w.ends(err, "")
	key := config("db")
	key.Kind, key.Scope = record.KindSecret, record.KindSecret.Row().Scope
	s.put(key, string(value))
}

// mayAdoptSecrets reports whether a takeover tells its caller to adopt secrets.
func (s *site) mayAdoptSecrets(lost *site) bool {
	p, err := untilDone(30*time.Second, func(*pb.MoveProgress) (*pb.MoveProgress, error) {
		return s.fed().Adopter().TakeOver(s.w.t.Context(), adoption.RegionOrder{Region: lost.id, Principal: "ops"})
	})
	s.w.t.Logf("takeover by %s: %v", s.name, err)
	return err == nil && len(p.GetRemaining()) > 0
}

// restoresFrom restores a backup, and heals from the only peer that is left.
func (s *site) restoresFrom(backup *state.Memory, peer *site) {
	s.settles()
	s.startsFromBackup(backup)
	s.w.heal(s, peer)
	time.Sleep(15 * time.Second) // virtual
	s.acceptsLoss()
	s.w.converge(time.Minute, s, peer)
}

func TestVotes_OnSecretsSurviveRestores(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		a.copiesSecretOf(c)
		b.copiesSecretOf(c)
		winner, voter := a.store.pin(), b.store.pin()
		w.isolate(c, true)
		if !a.mayAdoptSecrets(c) {
			t.Fatal("the first candidate did not get the secret")
		}
		b.restoresFrom(voter, a)
		a.restoresFrom(winner, b)
		if b.mayAdoptSecrets(c) {
			t.Error("a second region got the secret")
		}
		if !a.mayAdoptSecrets(c) {
			t.Error("the winner cannot finish its takeover")
		}
	})
}

func TestVotes_OnAPlacementSurviveARestore(t *testing.T) {
	withMembers(t, func(w *world, a, b, c *site) {
		backup := c.store.pin()
		w.isolate(a, true)
		b.delays(time.Hour, func(op *record.Op) bool { return op.Advance != nil })
		b.takesOver(a, false, "delayed")
		w.operator = func(*ForwardedCall) bool { return false } // so that the voter does not simply vote again
		c.restoresFrom(backup, b)
		w.cut(b, c)
		time.Sleep(5 * time.Second) // virtual
		c.takesOver(a, false, "a takeover by region beta is in progress")
	})
}

// The home takes back a placement that it had released to the lost region, while another region adopts that region's secrets.
func TestVotes_ResumedMoveAndSecrets(t *testing.T) {
	for _, homeFirst := range []bool{false, true} {
		withMembers(t, func(w *world, a, b, c *site) {
			a.copiesSecretOf(b)
			c.copiesSecretOf(b)
			a.stallsMove(b, time.Hour)
			w.isolate(b, true)
			first, second := c, a
			if homeFirst {
				first, second = a, c
			}
			if won, too := first.mayAdoptSecrets(b), second.mayAdoptSecrets(b); !won || too {
				t.Errorf("%s got the secret: %t; then %s got it: %t", first.name, won, second.name, too)
			}
			w.wantWritable("app", "alpha")
		})
	}
}
