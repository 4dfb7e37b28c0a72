package transfer

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// maxConflicts limits the names in Result.Conflicts.
const maxConflicts = 10

// ConflictHint is the remedy for Result.Conflicts.
const ConflictHint = "delete or rename them in one of the regions, or give mounts the same settings, and repeat the command; " +
	"secrets, transit keys, AppRoles, Consul ACLs and etcd users conflict even if their contents are equal"

// Result is the sum of the answers in one pass of a merge.
type Result struct {
	Obstacle          string
	Widens, KeepsRoot bool
	Room              Room
	// Unproved is set if the receiver runs a release that does not prove that it serves what it has stored.
	Unproved bool

	conflicts, deleted names
}

// Conflicts lists the first conflicts, and counts the others. It is empty if there are none.
func (r *Result) Conflicts() string { return r.conflicts.String() }

// Deleted is Conflicts for the copies that an abandoned run has left in the receiver, and whose originals have been deleted since.
// Only a check finds them.
func (r *Result) Deleted() string { return r.deleted.String() }

// names has the first names of a list, and the number of the others.
type names struct {
	first []string
	more  int
}

func (n *names) add(name string) {
	switch {
	case slices.Contains(n.first, name):
	case len(n.first) < maxConflicts:
		n.first = append(n.first, name)
	default:
		n.more++
	}
}

func (n *names) String() string {
	if n.more > 0 {
		return fmt.Sprintf("%s, and %d more", strings.Join(n.first, ", "), n.more)
	}
	return strings.Join(n.first, ", ")
}

func (r *Result) add(answer Merged) {
	r.Obstacle, r.Widens = answer.Obstacle, r.Widens || answer.Widens
	r.KeepsRoot, r.Unproved = r.KeepsRoot || answer.KeepsRoot, r.Unproved || !answer.Proves
	r.Room.Used, r.Room.Limit = answer.Room.Used, answer.Room.Limit
	for l, adds := range answer.Room.Adds {
		r.Room.Adds[l] += adds
	}
	for _, name := range answer.Conflicts {
		r.conflicts.add(name)
	}
}

// Send checks the offer against a receiver, or with write stores it there. call passes a Merge to the receiver's Space.Accept, and is
// also given the number of records before it. An obstacle ends the pass, and a conflict ends one that writes.
func (o *Offer) Send(ctx context.Context, write bool, call func(m Merge, done int) (Merged, error)) (r Result, _ error) {
	first, err := call(Merge{From: o.Outline, Write: write}, 0)
	if err != nil {
		return r, err
	}
	r.add(first)
	if err := o.findDeleted(&r, first, call); err != nil {
		return r, err
	}
	done := 0
	for m, err := range o.batches(ctx, write) {
		if err != nil || r.Obstacle != "" || write && len(r.conflicts.first) > 0 {
			return r, err
		}
		m.FirstJoins = first.Joins
		answer, err := call(m, done)
		if err != nil {
			return r, err
		}
		r.add(answer)
		done += len(m.Items)
	}
	return r, nil
}
