package haproxy

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

// checkOf returns the health check of a backend, or nil if none of its servers has `check`.
func (c *converter) checkOf(p *proxy, servers []*server) (*pb.ProxyCheck, []*line) {
	at := slices.IndexFunc(servers, func(s *server) bool { return s.options.has("check") || s.options.has("track") })
	kind := p.settings["check type"]
	if at < 0 {
		if kind != nil && len(servers) > 0 {
			kind.NotNeeded("HAProxy runs no check, because no server has `check`.")
		}
		return nil, nil
	}
	first, o := servers[at], servers[at].options
	if other, tracked := c.trackedBy(p, first); tracked != nil {
		p, o, kind = other, tracked.options, other.settings["check type"]
	}
	out := &pb.ProxyCheck{Type: pb.CheckType_CHECK_TYPE_TCP, Rise: min(o.number("rise", 0), 100), Fall: min(o.number("fall", 0), 100)}
	from := []*line{cmp.Or(kind, first.line), first.line, p.settings["timeout check"]}
	if d, ok := parseTime(o["inter"].value); ok {
		out.Interval = durationpb.New(min(max(d, 100*time.Millisecond), time.Hour))
	}
	if d, ok := timeoutOf(p.settings["timeout check"]); ok && d > 0 {
		out.Timeout = durationpb.New(min(max(d, time.Millisecond), time.Hour))
	}
	for _, s := range servers {
		if slices.ContainsFunc([]string{"inter", "rise", "fall"}, func(name string) bool { return s.options[name].value != first.options[name].value }) ||
			!s.options.has("check") && !s.options.has("track") {
			s.line.Differs("The service has one check, so the instance is checked like %s.", first.name)
		}
		if s.options.has("port") && s.options.number("port", 0) != uint32(s.address.port) && !s.options.has("addr") {
			out.Port = "check"
		}
		if s.options["on-marked-down"].value == "shutdown-sessions" {
			out.CloseConnections = new(true)
		}
	}
	connect := connectStep(p)
	secure := o.has("check-ssl") || o.has("ssl") && !o.has("port") && !o.has("addr")
	if connect != nil && !slices.Contains(connect.words, "default") {
		secure = slices.Contains(connect.words, "ssl")
	}
	if first.options.has("ssl") && !secure {
		out.Plaintext = new(true)
	}
	c.result.Default("An instance with a check receives traffic after its first check has passed. HAProxy assumes that a server is up when it starts.")
	steps := slices.Concat(p.nearest("http-check"), p.nearest("tcp-check"))
	pr := &probe{ProxyCheck: out, selects: selectsRole(p, servers, appended(steps, kind))}
	elsewhere := o.has("addr") && o["addr"].value != first.address.host || connect != nil && slices.Contains(connect.words, "addr")
	if !elsewhere && (!secure || first.options.has("ssl")) {
		return out, append(from, pr.fill(p, kind)...)
	}
	for _, l := range slices.Concat(from[:2], steps) {
		l.Differs(noteOnlyConnects)
	}
	if pr.selects && (elsewhere || kind != nil && out.GetPort() != "") {
		first.line.Manual("A proxy cannot check another address, or use TLS only for the check. Add such a check to the instance's `checks`.")
	}
	return out, from
}

const noteOnlyConnects = "The check only opens a TCP connection to the instance."

// probe is a check under construction.
type probe struct {
	*pb.ProxyCheck
	// selects is set if the check might pick servers by their role, so that a weaker one would misroute requests.
	selects bool
}

// omit reports a part of a check that the proxy cannot perform.
func (out *probe) omit(l *line, difference, step string) {
	if l.Differs("%s", difference); out.selects {
		l.Manual("%s It might select servers by their role. %s", difference, step)
	}
}

