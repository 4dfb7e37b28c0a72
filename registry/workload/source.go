package workload

import (
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// Any is the name that matches every workload.
const Any = "*"

// Source is the source of an intention. An empty tenant or namespace is that of the intention, unless
// the name is Any, and an empty region matches all regions.
type Source struct {
	Name
	Region string
}

// ParseSource parses `[[TENANT/]NAMESPACE/]NAME[@REGION]`.
func ParseSource(field, text string) (Source, error) {
	var s Source
	path, region, pinned := strings.Cut(text, "@")
	parts := strings.Split(path, "/")
	if err := commonMistake(field, text, path); err != nil {
		return s, err
	}
	if len(parts) > 3 || slices.Contains(parts, "") || pinned && region == "" {
		return s, fault.Field(field, "%s must have the form [[TENANT/]NAMESPACE/]NAME[@REGION]", valid.Quote(text))
	}
	labels := parts[: len(parts)-1 : len(parts)-1]
	if len(labels) > 0 {
		s.Namespace = labels[len(labels)-1]
	}
	if len(labels) > 1 {
		s.Tenant = labels[0]
	}
	s.Name.Name, s.Gateway = strings.CutPrefix(parts[len(parts)-1], GatewayPrefix)
	if s.Name.Name != Any || s.Gateway {
		labels = append(labels, s.Name.Name)
	}
	if s.Region = region; pinned {
		labels = append(labels, region)
	}
	for _, label := range labels {
		if err := valid.Label(field, label); err != nil {
			return Source{}, err
		}
	}
	return s, nil
}

// commonMistake explains the notations that other tools use for a source. path is text without its region.
func commonMistake(field, text, path string) error {
	name, namespace, dotted := strings.Cut(path, ".")
	rest := strings.TrimSuffix(path, "/"+Any)
	switch {
	case text == "":
		return fault.Field(field, "is required").WithHint("specify a service such as web, NAMESPACE/* or *")
	case strings.HasPrefix(text, "spiffe://"):
		hint := "TENANT/NAMESPACE/SERVICE"
		if _, n, ok := ParseID(text); ok {
			hint = n.Tenant + "/" + n.Namespace + "/" + n.Short()
		}
		return fault.Field(field, "cannot be a SPIFFE ID").WithHint("use %s, followed by @REGION to limit it to one region", hint)
	case path != Any && strings.Contains(rest, Any) || strings.Contains(text[len(path):], Any):
		return fault.Field(field, "%s has a `*` that is not the whole name", valid.Quote(text)).
			WithHint("use * for every caller, NAMESPACE/* for a namespace, or one intention for each service; omit @REGION to match all regions")
	case strings.ContainsAny(text, ", "):
		return fault.Field(field, "%s must name one source", valid.Quote(text)).WithHint("write one intention for each source")
	case dotted && valid.IsLabel(name) && valid.IsLabel(namespace):
		return fault.Field(field, "%s contains a dot", valid.Quote(text)).
			WithHint("use %s/%s for a service of another namespace, or %s@%s for one of another region", namespace, name, name, namespace)
	}
	return nil
}
