// Package survival is the chaos tier for namespaces that survive the loss of a region. It runs a group in the server processes of three
// regions. Every client uses all servers, so each kind of record has one history across the members.
//
// It owns the processes and the faults. Package drive runs the clients, and package check judges their history.
// As root, each region has a network namespace. Otherwise the traffic between regions passes UDP proxies.
package survival

import (
	"context"
	"flag"
	"path/filepath"
	"slices"
	"time"

	"supercluster/chaos/check"
	"supercluster/chaos/drive"
	"supercluster/chaos/history"
	"supercluster/chaos/schedule"
)

// askFor is how long a client waits for a response.
const askFor = 1500 * time.Millisecond

// The kinds of nemesis. docs/internals/chaos.md describes them.
const (
	killRegion    = "kill-region"
	stopRegion    = "stop-region"
	pauseRegion   = "pause-region"
	cutOff        = "cut-off"
	cutLink       = "cut-link"
	cutOneWay     = "cut-one-way"
	flap          = "flap"
	weather       = "weather"
	restoreRegion = "restore-region"
	emptyRegion   = "empty-region"
	loseReplicas  = "lose-replicas"
	replaceVoter  = "replace-voter"
	regainSpare   = "regain-spare"
	switchSetting = "switch"
)

// leader is a target that stands for the region that leads the group when the fault begins.
const leader = "leader"

// Scene runs seeds of this tier.
func Scene(f *flag.FlagSet) func(context.Context) error {
	binary := f.String("binary", "bin/supercluster", "the server to test")
	return tier(binary).Scene(f)
}

func tier(binary *string) *drive.Tier {
	all := options()
	focuses := map[string]schedule.Options{}
	for _, k := range all.Kinds {
		o := all
		o.Kinds, o.Count = []schedule.Kind{k}, 2
		focuses[k.Name] = o
	}
	return &drive.Tier{
		Seeds: 1, Leaves: "plans, histories, reports, data and logs",
		Options: all, Focuses: focuses, Vary: shrink, Turns: true, Overtime: 4 * time.Minute,
		Pace: drive.Pace{
			Ask: askFor, KnowIn: 10 * time.Second, AskAgain: 50 * time.Millisecond,
			RestLeast: 10 * time.Millisecond, RestMost: 120 * time.Millisecond,
			Follow: 2 * time.Second, Resume: 50 * time.Millisecond, Calm: time.Second, TTL: 2 * time.Second,
			DiscardOneIn: 10, // short faults rarely lose the response to a committed write
		},
		Group: &check.Group{Moving: movingStore},
		World: func(run *drive.Run) (drive.World, error) {
			path, err := filepath.Abs(*binary)
			return &world{binary: path, run: run}, err
		},
	}
}

// shrink gives each region one server in most plans that need no standby.
func shrink(p *schedule.Plan) {
	promotes := func(n schedule.Nemesis) bool { return n.Kind == replaceVoter || n.Kind == regainSpare }
	if p.Seed%5 == 0 || slices.ContainsFunc(p.Nemeses, promotes) {
		return
	}
	p.Regions = slices.Clone(p.Regions)
	for i := range p.Regions {
		p.Regions[i].Nodes = p.Regions[i].Nodes[:1]
	}
}

// options give the group two voters and a standby in dc1, two voters in dc2, and the witness dc3.
func options() schedule.Options {
	kind := func(name string, among [][]string, parameters ...schedule.Range) schedule.Kind {
		return schedule.Kind{Name: name, Target: schedule.OnRegions, Among: among, Min: 1000, Max: 3000, Parameters: parameters}
	}
	upTo := func(name string, limit int64) schedule.Range { return schedule.Range{Name: name, Max: limit} }
	each := [][]string{{"dc1"}, {"dc2"}, {"dc3"}}
	often := append([][]string{{leader}, {leader}}, each...)
	return schedule.Options{
		Tier:   "survival",
		Phases: schedule.Phases{Warm: 1500, Faults: 10_000, Heal: 30_000, Final: 30_000},
		Regions: []schedule.Region{
			{Name: "dc1", Nodes: []string{"n1", "n2", "n3"}}, {Name: "dc2", Nodes: []string{"n1", "n2"}}, {Name: "dc3", Nodes: []string{"n1"}},
		},
		Count: 3, Together: 1,
		Kinds: []schedule.Kind{
			kind(killRegion, often), kind(stopRegion, often), kind(pauseRegion, often), kind(cutOff, often, upTo("direction", 2)),
			kind(cutLink, nil), kind(cutOneWay, nil), kind(weather, nil),
			kind(flap, nil, upTo("whole", 1), schedule.Range{Name: "period_ms", Min: 200, Max: 1500}),
			kind(restoreRegion, each, upTo("keep", 1)), kind(emptyRegion, each), kind(loseReplicas, often, upTo("whole", 1)),
			kind(replaceVoter, [][]string{{"dc1"}}), kind(regainSpare, [][]string{{"dc2"}}, upTo("cut", 1)),
			kind(switchSetting, each, upTo("enabling", 1), upTo("cut", 1), upTo("after_ms", 600)),
		},
		Workload: schedule.Workload{
			Clients: 6, Groups: 3, Keys: 3, Watches: 2,
			Mix: []schedule.Weight{
				{Kind: history.CallPut, Weight: 20},
				{Kind: history.CallGet, Weight: 35},
				{Kind: history.CallDelete, Weight: 5},
				{Kind: history.CallCAS, Weight: 25},
				{Kind: history.CallTxn, Weight: 15},
			},
		},
	}
}