// fill sets what a check sends and expects.
func (out *probe) fill(p *proxy, kind *line) []*line {
	name := "tcp-check"
	if kind != nil {
		name = kind.word(1)
	}
	switch name {
	case "httpchk":
		return httpProbe(out, kind, p.nearest("http-check"))
	case "tcp-check":
		return tcpProbe(out, p.nearest("tcp-check"))
	case "redis-check":
		out.Send, out.ExpectBody = "PING\r\n", "+PONG"
	case "external-check":
		out.omit(kind, "The check only opens a connection, and runs no command.", "Run the command beside the instance, and report to a `ttl` check.")
	default:
		kind.Differs("The check only opens a TCP connection, and does not speak the protocol.")
	}
	return nil
}

func httpProbe(out *probe, kind *line, steps []*line) []*line {
	out.Type, out.Method, out.ExpectStatus = pb.CheckType_CHECK_TYPE_HTTP, "OPTIONS", []string{"200-399"}
	header := func(name, value string) {
		if name = strings.ToLower(strings.TrimSpace(name)); name == "host" {
			out.Host = strings.TrimSpace(value)
		} else if name != "" && !conversion.IsManagedHeader(name) {
			out.Headers = withEntry(out.GetHeaders(), name, strings.TrimSpace(value))
		}
	}
	if out.Path = kind.word(2); len(kind.words) > 3 {
		out.Method, out.Path = strings.ToUpper(kind.word(2)), kind.word(3)
		for _, field := range strings.Split(strings.Join(kind.words[4:], " "), "\n")[1:] {
			name, value, _ := strings.Cut(field, ":")
			header(name, value)
		}
		if len(kind.words) == 6 && !strings.Contains(kind.word(4), "\n") {
			out.Host = kind.word(5)
		}
	}
	for _, l := range firstExchange(out, steps) {
		switch l.word(1) {
		case "send":
			out.Method, out.Path = cmp.Or(strings.ToUpper(optionValue(l.words, "meth")), out.GetMethod()), cmp.Or(optionValue(l.words, "uri"), out.GetPath())
			for i, word := range l.words {
				if word == "hdr" {
					header(l.word(i+1), l.word(i+2))
				} else if strings.HasPrefix(word, "body") || word == "uri-lf" {
					out.omit(l, noteOnlyConnects, "Add a check with this body or path to the instance's `checks`.")
					return out.onlyConnect(kind, steps)
				}
			}
		case "expect":
			if !expect(out, l) {
				out.omit(l, "The check does not test this, only the status and one literal text.", stepExpect)
			}
		default:
			otherStep(l)
		}
	}
	if out.Path, _, _ = strings.Cut(out.GetPath(), " "); !strings.HasPrefix(out.GetPath(), "/") {
		_, rest, _ := strings.Cut(strings.TrimPrefix(out.GetPath(), "http://"), "/")
		out.Path = "/" + rest
	}
	kind.Differs("The check uses HTTP/1.1. Unless it names a host, its Host header is the name of the service.")
	return steps
}

// onlyConnect gives up a request that would fail without the part that the proxy cannot send.
func (out *probe) onlyConnect(kind *line, steps []*line) []*line {
	out.Type, out.Method, out.Path, out.Host, out.Headers = pb.CheckType_CHECK_TYPE_TCP, "", "", "", nil
	out.Send, out.ExpectBody, out.ExpectStatus = "", "", nil
	for _, d := range directivesOf(appended(steps, kind)...) {
		d.Differs(noteOnlyConnects)
	}
	return steps
}

// firstExchange returns the steps before the second `connect`, and reports the others.
func firstExchange(out *probe, steps []*line) []*line {
	started := false
	for i, l := range steps {
		if l.word(1) == "connect" && started {
			for _, later := range steps[i:] {
				out.omit(later, "The check ends after its first connection.", "Add the other steps to the instance's `checks`.")
			}
			return steps[:i]
		}
		started = started || slices.Contains([]string{"connect", "send", "send-binary", "expect"}, l.word(1))
	}
	return steps
}

