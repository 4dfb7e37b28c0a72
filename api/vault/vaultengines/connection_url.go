package vaultengines

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
)

const (
	urlField = "connection_url"
	maxURL   = 2048

	userPlaceholder, passwordPlaceholder = "{{username}}", "{{password}}"
)

var (
	errURLForm = fault.Field(urlField, "must have the form postgresql://{{username}}:{{password}}@HOST:PORT/DATABASE or KEYWORD=VALUE ...")

	withoutPlaceholders = strings.NewReplacer(userPlaceholder, "", passwordPlaceholder, "")
	// urlParts splits a URL into its scheme, its credentials with the @, its hosts, and the rest.
	urlParts = lazy.Regexp(`^((?i)postgres(?:ql)?://)([^/?#]*@)?([^/?#]*)(.*)$`)
	// keywordPair matches the first pair of the form KEYWORD=VALUE, whose value can be in single quotes.
	keywordPair   = lazy.Regexp(`^\s*([\w.]+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s'\\]|\\.)(?:[^\s\\]|\\.)*)|$)`)
	escaped       = lazy.Regexp(`\\(.)`)
	parameterName = lazy.Regexp(`^[A-Za-z_][\w.]{0,62}$`)
)

// connectionString is a parsed connection_url.
type connectionString struct {
	// addresses has the hosts in the authority of a URL, with their ports.
	addresses []string
	// values has everything else, by its keyword in libpq.
	values map[string]string
	// shown is the text without a password.
	shown string
}

// SetURL sets the servers of a connection from a connection string of libpq: a URL such as
// postgresql://{{username}}:{{password}}@host:5432/database?sslmode=require, or pairs of keywords and values. It returns
// the credentials that the text has instead of those placeholders. No error quotes a value.
func (c *Connection) SetURL(text string) (user, password string, err error) {
	if len(text) > maxURL {
		return "", "", fault.Field(urlField, "is %d bytes long, the limit is %d", len(text), maxURL)
	}
	parse := parseKeywords
	if urlParts().MatchString(text) {
		parse = parseURL
	}
	parsed, err := parse(text)
	if err != nil {
		return "", "", err
	}
	c.URL = parsed.shown
	if err := c.apply(parsed); err != nil {
		return "", "", err
	}
	return parsed.values[userField], parsed.values[passwordField], nil
}

func (s *connectionString) set(name, value string) error {
	if !parameterName().MatchString(name) {
		return errURLForm
	}
	if name == "database" {
		name = "dbname"
	}
	switch _, repeated := s.values[name]; {
	case repeated:
		return fault.Field(urlField, "has the parameter %s twice", name)
	case name != passwordField && strings.EqualFold(name, passwordField):
		return fault.Field(urlField, "must have the parameter password in lower case")
	case strings.Contains(value, "\x00"):
		return fault.Field(urlField, "has a NUL byte in the parameter %s", name)
	}
	s.values[name] = value
	return nil
}

func parseURL(text string) (*connectionString, error) {
	parts := urlParts().FindStringSubmatch(withoutPlaceholders.Replace(text))
	u, err := url.Parse(parts[1] + parts[2] + "host" + parts[4]) // it rejects some lists of hosts
	// A password with a slash would be read as the database.
	if err != nil || u.Fragment != "" || strings.Contains(u.EscapedPath(), "@") {
		return nil, errURLForm
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, errURLForm
	}
	s := &connectionString{values: map[string]string{}, shown: text}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		for _, value := range query[name] {
			if err := s.set(name, value); err != nil {
				return nil, err
			}
		}
	}
	if parts[3] != "" {
		s.addresses = strings.Split(parts[3], ",")
	}
	password, _ := u.User.Password()
	others := map[string]string{userField: u.User.Username(), passwordField: password, "dbname": strings.TrimPrefix(u.Path, "/")}
	for name, value := range others {
		s.values[name] = cmp.Or(s.values[name], value)
	}
	if s.values[passwordField] != "" {
		if query.Has(userField) || query.Has(passwordField) {
			query.Del(userField)
			query.Del(passwordField)
			u.RawQuery = query.Encode()
		}
		rest := url.URL{Path: u.Path, RawPath: u.RawPath, RawQuery: u.RawQuery}
		s.shown = u.Scheme + "://" + userPlaceholder + ":" + passwordPlaceholder + "@" + parts[3] + rest.String()
	}
	return s, nil
}

func parseKeywords(text string) (*connectionString, error) {
	s := &connectionString{values: map[string]string{}}
	var names, pairs []string
	for rest := text; len(pairs) == 0 || strings.TrimSpace(rest) != ""; {
		pair := keywordPair().FindStringSubmatch(rest)
		if pair == nil {
			return nil, errURLForm
		}
		if err := s.set(pair[1], withoutPlaceholders.Replace(escaped().ReplaceAllString(pair[2]+pair[3], "$1"))); err != nil {
			return nil, err
		}
		names, pairs, rest = append(names, pair[1]), append(pairs, strings.TrimSpace(pair[0])), rest[len(pair[0]):]
	}
	s.shown = text
	if s.values[passwordField] != "" {
		pairs[slices.Index(names, passwordField)] = passwordField + "=" + passwordPlaceholder
		if i := slices.Index(names, userField); i >= 0 {
			pairs[i] = userField + "=" + userPlaceholder
		}
		s.shown = strings.Join(pairs, " ")
	}
	return s, nil
}
