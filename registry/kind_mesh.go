package registry

import (
	"encoding/binary"
	"iter"
	"math"
	"slices"
	"unicode/utf8"
	"unique"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/internal/base/tree"
	"supercluster/region/record"
	"supercluster/registry/policy"
	"supercluster/registry/valid"
)

// IntentionView is an intention in the view. It is indexed by its destination, so a change appears in
// Changes.Targets. Two reads of an intention may return different pointers; compare their names.
type IntentionView struct{ RecordView[*pb.Intention] }

func (i *IntentionView) in(key NamespaceKey) policyView {
	return &IntentionView{*i.RecordView.in(key).(*RecordView[*pb.Intention])}
}

func (i *IntentionView) target() TargetKey {
	m := i.Message
	in := NamespaceKey{m.GetTenant(), m.GetNamespace()}
	if !valid.IsLabel(m.GetDestination()) || m.GetDestination() == "" {
		return in.Target(pb.TargetKind_TARGET_KIND_NAMESPACE, "")
	}
	return in.Target(pb.TargetKind_TARGET_KIND_SERVICE, m.GetDestination())
}

// packedIntention is how the view holds an intention that has only a source, a destination and an action. A large mesh
// has hundreds of thousands, whose messages would take twice the memory.
type packedIntention struct {
	namespace unique.Handle[NamespaceKey]
	origin    *record.Origin
	// text is the key in contents.policies, which ends with the name, followed by the destination and the source.
	text                    string
	destinationAt, sourceAt uint8
	// stub is set if it only stands for an IntentionView in contents.intentions.
	stub   bool
	action pb.IntentionAction
	Meta
}

// nameAt is where the name begins in a result of policyIndex.
const nameAt = 2

// packIntention returns the packed form of a stored intention, or nil if that would lose something.
func packIntention(r *record.Record, in NamespaceKey) *packedIntention {
	const fieldSource, fieldDestination, fieldAction = 4, 5, 6
	var texts [fieldDestination + 1][]byte // the first three are replaced by the record's key
	var action uint64
	for b := r.Value; len(b) > 0; {
		field, kind, n := protowire.ConsumeTag(b)
		switch b = b[max(n, 0):]; {
		case n > 0 && kind == protowire.VarintType && field == fieldAction:
			action, n = protowire.ConsumeVarint(b)
		case n > 0 && kind == protowire.BytesType && field <= fieldDestination:
			texts[field], n = protowire.ConsumeBytes(b)
			if !utf8.Valid(texts[field]) {
				return nil
			}
		default:
			return nil
		}
		if n < 0 {
			return nil
		}
		b = b[n:]
	}
	destinationAt := nameAt + len(r.Key.Name)
	sourceAt := destinationAt + len(texts[fieldDestination])
	if sourceAt > math.MaxUint8 || sourceAt == destinationAt || !storable(r.Key.Name) {
		return nil
	}
	text := append(binary.BigEndian.AppendUint16(make([]byte, 0, 256), uint16(record.KindIntention)), r.Key.Name...)
	i := &packedIntention{
		namespace: unique.Make(in), origin: originOf(r), action: pb.IntentionAction(action), Meta: metaOf(r),
		text:          string(append(append(text, texts[fieldDestination]...), texts[fieldSource]...)),
		destinationAt: uint8(destinationAt), sourceAt: uint8(sourceAt),
	}
	if !valid.IsLabel(i.text[destinationAt:sourceAt]) {
		return nil
	}
	return i
}

// unpacked returns a policy as readers of the view get it.
func unpacked(p policyView) policyView {
	if i, ok := p.(*packedIntention); ok {
		return &IntentionView{RecordView[*pb.Intention]{i.message().(*pb.Intention), i.origin, i.Meta, 0}}
	}
	return p
}

func (i *packedIntention) message() placedMessage {
	in := i.namespace.Value()
	return &pb.Intention{
		Tenant: in.Tenant, Namespace: in.Namespace, Name: i.text[nameAt:i.destinationAt],
		Source: i.text[i.sourceAt:], Destination: i.text[i.destinationAt:i.sourceAt], Action: i.action,
	}
}

func (i *packedIntention) in(key NamespaceKey) policyView {
	c := *i
	c.namespace = unique.Make(key)
	return &c
}

func (i *packedIntention) target() TargetKey {
	return i.namespace.Value().Target(pb.TargetKind_TARGET_KIND_SERVICE, i.text[i.destinationAt:i.sourceAt])
}

// IntentionNamed finds an intention by its name.
func IntentionNamed(v *View, in NamespaceKey, name string) (*IntentionView, bool) {
	return findPolicy[*IntentionView](v, record.KindIntention, in.Tenant, in.Namespace, name)
}

// MaxIntentions is the maximum number of intentions with one destination.
const MaxIntentions = 1000

// Intentions lists the intentions of a namespace by name.
func (v *View) Intentions(in NamespaceKey) iter.Seq[*IntentionView] {
	return policies[*IntentionView](v, record.KindIntention, in.Tenant, in.Namespace)
}

