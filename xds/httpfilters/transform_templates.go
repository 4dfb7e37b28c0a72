package httpfilters

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headersv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
	"supercluster/registry/policy/template"
	"supercluster/xds/envoyconf"
)

const (
	overwrite = corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD
	appendTo  = corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD
	// ToLower is a string function of CEL. A header mutation can enable those since Envoy 1.40.
	ToLower = ".lowerAscii()"
)

func removal(name string) *mutationv3.HeaderMutation {
	return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Remove{Remove: name}}
}

// writing returns a mutation that writes a format string. Without keepEmpty, an empty value changes nothing.
func writing(name, format string, action corev3.HeaderValueOption_HeaderAppendAction, keepEmpty bool) *mutationv3.HeaderMutation {
	return &mutationv3.HeaderMutation{Action: &mutationv3.HeaderMutation_Append{Append: &corev3.HeaderValueOption{
		Header: &corev3.HeaderValue{Key: name, Value: format}, AppendAction: action, KeepEmptyValue: keepEmpty,
	}}}
}

// lowerHost returns a mutation that writes an authority in lower case to a header.
func lowerHost(name, authority string) *mutationv3.HeaderMutation {
	return writing(name, celOperator(authority+ToLower).String(), overwrite, true)
}

// ConvertsCase reports whether a mutation is one of lowerHost.
func ConvertsCase(m *mutationv3.HeaderMutation) bool {
	h := m.GetAppend().GetHeader()
	return (h.GetKey() == originalHost || strings.HasPrefix(h.GetKey(), policy.ScratchHeaderPrefix) && strings.HasSuffix(h.GetKey(), "host")) &&
		strings.HasSuffix(h.GetValue(), ToLower+")%")
}

// enableStringFunctions enables CEL's string functions if a mutation calls one.
func enableStringFunctions(m *headersv3.Mutations) {
	if slices.ContainsFunc(m.GetRequestMutations(), ConvertsCase) || slices.ContainsFunc(m.GetResponseMutations(), ConvertsCase) {
		m.Formatters, _ = envoyconf.CELFormatters() // a constant message always encodes
	}
}

// headerEdit builds the mutations of one message. Templates see the message as it was before the
// first change, so some values are computed first and kept in scratch headers.
type headerEdit struct {
	*pb.HeaderChange
	response               bool
	scope                  templateScope
	before, changes, after []*mutationv3.HeaderMutation
}

// requestMutations returns the changes of request headers. They also compute the values that editScript needs.
func requestMutations(t *pb.Transform) []*mutationv3.HeaderMutation {
	e := &headerEdit{HeaderChange: t.GetRequest().GetHeaders(), scope: beforeRewrite}
	request, response := scriptedReplacements(t)
	for n, r := range slices.Concat(request, response) {
		e.before = append(e.before, writing(replacementHeader(n), e.format(r.GetWith()), overwrite, true))
	}
	for _, name := range changedOriginals(t) {
		e.before = append(e.before, writing(originalPrefix+name, celOperator(requestHeader(name)).String(), overwrite, true))
	}
	for _, name := range e.GetRemove() {
		e.changes = append(e.changes, removal(name))
	}
	for n := range request {
		e.changes = append(e.changes, removal(additionHeader(n)))
	}
	e.writeAll(func(name string) string { // editScript runs later, and must not replace text in added values
		if at := slices.IndexFunc(request, func(r *pb.HeaderReplacement) bool { return r.GetName() == name }); at >= 0 {
			return additionHeader(at)
		}
		return name
	})
	return slices.Concat(e.before, e.changes, e.after)
}

// mutations returns the changes of response headers, in the order in which they happen.
func mutations(h *pb.HeaderChange) []*mutationv3.HeaderMutation {
	e := &headerEdit{HeaderChange: h, response: true, scope: afterRewrite}
	for _, name := range h.GetRemove() {
		e.changes = append(e.changes, removal(name))
	}
	for _, name := range urlHeaders {
		if all := replacementsOf(h, name); replacedInline(all) {
			e.replacePrefixes(name, all)
		}
	}
	e.writeAll(func(name string) string { return name })
	return slices.Concat(e.before, e.changes, e.after)
}

