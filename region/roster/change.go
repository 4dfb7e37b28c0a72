package roster

import (
	"slices"
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
)

// Offer is the place that a token is for.
type Offer struct {
	Node         string `json:"node"`
	Standby      bool   `json:"standby,omitempty"`
	Replaces     uint64 `json:"replaces,omitempty"`
	ReplacesName string `json:"replaces_name,omitempty"`
}

// Invite checks that a node may join, and completes the offer. joined: it has done so and runs, so that it needs no token.
func (r *Roster) Invite(o *Offer, reports Reports) (joined bool, err error) {
	if !isLabel(o.Node) {
		return false, fault.Field("name", "%q is not a DNS label (a-z, 0-9, -, at most 63 bytes)", o.Node)
	}
	m := r.Named(o.Node)
	again := m != nil && !m.Leaving && m.ReplacesName == o.ReplacesName
	switch {
	case again && m.Role == Joining, again && m.Replaces != 0 && reports[m.Replica].Answers:
		o.Replaces = m.Replaces
		if reports[m.Replica].Answers {
			return true, nil
		}
	case o.ReplacesName != "":
		old := r.Named(o.ReplacesName)
		if old == nil {
			return false, r.unknown(o.ReplacesName)
		}
		if old.Role != Voter {
			add := o.Node
			if old.AsReplica {
				add += " --role replica"
			}
			return false, fault.New(fault.Conflict, "node %s is not a voter, and only voters can be replaced", old.Name).
				WithHint("run `supercluster members remove %s`, then `supercluster members add %s`", old.Name, add)
		}
		o.Replaces = old.Replica
	}
	return false, r.mayJoin(*o, reports)
}

// mayJoin is checked when a token is made, and again when it is used.
func (r *Roster) mayJoin(o Offer, reports Reports) error {
	// A name is free again when the node that had it died before it was promoted.
	if m := r.Named(o.Node); m != nil && m.Replica != o.Replaces && (m.Role != Joining || m.Replaces != o.Replaces || reports[m.Replica].Answers) {
		return fault.New(fault.Exists, "the region already has a node named %s", o.Node).
			WithHint("choose another name; if that node is lost, run `supercluster members replace %s`", o.Node)
	}
	if o.Replaces == 0 {
		if len(r.Members) >= MaxMembers {
			return fault.New(fault.Exhausted, "the region has %d members, which is the limit", len(r.Members)).WithHint("remove a member first")
		}
		return nil
	}
	other := r.replacement()
	switch {
	case o.Standby:
		return fault.New(fault.Invalid, "a standby cannot join with a token that replaces a voter").WithHint("remove `role: standby` or `role: replica` from the configuration")
	case other != nil && (other.Name != o.Node || other.Replaces != o.Replaces):
		return fault.New(fault.Conflict, "node %s is being replaced, and only one node can be replaced at a time", other.ReplacesName).
			WithHint("try again when `supercluster members` shows %s as a voter, or cancel that replacement with `supercluster members remove %[1]s`", other.Name)
	case other == nil && r.Replica(o.Replaces) == nil:
		return fault.New(fault.Conflict, "node %s has left the region since the token was created", o.ReplacesName).
			WithHint("run `supercluster members add %s` to create a token for an additional node", o.Node)
	case reports[o.Replaces].Answers:
		return fault.New(fault.Conflict, "node %s is alive, and only a dead node can be replaced", o.ReplacesName).
			WithHint("stop the node first, or add a node with a different name and then remove this one")
	}
	return keepsQuorum("replacing "+o.ReplacesName, r.Voters(), reports)
}

// Admit adds the node of an offer, without a vote.
func (r *Roster) Admit(o Offer, address, claim string, reports Reports) (Member, error) {
	if err := r.mayJoin(o, reports); err != nil {
		return Member{}, err
	}
	for _, m := range r.Current() {
		if m.Address == address && m.Name != o.Node && m.Replica != o.Replaces {
			return Member{}, fault.New(fault.Exists, "node %s already uses the address %s", m.Name, address).
				WithHint("set a different address for node %s in members", o.Node)
		}
	}
	if failed := r.Named(o.Node); failed != nil && failed.Role == Joining {
		failed.Leaving = true
	}
	m := Member{
		Name: o.Node, Replica: r.Next, Address: address, Role: Joining, Claim: claim,
		AsStandby: o.Standby, Replaces: o.Replaces, ReplacesName: o.ReplacesName,
	}
	r.Members, r.Next = append(r.Members, m), r.Next+1
	return m, nil
}

// Promote has a standby become a voter.
func (r *Roster) Promote(name string, reports Reports) error {
	m := r.Named(name)
	switch {
	case m == nil:
		return r.unknown(name)
	case m.Leaving:
		return fault.New(fault.Conflict, "node %s is leaving the region", name)
	case m.Role == Voter:
		return nil
	case !reports[m.Replica].Answers:
		return fault.New(fault.Conflict, "node %s is not responding and would count against the majority", name).WithHint("start the node first")
	}
	m.Role, m.AsStandby = Joining, false
	return nil
}

// Remove has all members of a name leave.
func (r *Roster) Remove(name string, reports Reports) error {
	m := r.Named(name)
	if m == nil && !slices.Contains(r.Removed, name) {
		return r.unknown(name)
	}
	if m != nil && m.Role == Voter && !m.Leaving {
		next := r.replacement()
		staying := slices.DeleteFunc(r.Voters(), func(v Member) bool { return v.Name == name || v.Leaving })
		if len(staying) == 0 || len(staying) == 1 && next != nil && next.Replaces == staying[0].Replica {
			return fault.New(fault.Conflict, "node %s is the last voter of the region", name).
				WithHint("add another node first; to shut down the region, stop this node")
		}
		if err := keepsQuorum("removing "+name, staying, reports); err != nil {
			return err
		}
	}
	for i := range r.Members {
		if r.Members[i].Name == name {
			r.Members[i].Leaving = true
		}
	}
	return nil
}

// HasQuorum refuses a change of a region that has lost its majority.
func (r *Roster) HasQuorum(reports Reports) error {
	return keepsQuorum("changing the region", r.Voters(), reports)
}

// keepsQuorum refuses what needs a majority of some voters while there is none.
func keepsQuorum(what string, voters []Member, reports Reports) error {
	n := missing(voters, reports)
	if n == 0 {
		return nil
	}
	var away []string
	slow := 0
	for _, v := range voters {
		if !reports[v.Replica].UpToDate {
			away = append(away, v.Name)
			if reports[v.Replica].Answers {
				slow++
			}
		}
	}
	kind := fault.Conflict
	if slow >= n {
		kind = fault.Unavailable // they run, so clients try again
	}
	nodes := "1 node"
	if n > 1 {
		nodes = strconv.Itoa(n) + " nodes"
	}
	return fault.New(kind, "%s requires a quorum of %d of %d voters: %s must recover first", what, len(voters)/2+1, len(voters), nodes).
		WithHint("dead or lagging: %s; for lost nodes, see docs/operations/members.md", strings.Join(away, ", "))
}

func (r *Roster) unknown(name string) error {
	var names []string
	for _, m := range r.Current() {
		names = append(names, m.Name)
	}
	return fault.New(fault.NotFound, "the region has no node %q", name).WithHint("its nodes are %s", strings.Join(names, ", "))
}

func isLabel(s string) bool {
	return s != "" && len(s) <= 63 && strings.Trim(s, "-") == s && strings.Trim(s, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}
