package haproxy

import (
	"slices"
	"strconv"
	"strings"

	"supercluster/internal/base/lazy"
)

// trackedBy returns the server whose check a server follows, and its backend.
func (c *converter) trackedBy(p *proxy, s *server) (*proxy, *server) {
	if !s.options.has("track") {
		return nil, nil
	}
	name := s.options["track"].value
	if backend, own, other := strings.Cut(name, "/"); other {
		p, name = c.backends[backend], own
	}
	if p == nil {
		return nil, nil
	}
	c.spend(len(p.servers) / 8)
	if at := slices.IndexFunc(p.servers, func(s *server) bool { return s.name == name }); at >= 0 {
		return p, p.servers[at]
	}
	return nil, nil
}

// connectStep returns the first `connect` step of a backend's check, or nil.
func connectStep(p *proxy) *line {
	key := "tcp-check"
	if kind := p.settings["check type"]; kind != nil && kind.word(1) == "httpchk" {
		key = "http-check"
	} else if kind != nil && kind.word(1) != key {
		return nil
	}
	for _, l := range p.nearest(key) {
		if l.word(1) == "connect" {
			return l
		} else if l.word(1) == "expect" || strings.HasPrefix(l.word(1), "send") {
			break
		}
	}
	return nil
}

// withCheckPorts returns the servers with the option `port` where a `connect` step or a tracked server sets it.
func (c *converter) withCheckPorts(p *proxy, servers []*server) []*server {
	all := slices.Clone(servers)
	for i, s := range servers {
		checker, port := p, ""
		other, tracked := c.trackedBy(p, s)
		switch {
		case tracked != nil && tracked.address.host == s.address.host && tracked.options.has("check"):
			if checker, port = other, tracked.options["port"].value; port == "" && !tracked.address.relative {
				port = strconv.Itoa(tracked.address.port)
			}
		case s.options.has("track"):
			s.line.Manual("A proxy can follow only a checked server on the same host. Give the server a check of its own and import again.")
		}
		c.spend(len(checker.nearest("tcp-check")) + len(checker.nearest("http-check")))
		if l := connectStep(checker); l != nil && slices.Contains(l.words, "port") {
			port = optionValue(l.words, "port")
		}
		if port != "" {
			own := *s
			own.options = withEntry(s.options, "port", option{s.line, port})
			all[i] = &own
		}
	}
	return all
}

var roleWords = lazy.Regexp(`(?i)master|primary|leader|replica|slave|standby|secondary|role|writ|read.?only|active|recovery|(?:\b|_)r[ow](?:\b|_)`)

// selectsRole reports whether a check might tell servers apart by their role instead of their health:
// its words say so, or it belongs to a TCP service, such as a database.
func selectsRole(p *proxy, servers []*server, lines []*line) bool {
	if len(servers) == 1 && servers[0].line.word(0) == "server" {
		return false
	}
	return !p.isHTTP() || roleWords().MatchString(p.name) || slices.ContainsFunc(slices.Concat(lines, p.own), func(l *line) bool {
		return l != nil && (strings.HasSuffix(l.word(0), "-check") || l.word(1) == "httpchk") && slices.ContainsFunc(l.words, roleWords().MatchString)
	})
}
