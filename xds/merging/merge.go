package merging

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
)

// MergesByKey reports whether a field is a map that merges entry by entry. `pick` lists everything
// that a body may contain, so merging two would let through more than either allows.
func MergesByKey(f protoreflect.FieldDescriptor) bool {
	return f.IsMap() && f.FullName() != "supercluster.v1.BodyChange.pick"
}

func mergeMap(general, special protoreflect.Map) {
	special.Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
		general.Set(key, value)
		return true
	})
}

// OverridePart merges a message within a policy.
func OverridePart(general, special protoreflect.Message) {
	switch g := general.Interface().(type) {
	case *pb.HeaderChange:
		s := special.Interface().(*pb.HeaderChange)
		DropHeaders(g, s)
		inherited := g.GetReplace() // the first entry that matches applies
		g.Replace = nil
		proto.Merge(g, s)
		g.Replace = append(g.Replace, inherited...)
		return
	case *pb.Balance:
		DropBalance(g, special.Interface().(*pb.Balance))
	case *pb.ProxyCheck:
		if g.GetType() != special.Interface().(*pb.ProxyCheck).GetType() { // the other fields depend on it
			proto.Reset(g)
		}
	}
	Override(general, special, nil)
}

// DropHeaders removes the changes that a more specific policy replaces: all changes of a header that
// it removes or sets, and the added value of a header that it adds.
func DropHeaders(general, special *pb.HeaderChange) {
	replaced := func(name string) bool {
		_, set := special.GetSet()[name]
		_, templated := special.GetSetTemplate()[name]
		return set || templated || slices.Contains(special.GetRemove(), name)
	}
	general.Remove = slices.DeleteFunc(general.Remove, replaced)
	written := policy.WrittenHeaders(special)
	rewritten := func(name string) bool { return replaced(name) || slices.Contains(written, name) }
	for _, values := range []map[string]string{general.GetSet(), general.GetSetTemplate()} {
		maps.DeleteFunc(values, func(name, _ string) bool { return replaced(name) })
	}
	for _, values := range []map[string]string{general.GetAdd(), general.GetAddTemplate()} {
		maps.DeleteFunc(values, func(name, _ string) bool { return rewritten(name) })
	}
	general.SkipErrors = slices.DeleteFunc(general.SkipErrors, rewritten)
	general.Replace = slices.DeleteFunc(general.Replace, func(r *pb.HeaderReplacement) bool { return replaced(r.GetName()) })
}

// DropBalance removes the settings that contradict a more specific policy: a hash and a balancing
// policy that does not hash exclude each other.
func DropBalance(general, special *pb.Balance) {
	if !AllowsHash(special) {
		general.Hash = nil
	}
	if special.GetHash() != nil && !AllowsHash(general) {
		general.Policy = pb.BalancePolicy_BALANCE_POLICY_UNSPECIFIED
	}
}

// Override sets the fields of a message that another one has, but for those that are locked. Messages within are treated alike,
// and an empty one takes away what the general one says.
func Override(general, special protoreflect.Message, locked []string) {
	special.Range(func(f protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case slices.Contains(locked, string(f.Name())):
		case f.Name() == "locked" || AddsUp[f.FullName()]:
			list := general.Mutable(f).List()
			for i := range value.List().Len() {
				list.Append(value.List().Get(i))
			}
		case MergesByKey(f):
			mergeMap(general.Mutable(f).Map(), value.Map())
		case f.Message() == nil || f.IsList() || f.IsMap() || f.Message().FullName().Parent() == "google.protobuf" || !general.Has(f) || isEmpty(value.Message()):
			general.Set(f, value)
		default:
			OverridePart(general.Mutable(f).Message(), value.Message())
		}
		return true
	})
}

// AddsUp are lists that a more special policy makes longer, so that it cannot weaken what the general one asks for.
var AddsUp = map[protoreflect.FullName]bool{"supercluster.v1.Waf.rules": true, "supercluster.v1.Waf.exceptions": true}

func isEmpty(m protoreflect.Message) bool {
	empty := true
	m.Range(func(protoreflect.FieldDescriptor, protoreflect.Value) bool { empty = false; return false })
	return empty
}

// AllowsHash reports whether a balancing policy can be combined with a hash.
func AllowsHash(b *pb.Balance) bool {
	return b.GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_UNSPECIFIED ||
		b.GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_RING_HASH || b.GetPolicy() == pb.BalancePolicy_BALANCE_POLICY_MAGLEV
}

// SameMessage compares immutable messages. Views share those that did not change.
func SameMessage[M interface {
	comparable
	proto.Message
}](a, b M) bool {
	return a == b || proto.Equal(a, b)
}
