package cli

import (
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"supercluster/internal/base/fault"
	"supercluster/registry"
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
	// result is the record that Apply last changed.
	result proto.Message
}

// NewPatch adds --remove to a command. fields maps each flag to the path of the field that it sets, such as tls.ca.
func NewPatch(cmd *cobra.Command, example string, fields map[string]string) *Patch {
	remove := cmd.Flags().StringArray("remove", nil, "remove a `field` from the stored record, such as "+example+"; can be repeated")
	return &Patch{cmd: cmd, fields: fields, remove: remove}
}

// Removed returns the arguments of --remove.
func (p *Patch) Removed() []string { return *p.remove }

// Changed reports whether one of the flags was given.
func (p *Patch) Changed(flags ...string) bool {
	return slices.ContainsFunc(flags, p.cmd.Flags().Changed)
}

// Apply changes a stored record. given has the values of the flags, and is of the same type.
func (p *Patch) Apply(stored, given proto.Message) error {
	p.result = nil
	for _, path := range *p.remove {
		switch valid, missing := removeField(stored.ProtoReflect(), path); {
		case !valid:
			return fault.Field("--remove", "%q is not a field of the %s", path, nounOf(stored)).WithHint("use the name that `-o yaml` prints")
		case missing && !p.Changed(RequestIDFlag): // a command that is repeated has already removed the entry
			return fault.New(fault.NotFound, "--remove: the %s has no entry %q", nounOf(stored), path).
				WithHint("use the key that `-o yaml` prints; nothing was changed")
		}
	}
	given = proto.Clone(given)
	for _, flag := range slices.Sorted(maps.Keys(p.fields)) {
		if p.cmd.Flags().Changed(flag) {
			copyField(stored.ProtoReflect(), given.ProtoReflect(), p.fields[flag])
		}
	}
	p.result = stored
	return nil
}

func nounOf(m proto.Message) string {
	return strings.ToLower(string(m.ProtoReflect().Descriptor().Name()))
}

// Explain adds a hint to the rejection of a changed record, if the flags conflict with one field that the record has kept.
func (p *Patch) Explain(err error) error {
	e, ok := fault.As(err)
	if !ok || e.Kind != fault.Invalid || p.result == nil || registry.CheckWrite(proto.Clone(p.result)) == nil {
		return err
	}
	for _, path := range setFields(p.result.ProtoReflect(), "") {
		if p.sets(path) || slices.Contains([]string{"tenant", "namespace", "name"}, path) {
			continue
		}
		without := proto.Clone(p.result)
		removeField(without.ProtoReflect(), path)
		if registry.CheckWrite(without) == nil {
			return e.WithHint("the stored %s has `%s`; to drop it, add --remove %[2]s", nounOf(p.result), path)
		}
	}
	return err
}

// sets reports whether a flag that was given sets a field, or a part of it.
func (p *Patch) sets(path string) bool {
	for flag, field := range p.fields {
		if p.Changed(flag) && strings.HasPrefix(field+".", path+".") {
			return true
		}
	}
	return false
}

// setFields returns the paths of the fields that have a value. The parts of a field come before the whole.
func setFields(m protoreflect.Message, prefix string) (paths []string) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if !m.Has(f) {
			continue
		}
		path := prefix + string(f.Name())
		if f.Message() != nil && !f.IsList() && !f.IsMap() && f.Message().FullName().Parent() != "google.protobuf" {
			paths = append(paths, setFields(m.Get(f).Message(), path+".")...)
		}
		paths = append(paths, path)
	}
	return paths
}

// IsReusedID reports whether the server knows the request ID from a different request. If a command with a Patch has created its
// record and is repeated, the stored record changes its request. It then sends the request for a new record again, which the
// server can only recognize or reject.
func IsReusedID(err error) bool {
	return fault.ReasonOf(err) == fault.RequestIDReused
}

// copyField copies one field. It keeps the other entries of a map, and the other items and fields in a list of named items.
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
			if old := removeItem(list, itemName(items.Get(i))); old != nil {
				proto.Merge(old.Interface(), items.Get(i).Message().Interface())
				items.Set(i, protoreflect.ValueOfMessage(old))
			}
		}
		for i := range items.Len() {
			list.Append(items.Get(i))
		}
	default:
		to.Set(f, from.Get(f))
	}
}

// removeField clears a field or one of its entries. It reports whether the path is valid, and whether it names an entry
// that does not exist.
func removeField(m protoreflect.Message, path string) (valid, missing bool) {
	name, rest, nested := strings.Cut(path, ".")
	f := m.Descriptor().Fields().ByName(protoreflect.Name(name))
	switch {
	case f == nil:
		return false, false
	case !nested:
		m.Clear(f)
	case f.IsMap():
		entries, key := m.Mutable(f).Map(), protoreflect.ValueOfString(rest).MapKey()
		missing = !entries.Has(key)
		entries.Clear(key)
	case hasNamedItems(f):
		missing = removeItem(m.Mutable(f).List(), rest) == nil
	case f.IsList() || f.Message() == nil:
		return false, false
	case m.Has(f):
		return removeField(m.Mutable(f).Message(), rest)
	default:
		return removeField(m.NewField(f).Message(), rest)
	}
	return true, missing
}

// hasNamedItems reports whether a field lists the ports of a service, the only items that flags set by name.
func hasNamedItems(f protoreflect.FieldDescriptor) bool {
	return f.IsList() && f.Message() != nil && f.Message().Name() == "Port"
}

func itemName(item protoreflect.Value) string {
	return item.Message().Get(item.Message().Descriptor().Fields().ByName("name")).String()
}

// removeItem removes the item with a name and returns it, or nil if there is none.
func removeItem(list protoreflect.List, name string) (removed protoreflect.Message) {
	kept := 0
	for i := range list.Len() {
		if item := list.Get(i); itemName(item) != name {
			list.Set(kept, item)
			kept++
		} else {
			removed = item.Message()
		}
	}
	list.Truncate(kept)
	return removed
}
