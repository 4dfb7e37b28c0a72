package intention

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"supercluster/api/consul/wire"
	pb "supercluster/api/gen/supercluster/v1"
)

// partsOf returns the actions and HTTP rules of one or two native intentions, the allow first. A native
// deny wins over an allow, so the order of permissions is kept only if no allow precedes a deny that overlaps it.
func partsOf(action string, permissions []wire.Permission) ([]*pb.Intention, error) {
	if len(permissions) == 0 {
		return []*pb.Intention{{Action: actions[action]}}, nil
	}
	const maxPermissions = 64 // the HTTP rules of two intentions
	if len(permissions) > maxPermissions {
		return nil, unsupported("there are %d permissions, and the limit is 32 for each action; combine them with PathRegex", len(permissions))
	}
	rules := map[pb.IntentionAction][]*pb.HTTPRule{}
	for n, p := range permissions {
		rule, err := ruleOf(n, p)
		if err != nil {
			return nil, err
		}
		for k, earlier := range permissions[:n] {
			if p.Action == "deny" && earlier.Action == "allow" && !disjoint(earlier.HTTP, p.HTTP) {
				return nil, unsupported("Permissions[%d] allows requests that Permissions[%d] may deny, and a deny always wins; "+
					"put the deny first if it should win, or remove it and deny the source * instead", k, n)
			}
		}
		rules[actions[p.Action]] = append(rules[actions[p.Action]], rule)
	}
	var parts []*pb.Intention
	for _, a := range [...]pb.IntentionAction{allow, deny} {
		if len(rules[a]) > 0 {
			parts = append(parts, &pb.Intention{Action: a, Http: rules[a]})
		}
	}
	return parts, nil
}

// countSet returns the number of values that are not empty.
func countSet(values ...string) int {
	return len(slices.DeleteFunc(values, func(s string) bool { return s == "" }))
}

func ruleOf(n int, p wire.Permission) (*pb.HTTPRule, error) {
	h := p.HTTP
	switch {
	case actions[p.Action] == 0:
		return nil, invalid("Permissions[%d].Action must be set to 'allow' or 'deny'", n)
	case p.JWT != nil:
		return nil, errJWT
	case h == nil:
		return nil, invalid("Permissions[%d].HTTP is required", n)
	case countSet(h.PathExact, h.PathPrefix, h.PathRegex) > 1:
		return nil, invalid("Permissions[%d].HTTP should only contain at most one of PathExact, PathPrefix, or PathRegex", n)
	case countSet(h.PathExact, h.PathPrefix, h.PathRegex)+len(h.Header)+len(h.Methods) == 0:
		return nil, invalid("Permissions[%d].HTTP should not be empty", n)
	case cmp.Or(h.PathExact, h.PathPrefix, "/")[0] != '/':
		return nil, invalid("Permissions[%d].HTTP path doesn't start with '/': %q", n, h.PathExact+h.PathPrefix)
	}
	rule := &pb.HTTPRule{Path: h.PathExact, Regex: h.PathRegex, Headers: map[string]string{}, HeaderPatterns: map[string]string{}}
	if h.PathPrefix == "/" {
		rule.Prefix = "/"
	} else if h.PathPrefix != "" { // a native prefix matches only whole segments
		rule.Regex = regexp.QuoteMeta(h.PathPrefix) + ".*"
	}
	for _, method := range h.Methods {
		rule.Methods = append(rule.Methods, strings.ToUpper(method))
	}
	for k, header := range h.Header {
		name, conditions := strings.ToLower(header.Name), countSet(header.Exact, header.Prefix, header.Suffix, header.Contains, header.Regex)
		switch {
		case name == "":
			return nil, invalid("Permissions[%d].HTTP.Header[%d] missing required Name field", n, k)
		case conditions > 1 || header.Present == (conditions == 1):
			return nil, invalid("Permissions[%d].HTTP.Header[%d] should only contain one of Present, Exact, Prefix, Suffix, Contains, or Regex", n, k)
		case header.IgnoreCase && (header.Present || header.Regex != ""):
			return nil, invalid("Permissions[%d].HTTP.Header[%d] should set one of Exact, Prefix, Suffix, or Contains when using IgnoreCase", n, k)
		case header.Invert:
			return nil, unsupported("Permissions[%d].HTTP.Header[%d] has Invert; match the header in a permission with the opposite action", n, k)
		case rule.GetHeaders()[name] != "" || rule.GetHeaderPatterns()[name] != "":
			return nil, unsupported("Permissions[%d] has two conditions on the header %q; combine them with Regex", n, header.Name)
		case header.Exact != "" && !header.IgnoreCase:
			rule.Headers[name] = header.Exact
		default:
			rule.HeaderPatterns[name] = patternOf(header)
		}
	}
	return rule, nil
}

