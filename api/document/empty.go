package document

import (
	"fmt"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry"
)

// The API cannot tell an empty value from an absent one. A file can, so a value that is written and
// would be read as something else is rejected here.

// mayBeNull are the fields for which a missing value can only mean "none". So is registry.SourceField.
var mayBeNull = []protoreflect.Name{"description", "metadata", "tags", "then", "else", "meta", "uid"}

// conditionMessages are the messages of which every field is a condition.
var conditionMessages = []protoreflect.Name{"AccessRule", "RouteMatch", "HTTPRule"}

// emptyMeans says what the API reads an empty or zero value as, where that is not what it says.
var emptyMeans = map[string]string{
	"Access.allow":         "allow every request",
	"Intention.http":       "match every request",
	"RoleRule.names":       "allow every name",
	"RoleRule.regions":     "apply in every region",
	"Binding.namespaces":   "cover the whole tenant",
	"Jwt.audiences":        "accept tokens for any audience",
	"Gateway.proxies":      "accept every proxy",
	"Forward.hosts":        "match every host",
	"Limit.tenants":        "apply to every tenant",
	"Rate.plans":           "apply to every plan",
	"WafException.path":    "apply to every path",
	"WafException.arg":     "apply to every argument",
	"Waf.methods":          "allow the default methods",
	"Cors.methods":         "allow GET, HEAD and POST",
	"Compress.types":       "compress the default types",
	"Rollout.steps":        "use the default steps",
	"FlagRule.when":        "match every context",
	"Instance.weight":      "mean 100",
	"Check.rise":           "mean 1",
	"Check.fall":           "mean 3",
	"Waf.max_body":         "mean 64 KiB",
	"Waf.threshold":        "mean 5",
	"Waf.paranoia":         "mean 1",
	"Limit.cost":           "mean the cost of a more general policy, or 1",
	"Outliers.max_ejected": "mean 50 percent",

	"Backend.region":                 "select every region",
	"Placement.prefix":               "cover the whole namespace",
	"Schema.prefix":                  "cover every name",
	"Webhook.prefix":                 "send the changes of every name",
	"Discovery.services":             "import every service",
	"KubernetesDiscovery.namespaces": "follow every namespace",
	"KubernetesDiscovery.selector":   "select every EndpointSlice",
	"ConsulDiscovery.datacenter":     "select the datacenter of the agent",
	"ConsulDiscovery.tags":           "import every instance",
	"EtcdDiscovery.prefix":           "mean /services/",
}

func isNull(n *yaml.Node) bool { return n.Tag == "!!null" }

// checkEmpty rejects a field without a value, and an empty value that would not mean "none".
func (d Document) checkEmpty(f protoreflect.FieldDescriptor, key, value *yaml.Node) error {
	if isNull(value) {
		if slices.Contains(mayBeNull, f.Name()) && f.Kind() != protoreflect.BoolKind || f.Name() == registry.SourceField(f.ContainingMessage()) && f.Message() != nil {
			return nil
		}
		fix := "set a value"
		if f.Message() != nil && !f.IsList() && !f.IsMap() && f.Message().FullName().Parent() != "google.protobuf" {
			fix = fmt.Sprintf("write `%s: {}` or indent its fields below it", key.Value)
		}
		return d.fail(key, "%s has no value: %s, or remove the field", key.Value, fix)
	}
	if d.generated {
		return nil
	}
	parent := f.ContainingMessage().Name()
	means := emptyMeans[string(parent)+"."+string(f.Name())]
	if slices.Contains(conditionMessages, parent) {
		means = "match every request"
	}
	if (f.Name() == "tenant" || f.Name() == "namespace") && f.Kind() == protoreflect.StringKind {
		means = "select the default " + string(f.Name())
	}
	if parent == "FlagCondition" && f.Name() != "attribute" {
		means = "turn this operator off"
	}
	switch {
	case means == "":
		return nil
	case value.Kind == yaml.ScalarNode && f.Kind() == protoreflect.Uint32Kind:
		if n, err := strconv.ParseFloat(value.Value, 64); err == nil && n == 0 {
			return d.fail(key, "%s is 0, which would %s: use another number, or remove the field", key.Value, means)
		}
	case value.Value == "" && len(value.Content) == 0:
		return d.fail(key, "%s is empty, which would %s: set a value, or remove the field if that is intended", key.Value, means)
	}
	return nil
}

// noteNoRegions tells the API that `regions: []` in a secret is not an omission.
func (d Document) noteNoRegions(m proto.Message) {
	secret, ok := m.(*pb.Secret)
	if !ok || d.generated || child(d.node, "regions") == nil {
		return
	}
	if len(secret.GetRegions()) == 0 && !slices.Contains(secret.GetRemove(), "regions") {
		secret.Remove = append(secret.Remove, "regions")
	}
}

// isGenerated reports whether the API printed a document. It then has `meta`, or, if that was
// filtered out, every field that the API always prints.
func (d Document) isGenerated(of protoreflect.MessageDescriptor) bool {
	if meta := child(d.node, "meta"); meta != nil && len(meta.Content) > 0 {
		return true
	}
	for i := range of.Fields().Len() {
		f := of.Fields().Get(i)
		optional := f.HasPresence() || f.Name() == "name" || f.Name() == "remove"
		if !optional && child(d.node, string(f.Name())) == nil && child(d.node, f.JSONName()) == nil {
			return false
		}
	}
	return true
}

// scalars rejects keys that are present and do not hold exactly one non-empty value.
func (d Document) scalars(keys ...string) error {
	for _, key := range keys {
		switch n := child(d.node, key); {
		case n == nil:
		case n.Kind != yaml.ScalarNode:
			return d.fail(n, "%s must be a single value", key)
		case isNull(n) || n.Value == "":
			return d.fail(n, "%s has no value: set a value", key)
		}
	}
	return nil
}

// serverSet are the fields that a write ignores because the server sets them.
var serverSet = map[protoreflect.Name][]string{
	"Instance": {"region", "health", "check_status", "drain_until", "origin", "handover"},
	"Route":    {"whole_segments"},
	"Config":   {"author", "time", "message"},
	"Tenant":   {"uid", "id"},
	"Secret":   {"status", "vault_mount"},
}

// ignored returns warnings about parts of a document that have no effect.
func (d Document) ignored(m proto.Message) (warnings []string) {
	of := m.ProtoReflect().Descriptor()
	if !d.isGenerated(of) {
		for _, name := range serverSet[of.Name()] {
			if child(d.node, name) != nil {
				warnings = append(warnings, name+" is ignored: the server sets it")
			}
		}
	}
	policy, _ := m.(*pb.Access)
	for i, rule := range policy.GetAllow() {
		if proto.Size(rule) == 0 {
			warnings = append(warnings, fmt.Sprintf("allow[%d] has no condition: it matches every request", i))
		}
	}
	return warnings
}
