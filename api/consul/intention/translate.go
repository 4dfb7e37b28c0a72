package intention

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"supercluster/api/consul/consulacl"
	"supercluster/api/consul/endpoint"
	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
	"supercluster/registry/consulname"
	"supercluster/registry/policy"
	"supercluster/registry/workload"
)

const (
	wildcard = workload.Any
	allow    = pb.IntentionAction_INTENTION_ACTION_ALLOW
	deny     = pb.IntentionAction_INTENTION_ACTION_DENY

	// DefaultPolicy is the name of the mesh policy that Translate returns for `* => *`.
	DefaultPolicy = consulacl.DefaultMeshPolicy

	maxDescription = 512
	maxMetaPairs   = 64
	maxMetaKey     = 128
	maxMetaValue   = 512
)

var (
	actions     = map[string]pb.IntentionAction{"allow": allow, "deny": deny}
	actionNames = map[pb.IntentionAction]string{allow: "allow", deny: "deny"}
)

// invalid returns the error for what Consul rejects too, with the status that it has there.
func invalid(format string, args ...any) error {
	return endpoint.Errorf(http.StatusInternalServerError, format, args...)
}

// unsupported returns the error for what Consul accepts, but native intentions cannot express.
func unsupported(format string, args ...any) error {
	return endpoint.Errorf(http.StatusBadRequest, "Unsupported intention: "+format, args...)
}

// Translate returns the native resources that have the effect of an intention, or an error that names an
// alternative. They must be written in one transaction. Their names depend only on the source and the
// destination. ns takes the place of the destination's partition and namespace, also in the source.
//
// `* => *` becomes a mesh policy for the namespace, which has no ID, description or metadata. Use
// CheckTogether as well, because the effect of Permissions depends on other intentions.
func Translate(in wire.Intention, ns registry.NamespaceKey) ([]*pb.Resource, error) {
	return translate(&item{Intention: in}, ns)
}

// item is an intention with its place in a config entry, and the records that it was read from.
type item struct {
	wire.Intention
	entryMeta map[string]string
	position  int
	// keptID is the ID if it is stored rather than derived.
	keptID  string
	records []*registry.IntentionView
	policy  *registry.PolicyView
}

func translate(in *item, ns registry.NamespaceKey) ([]*pb.Resource, error) {
	if err := validate(&in.Intention); err != nil {
		return nil, err
	}
	source := sourceOf(&in.Intention, ns)
	if in.DestinationName == wildcard {
		if source != ns.Namespace+"/"+wildcard {
			return nil, unsupported("the destination * requires the source *; write one intention for each service that %s calls", in.SourceName)
		}
		return []*pb.Resource{meshResource(&pb.MeshPolicy{
			Tenant: ns.Tenant, Namespace: ns.Namespace, Name: DefaultPolicy,
			Target: &pb.Target{Kind: pb.TargetKind_TARGET_KIND_NAMESPACE}, DefaultAction: actions[in.Action],
		})}, nil
	}
	parts, err := partsOf(in.Action, in.Permissions)
	if err != nil {
		return nil, err
	}
	fields, err := fieldsOf(in)
	if err != nil {
		return nil, err
	}
	destination := nativeName(in.DestinationName)
	var all []*pb.Resource
	for n, m := range parts {
		m.Tenant, m.Namespace, m.Name = ns.Tenant, ns.Namespace, recordName(source, destination, n)
		m.Source, m.Destination, m.Description = source, destination, in.Description
		if in.Action == "deny" && source == ns.Namespace+"/"+wildcard {
			m.Source = wildcard // Consul admits no caller without a certificate
		}
		if in.ID != "" || fields != "" {
			m.Consul = &pb.ConsulIntention{Id: strings.ToLower(in.ID), Fields: fields}
		}
		if err := policy.NormalizeIntention(m); err != nil {
			return nil, err
		}
		all = append(all, &pb.Resource{Value: &pb.Resource_Intention{Intention: m}})
	}
	return all, nil
}

func meshResource(m *pb.MeshPolicy) *pb.Resource {
	return &pb.Resource{Value: &pb.Resource_Mesh{Mesh: m}}
}

