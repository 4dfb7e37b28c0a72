package consulacl

import "strings"

// Everything returns the text of a policy that gives "read" or "write" access to all resources.
func Everything(level string) string {
	var text strings.Builder
	for _, resource := range []string{"acl", "keyring", "mesh", "operator", "peering"} {
		text.WriteString(resource + ` = "` + level + "\"\n")
	}
	for _, resource := range []string{agent, event, key, node, query, session} {
		text.WriteString(resource + `_prefix "" { policy = "` + level + "\" }\n")
	}
	text.WriteString("service_prefix \"\" {\n  policy = \"" + level + "\"\n  intentions = \"" + level + "\"\n}\n")
	return text.String()
}

// The templates behind service and node identities.
const (
	ServiceTemplate = "builtin/service"
	NodeTemplate    = "builtin/node"
)

// Template returns the rules of a templated policy, and whether they depend on the name. The rules are nil if
// there is no such template.
func Template(template, name string) (rules []Rule, named bool) {
	all := func(resource string, level Level) Rule { return Rule{Resource: resource, Prefix: true, Level: level} }
	own := func(resource, name string) Rule { return Rule{Resource: resource, Name: name, Level: Write} }
	switch template {
	case ServiceTemplate:
		return []Rule{own(service, name), own(service, name+"-sidecar-proxy"), all(service, Read), all(node, Read)}, true
	case NodeTemplate:
		return []Rule{own(node, name), all(service, Read)}, true
	case "builtin/api-gateway":
		return []Rule{own(service, name), all(service, Read), all(node, Read)}, true
	case "builtin/dns":
		return []Rule{all(service, Read), all(node, Read), all(query, Read)}, false
	case "builtin/nomad-client":
		return []Rule{all(agent, Read), all(node, Read), all(service, Write), all(key, Read)}, false
	case "builtin/nomad-server":
		return []Rule{all(agent, Read), all(node, Read), all(service, Write), all("acl", Write)}, false
	}
	return nil, false
}
