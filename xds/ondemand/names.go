package ondemand

import (
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"supercluster/xds/ir"
	"supercluster/xds/resources"
)

// Names are the names of the resources of a namespace. No service or route can have one of them.
type Names struct {
	// Loader and SecondPass each name a listener and the cluster that leads to it.
	Loader, SecondPass string
	// Routes is the route configuration of the loader.
	Routes string
	// CatchAll is a virtual host of the sidecar's own route configuration.
	CatchAll string
}

// NamesOf returns the names for a namespace.
func NamesOf(namespace string) Names {
	prefix := string(ir.RoleSidecar) + "." + namespace
	return Names{
		Loader: prefix + "@on-demand:loader", SecondPass: prefix + "@on-demand:second-pass", Routes: prefix + ".on-demand",
		CatchAll: resources.RouteName(ir.RoleSidecar, namespace) + "/@on-demand",
	}
}

// Unusual stands for every Host header that cannot be a domain of a virtual host.
const Unusual = "~"

const maxHostBytes = 253

// Asked returns the host name for which the loader subscribes to a resource; false if that is another resource.
func (n Names) Asked(resource string) (host string, ok bool) {
	host, ok = strings.CutPrefix(resource, n.Routes+"/")
	if ok && (host == "" || host[0] == '.' || len(host) > maxHostBytes || strings.Trim(host, "abcdefghijklmnopqrstuvwxyz0123456789._-:[]") != "") {
		host = Unusual
	}
	return host, ok
}

// Ready returns a resource name whose answer ends the warming of the loader, which waits for a first response.
func (n Names) Ready() string { return n.Routes + "/@ready" }

// Answers returns the field `resources` of a DeltaDiscoveryResponse that answers subscriptions of the loader. Each
// resource is empty. version must be new, or Envoy may take them for heartbeats.
func Answers(names []string, version string) []byte {
	const fieldResources, fieldVersion, fieldName, fieldAliases = 2, 1, 3, 4
	add := func(b []byte, field protowire.Number, value string) []byte {
		return protowire.AppendString(protowire.AppendTag(b, field, protowire.BytesType), value)
	}
	var all []byte
	for _, name := range names {
		all = add(all, fieldResources, string(add(add(add(nil, fieldVersion, version), fieldName, name), fieldAliases, name)))
	}
	return all
}