func validate(in *wire.Intention) error {
	for _, f := range [...]struct{ field, name string }{{"SourceName", in.SourceName}, {"DestinationName", in.DestinationName}} {
		if f.name == "" {
			return invalid("%s must be set", f.field)
		}
		if f.name != wildcard && strings.Contains(f.name, wildcard) {
			return invalid("%s: wildcard character '*' cannot be used with partial values", f.field)
		}
	}
	switch {
	case in.Action != "" && len(in.Permissions) > 0:
		return invalid("Action must be omitted if Permissions are specified")
	case actions[in.Action] == 0 && len(in.Permissions) == 0:
		return invalid("Action must be set to 'allow' or 'deny'")
	case in.DestinationName == wildcard && len(in.Permissions) > 0:
		return invalid("Permissions cannot be specified on intentions with wildcarded destinations")
	case in.SourceType != "" && in.SourceType != "consul":
		return invalid("SourceType must be set to 'consul'")
	case len(in.Description) > maxDescription:
		return invalid("Description exceeds maximum length %d", maxDescription)
	case slices.Contains([]string{in.SourceNS, in.DestinationNS, in.SourcePartition, in.DestinationPartition}, wildcard):
		return unsupported("a namespace or partition cannot be *; write one intention for each, or a mesh policy for the tenant")
	case strings.ContainsAny(in.SourceNS+in.SourcePartition, "/@"):
		return invalid("SourceNS and SourcePartition must be DNS labels")
	case in.SourcePeer != "" || in.SourceSamenessGroup != "":
		return unsupported("there are no peers or sameness groups; use `supercluster intention` with the source SERVICE@REGION")
	case in.JWT != nil:
		return errJWT
	}
	return validateMeta(in.Meta)
}

var errJWT = unsupported("JWT requirements are not enforced; verify tokens with an access policy")

func validateMeta(meta map[string]string) error {
	if len(meta) > maxMetaPairs {
		return invalid("Meta exceeds maximum element count %d", maxMetaPairs)
	}
	for _, key := range slices.Sorted(maps.Keys(meta)) {
		if len(key) > maxMetaKey {
			return invalid("Meta key %q exceeds maximum length %d", key, maxMetaKey)
		}
		if len(meta[key]) > maxMetaValue {
			return invalid("Meta value for key %q exceeds maximum length %d", key, maxMetaValue)
		}
	}
	return nil
}

// nativeName returns the native name of a service or the wildcard.
func nativeName(name string) string {
	if name == wildcard {
		return name
	}
	return consulname.Service(name)
}

// nativeCaller is nativeName for a source, which can also be a gateway.
func nativeCaller(name string) string {
	if s, err := workload.ParseSource("", name); err == nil && s.Gateway && s.Namespace == "" && s.Region == "" {
		return name
	}
	return nativeName(name)
}

// sourceOf returns the native source. Consul's wildcard covers one namespace.
func sourceOf(in *wire.Intention, ns registry.NamespaceKey) string {
	name, namespace := nativeCaller(in.SourceName), cmp.Or(in.SourceNS, ns.Namespace)
	if in.SourcePartition != "" && in.SourcePartition != cmp.Or(in.DestinationPartition, ns.Tenant) {
		return in.SourcePartition + "/" + namespace + "/" + name
	}
	if namespace == in.DestinationNS {
		namespace = ns.Namespace
	}
	if namespace == ns.Namespace && name != wildcard {
		return name
	}
	return namespace + "/" + name
}

// recordName returns the nth name for the records of a source and a destination.
func recordName(source, destination string, n int) string {
	const maxReadable = 52
	sum := sha256.Sum256(fmt.Append(nil, source, " ", destination, " ", n))
	readable := strings.NewReplacer(wildcard, "all", "/", "-", ":", "-").Replace(source) + "-" + destination
	return fmt.Sprintf("%s-%x", strings.TrimRight(readable[:min(len(readable), maxReadable)], "-"), sum[:5])
}

// fieldsOf encodes what the native fields cannot hold. It returns "" if there is nothing.
func fieldsOf(in *item) (_ string, err error) {
	f := policy.ConsulFields{Meta: in.Meta, EntryMeta: in.entryMeta, Position: in.position, CreatedAt: in.CreatedAt, UpdatedAt: in.UpdatedAt}
	if nativeCaller(in.SourceName) != in.SourceName {
		f.SourceName = in.SourceName
	}
	if nativeName(in.DestinationName) != in.DestinationName {
		f.DestinationName = in.DestinationName
	}
	if len(in.Permissions) > 0 {
		if f.Permissions, err = json.Marshal(in.Permissions); err != nil {
			return "", err
		}
	}
	data, err := json.Marshal(f)
	if string(data) == "{}" {
		return "", nil
	}
	return string(data), err
}

// CheckTogether rejects an intention that would allow more than in Consul because of another of its
// namespace. There, a request that matches no permission skips the intentions with the source `*`.
func CheckTogether(in, other wire.Intention) error {
	last := len(in.Permissions) - 1
	switch {
	case last < 0 || matchesAll(in.Permissions[last].HTTP):
	case other.SourceName != wildcard || in.SourceName == wildcard && other.DestinationName != wildcard:
	case other.DestinationName != wildcard && (other.SourceNS != in.SourceNS || nativeName(other.DestinationName) != nativeName(in.DestinationName)):
	case other.Action == "allow" || slices.ContainsFunc(other.Permissions, func(p wire.Permission) bool { return p.Action == "allow" }):
		return unsupported("* => %s would allow the requests that match no permission of %s => %s; allow the other sources by name instead of *",
			other.DestinationName, in.SourceName, in.DestinationName)
	}
	return nil
}
