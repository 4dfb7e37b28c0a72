package haproxy

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// page is a response of the proxy itself.
type page struct {
	// line is the directive that defines an error page.
	line              *line
	status            uint32
	contentType, body string
	headers           []headerChange
	redirect          *pb.Redirect
}

var (
	stockFile = lazy.Regexp(`/(?:errors|errorfiles)/\d{3}\.http$`)
	stockBody = lazy.Regexp(`^<html><body><h1>\d{3} [^<]*</h1>\s[^<]{0,120}</body></html>\s*$`)
)

// errorFile reads a file with a whole HTTP response. It returns nil if the gateway's own page applies.
// The file is essential if it is the purpose of a rule or of a backend, not the look of an error.
func (c *converter) errorFile(l *line, status uint32, name string, essential bool) *page {
	if name == "/dev/null" {
		l.Differs("The gateway sends a response instead of closing the connection silently.")
		return nil
	}
	text, err := c.files.read(l, name)
	c.spend(len(text) / 64)
	head, body, found := strings.Cut(text, "\r\n\r\n")
	if before, after, plain := strings.Cut(text, "\n\n"); plain && (!found || len(before) < len(head)) {
		head, body = before, after
	}
	lines := strings.Split(strings.ReplaceAll(head, "\r", ""), "\n")
	code, _ := strconv.ParseUint(wordAt(strings.Fields(lines[0]), 1), 10, 32) // 0 after an error
	switch {
	case err != nil && stockFile().MatchString(name) || stockBody().MatchString(body) && uint32(code) == status:
		l.Differs("The gateway sends its own page instead of HAProxy's stock page.")
		return nil
	case err != nil && !essential:
		l.Differs("The gateway sends its own page, because %v.", err)
		return nil
	case err != nil:
		l.Manual("%s. Until then the gateway sends its own page.", sentence(err))
		return nil
	case code < 200 || code > 599:
		l.Manual("%s does not start with an HTTP status line. Put the page into `error_pages` of a transform.", name)
		return nil
	}
	p := &page{line: l, status: uint32(code), body: body}
	for _, field := range lines[1:] {
		key, value, _ := strings.Cut(field, ":")
		switch key, value = strings.ToLower(key), strings.TrimSpace(value); {
		case key == "content-type":
			p.contentType = value
		case key == "location" && conversion.IsRedirect(p.status):
			p.redirect = &pb.Redirect{Url: literal(value), Status: p.status}
		case key != "" && !conversion.IsManagedHeader(key):
			p.headers = append(p.headers, headerChange{line: l, action: "add", name: key, value: literal(value)})
		}
	}
	if err := checkTransform(&pb.Transform{ErrorPages: []*pb.ErrorPage{p.replacing(503)}}); err != nil && body != "" {
		l.Manual("%s. Put the body into a file on the proxy's host, and name it in `error_pages`.", sentence(err))
		return nil
	}
	return p
}

// replacing returns the page as a replacement for the gateway's responses with a status.
func (p *page) replacing(status uint32) *pb.ErrorPage {
	out := &pb.ErrorPage{Statuses: []uint32{status}, Body: p.body, ContentType: p.contentType}
	if p.redirect != nil {
		return &pb.ErrorPage{Statuses: out.GetStatuses(), Redirect: p.redirect.GetUrl(), Status: p.redirect.GetStatus()}
	}
	if p.status != status {
		out.Status = p.status
	}
	return out
}

// namedPages returns the pages of an `http-errors` section.
func (c *converter) namedPages(l *line, name string) map[uint32]*page {
	s := c.sections["http-errors "+name]
	if s == nil {
		l.Manual("The http-errors section %q is not defined. Import the directory with all files.", name)
		return nil
	}
	if s.errors == nil {
		s.head.Converted()
		s.errors = &proxy{lists: map[string][]*line{"errors": slices.DeleteFunc(slices.Clone(s.lines), func(l *line) bool { return l.word(0) != "errorfile" })}}
	}
	return c.pagesOf(s.errors)
}

// pagesOf returns the error pages of a section by status.
func (c *converter) pagesOf(p *proxy) map[uint32]*page {
	if p == nil {
		return nil
	}
	if p.pages != nil {
		return p.pages
	}
	p.pages = map[uint32]*page{}
	maps.Copy(p.pages, c.pagesOf(p.parent))
	for _, l := range p.lists["errors"] {
		l.Converted()
		n, _ := strconv.ParseUint(l.word(1), 10, 32) // 0 if the directive has a name there
		status := uint32(n)
		switch l.word(0) {
		case "errorfile":
			p.pages[status] = c.errorFile(l, status, l.word(2), p.kind == "backend" && len(p.servers) == 0)
		case "errorfiles":
			for status, named := range c.namedPages(l, l.word(1)) {
				if len(l.words) <= 2 || slices.Contains(l.words[2:], strconv.Itoa(int(status))) {
					p.pages[status] = named
				}
			}
		case "http-error":
			r, err := c.parseReply(l, 500, l.words[1:])
			if status = r.status; err != nil || strings.Contains(r.format, "%") {
				l.Manual("The page cannot be read, or is not constant. Put a constant page into `error_pages` of a transform.")
			} else if r.line, r.body = l, cmp.Or(r.format, r.body); r.own {
				p.pages[status] = &r.page
			}
			if len(r.fields) > 0 {
				l.Differs("The page is sent without these headers.")
			}
		default:
			code := map[bool]uint32{true: 303, false: 302}[l.word(0) == "errorloc303"]
			p.pages[status] = &page{line: l, redirect: &pb.Redirect{Url: literal(l.word(2)), Status: code}}
		}
		if p.pages[status] != nil && (status == 400 || status == 408) {
			l.Differs("The gateway sends its own page for requests that are malformed or too slow.")
		}
	}
	return p.pages
}

// customPage returns the page that the backend or the frontend defines for a status, or nil.
func (w *walk) customPage(s *state, status uint32) *page {
	return cmp.Or(w.pagesOf(s.backend)[status], w.pagesOf(w.frontend)[status])
}

func (sc *scope) errorPage(status uint32) *page {
	if p := sc.customPage(sc.state, status); p != nil && sc.http {
		return p
	}
	return &page{status: status}
}

// errorPages returns the pages for the errors that the gateway can send for a forwarded request.
func (w *walk) errorPages(s *state) (all []*pb.ErrorPage, from []*line) {
	statuses := []uint32{500, 502, 503, 504}
	for _, g := range s.guards {
		statuses = append(statuses, g.rule.status)
	}
	slices.Sort(statuses)
	for _, status := range slices.Compact(statuses) {
		p := w.customPage(s, status)
		if p == nil || p.body == "" && p.redirect == nil {
			continue
		}
		if len(p.headers) > 0 {
			p.line.Differs("When the page replaces an error of a forwarded request, it has no headers from the file but Content-Type.")
		}
		all, from = append(all, p.replacing(status)), append(from, p.line)
	}
	return all, from
}
