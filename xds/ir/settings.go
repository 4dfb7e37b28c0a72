package ir

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/policy"
	"supercluster/xds/merging"
)

// TargetsOf returns what the policies that apply to a route of a namespace are for, the most general first. Of several
// backends the first service says how requests are tried, since that is decided before one is chosen. gateway is the one that they come by,
// if any.
func TargetsOf(in registry.NamespaceKey, r *pb.Route, gateway ...registry.TargetKey) []registry.TargetKey {
	for _, b := range r.GetBackends() {
		if b.GetStatus() == 0 {
			return targetsOf(in, b.GetNamespace(), b.GetService(), r, gateway)
		}
	}
	return targetsOf(in, "", r.GetService(), r, gateway)
}

// general returns the targets of the policies that apply to all that is in a namespace.
func general(in registry.NamespaceKey) []registry.TargetKey {
	return []registry.TargetKey{registry.ForTenant(in.Tenant), in.Target(pb.TargetKind_TARGET_KIND_NAMESPACE, "")}
}

// targetsOf does it for the requests to one service; without a name, for those to none.
func targetsOf(in registry.NamespaceKey, namespace, service string, r *pb.Route, gateway []registry.TargetKey) []registry.TargetKey {
	targets := append(general(in), gateway...)
	if service != "" {
		there := registry.NamespaceOf(in.Tenant, cmp.Or(namespace, in.Namespace))
		targets = append(targets, there.Target(pb.TargetKind_TARGET_KIND_SERVICE, service))
	}
	return append(targets, in.Target(pb.TargetKind_TARGET_KIND_ROUTE, r.GetName()))
}

// Setting is one value that policies set, and the policy that it comes from.
type Setting struct {
	Field, Value string
	By           *registry.PolicyView
}

// RouteKinds lists the kinds of traffic policies that the caller's proxy applies to requests, and that can
// have a rollout. Mesh and failover policies are not among them.
func RouteKinds() []record.Kind {
	return slices.DeleteFunc(registry.TrafficKinds(), func(k record.Kind) bool { return k == record.KindMesh || k == record.KindFailover })
}

// Settings returns the settings that the policies for some targets make together, the most general target first.
func Settings(v *registry.View, now time.Time, targets []registry.TargetKey) []Setting {
	at := Mesh{now: now}
	var all []Setting
	for _, kind := range RouteKinds() {
		if kind == record.KindLimit || kind == record.KindAccess {
			all = append(all, levelSettings(v, kind, guardTargets(targets))...)
			continue
		}
		if kind != record.KindWAF && kind != record.KindTelemetry { // see routed
			all = append(all, at.settings(v, kind, guardTargets(targets))...)
			continue
		}
		all = append(all, at.settings(v, kind, targets)...)
		if kind == record.KindWAF && ownersFirewall(v, targets) { // both hold
			all = append(all, merging.Without(at.settings(v, kind, ownersTargets(targets)), all, func(a, b Setting) bool { return a == b })...)
		}
	}
	return all
}

// levelSettings returns the settings of a kind whose policies all hold.
func levelSettings(v *registry.View, kind record.Kind, targets []registry.TargetKey) []Setting {
	var all []Setting
	for _, t := range targets {
		for p := range v.PoliciesInForce(kind, t) {
			if limit, is := p.Policy.(*pb.Limit); is && !merging.IsForTenant(limit, targets[0].Tenant) {
				continue
			}
			eachSetting(p.Policy.ProtoReflect(), "", func(field, value string) {
				if field != "tenants" { // no tenant learns the names of others
					all = append(all, Setting{field, value, p})
				}
			})
		}
	}
	return all
}

func (m *Mesh) settings(v *registry.View, kind record.Kind, targets []registry.TargetKey) []Setting {
	var all []Setting
	var locked []string
	for _, t := range targets {
		p, ok := v.TrafficPolicyFor(kind, t)
		if !ok || m.ended(p) {
			continue
		}
		held, policy := locked, p.Policy
		if t.Tenant != targets[0].Tenant { // see merged
			held, policy = nil, forOthers(p.Policy)
			all = slices.DeleteFunc(all, func(s Setting) bool {
				top, _, _ := strings.Cut(s.Field, ".")
				return slices.Contains(policy.GetLocked(), top)
			})
		}
		eachSetting(policy.ProtoReflect(), "", func(field, value string) {
			top, _, _ := strings.Cut(field, ".")
			if value == whole && !slices.Contains(held, top) {
				all = slices.DeleteFunc(all, func(s Setting) bool { return strings.HasPrefix(s.Field, field+".") })
			}
			had := slices.IndexFunc(all, func(s Setting) bool { return s.Field == field })
			switch s := (Setting{field, value, p}); {
			case slices.Contains(held, top):
			case had >= 0 && !mergesByName(s) && !merging.AddsUp[policy.ProtoReflect().Descriptor().FullName().Append(protoreflect.Name(field))]:
				all[had] = s
			default:
				all = append(all, s)
			}
		})
		locked = append(locked, policy.GetLocked()...)
	}
	return surviving(all)
}

// OwnSettings returns what a route itself says of its requests, like a policy. It wins unless TimeoutsLocked.
func OwnSettings(r *pb.Route) []Setting {
	var all []Setting
	eachSetting(r.GetTimeouts().ProtoReflect(), "timeouts.", func(field, value string) { all = append(all, Setting{Field: field, Value: value}) })
	return all
}

