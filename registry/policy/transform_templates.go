package policy

import (
	"maps"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy/template"
	"supercluster/registry/valid"
)

const (
	maxReplacements = 16
	// maxHeaderVariables bounds how often the templates of a change copy what a client has sent.
	maxHeaderVariables = 128
)

// ScratchHeaderPrefix starts the names of the headers in which a proxy keeps intermediate values. It
// removes them before it sends the message.
const ScratchHeaderPrefix = template.ScratchHeaderPrefix

// WrittenHeaders returns the sorted names of the headers that a change sets or adds.
func WrittenHeaders(h *pb.HeaderChange) (names []string) {
	for _, values := range []map[string]string{h.GetSet(), h.GetAdd(), h.GetSetTemplate(), h.GetAddTemplate()} {
		names = append(names, slices.Sorted(maps.Keys(values))...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// normalHeaderTemplates checks set_template, add_template, replace and skip_errors, after the header
// names of the maps have been converted to lower case.
func normalHeaderTemplates(field string, h *pb.HeaderChange, response bool) error {
	check := template.CheckRequest
	if response {
		check = template.CheckResponse
	}
	variables := 0
	for _, part := range []struct {
		name             string
		values, literals map[string]string
	}{{"set", h.GetSetTemplate(), h.GetSet()}, {"add", h.GetAddTemplate(), h.GetAdd()}} {
		for _, name := range slices.Sorted(maps.Keys(part.values)) {
			at := field + "." + part.name + "_template." + name
			if _, twice := part.literals[name]; twice {
				return fault.Field(at, "is also listed in `%s`", part.name).WithHint("specify only one of them")
			}
			if err := check(at, part.values[name], maxHeaderValue); err != nil {
				return err
			}
			variables += len(template.Read(part.values[name]).Variables())
		}
	}
	if variables > maxHeaderVariables {
		return fault.Field(field, "has %d variables in set_template and add_template, the limit is %d", variables, maxHeaderVariables)
	}
	if err := normalReplacements(field+".replace", h.GetReplace()); err != nil {
		return err
	}
	if !response {
		if len(h.GetSkipErrors()) > 0 {
			return fault.Field(field+".skip_errors", "is only valid for responses").WithHint("remove it")
		}
		removeTemplated(h)
	}
	written := WrittenHeaders(h)
	for i, name := range h.GetSkipErrors() {
		if h.SkipErrors[i] = strings.ToLower(name); !slices.Contains(written, h.GetSkipErrors()[i]) {
			return fault.Field(valid.Indexed(field+".skip_errors", i), "%s is not a header that this policy sets or adds", valid.Quote(name)).
				WithHint("list it in set, add, set_template or add_template")
		}
	}
	slices.Sort(h.SkipErrors)
	h.SkipErrors = slices.Compact(h.SkipErrors)
	return nil
}

func normalReplacements(field string, all []*pb.HeaderReplacement) error {
	if len(all) > maxReplacements {
		return fault.Field(field, "has %d entries, the limit is %d", len(all), maxReplacements)
	}
	for i, r := range all {
		at := valid.Indexed(field, i)
		if r.GetFind() == "" {
			return fault.Field(at+".find", "is empty").WithHint("specify the text to replace; to replace the whole value, use set or set_template")
		}
		r.Name = strings.ToLower(r.GetName())
		if err := changedHeader(at+".name", r.GetName()); err != nil {
			return err
		}
		if err := valid.Line(at+".find", r.GetFind(), valid.MaxPath); err != nil {
			return err
		}
		if err := template.CheckRequest(at+".with", r.GetWith(), valid.MaxPath); err != nil {
			return err
		}
	}
	return nil
}

// removeTemplated also lists the request headers of set_template in `remove`. A region that ignores
// set_template would otherwise forward the client's own value.
func removeTemplated(h *pb.HeaderChange) {
	for _, name := range slices.Sorted(maps.Keys(h.GetSetTemplate())) {
		// An edge overwrites these two in any case.
		if name != "x-forwarded-proto" && name != "x-request-id" && !slices.Contains(h.GetRemove(), name) {
			h.Remove = append(h.Remove, name)
		}
	}
}

// OriginalHeaders returns the request headers whose original values the templates of a transform read.
func OriginalHeaders(t *pb.Transform) (names []string) {
	h := t.GetResponse().GetHeaders()
	texts := slices.Concat(slices.Sorted(maps.Values(h.GetSetTemplate())), slices.Sorted(maps.Values(h.GetAddTemplate())))
	for _, page := range t.GetErrorPages() {
		texts = append(texts, page.GetRedirect())
	}
	for _, text := range texts {
		for _, v := range template.Read(text).Variables() {
			switch v.Name {
			case template.OriginalHeader:
				names = append(names, v.Key)
			case template.OriginalCookie:
				names = append(names, "cookie")
			}
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
