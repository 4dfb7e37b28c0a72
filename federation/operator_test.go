//go:build full

package federation

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"supercluster/test/testutil/bubble"
	"supercluster/test/testutil/operator"
	"supercluster/test/testutil/scale"
)

const usualOperatorSeeds = 30

// revealingSeeds always run, because each reaches a state that the first 30 do not.
var revealingSeeds = []int{39, 60, 118, 161, 172, 209, 223, 233, 1045, 1056, 1064}

// TestOperatorActions runs 30 seeds, and a third as many with moves, takeovers, retirements and joins.
// Two thirds as many have traffic and regions that fail halfway.
func TestOperatorActions(t *testing.T) {
	seeds := usualOperatorSeeds
	if testing.Short() {
		seeds = 1
	}
	runOperatorSeeds(t, scale.Seeds(t, seeds))
}

func numbersIn(t *testing.T, variable string) (all []int) {
	for field := range strings.FieldsSeq(os.Getenv(variable)) {
		n, err := strconv.Atoi(field)
		if err != nil {
			t.Fatalf("%s: %v", variable, err)
		}
		all = append(all, n)
	}
	return all
}

func selectSeeds(seeds int) (all []int) {
	for first, count := range map[int]int{1: seeds, operator.FirstMoveSeed: seeds/3 + 1, operator.FirstOutageSeed: max(2*seeds/3, 1)} {
		for i := range count {
			all = append(all, first+i)
		}
	}
	if !testing.Short() {
		all = append(all, revealingSeeds...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// runOperatorSeeds shrinks only the first plan that fails, because that takes dozens of runs.
func runOperatorSeeds(t *testing.T, seeds int) {
	only := numbersIn(t, "SUPERCLUSTER_OPERATOR_ACTIONS")
	tried := map[operator.Verb]*attempts{}
	for _, seed := range selectSeeds(seeds) {
		shrink := !t.Failed() && only == nil
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			run := func(p operator.Plan) (failure *operator.Failure) {
				bubble.Test(t, func(t *testing.T) {
					d := newWorldDriver(t)
					defer d.close()
					d.setUp(p.Regions)
					if p.Traffic {
						d.startTraffic()
					}
					failure = operator.Run(p, countingDriver{d, tried})
				})
				return failure
			}
			plan := operator.Generate(uint64(seed), false)
			if only != nil {
				plan = plan.Only(only)
			}
			failure := run(plan)
			if failure == nil {
				return
			}
			if shrink {
				plan, failure = operator.Shrink(plan, failure, run)
			}
			var ids []string
			for _, a := range plan.Actions[:failure.Steps] {
				ids = append(ids, fmt.Sprint(a.ID))
			}
			t.Errorf("%s\n\nrerun: SUPERCLUSTER_SEED_SCALE=%d SUPERCLUSTER_OPERATOR_ACTIONS='%s' "+
				"go test -tags integration,full ./federation -run 'TestOperatorActions/^%d$'",
				failure, seed/usualOperatorSeeds+1, strings.Join(ids, " "), seed)
		})
	}
	for _, a := range tried {
		t.Logf("actions like %q: %d accepted, %d rejected", a.example, a.accepted, a.rejected)
		if a.rejected >= 10 && a.accepted == 0 {
			t.Errorf("all %d actions like %q were rejected, so they tested nothing", a.rejected, a.example)
		}
	}
}

type attempts struct {
	example            operator.Action
	accepted, rejected int
}

type countingDriver struct {
	operator.Driver
	tried map[operator.Verb]*attempts
}

func (d countingDriver) Do(a operator.Action) (operator.Result, error) {
	result, err := d.Driver.Do(a)
	if d.tried[a.Verb] == nil {
		d.tried[a.Verb] = &attempts{example: a}
	}
	if result.Err == nil {
		d.tried[a.Verb].accepted++
	} else {
		d.tried[a.Verb].rejected++
	}
	return result, err
}
