package xds

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/structpb"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// maxUpstreams bounds the local ports of one sidecar.
const maxUpstreams = 256

// meshClaim is what a client asks to be in the mesh. It proves nothing: grantIdentity compares it with
// the client's credential.
type meshClaim struct {
	service, instance string
	upstreams         []resources.Upstream
	// bind and app replace the address of the instance, if they are valid.
	bind, app netip.Addr
	// transparent is set if it accepts redirected connections, and ipv6 if it also does so over IPv6.
	transparent, ipv6 bool
}

// acceptsCalls reports whether the client enforces the intentions of its service.
func (c *meshClaim) acceptsCalls() bool { return c.instance != "" || c.transparent }

func claimField(key string) string { return "node.metadata " + key }

// readClaim reads and validates the claim of a client whose role is known.
func (c *client) readClaim(n *corev3.Node) (err error) {
	for _, key := range []string{
		resources.MetadataService, resources.MetadataInstance, resources.MetadataUpstreams,
		resources.MetadataSidecarBind, resources.MetadataAppAddress, resources.MetadataTransparent,
	} {
		value, set := n.GetMetadata().GetFields()[key]
		if _, isText := value.GetKind().(*structpb.Value_StringValue); set && !isText {
			return fault.Field(claimField(key), "must be a string")
		}
		if value.GetStringValue() != "" && metadata(n, resources.MetadataService) == "" {
			return fault.Field(claimField(key), "requires %s", resources.MetadataService)
		}
	}
	c.claim = meshClaim{service: metadata(n, resources.MetadataService), instance: metadata(n, resources.MetadataInstance)}
	if err := c.readTransparent(metadata(n, resources.MetadataTransparent)); err != nil {
		return err
	}
	upstreams := metadata(n, resources.MetadataUpstreams)
	switch {
	case c.claim.service == "":
		return nil
	case c.role != ir.RoleSidecar && c.role != ir.RoleGRPC:
		return fault.Field(claimField(resources.MetadataService), "requires the role sidecar or grpc")
	case metadata(n, resources.MetadataGateway) != "":
		return fault.Field(claimField(resources.MetadataService), "cannot be combined with %s", resources.MetadataGateway)
	case c.role == ir.RoleGRPC && upstreams != "":
		return fault.Field(claimField(resources.MetadataUpstreams), "requires the role sidecar")
	case c.claim.instance != "":
		err = valid.InstanceID(claimField(resources.MetadataInstance), c.claim.instance)
	}
	if err = cmp.Or(valid.Label(claimField(resources.MetadataService), c.claim.service), err, c.claim.readAddresses(n)); err != nil || upstreams == "" {
		return err
	}
	listen, _ := netip.ParseAddrPort(metadata(n, resources.MetadataListen)) // identify reports an invalid one
	return c.readUpstreams(upstreams, listen)
}

// readTransparent reads the value of resources.MetadataTransparent.
func (c *client) readTransparent(value string) error {
	field := claimField(resources.MetadataTransparent)
	switch {
	case value == "" && c.role != resources.TransparentRole:
		return nil
	case value != "true" && value != resources.TransparentIPv4:
		return fault.Field(field, "must be true or %s", resources.TransparentIPv4)
	case c.role != resources.TransparentRole && c.role != ir.RoleSidecar:
		return fault.Field(field, "requires the role %s", resources.TransparentRole)
	}
	c.role, c.claim.transparent, c.claim.ipv6 = ir.RoleSidecar, true, value != resources.TransparentIPv4
	return nil
}

func (c *client) readUpstreams(list string, listen netip.AddrPort) error {
	const maxEntryBytes = 256
	field := claimField(resources.MetadataUpstreams)
	if n := strings.Count(list, ",") + 1; n > maxUpstreams {
		return fault.Field(field, "has %d entries; the limit is %d", n, maxUpstreams)
	}
	taken := []netip.AddrPort{listen}
	if c.claim.transparent {
		taken = append(taken, netip.AddrPortFrom(netip.IPv4Unspecified(), resources.OutboundPort), netip.AddrPortFrom(netip.IPv4Unspecified(), resources.InboundPort))
	}
	for text := range strings.SplitSeq(list, ",") {
		if len(text) > maxEntryBytes {
			return fault.Field(field, "has an entry of %d bytes; the limit is %d", len(text), maxEntryBytes)
		}
		u, err := resources.ParseUpstream(field, text, c.namespace.Namespace)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(taken, func(a netip.AddrPort) bool {
			return a.Port() == u.Listen.Port() && (a.Addr() == u.Listen.Addr() || a.Addr().IsUnspecified() || u.Listen.Addr().IsUnspecified())
		}) {
			return fault.Field(field, "port %d is used by another listener of this sidecar", u.Listen.Port())
		}
		taken, c.claim.upstreams = append(taken, u.Listen), append(c.claim.upstreams, u)
	}
	return nil
}
