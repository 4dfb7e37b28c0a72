package node

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/federation"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/lifecycle"
	"supercluster/node/config"
	"supercluster/region"
	"supercluster/secrets/ca"
	"supercluster/secrets/tlsfiles"
)

// loadTLS reads the files of tls.*; nil when none is named.
func loadTLS(c config.Server, now time.Time) (*tlsfiles.Identity, error) {
	if c.TLS.Empty() {
		return nil, nil
	}
	return tlsfiles.Load(filesOf(c), now)
}

func filesOf(c config.Server) tlsfiles.Files {
	return tlsfiles.Files{Cert: c.TLS.Cert, Key: c.TLS.Key, CA: c.TLS.ClientCA}
}

// misfits says what is wrong with the certificate of a node towards the other nodes of its region: what no other node can
// accept, and what those refuse that know this one under the host that its own configuration has. In a region of one
// node both may be as somebody wants them: with a certificate of a public CA, say, that the node's clients know.
func misfits(c config.Server, id *tlsfiles.Identity, now time.Time) (certain, likely error) {
	if id == nil {
		return nil, nil
	}
	if certain = id.CheckPeer(now); len(c.Members) == 1 {
		return nil, certain
	}
	host, _, _ := net.SplitHostPort(c.Members[c.Node]) // the configuration was checked
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		return certain, nil // the others name another one
	}
	return certain, id.CheckHost(host)
}

// loadIdentity reads the files of identity.*; nil when none is named. They hold the first name of
// the region. Another configured name is accepted if the data directory proves that the files are
// the right ones, and regionNameCheck verifies it when the data can be read.
func loadIdentity(c config.Server, now time.Time) (*ca.Identity, error) {
	id, err := readIdentity(c, now)
	if err != nil || id == nil || id.Name == c.Region {
		return id, err
	}
	if stored, err := region.StoredID(c.DataDir); err == nil && stored == id.RegionID {
		return id, nil
	}
	return nil, otherRegionName(c, id)
}

// readIdentity does not compare names. A join or a restore compares the region's ID instead.
func readIdentity(c config.Server, now time.Time) (*ca.Identity, error) {
	if c.Identity.Empty() {
		return nil, nil
	}
	return ca.Load(identityPaths(c.Identity), now)
}

func identityPaths(i config.Identity) ca.Paths {
	if i.Dir != "" {
		return ca.In(i.Dir)
	}
	return ca.Paths{Region: i.Region, FeedKey: i.FeedKey, CAKey: i.CAKey, CACert: i.CACert}
}

func otherRegionName(c config.Server, id *ca.Identity) error {
	return fault.New(fault.Invalid, "region file %s belongs to region %q, but this server is configured for region %q", identityPaths(c.Identity).Region, id.Name, c.Region).
		WithHint("set region: %s, or use the identity of region %s; a new name is accepted once the region's data has it", id.Name, c.Region)
}

// firstName returns the name with which the region was created. Data directories, join tokens and
// the connections between nodes keep it, so that nodes can be configured with different names.
func firstName(c config.Server, id *ca.Identity) string {
	if id == nil {
		return c.Region
	}
	return id.Name
}

// regionNameCheck stops a server that is configured with a name that its region never had.
type regionNameCheck struct {
	config     config.Server
	identity   *ca.Identity
	region     *region.Region
	federation *federation.Federation
}

func (n regionNameCheck) run(ctx context.Context) error {
	for n.config.Region != firstName(n.config, n.identity) {
		known, final := n.hasConfiguredName(ctx)
		if !known && final {
			return otherRegionName(n.config, n.identity)
		}
		if known || !lifecycle.Sleep(ctx, time.Second) {
			break
		}
	}
	<-ctx.Done()
	return nil
}

// hasConfiguredName reports whether the region has or had the configured name. The result is not
// final while this node is behind, or while a healing may still bring a rename back.
func (n regionNameCheck) hasConfiguredName(ctx context.Context) (known, final bool) {
	if _, err := n.region.Linearize(ctx); err != nil {
		return false, false
	}
	status, err := n.federation.Admin().Status(ctx)
	if err != nil {
		return false, false
	}
	doc, _, err := n.federation.Admin().StoredSelf()
	known = doc.GetName() == n.config.Region || slices.Contains(doc.GetAliases(), n.config.Region)
	return known, err == nil && status.GetFence() != pb.Fence_FENCE_HEALING
}

// regionID is the id that the identity gives the region; 0 without one.
func (p *process) regionID() (id [16]byte) {
	if p.identity != nil {
		id = p.identity.RegionID
	}
	return id
}
