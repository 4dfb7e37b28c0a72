package federation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/cmd/supercluster/cli"
)

// describeGroup calls add with each heading and text that describe the group of the surviving namespaces.
func describeGroup(g *pb.GroupStatus, add func(heading, text string)) {
	if g == nil {
		return
	}
	state := "survives the loss of any one region"
	switch {
	case !g.GetAvailable():
		state = "unavailable: " + cmp.Or(g.GetReplicaError(), "no majority of the voters responds")
	case !g.GetSurvivesLoss():
		state = "available, but the loss of another region can stop it"
	}
	add("group", g.GetName()+", "+state)
	for _, m := range g.GetMembers() {
		heading := "voters in " + m.GetRegion()
		if m.GetWitness() {
			heading += " (witness)"
		} else if m.GetRegion() == g.GetPreferred() {
			heading += " (home)"
		}
		if m.GetChange() != "" {
			heading += " (" + m.GetChange() + ")"
		}
		add(heading, replicasText(m.GetReplicas()))
	}
	var names []string
	for _, ns := range g.GetNamespaces() {
		name := ns.GetTenant() + "/" + ns.GetNamespace()
		if ns.GetState() != "surviving" {
			name += " (" + ns.GetState() + ")"
		}
		names = append(names, name)
	}
	add("surviving", cli.OrDash(strings.Join(names, ", ")))
}

// replicasText lists the voters of a region, followed by its other replicas.
func replicasText(all []*pb.GroupReplica) string {
	var voters, others []string
	for _, r := range all {
		text := r.GetNode()
		switch {
		case !r.GetAlive():
			text += " (not responding)"
		case r.GetLeader():
			text += " (leader)"
		}
		if r.GetRole() == "voter" {
			voters = append(voters, text)
		} else {
			others = append(others, fmt.Sprintf("%s: %s", r.GetRole(), text))
		}
	}
	return strings.Join(slices.Insert(others, 0, cli.OrDash(strings.Join(voters, ", "))), "; ")
}

func problemNotes(t *cli.Table, problems []*pb.FederationProblem) {
	for _, p := range problems {
		t.Note("problem %s: %s", p.GetCode(), p.GetSummary())
		if p.GetCommand() != "" {
			t.Note("  next: %s", p.GetCommand())
		}
	}
}