// writeAll appends the mutations that set and add headers. addTo names the header that receives an added value.
func (e *headerEdit) writeAll(addTo func(name string) string) {
	envoyconf.EachSorted(e.GetSet(), func(name, value string) { e.write(name, strings.ReplaceAll(value, "%", "%%"), overwrite, true) })
	envoyconf.EachSorted(e.GetSetTemplate(), func(name, text string) {
		format := e.value(text)
		if !slices.Contains(e.GetRemove(), name) && !slices.Contains(e.GetSkipErrors(), name) {
			e.changes = append(e.changes, removal(name))
		}
		e.write(name, format, overwrite, false)
	})
	envoyconf.EachSorted(e.GetAdd(), func(name, value string) { e.write(addTo(name), strings.ReplaceAll(value, "%", "%%"), appendTo, true) })
	envoyconf.EachSorted(e.GetAddTemplate(), func(name, text string) { e.write(addTo(name), e.value(text), appendTo, false) })
}

func (e *headerEdit) write(name, format string, action corev3.HeaderValueOption_HeaderAppendAction, keepEmpty bool) {
	if e.response && slices.Contains(e.GetSkipErrors(), name) {
		format, keepEmpty = celOperator("response.headers[':status'] < '400' ? "+e.scratch(format)+" : ''").String(), false
	}
	e.changes = append(e.changes, writing(name, format, action, keepEmpty))
}

// value returns the format string for a template that is evaluated among the changes.
func (e *headerEdit) value(text string) string {
	if format := e.format(text); !slices.ContainsFunc(template.Read(text).Variables(), e.readsChanged) {
		return format
	}
	return celOperator(e.scratch(e.format(text))).String()
}

// format returns the format string for a template.
func (e *headerEdit) format(text string) string {
	if e.scope.lowerAuthority == e.scope.authority && template.Read(text).Uses("host") {
		const name = policy.ScratchHeaderPrefix + "host"
		e.before, e.after = append(e.before, lowerHost(name, e.scope.authority)), append(e.after, removal(name))
		e.scope.lowerAuthority = e.header(name)
	}
	return e.scope.format(text)
}

// scratch evaluates a format string before all changes, and returns the CEL expression for the result.
func (e *headerEdit) scratch(format string) string {
	name := policy.ScratchHeaderPrefix + strconv.Itoa(len(e.before))
	e.before, e.after = append(e.before, writing(name, format, overwrite, true)), append(e.after, removal(name))
	return e.header(name)
}

func (e *headerEdit) header(name string) string {
	if e.response {
		return responseHeader(name)
	}
	return requestHeader(name)
}

// variableHeaders are the request headers behind the variables that do not name one.
var variableHeaders = map[string]string{template.Cookie: "cookie", "scheme": "x-forwarded-proto", "request_id": envoyconf.RequestID, "forwarded_for": "x-forwarded-for"}

// readsChanged reports whether a variable depends on a header that the edit changes.
func (e *headerEdit) readsChanged(v template.Variable) bool {
	if e.response != (v.Name == template.ResponseHeader) {
		return false
	}
	name := variableHeaders[v.Name]
	if v.Name == template.Header || v.Name == template.ResponseHeader {
		name = v.Key
	}
	return changesHeader(e.HeaderChange, name)
}

// changesHeader reports whether a change affects a header in any way.
func changesHeader(h *pb.HeaderChange, name string) bool {
	return slices.Contains(h.GetRemove(), name) || slices.Contains(policy.WrittenHeaders(h), name) || len(replacementsOf(h, name)) > 0
}

// HeaderTemplates returns all templates of a change.
func HeaderTemplates(h *pb.HeaderChange) []string {
	all := slices.Concat(slices.Sorted(maps.Values(h.GetSetTemplate())), slices.Sorted(maps.Values(h.GetAddTemplate())))
	for _, r := range h.GetReplace() {
		all = append(all, r.GetWith())
	}
	return all
}

// UsesHost reports whether one of some templates has `${host}`.
func UsesHost(templates ...string) bool {
	return slices.ContainsFunc(templates, func(text string) bool { return template.Read(text).Uses("host") })
}

// originalPrefix starts the names of the headers that pass the values of changedOriginals to editScript.
const originalPrefix = policy.ScratchHeaderPrefix + "original-"

// changedOriginals returns the request headers that a transform changes, and whose original values it reads.
func changedOriginals(t *pb.Transform) []string {
	return slices.DeleteFunc(policy.OriginalHeaders(t), func(name string) bool { return !changesHeader(t.GetRequest().GetHeaders(), name) })
}
