package haproxy

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// replyRule converts an action that answers or drops a request.
func (c *converter) replyRule(p *proxy, l *line, action string, args []string) *rule {
	status := map[string]uint32{"return": 200, "tarpit": 500, "auth": 401}[action]
	if action == "auth" {
		return &rule{role: refusing, status: status, realm: cmp.Or(wordAt(args, 1), p.name), do: func(sc *scope) {
			answer := *sc.errorPage(status)
			challenge := literal(fmt.Sprintf("Basic realm=%q", cmp.Or(wordAt(args, 1), p.name)))
			answer.headers = appended(answer.headers, headerChange{line: l, action: "set", name: "www-authenticate", value: challenge})
			sc.respond(&answer, "login")
		}}
	}
	reply, err := c.parseReply(l, cmp.Or(status, 403), args)
	if err != nil {
		return closing(err)
	}
	r := &rule{role: refusing, status: reply.status}
	if action == "return" && reply.status < 400 {
		r.role, r.status = diverting, 0
	}
	r.do = func(sc *scope) {
		switch {
		case action == "tarpit":
			l.Differs("The response is sent at once, without a delay.")
		case action == "silent-drop" && !sc.http:
			l.Differs("The client sees the connection close.")
		case (action == "reject" || action == "silent-drop") && sc.http && !sc.inListeners[l]:
			l.Differs("The request receives status 403, instead of losing its connection.")
		}
		answer, err := sc.pageOf(reply, action != "return")
		if err != nil {
			sc.close(err)
			return
		}
		sc.respond(answer, map[bool]string{true: "answer", false: "deny"}[action == "return"])
	}
	return r
}

// reply is the response that `return`, `deny` or `http-error` describes.
type reply struct {
	page
	// format is a body with samples, and fields are headers with samples.
	format string
	fields [][2]string
	// standard asks for the error page of the status, and own is set if the reply has its own content.
	standard, own bool
}

func (c *converter) parseReply(l *line, status uint32, args []string) (r reply, err error) {
	r.status = status
	for ; len(args) > 0 && err == nil; args = args[min(2, len(args)):] {
		value := wordAt(args, 1)
		switch args[0] {
		case "status", "deny_status":
			n, _ := strconv.ParseUint(value, 10, 32) // 0 after an error
			if r.status = uint32(n); n < 200 || n > 599 {
				err = fmt.Errorf("%q is not a status from 200 to 599", value)
			}
		case "content-type":
			r.contentType = value
		case "string":
			r.body, r.own = value, true
		case "lf-string":
			r.format, r.own = value, true
		case "file", "lf-file":
			if r.body, err = c.files.read(l, value); args[0] == "lf-file" {
				r.format = r.body
			}
			r.own = true
		case "errorfile":
			r.page, r.own = *cmp.Or(c.errorFile(l, r.status, value, r.status < 400), &page{status: r.status}), true
		case "errorfiles":
			r.page, r.own = *cmp.Or(c.namedPages(l, value)[r.status], &page{status: r.status}), true
		case "hdr":
			r.fields, args = append(r.fields, [2]string{value, wordAt(args, 2)}), args[1:]
		case "default-errorfiles":
			r.standard, args = true, append([]string{""}, args...)
		case "rst-ttl":
		default:
			err = fmt.Errorf("the importer does not know the argument %q", args[0])
		}
	}
	return r, err
}

// pageOf returns the page of a reply. With orStandard, a reply without content is the error page.
func (sc *scope) pageOf(r reply, orStandard bool) (*page, error) {
	answer := r.page
	if r.standard || orStandard && !r.own && len(r.fields) == 0 {
		answer = *sc.errorPage(r.status)
	}
	if r.format != "" {
		template, err := sc.template(r.format)
		body, isConstant := constant(template)
		if err != nil || !isConstant {
			return nil, errors.New("the body of an `answer` is constant; use a Lua transform")
		}
		answer.body = body
	}
	for _, f := range r.fields {
		value, err := sc.template(f[1])
		if err != nil {
			return nil, err
		}
		if name := strings.ToLower(f[0]); name == "location" && conversion.IsRedirect(answer.status) && answer.body == "" {
			answer.redirect = &pb.Redirect{Url: value, Status: answer.status}
		} else if !conversion.IsManagedHeader(name) {
			answer.headers = appended(answer.headers, headerChange{line: sc.line, action: "add", name: name, value: value})
		}
	}
	return &answer, nil
}

// redirection is a parsed `redirect`.
type redirection struct {
	kind, target                      string
	status                            uint32
	dropQuery, keepQuery, appendSlash bool
	cookie                            string
}