// IntentionsTo lists the intentions whose destination is a service, by name. They are followed by those
// of its namespace whose destination this version cannot read, since that may be any service.
func (v *View) IntentionsTo(k ServiceKey) iter.Seq[*IntentionView] {
	return func(yield func(*IntentionView) bool) {
		s, more := v.contents(k.Tenant, k.Namespace)
		for _, destination := range [...]string{k.Name, ""} {
			if !more {
				return
			}
			if len(destination) > math.MaxUint8 {
				continue
			}
			tree.Items(s.intentions).Ascend(stubOf(destination, ""), func(i *packedIntention) bool {
				to, key := i.parts()
				if to != destination {
					return false
				}
				var p policyView = i
				if i.stub {
					p, _ = tree.Of(s.policies).Get(key)
				}
				more = yield(unpacked(p).(*IntentionView))
				return more
			})
			more = more && destination != ""
		}
	}
}

func intentionKind() Kind {
	row := placedKind[*pb.Intention]{
		kind: record.KindIntention, event: pb.Kind_KIND_INTENTION, words: Words{"intention", "intention", "intentions", nil},
		normal: policy.NormalizeIntention, fits: fitsDestination,
		view: func(r *RecordView[*pb.Intention], _ NamespaceKey) policyView { return &IntentionView{*r} },
		// Without a source and an action, it denies every call.
		salvage: func(part *pb.Intention) *pb.Intention { return &pb.Intention{Destination: part.GetDestination()} },
	}.row()
	takeWhole := row.View.set
	row.View.set = func(s *step, r *record.Record) bool {
		p := s.contentsOf(&r.Key)
		i := packIntention(r, p.key)
		if i == nil {
			return takeWhole(s, r)
		}
		s.setPolicy(p, &r.Key, i.text[:i.destinationAt], i)
		return true
	}
	row.Inbound = &Inbound{intentionPolicies, func(m proto.Message) string { return m.(*pb.Intention).GetDestination() }, true}
	return row
}

func intentionPolicies(v *View, in NamespaceKey, name string) (all []*PolicyView) {
	add := func(i *IntentionView) {
		all = append(all, &PolicyView{record.KindIntention, i.target(), &pb.MeshPolicy{Name: i.Message.GetName()}, i.Origin, i.Meta})
	}
	if name == "" {
		for i := range v.Intentions(in) {
			add(i)
		}
	} else if i, ok := IntentionNamed(v, in, name); ok {
		add(i)
	}
	return all
}

// fitsDestination rejects an intention whose destination cannot enforce it or has too many.
func fitsDestination(v *View, in NamespaceKey, m *pb.Intention) error {
	k := in.Service(m.GetDestination())
	if s, ok := v.Service(k); ok && len(m.GetHttp()) > 0 && tcpField(s.Definition) != "" {
		return fault.Field("intention.http", "cannot be enforced: service %q has a TCP port, whose requests a sidecar cannot read", k.Name).
			WithHint("remove the HTTP rules, or set the protocol of every port of the service to http, http2 or grpc")
	}
	others := 0
	for i := range v.IntentionsTo(k) {
		if i.Message.GetName() == m.GetName() {
			return nil
		}
		others++
	}
	if others >= MaxIntentions {
		return fault.Field("intention.destination", "service %q already has %d intentions, which is the maximum", k.Name, others).
			WithHint("replace the intentions of a namespace's services with one for the source NAMESPACE/*")
	}
	return nil
}

// fitsIntentions rejects the first TCP port of a service while one of its intentions has HTTP rules.
func fitsIntentions(v *View, k ServiceKey, m *pb.Service) error {
	field := tcpField(m)
	if s, ok := v.Service(k); field == "" || ok && tcpField(s.Definition) != "" {
		return nil
	}
	for i := range v.IntentionsTo(k) {
		if name := i.Message.GetName(); len(i.Message.GetHttp()) > 0 {
			return fault.Field(field, "cannot be tcp: intention %q has HTTP rules, which a sidecar cannot enforce on a TCP port", name).
				WithHint("remove the HTTP rules first, or delete the intention: supercluster delete intention %s", name)
		}
	}
	return nil
}

// tcpField returns the first field that gives a service a TCP port, or "" if it has none.
func tcpField(m *pb.Service) string {
	if m.GetProtocol() == pb.Protocol_PROTOCOL_TCP {
		return "service.protocol"
	}
	for n, p := range m.GetPorts() {
		if p.GetProtocol() == pb.Protocol_PROTOCOL_TCP {
			return valid.Indexed("service.ports", n) + ".protocol"
		}
	}
	return ""
}

// meshTargets are the targets of mesh and failover policies, from general to specific.
var meshTargets = []pb.TargetKind{pb.TargetKind_TARGET_KIND_TENANT, pb.TargetKind_TARGET_KIND_NAMESPACE, pb.TargetKind_TARGET_KIND_SERVICE}

