// Package outage explains why a region is not working, and what its operator should do next. The
// federation status, doctor and the errors of writes all use these explanations.
//
// A takeover is the next command only if no sign points to the network or to a recovery in progress.
// All functions are safe for concurrent use.
package outage

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

// LostAfter is how long a signal must be missing to count as lost.
const LostAfter = 5 * time.Second

const showLinks = "supercluster federation links"

// Peer is what the leader knows about another region.
type Peer struct {
	*pb.RegionReach
	// Rejects is set if the peer rejects this region's certificate, and Untrusted in the opposite case.
	Rejects, Untrusted bool
	// TooOld is set if this region refuses the link because of the peer's release.
	TooOld bool
	// Others is the number of further peers, and Island is set if no peer is reachable.
	Others int
	Island bool
}

// lost reports whether a signal is too old. One that never arrived counts from when the peer became known.
func (p Peer) lost(age *durationpb.Duration) bool {
	return cmp.Or(age, p.GetKnown()).AsDuration() >= LostAfter
}

// Down reports whether the peer's changes have stopped arriving, both directly and through relays.
func (p Peer) Down() bool {
	return p.lost(p.GetFeed()) && (p.GetFrozen() || p.GetCannotCommit() || p.GetState() == pb.ReachState_REACH_STATE_AWAY)
}

// Explain returns the cause and the remedy for a peer that is down, and the command to run next.
func (p Peer) Explain() (text, command string) {
	name, adopt := p.GetRegion(), p.adoptCommand()
	cause, remedy, command := "does not respond", "start its servers", adopt
	switch {
	case p.TooOld:
		return fmt.Sprintf("region %s is running, but its release is too old for a link; upgrade it", name), showLinks
	case p.GetCannotCommit():
		cause, remedy = "cannot commit: it has lost the majority of its servers, or its disk is stalled", "repair its servers"
	case p.GetFenced():
		return fmt.Sprintf("region %s is fenced, because it is recovering its records or has a clone; "+
			"`supercluster federation status` in %[1]s shows what it is waiting for", name), "supercluster federation status --server PEER"
	case p.Rejects:
		cause = "is running but does not know this region: it was restarted empty, has removed this region, or has other keys for it"
		remedy, command = "invite it again", "supercluster region peer invite"
	case p.Untrusted:
		cause, remedy, command = "presents a certificate that is not trusted", "check its address and its keys", showLinks
	case !p.lost(p.GetHeard()):
		cause, remedy = "responds but publishes nothing, as after the loss of its majority", "run `supercluster doctor` there"
		command = "supercluster doctor --server PEER"
	case !p.lost(p.GetProbed()):
		cause = "responds to probes, but its federation link is cut, or too few of its servers have started"
		remedy, command = "allow UDP traffic to its federation port, start its other servers,", showLinks
	case p.Island && p.Others > 0:
		cause, remedy, command = "does not respond, nor does any other", "check the network of this region first", showLinks
	}
	return fmt.Sprintf("region %s %s; %s or, if %[1]s is lost, take it over with `%[4]s`", name, cause, remedy, adopt), command
}

// adoptCommand is a dry run where no majority can vote. That explains what --force would risk.
func (p Peer) adoptCommand() string {
	command := "supercluster region adopt " + p.GetRegion()
	if p.Others == 0 || p.Island {
		command += " --dry-run"
	}
	return command
}

// Problem describes the peer, or returns nil if it works. home is set if it is the home of a placement,
// and successor names a region that has taken it over while it was silent.
func (p Peer) Problem(home bool, successor string) *pb.FederationProblem {
	name, refused := p.GetRegion(), p.Rejects || p.Untrusted || p.TooOld // the latter have their own problems
	problem := func(code, command, summary string) *pb.FederationProblem {
		return &pb.FederationProblem{Code: code, Region: name, Command: command, Summary: summary}
	}
	if !p.Down() && successor == "" {
		if refused || p.lost(p.GetFeed()) || !p.lost(p.GetHeard()) {
			return nil
		}
		return problem("link-down", showLinks, fmt.Sprintf("the link to region %s is cut, but the region is running, "+
			"and other regions relay its records and writes; allow UDP traffic to its federation port", name))
	}
	text, command := p.Explain()
	switch {
	case home:
		return problem("home-down", command, fmt.Sprintf("writes are down for the records whose home is %s: %s", name, text))
	case successor != "" && !p.GetFenced():
		return problem("region-taken-over", fmt.Sprintf("supercluster region peer remove %s --everywhere", name),
			fmt.Sprintf("region %s was taken over by %s, but is still a peer; bring it back, or remove it if it will not return", name, successor))
	case refused:
		return nil
	}
	if command == p.adoptCommand() {
		command = showLinks // no placement needs a takeover, but secrets and shared access may
	}
	if p.GetCannotCommit() || !p.GetFenced() { // a fenced region needs its peers to heal
		text += fmt.Sprintf(", and then run `supercluster region peer remove %s --everywhere`", name)
	}
	return problem("peer-down", command, fmt.Sprintf("the health of the instances in %s is frozen, so clients use them last: %s", name, text))
}

// NoQuorum describes this region on a node that cannot commit.
func NoQuorum(region string) *pb.FederationProblem {
	return &pb.FederationProblem{
		Code: "no-quorum", Command: "supercluster members",
		Summary: fmt.Sprintf("writes are down on this node: it reaches no majority of the servers of %s, or a disk is stalled; %s",
			region, QuorumRemedy(region)),
	}
}

// QuorumRemedy is the advice for a node that cannot commit.
func QuorumRemedy(region string) string {
	return fmt.Sprintf("`supercluster members` shows the servers to repair; if most of them are lost, "+
		"run `supercluster region adopt %s` in another region", region)
}
