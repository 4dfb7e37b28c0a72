package ir

import (
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
)

// mergesByKey reports whether a field is a map that merges entry by entry. `pick` lists everything
// that a body may contain, so merging two would let through more than either allows.
func mergesByKey(f protoreflect.FieldDescriptor) bool {
	return f.IsMap() && f.FullName() != "supercluster.v1.BodyChange.pick"
}

func mergeMap(general, special protoreflect.Map) {
	special.Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
		general.Set(key, value)
		return true
	})
}

// overridePart merges a message within a policy.
func overridePart(general, special protoreflect.Message) {
	switch g := general.Interface().(type) {
	case *pb.HeaderChange:
		s := special.Interface().(*pb.HeaderChange)
		dropHeaders(g, s)
		inherited := g.GetReplace() // the first entry that matches applies
		g.Replace = nil
		proto.Merge(g, s)
		g.Replace = append(g.Replace, inherited...)
		return
	case *pb.Balance:
		dropBalance(g, special.Interface().(*pb.Balance))
	case *pb.ProxyCheck:
		if g.GetType() != special.Interface().(*pb.ProxyCheck).GetType() { // the other fields depend on it
			proto.Reset(g)
		}
	}
	override(general, special, nil)
}

// dropHeaders removes the changes that a more specific policy replaces: all changes of a header that
// it removes or sets, and the added value of a header that it adds.
func dropHeaders(general, special *pb.HeaderChange) {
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

// dropBalance removes the settings that contradict a more specific policy: a hash and a balancing
// policy that does not hash exclude each other.
func dropBalance(general, special *pb.Balance) {
	if !allowsHash(special) {
		general.Hash = nil
	}
	if special.GetHash() != nil && !allowsHash(general) {
		general.Policy = pb.BalancePolicy_BALANCE_POLICY_UNSPECIFIED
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
		dropHeaders(general, special.Interface().(*pb.HeaderChange))
	case *pb.Balance:
		dropBalance(general, later.By.Policy.(*pb.Resilience).GetBalance())
	case *pb.Hash:
		if !allowsHash(later.By.Policy.(*pb.Resilience).GetBalance()) {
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
	return mergesByKey(field)
}

// mergesByName reports whether the values of several policies for a setting apply together.
func mergesByName(s Setting) bool {
	part, field := partOf(s)
	_, headers := part.Interface().(*pb.HeaderChange)
	return headers || mergesByKey(field)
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
