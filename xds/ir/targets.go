package ir

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"supercluster/registry/policy"
	"supercluster/registry/policy/pattern"
	"supercluster/registry/policy/template"
)

// AddsQuery reports whether proxies merge the query of a substitution with that of the request. An
// earlier version may have stored an expression that is too large for this.
func AddsQuery(regex, substitution string) bool {
	if regex == "" || !strings.Contains(substitution, "?") {
		return false
	}
	_, size := pattern.Compact(regex)
	return size <= pattern.MaxCompact
}

// substituted returns a path and query after a substitution.
func substituted(s policy.Substitution, target string) string {
	re, err := regexp.Compile(s.GetRegex())
	if err != nil {
		return target
	}
	return Substitute(re, s, target)
}

// Substitute applies a substitution to a path with its query. re is its compiled expression.
func Substitute(re *regexp.Regexp, s policy.Substitution, target string) string {
	regex, substitution := s.GetRegex(), s.GetSubstitution()
	path, _, _ := strings.Cut(target, "?")
	query := target[len(path):]
	if !AddsQuery(regex, substitution) {
		return re.ReplaceAllString(path, Expansion(substitution)) + query
	}
	at := re.FindStringSubmatchIndex(path)
	if at == nil {
		return path + query
	}
	inQuery := strings.NewReplacer("&", "%26", "+", "%2B").Replace
	to, added, _ := strings.Cut(ASCIIPath(substitution), "?")
	added = substitutionPart.ReplaceAllStringFunc(added, func(part string) string {
		return inQuery(string(re.ExpandString(nil, Expansion(part), path, at)))
	})
	parts := slices.DeleteFunc([]string{added + inQuery(path[at[1]:]), strings.TrimPrefix(query, "?")}, func(s string) bool { return s == "" })
	if s.GetAppendQuery() {
		slices.Reverse(parts)
	}
	path = path[:at[0]] + string(re.ExpandString(nil, Expansion(to), path, at))
	if len(parts) == 0 {
		return path
	}
	return path + "?" + strings.Join(parts, "&")
}

// LocationTemplate returns the template for the Location header of a redirect. One that starts with the
// client's path is made absolute, because the path `//a.example` would lead to another site.
func LocationTemplate(text string) string {
	if strings.HasPrefix(text, "${path}") || strings.HasPrefix(text, "${uri}") {
		if absolute := "${scheme}://${authority}" + text; template.Read(absolute) != nil {
			return absolute
		}
	}
	return text
}

// locationOf returns the result of a redirect template. Variables that only a proxy knows are left as they are.
func locationOf(text string, from address, q Request) string {
	routed, _ := q.targets()
	path, query, _ := strings.Cut(routed, "?")
	authority := strings.TrimPrefix(address{scheme: from.scheme, host: from.host, port: from.port}.String(), from.scheme+"://")
	known := map[string]string{"scheme": from.scheme, "host": from.host, "authority": authority, "uri": from.path, "path": path, "query": query, "method": q.Method}
	return template.Read(LocationTemplate(text)).Expand(func(v template.Variable) string {
		if v.Name == template.Header {
			return strings.ReplaceAll(lowered(q.Headers)[v.Key], "\n", ",")
		}
		if value, ok := known[v.String()]; ok {
			return value
		}
		return "${" + v.String() + "}"
	})
}

// nextAddress returns the address that a client requests after a redirect, and false if it is
// unknown or may belong to another server.
func nextAddress(from address, r Route, q Request) (address, bool) {
	to := r.Rule.GetRedirect()
	if to.GetUrl() == "" {
		return redirected(from, r, q), to != nil && !elsewhere(to)
	}
	location := locationOf(to.GetUrl(), from, q)
	u, err := url.Parse(location)
	if err != nil || strings.Contains(location, "${") || u.Host == "" && !strings.HasPrefix(u.Path, "/") {
		return from, false
	}
	next := address{scheme: cmp.Or(u.Scheme, from.scheme), host: from.host, port: from.port, path: u.RequestURI()}
	if u.Host != "" {
		port, _ := strconv.ParseUint(u.Port(), 10, 16) // 0 without a port
		next.host, next.port = PlainHost(u.Host), uint32(port)
	}
	return next, next.port == from.port || next.port == 0 || next.port == 80 || next.port == 443
}
