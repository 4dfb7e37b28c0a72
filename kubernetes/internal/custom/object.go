package custom

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"supercluster/api/document"
	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/kubernetes/internal/catalog"
	"supercluster/kubernetes/internal/owned"
	"supercluster/migrate/kubernetes/gatewayapi"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/kubekinds"
	"supercluster/registry/valid"
)

// object is one generation of a custom resource.
type object struct {
	unit
	name       string
	uid        types.UID
	generation int64
	created    time.Time
	// record is the name in the registry.
	record string
	spec   map[string]any
	// parsed is empty for a certificate or a consumer, which depends on Secrets.
	parsed
	// policy is set for a traffic policy. It has a target only if that is a Kubernetes object.
	policy *gatewayapi.Policy

	// The controller's lock protects the remaining fields.
	resourceVersion string
	status          status
	// deleted is set until the deletion is known not to be that of the definition.
	deleted bool
	// verdict is the Gateway controller's, or nil before it has seen this generation.
	verdict []gatewayapi.Condition
	// unapplied is the reason why the region lacks a policy for a Service.
	unapplied string
	// unwritten is set for a protecting policy for a Service until the first attempt to write it has ended.
	unwritten bool
}

// parsed is the result of the validation of a spec.
type parsed struct {
	resource *pb.Resource
	warnings []string
	invalid  string
}

// forGateways reports whether the Gateway controller writes the records of the object.
func (o *object) forGateways() bool { return o.policy != nil && o.policy.Target.Group != "" }

// forService reports whether the object is a policy for a Kubernetes Service.
func (o *object) forService() bool { return o.policy != nil && o.policy.Target.Kind == "Service" }

func (o *object) observe(in *unstructured.Unstructured) {
	o.resourceVersion, o.status = in.GetResourceVersion(), status{}
	if fields, ok := in.Object["status"].(map[string]any); ok {
		_ = runtime.DefaultUnstructuredConverter.FromUnstructured(fields, &o.status) // a malformed status is replaced
	}
}

func (c *Controller) parse(u unit, in *unstructured.Unstructured) *object {
	o := &object{
		unit: u, name: in.GetName(), record: in.GetName(), uid: in.GetUID(), generation: in.GetGeneration(), created: in.GetCreationTimestamp().Time,
	}
	o.observe(in)
	o.spec, _ = in.Object["spec"].(map[string]any)
	if name, _ := o.spec["name"].(string); u.Named {
		o.record = cmp.Or(name, o.name)
	}
	switch {
	case registry.IsTrafficKind(u.Record):
		c.parsePolicy(o)
	case u.Record == record.KindIntention:
		o.record = catalog.Label(o.name)
		o.parsed = c.prepare(o, o.spec)
	case u.Record == record.KindBinding:
		c.parseBinding(o)
	case !u.UsesSecrets():
		o.parsed = c.prepare(o, o.spec)
	}
	return o
}

// parsePolicy validates a policy for a Kubernetes object like one for the record that the object becomes.
func (c *Controller) parsePolicy(o *object) {
	target, _ := o.spec["target"].(map[string]any)
	kind, _ := target["kind"].(string)
	name, _ := target["name"].(string)
	section, _ := target["section"].(string)
	spec, targets := maps.Clone(o.spec), kubekinds.Targets()
	o.record, o.policy = catalog.Label(o.name), &gatewayapi.Policy{
		Reference: gatewayapi.Reference{Group: kubekinds.Group, Kind: o.Name, Namespace: o.namespace, Name: o.name},
		Created:   o.created, Generation: o.generation, Message: registry.KindOf(o.Record).Document.New(),
	}
	if i := slices.IndexFunc(targets, func(t kubekinds.Target) bool { return t.Kind == kind }); i >= 0 {
		o.policy.Target = gatewayapi.Reference{Group: targets[i].Group, Kind: kind, Namespace: o.namespace, Name: name}
		target = maps.Clone(target)
		spec["target"], target["kind"] = target, targets[i].Record
	}
	if o.forGateways() {
		if o.policy.Section = section; name != "" {
			target["name"] = "target" // Kubernetes allows longer names
		}
		delete(target, "section")
	}
	switch {
	case section != "" && kind != "HTTPRoute" && kind != "GRPCRoute":
		o.invalid = "target.section: is only valid for an HTTPRoute or a GRPCRoute"
	case o.forGateways() && spec["rollout"] != nil:
		o.invalid = "rollout: is not supported for this kind of target, because the policy is written together with its routes"
	default:
		o.parsed = c.prepare(o, spec)
	}
	if o.forService() {
		o.unapplied = o.unappliedSoFar()
		o.unwritten = !c.ReadOnly && o.unapplied == "" && o.Record.Row().Effect == record.Protects && o.mayBeNew()
	}
	if o.policy.Invalid = o.invalid; o.invalid == "" {
		policy := registry.ResourceRecord(o.resource).(registry.TrafficPolicy)
		o.policy.ForNamespace = policy.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_NAMESPACE
		m := proto.Clone(policy).ProtoReflect()
		for _, field := range []protoreflect.Name{"tenant", "namespace", "name", "target"} {
			m.Clear(m.Descriptor().Fields().ByName(field))
		}
		o.policy.Message = m.Interface()
	}
}

