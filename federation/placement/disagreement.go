package placement

import (
	"bytes"
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation/peering"
	"supercluster/region/record"
	"supercluster/region/state"
)

// disagreement is a placement of a peer with another home than this region has for the same names.
type disagreement struct {
	peer              *peering.Peer
	tenant            uint32
	remoteTenant      [16]byte
	namespace, prefix string
	ours, theirs      [16]byte
	// adoptedHere is set if this region's home adopted from the peer's, adoptedThere if the peer's
	// placement is an adoption that this region has not followed.
	adoptedHere, adoptedThere bool
}

func (tb *Table) disagreements(r state.Reader) (all []disagreement, err error) {
	regions, err := state.Regions(r)
	if err != nil {
		return nil, err
	}
	spaces := map[uint32][]record.FederatedNamespace{}
	if err := state.EachFederated(r, func(tenant, _ uint32, s *record.FederatedNamespace) error {
		spaces[tenant] = append(spaces[tenant], *s)
		return nil
	}); err != nil {
		return nil, err
	}
	peers, _ := tb.peers.List()
	for _, p := range peers {
		links, err := state.Links(r, p.Alias)
		if err != nil {
			return nil, err
		}
		for _, l := range links {
			for _, s := range spaces[l.Tenant] {
				some, err := disagreementsIn(r, regions, &s, disagreement{peer: p, tenant: l.Tenant, remoteTenant: l.Remote, namespace: s.Namespace})
				if err != nil {
					return nil, err
				}
				all = append(all, some...)
			}
		}
	}
	return all, nil
}

// disagreementsIn compares a namespace with the placements of the peer and tenant that d names.
func disagreementsIn(r state.Reader, regions []record.Region, s *record.FederatedNamespace, d disagreement) (all []disagreement, err error) {
	front := fmt.Sprintf("%x/%s/", d.remoteTenant, s.Namespace)
	theirs, err := state.ReadRange(r, record.Range{
		Kind: record.KindPlacement, Scope: d.peer.Alias, From: front, To: record.PrefixEnd(front), Limit: record.MaxPlacements,
	}, 0)
	for _, rec := range theirs.Records {
		placement, adoption := &pb.Placement{}, &pb.StoredAdoption{}
		if proto.Unmarshal(rec.Value, placement) != nil || proto.Unmarshal(rec.Value, adoption) != nil {
			continue
		}
		own := s.Home(placement.GetPrefix())
		home, ok := peering.ParseID(placement.GetHome())
		if !ok || own.Home == 0 || regions[own.Home-1].ID == home {
			continue
		}
		// A peer confirms that it has left this home before a retirement, but its last placements may never arrive.
		if _, retired, err := state.Get(r, peering.RetirementKey(d.peer.ID), 0); err != nil {
			return nil, err
		} else if retired && home == regions[state.AliasSelf-1].ID {
			continue
		}
		d.prefix, d.ours, d.theirs = placement.GetPrefix(), regions[own.Home-1].ID, home
		d.adoptedHere = own.From != 0 && regions[own.From-1].ID == home && !bytes.Equal(adoption.GetFrom(), d.ours[:])
		d.adoptedThere = len(adoption.GetFrom()) > 0 && !d.adoptedHere
		all = append(all, d)
	}
	return all, err
}

// Disagreements lists placements of peers that name another home than this region does.
func (tb *Table) Disagreements(r state.Reader) (all []*pb.Disagreement, err error) {
	found, err := tb.disagreements(r)
	for _, d := range found {
		problem := fmt.Sprintf("the peer has region %s as the home, but this region has %s", tb.peers.Name(d.theirs), tb.peers.Name(d.ours))
		if d.adoptedThere && !tb.concernsGroup(&d) {
			problem += "; this is an adoption: to follow it, set the same home here with --adopt"
		}
		all = append(all, &pb.Disagreement{Region: tb.peers.Name(d.peer.ID), About: d.about(), Problem: problem})
	}
	return all, err
}

// concernsGroup reports whether one of the homes is a group, or this region is one. Commands cannot choose a home then.
func (tb *Table) concernsGroup(d *disagreement) bool {
	return tb.peers.IsGroup(d.ours) || tb.peers.IsGroup(d.theirs) || tb.peers.OwnGroup() != nil
}

func (d *disagreement) about() string {
	return fmt.Sprintf("namespace %s, prefix %q", d.namespace, d.prefix)
}

// DisagreementProblems lists the disagreements with the commands that resolve them.
func (tb *Table) DisagreementProblems(r state.Reader) (all []*pb.FederationProblem, err error) {
	found, err := tb.disagreements(r)
	if err != nil || len(found) == 0 {
		return nil, err
	}
	tenants := map[uint32]string{}
	err = state.Load(r, []record.Kind{record.KindTenant}, func(rec record.Record) error {
		tenants[uint32(rec.Attributes.Flags)] = rec.Key.Name
		return nil
	})
	for _, d := range found {
		peer, ours, theirs := tb.peers.Name(d.peer.ID), tb.peers.Name(d.ours), tb.peers.Name(d.theirs)
		p := &pb.FederationProblem{
			Code: "home-disagreement", Region: peer, Command: d.command(tenants[d.tenant], theirs),
			Summary: fmt.Sprintf("region %s has %s as the home of %s, but this region has %s, so they show different records. ", peer, theirs, d.about(), ours),
		}
		switch {
		case tb.concernsGroup(&d):
			p.Summary += "No command makes a region follow a group, or a group follow a region: they do so when they reach each other. " +
				"If this lasts, repair the links, and repeat the last `supercluster namespace federate` in a member of the group"
			p.Command = "supercluster federation status"
		case d.adoptedHere:
			p.Summary += fmt.Sprintf("Run the command in %s to follow the adoption, or remove that peer if it is permanently lost", peer)
			p.Command = d.command(cmp.Or(d.peer.Doc.GetSetup().GetTenants()[fmt.Sprintf("%x", d.remoteTenant)], tenants[d.tenant]), ours)
		case d.adoptedThere:
			p.Summary += "Run the command here to follow the adoption"
		default:
			p.Summary += fmt.Sprintf("Run the command here if %s is the right home; otherwise, run it in %s with --home %s", theirs, peer, ours)
		}
		all = append(all, p)
	}
	return all, err
}

func (d *disagreement) command(tenant, home string) string {
	flags := fmt.Sprintf("--home %s --tenant %s", shellArgument(home), shellArgument(tenant))
	if d.adoptedHere || d.adoptedThere {
		flags += " --adopt"
	}
	switch {
	case d.prefix == "":
		return fmt.Sprintf("supercluster namespace federate %s %s", d.namespace, flags)
	case d.prefix[0] == '-':
		return fmt.Sprintf("supercluster placement put --namespace %s %s -- %s", d.namespace, flags, shellArgument(d.prefix))
	}
	return fmt.Sprintf("supercluster placement put %s --namespace %s %s", shellArgument(d.prefix), d.namespace, flags)
}

var plainArgument = regexp.MustCompile(`^[\w./-]+$`)

// shellArgument quotes text from a peer for a command that an operator copies. The result has no
// backtick, because messages mark commands with it.
func shellArgument(text string) string {
	if plainArgument.MatchString(text) {
		return text
	}
	return "'" + strings.NewReplacer("'", `'\''`, "`", `'"$(printf '\140')"'`).Replace(text) + "'"
}
