package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
)

// headerChange is one change to a header. The name is in lower case.
type headerChange struct {
	line *line
	// action is set, add, remove or replace.
	action, name string
	// value is a template.
	value       string
	replacement *pb.HeaderReplacement
}

func changes(all []headerChange, name string) bool {
	return slices.ContainsFunc(all, func(c headerChange) bool { return c.name == name })
}

// header returns the template for the value that a request header has in a state.
func (s *state) header(name string) (value string, known bool) {
	value, known = "${header."+name+"}", name != "" && name != "x-forwarded-for"
	if name == "host" {
		value = "${authority}"
	}
	for _, c := range s.request {
		switch {
		case c.name != name:
		case c.action == "set" || c.action == "remove":
			value, known = c.value, true
		case c.action == "add" && known && value == "":
			value = c.value
		default:
			known = false
		}
	}
	return value, known
}

func (c *converter) headerRule(l *line, action string, args []string, response bool) *rule {
	name := strings.ToLower(strings.TrimSuffix(wordAt(args, 0), ":"))
	switch {
	case !response && limitsUpgrades(action, name, wordAt(args, 1)):
		return upgradeRule(l, action, name, wordAt(args, 1))
	case conversion.IsManagedHeader(name):
		l.Differs("The gateway manages the header %s itself, also for WebSockets.", name)
		return nil
	case response && name == "server":
		l.Differs("The gateway always sends `server: supercluster`, and never the header of the service.")
		return nil
	}
	change, r := headerChange{line: l, action: "remove", name: name}, &rule{continues: true}
	switch action {
	case "del-header":
		if len(args) > 1 && wordAt(args, 2) != "str" {
			return unconvertedHeader(l, response, errors.New("a transform removes only headers that it names; list them in `remove`"))
		}
		r.role, r.do = cleansing, func(sc *scope) { sc.change(change, response) }
	case "set-header", "add-header":
		change.action = strings.TrimSuffix(action, "-header")
		r.do = func(sc *scope) { sc.setHeader(change, wordAt(args, 1), response) }
		if name == "x-forwarded-proto" && !response {
			r.redundant = func(w *walk, m match, s *state) bool { return w.sendsScheme(m, s, change, wordAt(args, 1)) }
		}
	default:
		return c.replaceRule(l, name, wordAt(args, 1), wordAt(args, 2), response)
	}
	if err := c.checkHeader(name); err != nil {
		return unconvertedHeader(l, response, err)
	}
	return r
}

func (c *converter) checkHeader(name string) error {
	if name == "host" {
		return nil
	}
	return checkTransform(&pb.Transform{Request: &pb.MessageChange{Headers: &pb.HeaderChange{Remove: []string{name}}}})
}

// unconvertedHeader reports a change that cannot be converted. A service might trust a request header.
func unconvertedHeader(l *line, response bool, reason error) *rule {
	if !response {
		return closing(reason)
	}
	l.Manual("%s.", sentence(reason))
	return nil
}

// sendsScheme reports whether a value is the one that the gateway puts into X-Forwarded-Proto anyway.
func (w *walk) sendsScheme(m match, s *state, change headerChange, value string) bool {
	w.setsProto = true
	if changes(s.request, change.name) || slices.ContainsFunc(w.listeners, func(l *listener) bool {
		scheme := map[bool]string{true: "https", false: "http"}[l.secure]
		return l.bit&m.listeners != 0 && (value != scheme || l.GetTrustedHops() > 0 || len(l.GetTrustedNetworks()) > 0)
	}) {
		return false
	}
	if change.action == "add" {
		change.line.Differs("The value replaces an X-Forwarded-Proto that the client sent, instead of following it.")
	}
	return true
}

func (sc *scope) change(c headerChange, response bool) {
	s := sc.state
	if !response {
		s.request = appended(s.request, c)
		return
	}
	if s.response = appended(s.response, c); s.service != nil && c.action != "remove" && c.action != "replace" && c.line.word(0) != "http-after-response" {
		c.line.Differs("The header is also in the errors that the gateway sends for this service, such as 503. Redirects and refusals do not have it, as in HAProxy.")
	}
}

