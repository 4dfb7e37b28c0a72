package resources

import (
	"cmp"
	"slices"
	"strings"

	_ "github.com/envoyproxy/go-control-plane/envoy/extensions/bootstrap/internal_listener/v3" // protojson reads its @type
	"google.golang.org/protobuf/encoding/protowire"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
	"supercluster/xds/ir"
)

// The keys of node.metadata that say which services a sidecar receives. Either one also says that the
// bootstrap enables internal listeners, which loading on demand requires.
const (
	// MetadataUses is a comma-separated list; see ParseUses.
	MetadataUses = "sc.uses"
	// MetadataServices is one of ServicesAuto, ServicesAll and ServicesOnDemand.
	MetadataServices = "sc.services"
)

// The values of MetadataServices.
const (
	ServicesAuto     = "auto"
	ServicesAll      = "all"
	ServicesOnDemand = "on-demand"
)

// SecondPassStats is the stat prefix of the listeners that load on demand. Their requests are also counted
// by the sidecar's own listener.
const SecondPassStats = "on_demand"

const maxUses = 1000

// ParseUses parses the services that a sidecar of a namespace declares, each as SERVICE[.NAMESPACE]. It returns
// them as SERVICE.NAMESPACE, sorted and without duplicates.
func ParseUses(field string, uses []string, namespace string) ([]string, error) {
	if len(uses) > maxUses {
		return nil, fault.Field(field, "has %d services; the limit is %d", len(uses), maxUses)
	}
	all := make([]string, 0, len(uses))
	for _, text := range uses {
		service, in, qualified := strings.Cut(strings.TrimSpace(text), ".")
		if service == "" || strings.Contains(in, ".") {
			return nil, fault.Field(field, "%s must have the form SERVICE[.NAMESPACE]", valid.Quote(text))
		}
		if !qualified {
			in = namespace
		}
		if err := cmp.Or(valid.Label(field, service), valid.Label(field, in)); err != nil {
			return nil, err
		}
		all = append(all, service+"."+in)
	}
	slices.Sort(all)
	return slices.Compact(all), nil
}

// CheckServices validates a value of MetadataServices; empty means ServicesAuto. declares says whether the
// sidecar also declares services.
func CheckServices(field, mode string, declares bool) error {
	switch {
	case mode == ServicesAll && declares:
		return fault.Field(field, "cannot be `all` for a sidecar that declares the services it uses")
	case mode == "", mode == ServicesAuto, mode == ServicesAll, mode == ServicesOnDemand:
		return nil
	}
	return fault.Field(field, "%s is not valid: use auto, all or on-demand", valid.Quote(mode))
}

// workingSet adds to a bootstrap and its metadata which services a sidecar receives.
func (o *EnvoyBootstrapOptions) workingSet(role ir.Role, bootstrap object, metadata map[string]any) error {
	if o.Transparent && (o.Listen != "" || len(o.Uses) > 0 || o.Services != "") {
		return fault.New(fault.Invalid, "a transparent sidecar cannot be combined with listen, uses or services").
			WithHint("it receives all services that it can call, and the application calls them by their addresses")
	}
	if role != ir.RoleSidecar || o.Listen == "" {
		if len(o.Uses) > 0 || o.Services != "" {
			return fault.New(fault.Invalid, "uses and services are only valid for a sidecar with a listen address")
		}
		return nil
	}
	if _, err := ParseUses("uses", o.Uses, "default"); err != nil {
		return err
	}
	if len(o.Uses) > 0 {
		metadata[MetadataUses] = strings.Join(o.Uses, ",")
	}
	metadata[MetadataServices] = cmp.Or(o.Services, ServicesAuto)
	bootstrap["bootstrap_extensions"] = []any{object{
		"name":         "envoy.bootstrap.internal_listener",
		"typed_config": object{"@type": "type.googleapis.com/envoy.extensions.bootstrap.internal_listener.v3.InternalListener"},
	}}
	return CheckServices("services", o.Services, len(o.Uses) > 0)
}

// NarrowHost returns a virtual host with other domains. message is an encoded VirtualHost that this package built.
func NarrowHost(name string, message []byte, marks Marks, domains []string) *Resource {
	const fieldDomains = 2
	value := make([]byte, 0, len(message))
	for len(message) > 0 {
		field, _, size := protowire.ConsumeField(message)
		if size < 0 {
			break
		}
		if field != fieldDomains {
			value = append(value, message[:size]...)
		}
		message = message[size:]
	}
	for _, domain := range domains {
		value = appendString(value, fieldDomains, domain)
	}
	return Rewrap(VirtualHost, name, versionOf(value), marks, value)
}
