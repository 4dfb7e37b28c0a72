package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/internal/base/fault"
)

// PatchHelp ends the description of a command that has a Patch.
const PatchHelp = `

If the record exists, each flag changes only its own field, and the other fields keep their values. A flag of the form
KEY=VALUE changes only that key. --remove takes the name of a field as ` + "`-o yaml`" + ` prints it, or FIELD.KEY for one entry.`

// Patch changes the fields of a record that the flags of a command name, and keeps the others.
type Patch struct {
	cmd    *cobra.Command
	fields map[string]string
	remove *[]string
}

// NewPatch adds --remove to a command. fields maps each flag to the path of the field that it sets, such as tls.ca.
func NewPatch(cmd *cobra.Command, example string, fields map[string]string) *Patch {
	remove := cmd.Flags().StringArray("remove", nil, "remove a `field` from the stored record, such as "+example+"; can be repeated")
	return &Patch{cmd, fields, remove}
}

// Removed returns the arguments of --remove.
func (p *Patch) Removed() []string { return *p.remove }

// Apply changes a stored record. given has the values of the flags, and is of the same type.
func (p *Patch) Apply(stored, given proto.Message) error {
	for _, path := range *p.remove {
		if !removeField(stored.ProtoReflect(), path) {
			return fault.Field("--remove", "%q is not a field of the %s", path, strings.ToLower(string(stored.ProtoReflect().Descriptor().Name()))).
				WithHint("use the name that `-o yaml` prints")
		}
	}
	given = proto.Clone(given)
	for _, flag := range slices.Sorted(maps.Keys(p.fields)) {
		if p.cmd.Flags().Changed(flag) {
			copyField(stored.ProtoReflect(), given.ProtoReflect(), p.fields[flag])
		}
	}
	return nil
}

// IsReusedID reports whether the server knows the request ID from a different request. If a command with a Patch has created its
// record and is repeated, the stored record changes its request. It then sends the request for a new record again, which the
// server can only recognize or reject.
func IsReusedID(err error) bool {
	e, ok := fault.As(err)
	return ok && e.Kind == fault.Conflict && strings.Contains(e.Message, "request ID was already used")
}

// copyField copies one field. It keeps the other entries of a map, and of a list of named items.
func copyField(to, from protoreflect.Message, path string) {
	name, rest, nested := strings.Cut(path, ".")
	f := to.Descriptor().Fields().ByName(protoreflect.Name(name))
	switch {
	case nested && (from.Has(f) || to.Has(f)):
		copyField(to.Mutable(f).Message(), from.Get(f).Message(), rest)
	case !from.Has(f):
		to.Clear(f)
	case f.IsMap():
		from.Get(f).Map().Range(func(key protoreflect.MapKey, v protoreflect.Value) bool {
			to.Mutable(f).Map().Set(key, v)
			return true
		})
	case hasNamedItems(f):
		items, list := from.Get(f).List(), to.Mutable(f).List()
		for i := range items.Len() {
			removeItem(list, itemName(items.Get(i)))
		}
		for i := range items.Len() {
			list.Append(items.Get(i))
		}
	default:
		to.Set(f, from.Get(f))
	}
}

// removeField clears a field or one of its entries, and reports whether the path is valid.
func removeField(m protoreflect.Message, path string) bool {
	name, rest, nested := strings.Cut(path, ".")
	f := m.Descriptor().Fields().ByName(protoreflect.Name(name))
	switch {
	case f == nil:
		return false
	case !nested:
		m.Clear(f)
	case f.IsMap():
		m.Mutable(f).Map().Clear(protoreflect.ValueOfString(rest).MapKey())
	case hasNamedItems(f):
		removeItem(m.Mutable(f).List(), rest)
	case f.IsList() || f.Message() == nil:
		return false
	case m.Has(f):
		return removeField(m.Mutable(f).Message(), rest)
	default:
		return removeField(m.NewField(f).Message(), rest)
	}
	return true
}

// hasNamedItems reports whether a field lists the ports of a service, the only items that flags set by name.
func hasNamedItems(f protoreflect.FieldDescriptor) bool {
	return f.IsList() && f.Message() != nil && f.Message().Name() == "Port"
}

func itemName(item protoreflect.Value) string {
	return item.Message().Get(item.Message().Descriptor().Fields().ByName("name")).String()
}

func removeItem(list protoreflect.List, name string) {
	kept := 0
	for i := range list.Len() {
		if item := list.Get(i); itemName(item) != name {
			list.Set(kept, item)
			kept++
		}
	}
	list.Truncate(kept)
}