func (sc *scope) setHeader(c headerChange, format string, response bool) {
	var err error
	c.value, err = sc.template(format)
	if err == nil && c.name != "host" {
		key := fmt.Sprint(response, c.value)
		if _, known := sc.checked[key]; !known {
			t := &pb.Transform{Request: &pb.MessageChange{Headers: &pb.HeaderChange{SetTemplate: map[string]string{"a": c.value}}}}
			if response {
				t.Request, t.Response = nil, t.GetRequest()
			}
			sc.checked[key] = checkTransform(t)
		}
		err = sc.checked[key]
	}
	forwarded := !response && c.name == "x-forwarded-for"
	switch _, isConstant := constant(c.value); {
	case err != nil && !response && c.name != "host":
		c.line.Manual("%s; compute it in a Lua transform. Until then the header is removed, so that a client cannot forge it.", sentence(err))
		c.action, c.value = "remove", ""
	case err != nil:
		c.line.Manual("%s; compute it in a Lua transform.", sentence(err))
		return
	case forwarded && c.action == "add" && c.value == "${client_ip}" && !changes(sc.state.request, c.name):
		c.line.Differs(noteForwardedFor)
		c.action, c.value = "set", "${forwarded_for}"
	case !isConstant && (strings.Contains(c.value, "header.") || strings.Contains(c.value, "${cookie.") || strings.Contains(c.value, "${query")):
		c.line.Differs("If the value comes out empty, the header is left out. Of a header with several values, all are copied instead of the last.")
	}
	sc.change(c, response)
}

const noteForwardedFor = "The client's address is appended to the X-Forwarded-For line that the client sent, instead of being a second line."

// addImplicitHeaders applies the options that add request headers after all rules.
func (sc *scope) addImplicitHeaders() {
	s := sc.state
	option := func(key string) *line {
		for _, p := range []*proxy{sc.frontend, s.backend} {
			if l := p.settings[key]; l != nil {
				l.Converted()
			}
		}
		return cmp.Or(s.backend.settings[key], sc.frontend.settings[key])
	}
	if l := option("option forwardfor"); l != nil {
		sc.addAddress(l, "x-forwarded-for", "${client_ip}")
		if other := sc.frontend.settings["option forwardfor"]; other != nil && other != l && headerOption(other, "x-forwarded-for") == "x-forwarded-for" {
			other.Differs(noteForwardedFor)
		}
	} else {
		sc.result.Default("The gateway appends the client's address to X-Forwarded-For even without `option forwardfor`.")
	}
	if l := option("option originalto"); l != nil {
		sc.addAddress(l, "x-original-to", "${listener_ip}")
	}
	if l := option("option forwarded"); l != nil {
		l.Differs("The header always has the parameters proto and for, and an IPv6 address is not quoted.")
		s.request = appended(s.request, headerChange{line: l, action: "add", name: "forwarded", value: "proto=${scheme};for=${client_ip}"})
	}
	if l := sc.frontend.settings["unique-id-header"]; l != nil {
		l.Differs("The ID is the UUID that the gateway also sends in x-request-id, and it replaces a header of the client.")
		if name := strings.ToLower(l.word(1)); name != "x-request-id" {
			s.request = appended(s.request, headerChange{line: l, action: "set", name: name, value: "${request_id}"})
		}
	}
}

func headerOption(l *line, standard string) string {
	if at := slices.Index(l.words, "header"); at > 0 {
		return strings.ToLower(l.word(at + 1))
	}
	return standard
}

func (sc *scope) addAddress(l *line, standard, value string) {
	s, name := sc.state, headerOption(l, standard)
	if slices.Contains(l.words, "except") {
		l.Differs("The address is also added for the networks after `except`.")
	}
	change := headerChange{line: l, action: "add", name: name, value: value}
	sc.readsClient = sc.readsClient || value == "${client_ip}" && name != "x-forwarded-for"
	current, known := s.header(name)
	switch ifNone := slices.Contains(l.words, "if-none"); {
	case name == "x-forwarded-for" && !changes(s.request, name):
		if l.Differs(noteForwardedFor); ifNone {
			l.Differs("The address is also appended if the client sent the header.")
		}
		// Envoy's own entry would be the address of its host for a client on the loopback interface.
		change.action, change.value = "set", "${forwarded_for}"
	case ifNone && changes(s.request, name) && (!known || current != ""):
		return
	case ifNone && !changes(s.request, name):
		change.action, change.value = "set", "${header."+name+"|"+value[2:]
	}
	s.request = appended(s.request, change)
}

// headerChanges merges a sequence of changes into one change for each header.
func headerChanges(all []headerChange) (*pb.MessageChange, []*line) {
	out, byName := &pb.HeaderChange{}, map[string][]headerChange{}
	var names []string
	var from []*line
	for _, c := range all {
		if c.name == "host" {
			continue
		}
		if byName[c.name] == nil {
			names = append(names, c.name)
		}
		if from = append(from, c.line); c.action == "set" || c.action == "remove" {
			byName[c.name] = nil
		}
		byName[c.name] = append(byName[c.name], c)
	}
	for _, name := range names {
		mergeChanges(out, byName[name])
	}
	if len(names) == 0 {
		return nil, nil
	}
	return &pb.MessageChange{Headers: out}, from
}

