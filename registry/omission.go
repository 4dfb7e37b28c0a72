package registry

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/region/record"
	"supercluster/registry/secretspec"
	"supercluster/registry/valid"
)

// protection is a setting that a document cannot remove by omitting it. The document must name it in `remove`.
type protection struct {
	// field is the path of the setting in its message, and loss is the effect of its removal.
	field, loss string
	set         bool
	// harmless means that the default keeps at least as much as the setting, so that a document may omit it.
	harmless bool
}

// protectionsOf returns the protections that the kind of a message has. A setting precedes its parts.
func protectionsOf(m proto.Message) []protection {
	switch m := m.(type) {
	case *pb.Service:
		return []protection{{field: "tls", loss: "make proxies connect to the instances without TLS", set: m.GetTls() != nil}}
	case *pb.Secret:
		overlap := m.GetRotation().GetOverlap()
		return []protection{
			{field: "regions", loss: "delete the copies in " + strings.Join(m.GetRegions(), ", "), set: len(m.GetRegions()) > 0},
			{field: "rotation", loss: "stop the rotation", set: m.GetRotation() != nil},
			{field: "rotation.every", loss: "stop the scheduled rotation", set: m.GetRotation().GetEvery() != nil},
			{
				field: "rotation.overlap", loss: "make each rotation end the previous version sooner",
				set: overlap != nil, harmless: overlap.AsDuration() <= secretspec.DefaultOverlap,
			},
			{
				field: "max_versions", loss: fmt.Sprintf("let later writes destroy all but %d versions", secretspec.DefaultMaxVersions),
				set: m.GetMaxVersions() != 0, harmless: m.GetMaxVersions() <= secretspec.DefaultMaxVersions,
			},
			{field: "versions"}, // no document sets them; see KeepVersions
		}
	}
	return nil
}

// removalsOf returns the field `remove` of a message, or nil if its kind has none.
func removalsOf(m proto.Message) *[]string {
	switch m := m.(type) {
	case *pb.Service:
		return &m.Remove
	case *pb.Secret:
		return &m.Remove
	}
	return nil
}

// takeRemovals validates and clears the field `remove`, which is not stored.
func takeRemovals(kind record.Kind, m proto.Message) error {
	names, all := removalsOf(m), protectionsOf(m)
	for i, name := range *names {
		field := valid.Indexed(kind.Name()+".remove", i)
		at := slices.IndexFunc(all, func(p protection) bool { return p.field == name })
		if at < 0 {
			var known []string
			for _, p := range all {
				known = append(known, p.field)
			}
			return fault.Field(field, "%s is not one of %s", valid.Quote(name), strings.Join(known, ", ")).
				WithHint("to remove any other setting, omit it")
		}
		if all[at].set {
			return fault.Field(field, "names %s, which the document also sets", name).WithHint("delete one of the two")
		}
	}
	*names = nil
	return nil
}

// Replacement returns a resource that replaces the whole stored record, including the protections that it omits.
func Replacement(in *pb.Resource) *pb.Resource {
	kind, value := resourceValue(in)
	if kind == 0 || !OmitsProtection(value.Interface()) {
		return in
	}
	m := proto.Clone(value.Interface())
	names := removalsOf(m)
	*names = nil
	for _, p := range protectionsOf(m) {
		if !p.set {
			*names = append(*names, p.field)
		}
	}
	return ResourceOf(kind, m)
}

// OmitsProtection reports whether a message neither sets nor removes a protection, so that its write depends on the stored record.
func OmitsProtection(m proto.Message) bool {
	return slices.ContainsFunc(protectionsOf(m), func(p protection) bool { return omits(m, p) })
}

func omits(m proto.Message, p protection) bool {
	removed := m.(interface{ GetRemove() []string }).GetRemove()
	return !p.set && !slices.ContainsFunc(removed, func(name string) bool { return strings.HasPrefix(p.field+".", name+".") })
}

// KeepProtections rejects the write of an item that omits a protection of the record in a view. If the transaction has no
// condition, it gets the condition that the record has not changed since the view.
func KeepProtections(v *View, x Item, t *record.Txn) error {
	if !OmitsProtection(x.Message) {
		return nil
	}
	if len(t.Compare) == 0 {
		key := t.Then[0].Key
		t.Compare = []record.Compare{{Key: key, Target: record.CompareModifyRevision, Operator: record.CompareLess, Number: v.at.Data + 1}}
		t.Else = []record.TxnOp{peek(key)}
	}
	written := protectionsOf(x.Message)
	var lost []protection
	stored := protectedRecord(v, x)
	for i, p := range protectionsOf(stored) {
		partOfLast := len(lost) > 0 && strings.HasPrefix(p.field, lost[len(lost)-1].field+".")
		if p.set && !p.harmless && omits(x.Message, written[i]) && !partOfLast {
			lost = append(lost, p)
		}
	}
	if len(lost) == 0 {
		return KeepVersions(stored, x.Message)
	}
	var fields, losses []string
	for _, p := range lost {
		fields, losses = append(fields, p.field), append(losses, p.loss)
	}
	return fault.Field(x.Kind.Name()+"."+fields[0], "is omitted, so the write would %s", strings.Join(losses, " and ")).
		WithHint("copy %s from `supercluster get %s %s`; if the removal is intended, add `remove: [%s]`",
			strings.Join(fields, " and "), x.Kind.Name(), x.Name, strings.Join(slices.Concat(*removalsOf(x.Message), fields), ", "))
}

// KeepVersions rejects the document of a secret whose `max_versions` gives up stored versions, unless its `remove` confirms that.
func KeepVersions(stored, written proto.Message) error {
	old, _ := stored.(*pb.Secret)
	m, ok := written.(*pb.Secret)
	if !ok || slices.Contains(m.GetRemove(), "versions") || slices.Contains(m.GetRemove(), "max_versions") {
		return nil
	}
	how := fmt.Sprintf("add `remove: [%s]`", strings.Join(slices.Concat(m.GetRemove(), []string{"versions"}), ", "))
	return secretspec.CheckLimit(old, m.GetMaxVersions(), "secret.max_versions", how)
}

// protectedRecord returns the stored message whose protections an item must keep, or nil.
func protectedRecord(v *View, x Item) proto.Message {
	if x.Kind == record.KindSecret {
		if stored, ok := v.Secret(x.NamespaceKey, x.Name); ok {
			return stored.Message
		}
		return nil
	}
	stored, ok := v.Service(x.Service(x.Name))
	if !ok {
		return nil
	}
	// The scheme of the URLs in the `to` of a route states whether its generated service has TLS.
	route := stored.Definition.GetMetadata()[RouteMark]
	if route != "" && route == x.Message.(*pb.Service).GetMetadata()[RouteMark] {
		return nil
	}
	return stored.Definition
}
