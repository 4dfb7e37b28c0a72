package consul

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
)

// A restored region recovers its catalog and its intentions from its peers, but not its keys. The
// ledger is then as old as the backup, and cannot tell later imports from the writes of clients.

// The values of Options.Assume.
const (
	AssumeImported = "imported"
	AssumeLocal    = "local"
)

// These are stored in the ledger, so they must not change.
const (
	// kindIncarnation has, for each part, the incarnation of the region that the ledger describes.
	kindIncarnation = "incarnation"
	// unknownVersion marks an item that either an import or a client may have written.
	unknownVersion = "unknown"
	// localVersion marks an item of which the operator has said that a client changed it.
	localVersion = "local"
)

const assumeHint = "repeat the import once with --assume imported to follow Consul, or with --assume local to keep it"

// noticeRestore marks the items that differ from the ledger, once after each restore.
func (m *importer) noticeRestore(ctx context.Context) error {
	incarnation, err := m.native.incarnation(ctx)
	if err != nil || incarnation <= 1 {
		return err
	}
	now := strconv.FormatUint(incarnation, 10)
	for part, read := range map[string]func(context.Context) (map[subject]string, error){PartServices: m.catalogVersions, PartIntentions: m.intentionVersions} {
		seen := subject{Kind: kindIncarnation, Name: part}
		if !slices.Contains(m.Parts, part) || m.ledger.versions[seen] == now {
			continue
		}
		here, err := read(ctx)
		if err != nil {
			return err
		}
		for s, version := range here {
			if m.ledger.versions[s] != version {
				m.remember(s, unknownVersion)
				m.forgetStatuses(s)
			}
		}
		m.remember(seen, now)
	}
	return nil
}

// incarnation is 0 if the region does not federate.
func (t *Target) incarnation(ctx context.Context) (uint64, error) {
	if t.Conn == nil {
		return 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	res, err := pb.NewTenantServiceClient(t.Conn).ListNamespaces(ctx, &pb.ListNamespacesRequest{
		Tenant: t.Namespace.Tenant, PageSize: 1, Read: &pb.ReadOptions{Consistency: pb.Consistency_CONSISTENCY_LINEARIZABLE},
	})
	return res.GetHeader().GetIncarnation(), err
}

// catalogVersions returns the versions here of the nodes and services that an import may have written
// or deleted.
func (m *importer) catalogVersions(ctx context.Context) (map[subject]string, error) {
	versions := map[subject]string{}
	for _, s := range slices.Concat(m.ledger.subjects(KindNode), m.ledger.subjects(KindService)) {
		versions[s] = ""
	}
	var nodes []wire.Node
	if hidden, err := m.target.get(ctx, "catalog/nodes", &nodes); err != nil {
		return nil, err
	} else if hidden {
		return nil, errHiddenHere
	}
	for _, n := range nodes {
		name := strings.ToLower(n.Node)
		here, hidden, err := m.target.readNode(ctx, name)
		switch {
		case err != nil:
			return nil, err
		case hidden:
			return nil, errHiddenHere
		case here.isManaged():
			continue
		}
		versions[subject{Kind: KindNode, Name: name}] = here.version("")
		for id := range here.Services {
			versions[subject{KindService, name, id}] = here.version(id)
		}
	}
	return versions, nil
}

// intentionVersions is catalogVersions for intentions.
func (m *importer) intentionVersions(ctx context.Context) (map[subject]string, error) {
	versions := map[subject]string{}
	for _, s := range m.ledger.subjects(KindIntention) {
		versions[s] = ""
	}
	here, err := m.native.list(ctx)
	for s, p := range here {
		versions[s] = p.version()
	}
	return versions, err
}

// resolve returns the version of an item in the ledger. If the ledger cannot tell whose item it is,
// resolve first records the answer in Options.Assume.
func (m *importer) resolve(s state) string {
	copied := m.recorded(s.subject)
	switch orphan := !s.inConsul && s.serving && copied != s.version; {
	case m.Assume == "" || copied != unknownVersion && !orphan:
		return copied
	case m.Assume == AssumeImported:
		copied = s.version
	case s.inConsul:
		copied = localVersion
	default:
		copied = ""
	}
	m.remember(s.subject, copied)
	return copied
}
