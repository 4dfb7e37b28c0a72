package nginx

import (
	"fmt"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

func headersOf(m **pb.MessageChange) *pb.HeaderChange {
	if *m == nil {
		*m = &pb.MessageChange{Headers: &pb.HeaderChange{}}
	}
	return (*m).GetHeaders()
}

// shapeWith records that a directive contributes to the transform of the route.
func (r *request) shapeWith(n *node) {
	n.Converted()
	r.shapedBy = with(r.shapedBy, n)
}

// changeable reports whether a transform can change a header, and gives the directive a verdict if not.
func changeable(n *node, name string) bool {
	switch {
	case name == "upgrade" && strings.HasSuffix(n.name, "_set_header") && n.arg(1) == "":
		n.Manual("%s", conversion.NoteWebSocketsPass)
	case conversion.IsManagedHeader(name):
		n.NotNeeded("The gateway manages this header itself.")
	case !httpguts.ValidHeaderFieldName(name) || len(name) > 128 || name == "host":
		n.Manual("The gateway cannot change a header with this name. Correct the name and import again.")
	default:
		return true
	}
	return false
}

// headerValue returns a value as literal text or as a template. It gives a verdict if it can be neither.
func headerValue(n *node, v value) (s string, isTemplate, ok bool) {
	s, isConstant := v.constant()
	var err error
	if !isConstant {
		s, err = v.template()
	}
	switch {
	case err == nil && (len(s) > 4096 || strings.ContainsFunc(strings.Join(strings.Fields(s), ""), func(c rune) bool { return c < ' ' || c == 0x7f })):
		n.Manual("The value is too long or has a control character, so the header is left out. Correct it and import again.")
	case err == nil && strings.ContainsAny(s, "\r\n\t"):
		n.Differs("Line breaks and tabs in the value become spaces.")
		return strings.Join(strings.Fields(s), " "), !isConstant, true
	case err == nil:
		return s, !isConstant, true
	case !slices.ContainsFunc(v, func(p part) bool {
		return p.kind == groupPart || p.is("is_args") || p.kind == unknownPart && !slices.Contains(diagnostics, strings.TrimPrefix(p.text, "$"))
	}):
		n.Differs("The header is left out, because %v.", err)
	default:
		n.Manual("The header is left out, because %v. Set it with `lua` in a transform policy.", err)
	}
	return "", false, false
}

// setHeader replaces a header. If its value cannot be converted, the header is removed, so that a
// client cannot supply it.
func setHeader(h *pb.HeaderChange, n *node, name string, v value) {
	s, isTemplate, ok := headerValue(n, v)
	if old := h.GetSet()[name] + h.GetSetTemplate()[name]; old != "" && old != s {
		n.Differs("The header is sent once, with its last value.")
	}
	delete(h.Set, name)
	delete(h.SetTemplate, name)
	switch {
	case !ok || s == "":
		removeHeader(h, name)
	case isTemplate:
		put(&h.SetTemplate, name, s)
	default:
		put(&h.Set, name, s)
	}
}

func removeHeader(h *pb.HeaderChange, name string) {
	if !slices.Contains(h.GetRemove(), name) {
		h.Remove = append(h.Remove, name)
	}
}

// requestHeaders converts proxy_set_header, of which only those in the nearest block apply.
func (r *request) requestHeaders(module string, rewrite *pb.Rewrite, d destination) {
	rewrite.Host = d.host()
	for _, n := range r.block.inherited(module + "set_header") {
		name := strings.ToLower(n.arg(0))
		if !r.spend(20) || name != "host" && !changeable(n, name) {
			continue
		}
		// There is no response yet, so its variables are empty.
		v := join(slices.DeleteFunc(r.expand(n, n.arg(1)), func(p part) bool {
			return p.is("upstream_address") || p.is("cache_status") || p.kind == variablePart && strings.HasPrefix(p.text, "response_header.")
		}))
		switch {
		case name == "host":
			r.hostHeader(n, rewrite, v)
		case v.name() == "header."+name:
			n.Converted() // the header is passed on
		default:
			r.shapeWith(n)
			setHeader(headersOf(&r.transform.Request), n, name, v)
		}
	}
	if n := r.block.inherited(module + "pass_request_headers"); len(n) > 0 && n[0].arg(0) == "off" && r.role == fromClient {
		n[0].Manual("The gateway forwards the request headers. List those that the service must not see in `remove` of a transform policy.")
	}
}

func (r *request) hostHeader(n *node, rewrite *pb.Rewrite, v value) {
	n.Converted()
	switch s, isTemplate, ok := headerValue(n, v); {
	case !ok:
	case v.name() == "authority":
		rewrite.Host = ""
	case isTemplate:
		rewrite.Host, rewrite.HostTemplate = "", s
	case s == "":
		n.Differs("A request always has a Host header: that of the client.")
		rewrite.Host = ""
	default:
		rewrite.Host = s
	}
}

// proxyResponse converts the changes to the headers of a service's response.
func (r *request) proxyResponse(pass *node, module string, d destination) {
	for _, n := range r.block.inherited(module + "hide_header") {
		if name := strings.ToLower(n.arg(0)); changeable(n, name) {
			r.shapeWith(n)
			removeHeader(headersOf(&r.transform.Response), name)
		}
	}
	if module != "proxy_" {
		return
	}
	r.rewriteLocations(pass, d)
	first := ""
	for _, attribute := range []string{"Path", "Domain"} {
		for _, n := range r.block.inherited("proxy_cookie_" + strings.ToLower(attribute)) {
			if len(n.args) == 1 || n.arg(0) == n.arg(1) && len(r.block.inherited(n.name)) == 1 {
				n.Converted() // it changes nothing
				continue
			}
			if first != "" && first != attribute {
				n.Manual("The gateway changes either the path or the domain of a cookie. Set the domain in the service.")
				continue
			}
			first = attribute
			for _, spelling := range []string{attribute + "=", strings.ToLower(attribute) + "="} {
				r.replace(n, "set-cookie", spelling, r.expand(n, n.arg(1)))
			}
		}
	}
}

// rewriteLocations converts proxy_redirect, which by default hides the address in proxy_pass.
func (r *request) rewriteLocations(pass *node, d destination) {
	rules := r.block.inherited("proxy_redirect")
	byDefault := func() {
		if strings.Contains(pass.arg(0), "$") {
			return
		}
		find, prefix := d.scheme+"://"+d.address+"/", "/"
		if uri, _ := d.uri.head(); uri != "" {
			find = d.scheme + "://" + d.address + uri
			_, prefix = locationPath(pass.within("location"))
		}
		if !strings.HasPrefix(d.address, "unix:") {
			r.addReplacement(pass, &pb.HeaderReplacement{Name: "location", Find: find}, r.absolute(text(prefix)))
		}
	}
	if len(rules) == 0 {
		byDefault()
	}
	for _, n := range rules {
		switch n.Converted(); {
		case len(n.args) == 2:
			r.replace(n, "location", "", r.absolute(r.expand(n, n.arg(1))))
		case n.arg(0) == "default":
			byDefault()
		}
	}
}

// replace converts a rule that replaces the start of a header, or of an attribute in it.
func (r *request) replace(n *node, header, attribute string, to value) {
	if hosts := r.namedHosts(); attribute == "" && len(hosts) > 0 && len(hosts) <= 4 && !strings.HasPrefix(n.arg(0), "~") &&
		slices.ContainsFunc(r.expand(n, n.arg(0)), func(p part) bool { return p.is("host") }) {
		r.noteOtherHosts(n)
		before := r.variables
		for _, host := range hosts {
			r.set("host", text(host))
			r.replaceText(n, header, attribute, to)
		}
		r.variables = before
		return
	}
	r.replaceText(n, header, attribute, to)
}

func (r *request) replaceText(n *node, header, attribute string, to value) {
	find, isConstant := r.expand(n, n.arg(0)).constant()
	// An expression for a fixed start and the rest can be converted if the replacement ends with that rest.
	if source, isRegex := strings.CutPrefix(n.arg(0), "~^"); isRegex {
		start, endsWithGroup := strings.CutSuffix(strings.TrimSuffix(source, "$"), "(.*)")
		lead, isLiteral := literalText(start)
		if with, ok := strings.CutSuffix(n.arg(1), "$1"); ok && endsWithGroup && isLiteral && lead != "" && with != "" && !strings.Contains(with, "$1") {
			find, isConstant, to = lead, true, r.expand(n, with)
			if attribute == "" {
				to = r.absolute(to)
			}
		}
	}
	if !isConstant || strings.HasPrefix(find, "~") {
		n.Manual("The gateway replaces only fixed text in headers. List the texts in `replace` of a transform policy.")
		return
	}
	r.shapeWith(n)
	r.addReplacement(n, &pb.HeaderReplacement{Name: header, Find: attribute + find, Anywhere: attribute != ""}, join(text(attribute), to))
}

func (r *request) addReplacement(n *node, rule *pb.HeaderReplacement, to value) {
	var err error
	if rule.With, err = to.template(); err != nil {
		n.Manual("It is left out, because %v. Add `replace` to a transform policy.", err)
		return
	}
	h := headersOf(&r.transform.Response)
	h.Replace = append(h.Replace, rule)
	r.shapedBy = with(r.shapedBy, n)
}

// responseHeaders converts add_header, of which only those in the nearest block apply, and its relatives.
func (r *request) responseHeaders() {
	h := headersOf(&r.transform.Response)
	r.expires(h)
	added := map[string]value{}
	for _, n := range r.block.inherited("add_header") {
		name := strings.ToLower(n.arg(0))
		if !r.spend(20) || !changeable(n, name) {
			continue
		}
		r.shapeWith(n)
		v := r.expand(n, n.arg(1))
		if _, _, ok := headerValue(n, v); !ok || len(v) == 0 {
			continue
		}
		if earlier, repeated := added[name]; repeated && name == "set-cookie" {
			n.Manual("A transform adds one value for each header. Set this cookie in the service.")
			continue
		} else if repeated {
			n.Differs("The values of this header are sent in one line, separated by commas.")
			v = join(earlier, text(", "), v)
		}
		added[name] = v
		r.addHeader(h, n, name, v)
	}
	r.moreHeaders(h, r.block)
	if r.transform.Response.Headers = unlessEmpty(h); r.transform.GetResponse().GetHeaders() == nil {
		r.transform.Response = nil
	}
}

func (r *request) addHeader(h *pb.HeaderChange, n *node, name string, v value) {
	s, isTemplate, ok := headerValue(n, v)
	delete(h.Add, name)
	delete(h.AddTemplate, name)
	switch answer := r.route.GetAnswer(); {
	case !ok:
		return
	case name == "server":
		n.DiffersBy(conversion.OwnServerHeader, "The gateway sends only `server: supercluster`.")
		return
	case name == "content-type" && answer != nil && !isTemplate && strings.Contains(s, "/"):
		n.Differs("The response has only this content type. NGINX also sent the default type.")
		answer.ContentType = s
		return
	case name == "etag" || name == "last-modified":
		setHeader(h, n, name, v)
	case isTemplate:
		put(&h.AddTemplate, name, s)
	default:
		put(&h.Add, name, s)
	}
	if h.GetSet()[name] != "" && name == "cache-control" && !r.Builtin {
		n.Differs("The values of this header are sent in one line, separated by commas.")
	}
	if n.arg(2) != "always" && !slices.Contains(h.GetSkipErrors(), name) {
		h.SkipErrors = append(h.SkipErrors, name)
	}
}

// moreHeaders converts the directives of the headers-more module, which every enclosing block adds to.
func (r *request) moreHeaders(h *pb.HeaderChange, block *node) {
	if block == nil {
		return
	}
	r.moreHeaders(h, block.parent)
	for _, n := range slices.Concat(block.byName["more_clear_headers"], block.byName["more_set_headers"]) {
		if n.has("-s") || n.has("-t") || n.has("-a") || n.name == "more_clear_headers" && strings.Contains(strings.Join(n.args, ""), "*") {
			n.Manual("Options and wildcards are not converted. Change the headers in a transform policy.")
			continue
		}
		for _, header := range n.args {
			name, s, _ := strings.Cut(header, ":")
			if name = strings.ToLower(strings.TrimSpace(name)); name == "server" {
				n.DiffersBy(conversion.OwnServerHeader, "The gateway sends `server: supercluster`.")
			} else if r.spend(20) && changeable(n, name) {
				r.shapeWith(n)
				setHeader(h, n, name, r.expand(n, strings.TrimSpace(s)))
			}
		}
	}
}

func (r *request) expires(h *pb.HeaderChange) {
	n := r.block.setting("expires")
	if n == nil {
		return
	}
	if m := r.definition(r.server, "variable", strings.TrimPrefix(n.last(), "$")); m.arg(0) == "$sent_http_content_type" && n.last() == m.last() {
		n.Differs("The gateway cannot choose a lifetime by content type, so it adds neither Expires nor Cache-Control. Set `cache-control` in a transform policy for each kind of path.")
		m.Differs("`expires` does not use it.")
		return
	}
	setting, _ := r.expand(n, n.last()).constant()
	age, isTime := parseTime(strings.TrimLeft(setting, "+-"))
	control, date := fmt.Sprintf("max-age=%d", int64(age.Seconds())), ""
	switch {
	case setting == "off":
		return
	case setting == "max":
		control, date = "max-age=315360000", "Thu, 31 Dec 2037 23:55:55 GMT"
	case setting == "epoch":
		control, date = "no-cache", "Thu, 01 Jan 1970 00:00:01 GMT"
	case !isTime || len(n.args) > 1:
		n.Manual("The gateway cannot compute this time. Set `cache-control` in a transform policy for each kind of path.")
		return
	case strings.HasPrefix(setting, "-"):
		control = "no-cache"
	}
	r.shapeWith(n)
	put(&h.Set, "cache-control", control)
	h.SkipErrors = append(h.SkipErrors, "cache-control")
	if date == "" {
		n.Differs("The gateway sets Cache-Control, which takes precedence, but not Expires.")
		return
	}
	h.Set["expires"], h.SkipErrors = date, append(h.SkipErrors, "expires")
}
