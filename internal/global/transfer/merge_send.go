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

	conflicts []string
	more      int
}

// Conflicts lists the first conflicts, and counts the others. It is empty if there are none.
func (r *Result) Conflicts() string {
	if r.more > 0 {
		return fmt.Sprintf("%s, and %d more", strings.Join(r.conflicts, ", "), r.more)
	}
	return strings.Join(r.conflicts, ", ")
}

func (r *Result) add(answer Merged) {
	r.Obstacle, r.Widens = answer.Obstacle, r.Widens || answer.Widens
	r.KeepsRoot, r.Unproved = r.KeepsRoot || answer.KeepsRoot, r.Unproved || !answer.Proves
	r.Room.Used, r.Room.Limit = answer.Room.Used, answer.Room.Limit
	for l, adds := range answer.Room.Adds {
		r.Room.Adds[l] += adds
	}
	for _, name := range answer.Conflicts {
		switch {
		case slices.Contains(r.conflicts, name):
		case len(r.conflicts) < maxConflicts:
			r.conflicts = append(r.conflicts, name)
		default:
			r.more++
		}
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
	done := 0
	for m, err := range o.batches(ctx, write) {
		if err != nil || r.Obstacle != "" || write && len(r.conflicts) > 0 {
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
