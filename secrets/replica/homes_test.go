package replica

import (
	"encoding/hex"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/secretspec"
)

func testID(letter string) string { return hex.EncodeToString([]byte(letter)) }

// testHomes parses periods such as "a1 b5": a region and the time since which it is the home.
func testHomes(text string) (h homes) {
	for p := range strings.FieldsSeq(text) {
		h = append(h, &pb.SecretHome{RegionId: testID(p[:1]), Since: &timestamppb.Timestamp{Nanos: int32(p[1])}})
	}
	return h
}

func TestAccepts(t *testing.T) {
	for name, c := range map[string]struct {
		held, successor, claimed, followed string
		want                               bool
	}{
		"a bare claim":                  {"a1", "", "a1 b5", "", false},
		"a followed takeover":           {"a1", "", "a1 b5", "ab4", true},
		"a takeover by another region":  {"a1", "", "a1 b5", "ac4", false},
		"a takeover of another region":  {"a1", "", "a1 b5", "cb4", false},
		"a takeover before the secret":  {"a5", "", "a5 b6", "ab4", false},
		"a region that was not named":   {"a1", "", "a1 d5", "ad4", false},
		"another secret of the name":    {"a1", "b", "a2 b5", "ab4", false},
		"a handover":                    {"a1", "b", "a1 b5", "", true},
		"a handover to another region":  {"a1", "c", "a1 b5", "", false},
		"two takeovers":                 {"a1", "", "a1 b5 c7", "ab4 bc6", true},
		"an invented second step":       {"a1", "b", "a1 b5 c7", "ab4", false},
		"a backdated second step":       {"a4", "b", "a4 b1 c7", "bc2", false},
		"a former home":                 {"a1 b5 c7", "", "a1 b5", "ab4 bc6", false},
		"competing takeovers":           {"a1 c5", "", "a1 b5", "ab4 ac4", false},
		"a takeover that has given way": {"a1 c5", "", "a1 b5", "ab4", true},
	} {
		var followed takeovers
		for step := range strings.FieldsSeq(c.followed) {
			followed = append(followed, &pb.AdoptionStep{From: []byte(step[:1]), Home: []byte(step[1:2]), Time: int64(step[2])})
		}
		held := holding{testHomes(c.held), []string{testID("b"), testID("c")}, testID(c.successor)}
		if got := held.accepts(testHomes(c.claimed), followed); got != c.want {
			t.Errorf("%s: accepted is %t", name, got)
		}
	}
}

func TestSupersededName(t *testing.T) {
	long, p := strings.Repeat("é", 255), testHomes("a1")[0]
	a, b := supersededName("x"+long+"a", p), supersededName("x"+long+"b", p)
	if err := secretspec.Name("name", a); err != nil || a == b {
		t.Errorf("got %q and %q: %v", a, b, err)
	}
}

func TestPermitted(t *testing.T) {
	peer, between := [16]byte{1}, [16]byte{2}
	r := &Runner{cfg: Config{Operator: func(region [16]byte, principal string, tenant uint32) bool {
		return region == peer && principal == "ops" && tenant == 7
	}}}
	steps := takeovers{{Home: peer[:], Principal: "guest"}, {Home: between[:], Principal: "lost"}, {Home: peer[:], Principal: "ops"}}
	got := r.permitted(steps, []*offer{{origin: origin{home: peer}}}, 7)
	if len(got) != 2 || got[0].GetPrincipal() != "lost" || got[1].GetPrincipal() != "ops" {
		t.Errorf("got %v", got)
	}
}

func TestVoted(t *testing.T) {
	r := &Runner{cfg: Config{Operator: func(_ [16]byte, principal string, _ uint32) bool { return principal == "ops" }}}
	for by, want := range map[string]bool{"ops": true, "guest": false, "": false} {
		claimed := testHomes("a5 b1") // the clock of the new home is behind
		claimed[1].AdoptedBy = by
		held := holding{homes: claimed[:1], regions: []string{testID("b")}}
		if got := held.accepts(claimed, r.withVoted(nil, []*offer{{homes: claimed}}, 7)); got != want {
			t.Errorf("a takeover by %q: accepted is %v", by, got)
		}
	}
	claimed := testHomes("a1 b2 c5")
	claimed[1].AdoptedBy = "ops"
	followed := r.withVoted(takeovers{{From: []byte("b"), Home: []byte("c"), Time: '4'}}, []*offer{{homes: claimed}}, 7)
	if !(holding{homes: claimed[:1], regions: []string{testID("b")}}).accepts(claimed, followed) {
		t.Error("the takeover of a placement hides an earlier vote")
	}
}

func TestNamedRegions_AdoptedByAnEarlierRelease(t *testing.T) {
	if got := namedRegions(&pb.Secret{Status: &pb.SecretStatus{HomeRegions: []string{testID("b")}}}); len(got) > 0 {
		t.Errorf("an independent secret names %v", got)
	}
}

func TestUnadopted_IncompleteCopy(t *testing.T) {
	versions := []*pb.SecretVersion{testVersion(1, 1), testVersion(2, 2), testVersion(3, 3)}
	c := &receiving{Runner: &Runner{}, local: &pb.Secret{Status: &pb.SecretStatus{HomeId: testID("a"), Homes: testHomes("a1"), Version: 3, Versions: versions}}}
	heir := &offer{homes: testHomes("a1 b5")}
	heir.homes[1].Version, heir.homes[1].VersionCreated = 3, versions[2].GetCreated()
	for limit, want := range map[uint32]int{0: 1, 3: 1, 2: 0} {
		adopted := &pb.Secret{MaxVersions: limit, Status: &pb.SecretStatus{Version: 3, Versions: versions[1:]}}
		if got := c.unadopted(heir, adopted); len(got) != want {
			t.Errorf("max_versions %d: %v is set aside", limit, got)
		}
	}
}
