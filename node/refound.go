package node

import (
	"errors"
	"fmt"
	"slices"

	"supercluster/federation"
	"supercluster/federation/peering"
	"supercluster/region/roster"
)

// A server that hosts the group and has lost its data founds its region again without --bootstrap, if the region's former
// peers prove that it existed. See docs/operations/runbook-federation.md.

// refounds reports whether this server waits for that proof. It must be called before the region runs.
func (p *process) refounds() bool {
	return p.config.Federation.HostGroup && p.identity != nil && !p.bootstrap && !p.dev && p.isEmpty()
}

// newRecall lets former peers call a server that is waiting for them. It warns if a flag would prevent that wait.
func newRecall(p *process, peers *federation.Federation) feature {
	if p.config.Federation.HostGroup && p.bootstrap && !p.isEmpty() {
		p.log("federation").Warn("remove --bootstrap from a server with federation.host-group, " +
			"so that the region waits for its peers if it loses its data")
	}
	if !p.refounds() {
		return feature{}
	}
	return task("federation port", peers.Listen)
}

// mayRefound returns why this server cannot found its region again yet, apart from the responses of the other members.
func (p *process) mayRefound(peers *federation.Federation) error {
	list, err := peers.Gate().Recalled()
	if err != nil {
		return err
	}
	return p.fitsFormerRegion(list)
}

func (p *process) fitsFormerRegion(list *peering.PeerList) error {
	unknown := func(name string) bool { return p.config.Members[name] == "" }
	switch voters := list.Voters(); {
	case !slices.Contains(voters, p.config.Node):
		return fmt.Errorf("this server was not one of the region's voters %v", voters)
	case slices.ContainsFunc(voters, unknown):
		return fmt.Errorf("the region had the voters %v, which may still have their data, and `members` does not list them all", voters)
	case list.AccessControl() && p.tlsFiles == nil:
		return errors.New("the region required tokens, and without TLS it would make every local user an operator until `rbac init`")
	}
	return nil
}

// ownPart returns what the region's signed list of peers says about the region itself.
func (e env) ownPart() (own peering.OwnPart) {
	for _, n := range e.region.Nodes() {
		if n.Role != roster.Standby && n.Role != roster.Replica {
			own.Voters = append(own.Voters, n.Name)
		}
	}
	own.AccessControl = e.policy().Initialized()
	return own
}