func mergeChanges(out *pb.HeaderChange, all []headerChange) {
	name := all[0].name
	put := func(plain, templates *map[string]string, value string) {
		if text, ok := constant(value); ok {
			*plain = withEntry(*plain, name, text)
		} else {
			*templates = withEntry(*templates, name, value)
		}
	}
	if all[0].action == "remove" && len(all) > 1 && all[1].action == "add" {
		all = slices.Clone(all[1:])
		all[0].action = "set"
	}
	var added []string
	for i, c := range all {
		switch {
		case c.action == "remove":
			out.Remove = append(out.Remove, name)
		case c.action == "set":
			put(&out.Set, &out.SetTemplate, c.value)
		case c.action == "replace" && i == 0:
			out.Replace = append(out.Replace, c.replacement)
		case c.action == "replace":
			c.line.Manual("A transform cannot replace text in a header that an earlier rule changed. Combine the rules.")
		case len(added) > 0 && name == "set-cookie":
			c.line.Manual("A transform adds one Set-Cookie header. Add the others in a Lua transform.")
		default:
			if added = append(added, c.value); len(added) > 1 {
				c.line.Differs("The values that several rules add are sent in one line, separated by commas.")
			}
		}
	}
	if len(added) > 0 {
		put(&out.Add, &out.AddTemplate, strings.Join(added, ", "))
	}
}

// replaceRule converts `replace-header` and `replace-value` if the expression only finds literal text.
func (c *converter) replaceRule(l *line, name, expression, format string, response bool) *rule {
	change := headerChange{line: l, action: "replace", name: name}
	body := strings.TrimSuffix(strings.TrimPrefix(expression, "^"), "$")
	if name == "host" && !response {
		return replaceHostRule(change, expression, body, format)
	}
	if rest, ok := strings.CutPrefix(format, `\1;`); ok && response && name == "set-cookie" && (body == "(.*)" || body == "(.+)") && !strings.ContainsAny(rest, `\%`) {
		return cookieAttributesRule(change, ";"+rest)
	}
	body, anywhere := strings.CutPrefix(body, "(.*)")
	body, keepsRest := strings.CutSuffix(body, "(.*)")
	find, isLiteral := literalOf(body)
	first, last := "", `\1`
	if anywhere {
		first, last = `\1`, `\2`
	}
	with, starts := strings.CutPrefix(format, first)
	with, ends := strings.CutSuffix(with, last)
	if !isLiteral || !keepsRest || !starts || !ends || strings.Contains(with, `\`) || c.checkHeader(name) != nil {
		l.Manual("A transform replaces only literal text in a header. Use `replace` with literal text, or a Lua transform.")
		return nil
	}
	return &rule{continues: true, do: func(sc *scope) {
		template, err := sc.template(with)
		if err != nil {
			l.Manual("%s; compute it in a Lua transform.", sentence(err))
			return
		}
		if anywhere {
			l.Differs("If the text occurs several times in a value, the first is replaced instead of the last.")
		} else if !strings.HasPrefix(expression, "^") {
			l.Differs("The text is replaced only at the start of a value.")
		}
		change.replacement = &pb.HeaderReplacement{Name: name, Find: find, With: template, Anywhere: anywhere}
		sc.change(change, response)
	}}
}

func replaceHostRule(change headerChange, expression, body, format string) *rule {
	l := change.line
	change.action = "set"
	r := &rule{continues: true, do: func(sc *scope) { sc.setHeader(change, format, false) }}
	switch {
	case format == `\1` && slices.Contains([]string{`(.*):.*`, `(.*):[0-9]+`, `(.*):\d+`, `([^:]+):.*`, `([^:]*):.*`, `(.*?):.*`, `([^:]+)(:[0-9]+)?`}, body):
		format = "%[hdr(host),host_only]"
	case body == "(.*)" || body == ".*" || body == "(.+)":
		format = strings.ReplaceAll(format, `\1`, "%[hdr(host)]")
	default:
		t := &test{lines: []*line{l}, sample: parseSample("hdr(host)"), method: "reg", values: []string{expression}}
		t.err = checkExpressions(t.values)
		r.condition = conditionOf(&proxy{}, t)
	}
	if strings.Contains(format, `\`) {
		l.Manual("A route cannot build the host from groups of an expression. Write a route with `rewrite.host` for each host.")
		return nil
	}
	return r
}

// checkTransform returns the reason why `apply` would reject the settings of a transform.
func checkTransform(t *pb.Transform) error {
	t.Name, t.Target = "check", &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: "check"}
	defer func() { t.Name, t.Target = "", nil }()
	if err := conversion.Check(t); err != nil {
		return fmt.Errorf("the gateway rejects the result: %s", fault.TextOf(err))
	}
	return nil
}
