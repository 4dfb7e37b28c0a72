package meshca

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"supercluster/internal/base/fault"
	"supercluster/region/noderpc"
	"supercluster/registry/workload"
)

const (
	surveyWithin = 2 * time.Second
	// maxNamed limits the proxies that a node names for each region.
	maxNamed = 10
	// thisRegion stands for the ID of this region in a survey.
	thisRegion = ""
)

// sequences has the sequence number of the roots of regions, by region ID.
type sequences map[string]uint64

func sequencesOf(t *workload.Trust) sequences {
	all := sequences{}
	for _, d := range t.All() {
		if d.Local {
			all[thisRegion] = d.Sequence
		} else {
			all[d.RegionID] = d.Sequence
		}
	}
	return all
}

// findings is the answer to a survey.
type findings struct {
	Proxies int `json:"proxies"`
	// Missing describes, by region ID, the proxies and nodes that lack the roots of that region.
	Missing map[string][]string `json:"missing"`
}

// Handle serves noderpc.MeshTrust.
func (a *Authority) Handle(_ context.Context, _ string, payload []byte) ([]byte, error) {
	var wanted sequences
	if err := json.Unmarshal(payload, &wanted); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "cannot decode the question about the roots of the mesh")
	}
	// This node counts too: it supplies the next proxy that connects, and the agents.
	own, held := sequencesOf(a.Trust()), a.cfg.Held()
	found := findings{Proxies: len(held), Missing: map[string][]string{}}
	byTrust := map[*workload.Trust][]string{}
	for _, h := range held {
		byTrust[h.Trust] = append(byTrust[h.Trust], "proxy "+h.Proxy)
	}
	for trust, proxies := range byTrust {
		has := sequencesOf(trust)
		for region, sequence := range wanted {
			if has[region] != sequence {
				found.Missing[region] = append(found.Missing[region], proxies...)
			}
		}
	}
	for region, sequence := range wanted {
		names := found.Missing[region]
		slices.Sort(names)
		if own[region] != sequence {
			found.Missing[region] = []string{"the new roots"}
		} else if len(names) > maxNamed {
			found.Missing[region] = append(names[:maxNamed], fmt.Sprintf("%d more proxies", len(names)-maxNamed))
		}
	}
	return json.Marshal(found)
}

// survey asks all members which of their proxies lack the roots of a snapshot. A member that does not
// respond counts as lacking them, since it may still serve proxies.
func (a *Authority) survey(ctx context.Context, s *snapshot) findings {
	ctx, cancel := context.WithTimeout(ctx, surveyWithin)
	defer cancel()
	wanted := sequencesOf(s.trust)
	question, _ := json.Marshal(wanted) // strings and numbers
	nodes := a.cfg.Nodes()
	answers := make([]*findings, len(nodes))
	var calls sync.WaitGroup
	for i, node := range nodes {
		calls.Go(func() {
			var answer findings
			if data, err := a.cfg.Region.Call(ctx, node, noderpc.MeshTrust, question); err == nil && json.Unmarshal(data, &answer) == nil {
				answers[i] = &answer
			}
		})
	}
	calls.Wait()
	all := findings{Missing: map[string][]string{}}
	for i, answer := range answers {
		if answer != nil {
			all.Proxies += answer.Proxies
		}
		for region := range wanted {
			if answer == nil {
				all.Missing[region] = append(all.Missing[region], "node "+nodes[i]+" (no response)")
				continue
			}
			for _, what := range answer.Missing[region] {
				all.Missing[region] = append(all.Missing[region], what+" on node "+nodes[i])
			}
		}
	}
	return all
}

// acknowledges reports whether the proxies of a peer have the current roots of this region.
func (a *Authority) acknowledges(p *peer, s *snapshot) bool {
	return p.mesh().GetAcknowledged()[a.cfg.RegionID] == s.ca.GetSequence()
}

// waitingFor describes the proxies, nodes and peers that lack the roots of this region, and a published
// certificate that is not valid yet.
func (a *Authority) waitingFor(s *snapshot, found findings) []string {
	missing := slices.Clone(found.Missing[thisRegion])
	for _, p := range s.peers {
		if len(p.mesh().GetDomains()) > 0 && !a.acknowledges(p, s) {
			missing = append(missing, "region "+p.region.Name)
		}
	}
	if from := validFrom(inState(s.ca, published)); time.Now().Before(from) {
		missing = append(missing, "the new CA to become valid at "+stamp(from)+" (check the clocks of the nodes)")
	}
	return missing
}