func parseRedirection(args []string) (r redirection, err error) {
	for ; len(args) > 0; args = args[1:] {
		switch word, value := args[0], wordAt(args, 1); word {
		case "drop-query":
			r.dropQuery = true
		case "keep-query":
			r.keepQuery = true
		case "append-slash":
			r.appendSlash = true
		case "ignore-empty":
		case "location", "prefix", "scheme", "code", "set-cookie", "set-cookie-fmt", "clear-cookie":
			if len(args) < 2 {
				return r, fmt.Errorf("%s has no value", word)
			}
			args = args[1:]
			switch word {
			case "code":
				n, _ := strconv.ParseUint(value, 10, 32) // 0 after an error
				if r.status = uint32(n); !conversion.IsRedirect(r.status) {
					return r, fmt.Errorf("%q is not the status of a redirect", value)
				}
			case "set-cookie", "set-cookie-fmt":
				r.cookie = value + "; path=/;"
			case "clear-cookie":
				r.cookie = value + "; path=/; Max-Age=0;"
			default:
				r.kind, r.target = word, value
			}
		default:
			return r, fmt.Errorf("the importer does not know the argument %q", word)
		}
	}
	if r.kind == "" {
		err = errors.New("the redirect has no location, prefix or scheme")
	}
	return r, err
}

// redirectRule converts a redirect. Only `http-request redirect` has samples in its target.
func (c *converter) redirectRule(l *line, args []string, samples bool) *rule {
	r, err := parseRedirection(args)
	if err == nil && len(l.unset) > 0 {
		err = unsetError(l.unset[0])
	}
	if err != nil {
		return closing(err)
	}
	if !samples {
		r.target = strings.ReplaceAll(r.target, "%", "%%")
	}
	return &rule{role: diverting, do: func(sc *scope) {
		if r.target == "" && slices.Contains(args, "ignore-empty") {
			return
		}
		to, err := sc.redirect(r)
		answer := &page{redirect: to}
		if r.cookie != "" && err == nil {
			cookie := headerChange{line: l, action: "add", name: "set-cookie"}
			cookie.value, err = sc.template(r.cookie)
			answer.headers = []headerChange{cookie}
		}
		if err != nil {
			sc.close(fmt.Errorf("%w; write the redirect by hand", err))
			return
		}
		sc.result.Default("Redirects have no Cache-Control header.")
		sc.respond(answer, "redirect")
	}}
}

func (sc *scope) redirect(r redirection) (*pb.Redirect, error) {
	if to, ok := sc.rewritingRedirect(r); ok {
		return to, nil
	}
	format := r.target
	switch {
	case r.kind == "scheme":
		format += "://%[hdr(host)]"
	case r.kind == "prefix" && format == "/":
		format = ""
	}
	switch {
	case r.kind == "location" && r.keepQuery:
		sc.line.Differs("The location ends with `?` if the request has no query.")
		format += map[bool]string{true: "&", false: "?"}[strings.Contains(format, "?")] + "%[query]"
	case r.kind == "location":
	case r.appendSlash:
		sc.line.Differs("The slash is appended to the path even if it has one, and the query is dropped.")
		format += "%[path]/"
	case r.dropQuery:
		format += "%[path]"
	default:
		format += "%[url]"
	}
	url, err := sc.template(format)
	return &pb.Redirect{Url: url, Status: r.status}, err
}

var origin = lazy.Regexp(`^(?:(https?)://(?:%\[(?:req\.)?hdr\([Hh]ost\)\]|([a-zA-Z0-9.-]+)(?::(\d{1,5}))?))?$`)

// rewritingRedirect converts a location that ends with the result of `regsub` on the path.
func (sc *scope) rewritingRedirect(r redirection) (*pb.Redirect, bool) {
	pieces := parseFormat(r.target)
	if r.kind != "location" || len(pieces) == 0 || sc.state.rewritten() {
		return nil, false
	}
	last := pieces[len(pieces)-1]
	x, start := parseSample(last.sample), origin().FindStringSubmatch(strings.TrimSuffix(r.target, last.source))
	if start == nil || !slices.Contains([]string{"path", "url", "capture.req.uri"}, x.name) || len(x.converters) != 1 || x.converters[0].name != "regsub" {
		return nil, false
	}
	change, err := regsub(x.converters[0])
	if err != nil {
		return nil, false
	}
	port, _ := strconv.ParseUint(start[3], 10, 16) // 0 without a port
	sc.line.Differs("The expression is applied to the path alone. The location is absolute, and loses the request's port if the scheme changes.")
	return &pb.Redirect{
		Scheme: start[1], Host: start[2], Port: uint32(port), Status: r.status, DropQuery: x.name == "path" && !r.keepQuery,
		Regex: change.expression.String(), Substitution: change.substitution,
	}, true
}
