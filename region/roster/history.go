package roster

import "slices"

// Stage says how far a data folder has come.
type Stage string

// The stages.
const (
	// StageNew is a folder that was created, restored or joined, and whose node has never been ready.
	StageNew Stage = "new"
	// StageUsed is a folder that was new, and whose node has been ready since.
	StageUsed Stage = "used"
	// StageUpgraded is a folder that was in use before nodes kept track of histories.
	StageUpgraded Stage = "upgraded"
)

// HistoryID identifies one history of a region: everything that follows from one first start or
// one restore. The region id cannot do that, since identity files and backups outlive a history.
type HistoryID struct {
	// ID is random; empty while the node does not know it.
	ID string `json:"id,omitempty"`
	// Since is when the history began, in Unix nanoseconds; 0 if it is older than its id.
	Since int64 `json:"since,omitempty"`
}

// Start identifies a start of a node. Two copies of a data folder give their next start the same
// number and different tokens.
type Start struct {
	Replica uint64 `json:"replica"`
	Number  uint64 `json:"number"`
	Token   string `json:"token"`
}

// History is what nodes tell each other about their data folders when they connect (ADR 0035).
type History struct {
	HistoryID
	Stage Stage `json:"stage"`
	// Origin is that of the roster. It differs between restores of different backups or members.
	Origin uint64 `json:"origin"`
	// Founders are sorted by name; empty on a node that joined.
	Founders []string `json:"founders,omitempty"`
	// Replica is 0 while the node still asks the others whether it may begin.
	Replica uint64 `json:"replica,omitempty"`
	// CaughtUp reports whether the node has caught up with its region in the last of Starts.
	CaughtUp bool `json:"caught_up,omitempty"`
	// Serving reports whether the node is ready and has a leader.
	Serving bool `json:"serving,omitempty"`
	// Starts are the latest starts of the node, oldest first.
	Starts []Start `json:"starts,omitempty"`
	// Met has the latest start of each other member in which that member has caught up.
	Met []Start `json:"met,omitempty"`
}

// OtherFounders reports whether both nodes know their founders, and the lists differ.
func (h *History) OtherFounders(other *History) bool {
	return len(h.Founders) > 0 && len(other.Founders) > 0 && !slices.Equal(h.Founders, other.Founders)
}

// Differs reports whether two nodes are known to have different histories.
func (h *History) Differs(other *History) bool {
	return h.Origin != other.Origin || h.OtherFounders(other) || h.ID != "" && other.ID != "" && h.ID != other.ID
}

// LastMet returns the latest start that the node has seen of a replica.
func (h *History) LastMet(replica uint64) (Start, bool) {
	i := slices.IndexFunc(h.Met, func(s Start) bool { return s.Replica == replica })
	if i < 0 {
		return Start{}, false
	}
	return h.Met[i], true
}

// Forgot reports whether witness has seen a start of this node that its data folder does not know:
// the folder was replaced by an older copy. A start before the oldest one in Starts proves nothing.
func (h *History) Forgot(witness *History) bool {
	met, ok := witness.LastMet(h.Replica)
	return ok && len(h.Starts) > 0 && met.Number >= h.Starts[0].Number && !slices.Contains(h.Starts, met)
}
