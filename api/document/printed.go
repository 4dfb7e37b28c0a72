package document

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/registry/format"
)

// What -o json and yaml print is what the API answers: it names no kind, and config values are in base64. apply takes it all the same.

// answerKinds are the kinds by a field that only they have, of answers in full.
var answerKinds = []struct{ field, kind string }{
	{"digest", "config"},
	{"destination", "intention"},
	{"default_action", "mesh"},
	{"default_variant", "flag"},
	{"hosts", "route"},
	{"address", "instance"},
	{"fail_closed", "service"},
	{"uid", "tenant"},
	{"description", "namespace"},
}

// child gives the value of a key; nil when there is none.
func child(n *yaml.Node, key string) *yaml.Node {
	if n == nil || n.Kind != yaml.MappingNode {
		return nil
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return nil
}

func childText(n *yaml.Node, key string) string {
	if c := child(n, key); c != nil && c.Tag != "!!null" {
		return c.Value
	}
	return ""
}

// Expand returns the documents that the output of a command stands for, each with its kind. For
// example, `service get` prints a service with its instances. It calls skip for each part that
// cannot be applied.
func (d Document) Expand(skip func(line int, reason string)) []Document {
	if child(d.node, "kind") != nil {
		return []Document{d}
	}
	service, instances := child(d.node, "service"), child(d.node, "instances")
	if service != nil && instances != nil && (child(service, "meta") != nil || childText(d.node, "defined") == "false") {
		if whole := d.unwrap("service", service); whole.stray != nil {
			return []Document{whole}
		}
		var all []Document
		if childText(d.node, "defined") == "true" {
			all = append(all, d.of("service", service))
		}
		here := childText(child(d.node, "header"), "region")
		for _, in := range instances.Content {
			if region := childText(in, "region"); region != here {
				skip(in.Line, fmt.Sprintf("instance %s is skipped: it belongs to region %s", childText(in, "id"), region))
				continue
			}
			all = append(all, d.of("instance", in))
		}
		return all
	}
	for _, kind := range registry.ResourceKinds() { // as `get -o yaml` prints it, with who wrote it beside it
		if inner := child(d.node, strings.ReplaceAll(kind, "-", "_")); child(inner, "meta") != nil {
			return []Document{d.unwrap(kind, inner)}
		}
	}
	if child(d.node, "meta") != nil {
		for _, k := range answerKinds {
			if child(d.node, k.field) != nil {
				return []Document{d.of(k.kind, d.node)}
			}
		}
	}
	return []Document{d}
}

// IsResource reports whether a document is meant for `apply`, and not for another program such as kubectl.
func (d Document) IsResource() bool {
	if child(d.node, "apiVersion") != nil {
		return false
	}
	return slices.ContainsFunc(d.Expand(func(int, string) {}), func(part Document) bool {
		return registry.KindOf(record.KindNamed(strings.ToLower(childText(part.node, "kind")))).Document != nil
	})
}

// printedBeside maps the name of a field that holds a resource to the keys that the API prints beside it.
var printedBeside = sync.OnceValue(func() map[string][]string {
	keys := map[string][]string{}
	api := (&pb.Resource{}).ProtoReflect().Descriptor().FullName().Parent()
	protoregistry.GlobalFiles.RangeFilesByPackage(api, func(file protoreflect.FileDescriptor) bool {
		for i := range file.Messages().Len() {
			// A message with a kind, such as the event of a watch, is never unwrapped.
			if m := file.Messages().Get(i); !strings.HasSuffix(string(m.Name()), "Request") && m.Fields().ByName("kind") == nil {
				addKeysBeside(keys, m.Fields())
			}
		}
		return true
	})
	return keys
})

func addKeysBeside(keys map[string][]string, fields protoreflect.FieldDescriptors) {
	for i := range fields.Len() {
		inner := fields.Get(i)
		if inner.Message() == nil || inner.Message().Fields().ByName("meta") == nil {
			continue
		}
		for j := range fields.Len() {
			if f := fields.Get(j); f != inner && (f.ContainingOneof() == nil || f.ContainingOneof() != inner.ContainingOneof()) {
				keys[inner.TextName()] = append(keys[inner.TextName()], f.TextName(), f.JSONName())
			}
		}
	}
}

// unwrap returns the resource that a printed document has below the name of its kind. The result is invalid if a key was added
// beside the resource, where it would have no effect.
func (d Document) unwrap(kind string, inner *yaml.Node) Document {
	whole, known := d.of(kind, inner), printedBeside()[strings.ReplaceAll(kind, "-", "_")]
	for pair := range slices.Chunk(d.node.Content, 2) {
		if pair[1] != inner && !slices.Contains(known, pair[0].Value) {
			whole.stray = pair[0]
			break
		}
	}
	return whole
}

// of gives a document of a kind.
func (d Document) of(kind string, n *yaml.Node) Document {
	whole := *n
	text := func(s string) *yaml.Node {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: s, Line: n.Line}
	}
	whole.Content = append([]*yaml.Node{text("kind"), text(kind)}, n.Content...)
	return Document{File: d.File, node: &whole}
}

// answeredValue decodes the value of a printed config entry, which is in base64. Only printed entries have `meta` or a digest. In any
// other document the value is text, even if it looks like base64. The tree holds bytes in base64, so a printed value is put there as it is.
func (d Document) answeredValue(n *yaml.Node, tree map[string]any) error {
	value, digest := childText(n, "value"), childText(n, "digest")
	if child(n, "digest") != nil && child(n, "meta") != nil && value == "" && digest == "" {
		return d.fail(n, "the value is missing from this listing: use `supercluster config ls --values`")
	}
	if child(n, "meta") == nil && digest == "" || !strings.HasPrefix(childText(n, "format"), "FORMAT_") {
		return nil
	}
	content, err := base64.StdEncoding.Strict().DecodeString(value)
	if err != nil {
		return nil // it is text
	}
	printed := pb.Format(pb.Format_value[childText(n, "format")])
	sum, err := format.Digest(printed, content)
	if digest != "" && sum != digest {
		if own, _ := format.Digest(printed, []byte(value)); own != digest {
			return d.fail(child(n, "value"), "value does not match its digest: remove `digest` if the value is plain text")
		}
		return nil
	}
	if err == nil {
		tree["value"] = value
	}
	return nil
}
