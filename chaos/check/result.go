package check

import (
	"fmt"
	"time"

	"supercluster/chaos/history"
)

// maxExamples bounds the violations that are told in full.
const maxExamples = 10

// Result is what a checker found.
type Result struct {
	Name      string `json:"name"`
	Examined  int    `json:"examined"`
	Violated  int    `json:"violations"`
	Undecided string `json:"undecided,omitempty"` // why nothing is known
	// Examples tells the first violations.
	Examples []string `json:"examples,omitempty"`
}

// Passed reports whether the checker decided that nothing is wrong.
func (r *Result) Passed() bool { return r.Violated == 0 && r.Undecided == "" }

// String describes the result in a line.
func (r *Result) String() string {
	text := fmt.Sprintf("%s: %d examined", r.Name, r.Examined)
	switch {
	case r.Violated > 0:
		return fmt.Sprintf("%s, %d violations, such as: %s", text, r.Violated, r.Examples[0])
	case r.Undecided != "":
		return text + ", undecided: " + r.Undecided
	}
	return text
}

func (r *Result) violated(format string, args ...any) {
	r.Violated++
	if len(r.Examples) < maxExamples {
		r.Examples = append(r.Examples, fmt.Sprintf(format, args...))
	}
}

// decide leaves a result without anything examined undecided.
func (r *Result) decide() Result {
	if r.Examined == 0 && r.Undecided == "" {
		r.Undecided = "the history has nothing for it to examine"
	}
	return *r
}

// Options bound the checks.
type Options struct {
	Limit     time.Duration // of the search for a linear order, for each region
	Converge  time.Duration // from healing until digests are equal
	Slack     time.Duration // by which a declared age may be too small: clocks are read at different moments
	Federated bool          // the history has several regions that exchange records
	Group     *Group        // replaces Federated
}

// Group describes a history whose regions are the stores of a group. The names of their nodes are REGION/NODE.
type Group struct {
	// Moving is a store that changes its home. Only its linearizability is checked, because each home has its own revisions.
	Moving string
}

// All runs every checker on a history.
func All(lines []history.Line, o Options) ([]Result, error) {
	ops, err := history.Operations(lines)
	if err != nil {
		return nil, err
	}
	var all []Result
	regions := regionsOf(ops)
	for _, region := range regions {
		all = append(all, Linearizable(ops, region, o.Limit))
		if o.Group == nil || region != o.Group.Moving {
			all = append(all, Revisions(ops, region), Watches(lines, ops, region))
		}
	}
	if keys := keyHistories(lines); len(keys) > 0 {
		all = append(all, keys.leases(), keys.locks(), keys.watches())
	}
	if o.Group != nil {
		if cuts := minorities(lines); len(cuts) > 0 {
			all = append(all, cuts.check(lines, ops))
		}
		return append(all, Converged(lines, o.Converge), Recovered(lines)), nil
	}
	if !o.Federated {
		return all, nil
	}
	for _, to := range regions {
		for _, from := range regions {
			if to != from {
				all = append(all, Feed(lines, to, from))
			}
		}
	}
	return append(all, Converged(lines, o.Converge), Same(lines), Fences(lines), Recovered(lines), Staleness(lines, ops, o.Slack)), nil
}

func regionsOf(ops []history.Operation) (all []string) {
	seen := map[string]bool{}
	for i := range ops {
		if r := ops[i].Region; !seen[r] {
			seen[r] = true
			all = append(all, r)
		}
	}
	return all
}
