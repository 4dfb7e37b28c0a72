package httpfilters

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
)

// Replacements in headers need editScript, which is slower than a header mutation.
// The most common kind, the start of a URL in a response, is a header mutation instead.

// urlHeaders are the response headers that have a single URL.
var urlHeaders = []string{"content-location", "location", "refresh"}

// maxInlineFind is the longest text that fits into the regular expression of a format string.
const maxInlineFind = 80

func replacementsOf(h *pb.HeaderChange, name string) (all []*pb.HeaderReplacement) {
	for _, r := range h.GetReplace() {
		if r.GetName() == name {
			all = append(all, r)
		}
	}
	return all
}

// replacedInline reports whether a mutation can make the replacements in one response header.
func replacedInline(all []*pb.HeaderReplacement) bool {
	const most = 16 // merged policies can have more, and the depth of an expression is limited
	return len(all) > 0 && len(all) <= most && slices.Contains(urlHeaders, all[0].GetName()) &&
		!slices.ContainsFunc(all, func(r *pb.HeaderReplacement) bool { return r.GetAnywhere() || len(r.GetFind()) > maxInlineFind })
}

// replacePrefixes appends the mutation for the replacements that replacedInline accepts.
func (e *headerEdit) replacePrefixes(name string, all []*pb.HeaderReplacement) {
	var start, rest strings.Builder
	value := e.header(name)
	for _, r := range all {
		found := value + ".startsWith(" + celString(r.GetFind()) + ")"
		fmt.Fprintf(&start, "%s ? %s : ", found, e.scratch(e.format(r.GetWith())))
		fmt.Fprintf(&rest, "%s ? %s : ", found, extract(value, fmt.Sprintf(`^\C{%d}(\C*)`, len(r.GetFind())), `\1`))
	}
	format := celOperator(start.String()+"''").String() + celOperator(rest.String()+value).String()
	e.changes = append(e.changes, writing(name, format, corev3.HeaderValueOption_OVERWRITE_IF_EXISTS, true))
}

// scriptedReplacements returns the replacements that editScript makes.
func scriptedReplacements(t *pb.Transform) (request, response []*pb.HeaderReplacement) {
	h := t.GetRequest().GetHeaders()
	for _, r := range h.GetReplace() {
		_, set := h.GetSet()[r.GetName()]
		if _, templated := h.GetSetTemplate()[r.GetName()]; !set && !templated { // the script would see the new value
			request = append(request, r)
		}
	}
	h = t.GetResponse().GetHeaders()
	for _, r := range h.GetReplace() {
		if !replacedInline(replacementsOf(h, r.GetName())) {
			response = append(response, r)
		}
	}
	return request, response
}

// replacementHeader names the request header that carries the new text of a replacement to editScript.
func replacementHeader(n int) string { return policy.ScratchHeaderPrefix + "with-" + strconv.Itoa(n) }

// additionHeader names the request header that carries the values which editScript adds after a replacement.
func additionHeader(n int) string { return policy.ScratchHeaderPrefix + "add-" + strconv.Itoa(n) }

// replacementContext adds the replacements of a transform to the settings of editScript, and reports
// whether there are any.
func replacementContext(context map[string]any, t *pb.Transform) bool {
	request, response := scriptedReplacements(t)
	var all []any
	for n, r := range slices.Concat(request, response) {
		entry := map[string]any{"name": r.GetName(), "find": r.GetFind(), "anywhere": r.GetAnywhere(), "with": replacementHeader(n), "response": n >= len(request)}
		if n < len(request) {
			entry["add"] = additionHeader(n)
		}
		all = append(all, entry)
	}
	if len(all) > 0 {
		context["replace"] = all
	}
	return len(all) > 0
}