// prepare reads a spec with the parser of `supercluster apply`.
func (c *Controller) prepare(o *object, spec map[string]any) parsed {
	fields := map[string]any{}
	for _, field := range slices.Sorted(maps.Keys(spec)) {
		// The definition has none of these, unless someone has edited it. Those from Secrets are checked earlier.
		if o.Excludes(field) && !slices.Contains(o.SecretFields(), field) {
			return parsed{invalid: field + ": cannot be set in a custom resource"}
		}
		fields[field] = spec[field]
	}
	fields["kind"], fields["name"] = o.Record.Name(), o.record
	if o.Record == record.KindBinding {
		fields["namespaces"] = []string{o.namespace}
	}
	p, err := parseDocument(fields, document.Scope{Tenant: c.Tenant, Namespace: o.namespace})
	if err == nil {
		err = confine(p.Message, o.namespace)
	}
	if err != nil {
		return parsed{invalid: strings.TrimPrefix(strings.TrimPrefix(fault.TextOf(err), "spec:1: "), o.Record.Name()+" "+o.record+": ")}
	}
	if i, ok := p.Message.(*pb.Intention); ok && c.wake != nil && lacksHash(i.GetSource()) {
		p.Warnings = append(p.Warnings, "source: matches no Kubernetes Gateway; the condition Accepted of a Gateway has its source, NAMESPACE/gateway:NAME-HASH")
	}
	return parsed{resource: registry.ResourceOf(o.Record, p.Message), warnings: p.Warnings}
}

var hashedName = regexp.MustCompile(`(-[0-9a-f]{6,}|\*)$`)

// lacksHash reports whether the source of an intention is a gateway that cannot stem from a Kubernetes Gateway.
func lacksHash(source string) bool {
	return strings.Contains(source, "gateway:") && !hashedName.MatchString(source)
}

func parseDocument(fields map[string]any, scope document.Scope) (document.Prepared, error) {
	text, err := json.Marshal(fields) // one line, without aliases
	if err != nil {
		return document.Prepared{}, err
	}
	documents, err := document.Parse("spec", text)
	if err != nil {
		return document.Prepared{}, err
	}
	return documents[0].Prepare(scope)
}

// confine rejects what would use the controller's permissions beyond the namespace of the resource.
func confine(m proto.Message, namespace string) error {
	if p, ok := m.(registry.TrafficPolicy); ok && p.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_TENANT {
		return fault.Field("target.kind", "a custom resource cannot apply to the whole tenant").WithHint("use `namespace`, or `supercluster apply`")
	}
	switch m := m.(type) {
	case *pb.Access:
		if in := m.GetExternal().GetNamespace(); in != "" && in != namespace {
			return fault.Field("external.namespace", "a custom resource can name only a service of its own namespace")
		}
	case *pb.Transform:
		for _, page := range m.GetErrorPages() {
			if from := page.GetFrom(); from != nil && from.GetNamespace() != namespace {
				return fault.Field("error_pages.from.namespace", "a custom resource can name only a service of its own namespace")
			}
		}
	case *pb.Waf:
		if name, in, _ := strings.Cut(m.GetService(), "."); cmp.Or(in, registry.DefaultNamespace) != namespace && name != "" && m.GetService() != "waf" {
			return fault.Field("service", "must be `waf`, or a service of this namespace, written as NAME.%s", namespace)
		}
	case *pb.TLSCertificate:
		dns := m.GetAcme().GetDns()
		for _, address := range []string{m.GetAcme().GetDirectory(), dns.GetWebhook().GetUrl(), "//" + dns.GetRfc2136().GetServer()} {
			if _, err := url.Parse(address); err == nil && valid.NamesLoopback(address) {
				return fault.Field("acme", "a custom resource cannot refer to the loopback interface of the servers")
			}
		}
	}
	return nil
}

// placeholder returns the document that keeps the record of an object as it is.
func (c *Controller) placeholder(o *object) owned.Document {
	m := registry.KindOf(o.Record).Document.New()
	document.Scope{Tenant: c.Tenant, Namespace: o.namespace}.Fill(m)
	m.ProtoReflect().Set(m.ProtoReflect().Descriptor().Fields().ByName("name"), protoreflect.ValueOfString(o.record))
	return owned.Document{Resource: registry.ResourceOf(o.Record, m), Keep: true}
}
