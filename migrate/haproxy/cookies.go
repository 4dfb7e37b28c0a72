package haproxy

import (
	"slices"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// ownCookieEnd is how Envoy ends the cookie that it sets for a hash.
const ownCookieEnd = `"; Path=/; HttpOnly`

// withCookieAttributes returns the changes to a response, with one that gives the gateway's session
// cookie the attributes of the `cookie` directive.
func (s *state) withCookieAttributes() []headerChange {
	if s.service == nil || s.backend == nil || !s.backend.isHTTP() {
		return s.response
	}
	l, attributes := s.backend.settings["cookie"], ""
	if l == nil || !setsCookie(l, s.backend.servers) {
		return s.response
	}
	for i := 2; i < len(l.words); i++ {
		switch l.word(i) {
		case "secure":
			attributes += "; Secure"
		case "domain":
			attributes += "; Domain=" + l.word(i+1)
		case "attr":
			attributes += "; " + l.word(i+1)
		}
	}
	switch {
	case attributes == "":
		return s.response
	case changes(s.response, "set-cookie"):
		l.Differs("The cookie does not get `%s` from this line, because another rule changes Set-Cookie.", attributes[2:])
		return s.response
	}
	l.Differs("A transform adds `%s` to it, and to any cookie of the service that contains `%s`.", attributes[2:], ownCookieEnd)
	with := ownCookieEnd + strings.ReplaceAll(attributes, "$", "$$")
	return appended(s.response, headerChange{
		line: l, action: "replace", name: "set-cookie", replacement: &pb.HeaderReplacement{Name: "set-cookie", Find: ownCookieEnd, With: with, Anywhere: true},
	})
}

// setsCookie reports whether a `cookie` or `appsession` line has an effect.
func setsCookie(l *line, servers []*server) bool {
	return l.word(0) == "appsession" || slices.Contains(l.words, "dynamic") || slices.ContainsFunc(servers, func(s *server) bool { return s.options.has("cookie") })
}

// cookieAttributesRule converts what it can of a rule that appends attributes to every Set-Cookie.
// A replacement needs text to find, so it inserts them at the first semicolon.
func cookieAttributesRule(change headerChange, attributes string) *rule {
	with := strings.ReplaceAll(strings.TrimRight(attributes, "; "), "$", "$$") + ";"
	change.replacement = &pb.HeaderReplacement{Name: change.name, Find: ";", With: with, Anywhere: true}
	return &rule{continues: true, do: func(sc *scope) {
		change.line.Manual("A transform adds the attributes only to cookies that already have one, such as Path. " +
			"If the service sets a bare NAME=VALUE, add them there or in a Lua transform.")
		sc.change(change, true)
	}}
}