func meshKind() Kind {
	row := trafficKind(record.KindMesh, pb.Kind_KIND_MESH, Words{"mesh policy", "mesh policy", "mesh policies", nil}, meshTargets, policy.NormalizeMesh)
	row.Inbound = &Inbound{Policies: func(v *View, in NamespaceKey, name string) []*PolicyView {
		all := slices.Collect(v.TrafficPolicies(record.KindMesh, in.Tenant, in.Namespace))
		return slices.DeleteFunc(all, func(p *PolicyView) bool { return name != "" && name != p.Policy.GetName() })
	}}
	return row
}

// MeshSettings are the settings that the mesh policies give a service.
type MeshSettings struct {
	Strict        bool
	DefaultAction pb.IntentionAction
	// ModeFrom and DefaultFrom are the policies that set them, or nil for the defaults.
	ModeFrom, DefaultFrom *pb.MeshPolicy
}

// MeshSettings returns the settings of a service, which need not exist. If two regions wrote a policy
// for one target at the same time, the stricter value of each setting applies.
func (v *View) MeshSettings(k ServiceKey) MeshSettings {
	s, in := MeshSettings{DefaultAction: pb.IntentionAction_INTENTION_ACTION_ALLOW}, k.In()
	var locked []string
	for _, target := range [...]TargetKey{ForTenant(k.Tenant), in.Target(pb.TargetKind_TARGET_KIND_NAMESPACE, ""), in.Target(pb.TargetKind_TARGET_KIND_SERVICE, k.Name)} {
		inherited, lockedAbove, first := s, locked, true
		v.eachStable(record.KindMesh, target, func(found *PolicyView) bool {
			p := found.Policy.(*pb.MeshPolicy)
			own := inherited.with(p, lockedAbove)
			if first || own.Strict && !s.Strict {
				s.Strict, s.ModeFrom = own.Strict, own.ModeFrom
			}
			if first || severity(own.DefaultAction) > severity(s.DefaultAction) {
				s.DefaultAction, s.DefaultFrom = own.DefaultAction, own.DefaultFrom
			}
			first, locked = false, append(locked, p.GetLocked()...)
			return true
		})
	}
	return s
}

// with applies the settings of a policy that are not locked. Unknown values count as the strictest.
func (s MeshSettings) with(p *pb.MeshPolicy, locked []string) MeshSettings {
	if p.GetMtls() != pb.MutualTLS_MUTUAL_TLS_UNSPECIFIED && !slices.Contains(locked, "mtls") {
		s.Strict, s.ModeFrom = p.GetMtls() != pb.MutualTLS_MUTUAL_TLS_PERMISSIVE, p
	}
	if p.GetDefaultAction() != pb.IntentionAction_INTENTION_ACTION_UNSPECIFIED && !slices.Contains(locked, "default_action") {
		s.DefaultAction, s.DefaultFrom = p.GetDefaultAction(), p
		if severity(s.DefaultAction) == severity(pb.IntentionAction_INTENTION_ACTION_DENY) {
			s.DefaultAction = pb.IntentionAction_INTENTION_ACTION_DENY
		}
	}
	return s
}

func severity(a pb.IntentionAction) int {
	switch a {
	case pb.IntentionAction_INTENTION_ACTION_ALLOW:
		return 0
	case pb.IntentionAction_INTENTION_ACTION_AUDIT:
		return 1
	default:
		return 2
	}
}

// MeshCounts counts the instances that are in the mesh.
type MeshCounts struct {
	Sidecars, Proxyless int
	// Borrowed counts the sidecars that run as another service, and Pods those that the Kubernetes controller has registered.
	Borrowed, Pods int
}

// Any reports whether an instance is in the mesh.
func (c MeshCounts) Any() bool { return c.Sidecars+c.Proxyless > 0 }

func (c *MeshCounts) add(i *InstanceView, n int) {
	switch {
	case i.Instance.GetProxyless():
		c.Proxyless += n
	case i.Instance.GetSidecarPort() != 0:
		c.Sidecars += n
		if i.Instance.GetIdentity() != "" {
			c.Borrowed += n
		}
		if i.Instance.GetMetadata()[ControllerMetadata] != "" {
			c.Pods += n
		}
	}
}

// Strict reports whether proxies may call a service only with mutual TLS. The policy of a tenant or
// namespace does not apply to `supercluster auth` and `supercluster waf`, which have no sidecar.
func (v *View) Strict(s *ServiceView) bool {
	settings := v.MeshSettings(s.Key)
	if !settings.Strict || settings.ModeFrom.GetTarget().GetKind() == pb.TargetKind_TARGET_KIND_SERVICE {
		return settings.Strict
	}
	// All instances must be callouts, so that one registration cannot exempt an ordinary service.
	return len(s.Instances) == 0 || s.Mesh.Any() || slices.ContainsFunc(s.Instances, func(i *InstanceView) bool {
		return i.Instance.GetMetadata()[CalloutMetadata] == ""
	})
}
