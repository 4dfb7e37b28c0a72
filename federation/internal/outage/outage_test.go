package outage

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestProblem_Home(t *testing.T) {
	fresh, old := durationpb.New(time.Second), durationpb.New(time.Minute)
	for name, c := range map[string]struct {
		change               func(*Peer)
		code, cause, command string
	}{
		"dead":          {func(*Peer) {}, "home-down", "does not respond", "region adopt eu"},
		"two regions":   {func(p *Peer) { p.Others, p.Island = 0, true }, "home-down", "does not respond", "region adopt eu --dry-run"},
		"island":        {func(p *Peer) { p.Island = true }, "home-down", "network of this region", "federation links"},
		"no majority":   {func(p *Peer) { p.CannotCommit, p.Heard = true, fresh }, "home-down", "cannot commit", "region adopt eu"},
		"silent feed":   {func(p *Peer) { p.Heard, p.Probed = fresh, fresh }, "home-down", "publishes nothing", "doctor --server PEER"},
		"empty":         {func(p *Peer) { p.Rejects, p.Probed = true, fresh }, "home-down", "restarted empty", "region peer invite"},
		"too old":       {func(p *Peer) { p.TooOld = true }, "home-down", "upgrade it", "federation links"},
		"healing":       {func(p *Peer) { p.Fenced, p.Heard = true, fresh }, "home-down", "is fenced", "federation status --server PEER"},
		"all links cut": {func(p *Peer) { p.Probed = fresh }, "home-down", "link is cut", "federation links"},
		"relayed":       {func(p *Peer) { p.Feed = fresh }, "link-down", "other regions relay", "federation links"},
		"back":          {change: func(p *Peer) { p.Feed, p.Heard = fresh, fresh }},
		"new":           {change: func(p *Peer) { p.Known = fresh }},
	} {
		p := Peer{RegionReach: &pb.RegionReach{Region: "eu", Frozen: true, Known: old}, Others: 1}
		c.change(&p)
		got := p.Problem(true, "")
		command := strings.TrimPrefix(got.GetCommand(), "supercluster ")
		if got.GetCode() != c.code || command != c.command || !strings.Contains(got.GetSummary(), c.cause) {
			t.Errorf("%s: got %v, want %q with %q and %q", name, got, c.code, c.cause, c.command)
		}
	}
}

func TestProblem_AdvisesNoRemovalOfAHealingPeer(t *testing.T) {
	for _, fenced := range []bool{false, true} {
		p := Peer{RegionReach: &pb.RegionReach{Region: "eu", Frozen: true, Fenced: fenced, Known: durationpb.New(time.Minute)}, Others: 1}
		if got := p.Problem(false, ""); got.GetCode() != "peer-down" || strings.Contains(got.GetSummary(), "peer remove") == fenced {
			t.Errorf("fenced %t: got %v", fenced, got)
		}
	}
}