// TimeoutsLocked reports whether a policy keeps routes from having time limits of their own.
func TimeoutsLocked(p registry.TrafficPolicy) bool {
	is, ok := p.(*pb.Resilience)
	return ok && slices.Contains(is.GetLocked(), "timeouts")
}

// whole is the value of an empty part: its defaults, whatever a more general policy says there.
const whole = "{}"

// eachSetting visits the fields of a policy that say something, in the order of their numbers.
func eachSetting(m protoreflect.Message, within string, visit func(field, value string)) {
	fields := m.Descriptor().Fields()
	for n := range fields.Len() {
		f := fields.Get(n)
		name := string(f.Name())
		if !m.Has(f) || within == "" &&
			(f.Number() < policy.FirstSetting || slices.Contains([]string{"locked", "meta", "source", "rollout"}, name)) {
			continue
		}
		if f.Message() != nil && !f.IsList() && !f.IsMap() && f.Message().FullName().Parent() != "google.protobuf" {
			if part := m.Get(f).Message(); proto.Size(part.Interface()) > 0 {
				eachSetting(part, within+name+".", visit)
			} else {
				visit(within+name, whole)
			}
			continue
		}
		visit(within+name, valueText(f, m.Get(f)))
	}
}

// valueText returns a value as people write it.
func valueText(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch {
	case f.IsList():
		var parts []string
		for n := range v.List().Len() {
			parts = append(parts, singleText(f, v.List().Get(n)))
		}
		return strings.Join(parts, ", ")
	case f.IsMap():
		var parts []string
		v.Map().Range(func(k protoreflect.MapKey, value protoreflect.Value) bool {
			parts = append(parts, k.String()+"="+singleText(f.MapValue(), value))
			return true
		})
		slices.Sort(parts)
		return strings.Join(parts, ", ")
	default:
		return singleText(f, v)
	}
}

func singleText(f protoreflect.FieldDescriptor, v protoreflect.Value) string {
	switch {
	case f.Enum() != nil:
		prefix := strings.TrimSuffix(string(f.Enum().Values().Get(0).Name()), "UNSPECIFIED")
		if value := f.Enum().Values().ByNumber(v.Enum()); value != nil {
			return strings.ToLower(strings.TrimPrefix(string(value.Name()), prefix))
		}
		return fmt.Sprint(v.Enum())
	case f.Message() != nil:
		text, err := protojson.Marshal(v.Message().Interface())
		if err != nil {
			return "?"
		}
		return strings.Trim(string(text), `"`)
	default:
		return v.String()
	}
}

// surviving removes from the settings of one kind, the most general first, what later ones replace
// within a part. It leaves the same values as overridePart and mergeMap.
func surviving(all []Setting) []Setting {
	var kept []Setting
	for n, s := range all {
		part, field := partOf(s)
		if !mergesInPart(part, field) {
			kept = append(kept, s)
			continue
		}
		part = proto.Clone(part.Interface()).ProtoReflect()
		for _, later := range all[n+1:] {
			dropReplaced(s, part, field, later)
		}
		if part.Has(field) {
			s.Value = valueText(field, part.Get(field))
			kept = append(kept, s)
		}
	}
	return kept
}

// dropReplaced removes from the part of a setting what a later setting replaces.
func dropReplaced(s Setting, part protoreflect.Message, field protoreflect.FieldDescriptor, later Setting) {
	within := strings.TrimSuffix(s.Field, string(field.Name()))
	if later.By == s.By || !strings.HasPrefix(later.Field, within) && !strings.HasPrefix(later.Field, "balance.") {
		return
	}
	special, laterField := partOf(later)
	switch general := part.Interface().(type) {
	case *pb.HeaderChange:
		merging.DropHeaders(general, special.Interface().(*pb.HeaderChange))
	case *pb.Balance:
		merging.DropBalance(general, later.By.Policy.(*pb.Resilience).GetBalance())
	case *pb.Hash:
		if !merging.AllowsHash(later.By.Policy.(*pb.Resilience).GetBalance()) {
			part.Clear(field)
		}
	default:
		if laterField == field {
			special.Get(field).Map().Range(func(key protoreflect.MapKey, _ protoreflect.Value) bool {
				part.Mutable(field).Map().Clear(key)
				return true
			})
		}
	}
}

// mergesInPart reports whether surviving decides what is left of a field.
func mergesInPart(part protoreflect.Message, field protoreflect.FieldDescriptor) bool {
	switch part.Interface().(type) {
	case *pb.HeaderChange, *pb.Balance, *pb.Hash:
		return field.Name() != "hash" // an empty one
	}
	return merging.MergesByKey(field)
}

// mergesByName reports whether the values of several policies for a setting apply together.
func mergesByName(s Setting) bool {
	part, field := partOf(s)
	_, headers := part.Interface().(*pb.HeaderChange)
	return headers || merging.MergesByKey(field)
}

// partOf returns the field of a setting and the message that has it.
func partOf(s Setting) (part protoreflect.Message, field protoreflect.FieldDescriptor) {
	part = s.By.Policy.ProtoReflect()
	for name := range strings.SplitSeq(s.Field, ".") {
		if field != nil {
			part = part.Get(field).Message()
		}
		field = part.Descriptor().Fields().ByName(protoreflect.Name(name))
	}
	return part, field
}
