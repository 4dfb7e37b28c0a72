package policy

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// Message is the part that all traffic policy messages have in common.
type Message interface {
	proto.Message
	GetTarget() *pb.Target
	GetLocked() []string
	GetRollout() *pb.Rollout
}

// FirstSetting is the field number of the first setting in a traffic policy message. The fields
// before it identify the policy and its target.
const FirstSetting = 5

// CheckCommon checks the fields that all traffic policies have: target, locked and rollout. message
// is the name of the kind, and targets lists the target kinds that it supports.
func CheckCommon(message string, m Message, targets []pb.TargetKind) error {
	fields := m.ProtoReflect().Descriptor().Fields()
	for n, name := range m.GetLocked() {
		if f := fields.ByName(protoreflect.Name(name)); f == nil || f.Number() < FirstSetting || name == "locked" || name == "meta" || name == "source" || name == "rollout" {
			return fault.Field(valid.Indexed(message+".locked", n), "%s is not a setting of %s policies", valid.Quote(name), message)
		}
	}
	return cmp.Or(policyTarget(message, m.GetTarget(), targets), checkRollout(message+".rollout", m.GetRollout()))
}

func policyTarget(message string, t *pb.Target, targets []pb.TargetKind) error {
	field := message + ".target"
	switch {
	case t.GetKind() == pb.TargetKind_TARGET_KIND_UNSPECIFIED:
		return fault.Field(field, "is missing").WithHint("specify a service, route, gateway or namespace, such as target: {kind: service, name: web}")
	case !slices.Contains(targets, t.GetKind()):
		words := make([]string, len(targets))
		for n, kind := range targets {
			words[n] = TargetKindName(kind)
		}
		return fault.Field(field+".kind", "%s policies cannot target a %s", message, TargetKindName(t.GetKind())).WithHint("supported targets are %s", strings.Join(words, ", "))
	case t.GetKind() != pb.TargetKind_TARGET_KIND_LISTENER && t.GetGateway() != "":
		return fault.Field(field+".gateway", "is only valid when the target is a listener").WithHint("to target a whole gateway, use target: {kind: gateway, name: %s}", t.GetGateway())
	case t.GetKind() == pb.TargetKind_TARGET_KIND_NAMESPACE || t.GetKind() == pb.TargetKind_TARGET_KIND_TENANT:
		if t.GetName() != "" {
			return fault.Field(field+".name", "is not supported for a %s", TargetKindName(t.GetKind())).WithHint("the policy applies to the tenant or namespace that contains it")
		}
		return nil
	case t.GetKind() == pb.TargetKind_TARGET_KIND_LISTENER:
		if err := valid.Label(field+".gateway", t.GetGateway()); err != nil {
			return err
		}
	}
	return valid.Label(field+".name", t.GetName())
}

// TargetKindName returns the short name of a target kind, such as "service".
func TargetKindName(kind pb.TargetKind) string {
	return strings.ToLower(strings.TrimPrefix(kind.String(), "TARGET_KIND_"))
}