func otherStep(l *line) {
	switch {
	case l.word(1) == "comment" || l.word(1) == "connect":
	case l.word(1) == "disable-on-404":
		l.Differs("Status 404 makes the instance unhealthy, also for sticky sessions.")
	default:
		l.Differs("The check is one request with the settings of the service, without this step.")
	}
}

// expectation returns the method and the pattern of an `expect` line.
func expectation(l *line) (method, pattern string, negated bool) {
	words := l.words[2:]
	for len(words) > 2 && slices.Contains([]string{"min-recv", "comment", "ok-status", "error-status", "tout-status", "on-success", "on-error"}, words[0]) {
		words = words[2:]
	}
	if negated = wordAt(words, 0) == "!"; negated {
		words = words[1:]
	}
	method, pattern = wordAt(words, 0), wordAt(words, 1)
	if word, ok := literalOf(strings.TrimPrefix(pattern, "^")); ok && method == "rstring" {
		method, pattern = "string", word
	} else if text, ok := decodeText(pattern); ok && method == "binary" {
		method, pattern = "string", text
	}
	return method, pattern, negated
}

// decodeText returns the text that hexadecimal digits stand for, and false if they are not text.
func decodeText(digits string) (string, bool) {
	data, err := hex.DecodeString(digits)
	return string(data), err == nil && utf8.Valid(data)
}

const stepExpect = "Set `expect_status` or `expect_body` in `proxy_check`."

// expect converts an `http-check expect`, and reports whether it could.
func expect(out *probe, l *line) bool {
	method, pattern, negated := expectation(l)
	var accepts func(status int) bool
	if in, ok := parseIntegers(strings.Split(pattern, ",")); method == "status" && ok {
		accepts = func(status int) bool { return in.has(int64(status)) }
	} else if r, err := regexp.Compile(pattern); method == "rstatus" && err == nil {
		accepts = func(status int) bool { return r.MatchString(strconv.Itoa(status)) }
	} else if method == "string" && !negated && out.GetExpectBody() == "" {
		if out.ExpectBody = pattern; slices.Equal(out.GetExpectStatus(), []string{"200-399"}) {
			out.ExpectStatus = []string{"200-599"}
		}
		return true
	} else {
		return false
	}
	out.ExpectStatus = nil
	for status := 200; status < 600; status++ {
		if start := status; accepts(status) != negated {
			for status < 599 && accepts(status+1) != negated {
				status++
			}
			out.ExpectStatus = append(out.ExpectStatus, strings.TrimSuffix(fmt.Sprint(start, "-", status), fmt.Sprint("-", start)))
		}
	}
	return true
}

// tcpProbe sends all steps at once, and expects the most telling reply.
func tcpProbe(out *probe, steps []*line) []*line {
	trivial := func(text string) bool {
		return text == "" || strings.HasSuffix(text, "OK") || strings.HasSuffix(text, "PONG")
	}
	for _, l := range firstExchange(out, steps) {
		l.Differs("The check sends all its text at once, and waits for one reply: the last that is not OK or PONG.")
		switch l.word(1) {
		case "send":
			out.Send += l.word(2)
		case "send-binary", "send-lf", "send-binary-lf":
			text, ok := decodeText(l.word(2))
			if l.word(1) == "send-lf" {
				text, ok = l.word(2), !strings.Contains(l.word(2), "%")
			}
			if !ok {
				out.omit(l, noteOnlyConnects, "A proxy's check sends only constant text, so use an HTTP check.")
				return out.onlyConnect(nil, steps)
			}
			out.Send += text
		case "expect":
			if method, pattern, negated := expectation(l); method != "string" || negated {
				out.omit(l, "The check does not test this, only one literal text.", stepExpect)
			} else if !trivial(pattern) || trivial(out.GetExpectBody()) {
				out.ExpectBody = pattern
			}
		default:
			otherStep(l)
		}
	}
	return steps
}
