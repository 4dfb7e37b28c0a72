package policy

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy/template"
)

// UsesVariable reports whether a template of a record uses a variable.
func UsesVariable(m proto.Message, name string) bool {
	return slices.ContainsFunc(templatesOf(m), func(text string) bool { return template.Read(text).Uses(name) })
}

func templatesOf(m proto.Message) (texts []string) {
	switch m := m.(type) {
	case *pb.Route:
		return []string{m.GetRewrite().GetHostTemplate(), m.GetRedirect().GetUrl()}
	case *pb.Access:
		return append(slices.Sorted(maps.Values(m.GetExternal().GetHeaders())), m.GetExternal().GetLoginUrl())
	case *pb.Transform:
		for _, h := range []*pb.HeaderChange{m.GetRequest().GetHeaders(), m.GetResponse().GetHeaders()} {
			texts = slices.Concat(texts, slices.Sorted(maps.Values(h.GetSetTemplate())), slices.Sorted(maps.Values(h.GetAddTemplate())))
			for _, r := range h.GetReplace() {
				texts = append(texts, r.GetWith())
			}
		}
		for _, page := range m.GetErrorPages() {
			texts = append(texts, page.GetRedirect())
		}
	}
	return texts
}