func patternOf(h wire.HeaderPermission) string {
	pattern := regexp.QuoteMeta(h.Exact + h.Prefix + h.Suffix + h.Contains)
	switch {
	case h.Regex != "":
		return h.Regex
	case h.Present, h.Prefix != "":
		pattern += ".*"
	case h.Suffix != "":
		pattern = ".*" + pattern
	case h.Contains != "":
		pattern = ".*" + pattern + ".*"
	}
	if h.IgnoreCase {
		return "(?i)" + pattern
	}
	return pattern
}

func matchesAll(h *wire.HTTPPermission) bool {
	return h != nil && h.PathPrefix == "/" && len(h.Header)+len(h.Methods) == 0
}

// disjoint reports whether no request can match both. It errs towards false. Like a native deny, it
// ignores letter case, and a slash at the end of an exact path.
func disjoint(a, b *wire.HTTPPermission) bool {
	shared := slices.ContainsFunc(a.Methods, func(m string) bool {
		return slices.ContainsFunc(b.Methods, func(o string) bool { return strings.EqualFold(m, o) })
	})
	if len(a.Methods) > 0 && len(b.Methods) > 0 && !shared {
		return true
	}
	for _, x := range a.Header {
		for _, y := range b.Header {
			if strings.EqualFold(x.Name, y.Name) && x.Exact != "" && y.Exact != "" && !strings.EqualFold(x.Exact, y.Exact) {
				return true
			}
		}
	}
	x, y := pathStart(a), pathStart(b)
	if a.PathExact != "" && b.PathExact != "" {
		return x != y
	}
	return (b.PathExact != "" && x != y || !strings.HasPrefix(x, y)) && (a.PathExact != "" && x != y || !strings.HasPrefix(y, x))
}

// pathStart returns the text with which all paths of a permission begin, once a slash is appended to them.
func pathStart(h *wire.HTTPPermission) string {
	start := h.PathPrefix
	if h.PathExact != "" {
		start = strings.TrimSuffix(h.PathExact, "/") + "/"
	} else if re, err := regexp.Compile(h.PathRegex); err == nil && h.PathRegex != "" {
		start, _ = re.LiteralPrefix()
	}
	return strings.ToLower(start)
}

// permissionsOf describes a native intention as permissions.
func permissionsOf(m *pb.Intention) (all []wire.Permission) {
	add := func(h wire.HTTPPermission) {
		all = append(all, wire.Permission{Action: actionNames[m.GetAction()], HTTP: &h})
	}
	if len(m.GetHttp()) == 0 {
		add(wire.HTTPPermission{PathPrefix: "/"})
	}
	for _, r := range m.GetHttp() {
		h := wire.HTTPPermission{PathExact: r.GetPath(), PathRegex: r.GetRegex(), Methods: r.GetMethods()}
		for _, name := range slices.Sorted(maps.Keys(r.GetHeaders())) {
			h.Header = append(h.Header, wire.HeaderPermission{Name: name, Exact: r.GetHeaders()[name]})
		}
		for _, name := range slices.Sorted(maps.Keys(r.GetHeaderPatterns())) {
			h.Header = append(h.Header, wire.HeaderPermission{Name: name, Regex: r.GetHeaderPatterns()[name]})
		}
		if h.PathPrefix = r.GetPrefix(); h.PathPrefix != "" && !strings.HasSuffix(h.PathPrefix, "/") {
			add(wire.HTTPPermission{PathExact: h.PathPrefix, Header: h.Header, Methods: h.Methods})
			h.PathPrefix += "/"
		}
		add(h)
	}
	return all
}
