// Package template parses the templates of routes and policies, such as `https://${host}${uri}`.
//
// `${name}` is a variable, `${a|b}` is the first of several variables that is not empty, and `$$` is
// a dollar sign. All other text is literal. The package keeps no state and is safe for concurrent use.
package template

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

// MaxVariables is the maximum number of variables in a template.
const MaxVariables = 16

// ScratchHeaderPrefix starts the names of the headers in which a proxy keeps the results of templates. No
// template can read them, or a few templates could multiply a value until the proxy has no memory left.
const ScratchHeaderPrefix = "x-supercluster-scratch-"

// Envoy accepts 16 KiB for the translation of a template. A percent sign takes two bytes there, and a
// variable at most variableSize, plus keySize for each byte of its key.
const (
	maxTranslation = 16000
	variableSize   = 500
	keySize        = 5
)

// The names of the variables that have a key, as in `header.user-agent`.
const (
	Header         = "header"
	ResponseHeader = "response_header"
	Cookie         = "cookie"
	Query          = "query"
	// OriginalHeader and OriginalCookie give a response the values before the changes to the request.
	OriginalHeader = "original_header"
	OriginalCookie = "original_cookie"
)

// The names of the variables for client certificates, and for the escaped URI.
const (
	Certificate       = "client_certificate"
	CertificateIssuer = "client_certificate_issuer"
	CertificateStatus = "client_certificate_status"
	EscapedURI        = "escaped_uri"
)

var (
	requestNames = []string{
		"authority", "client_certificate_subject", "client_ip", "client_port", "forwarded_for", "host", "listener_ip", "listener_port", "method", "path",
		"peer_ip", "protocol", "proxy_hostname", Query, "request_id", "scheme", "time", "tls_cipher", "tls_server_name", "tls_version", "uri",
		Certificate, CertificateIssuer, CertificateStatus, EscapedURI,
	}
	responseNames = []string{"cache_status", "upstream_address"}
	headerKey     = regexp.MustCompile(`^[a-z0-9._-]+$`)
	valueKey      = regexp.MustCompile(`^[A-Za-z0-9._~\[\]-]+$`)
)

// Variable is a value that the proxy supplies for each request.
type Variable struct {
	Name string
	// Key is the name of the header, cookie or query parameter. Header names are in lower case.
	Key string
}

// String returns the variable as it is written between the braces.
func (v Variable) String() string {
	if v.Key == "" {
		return v.Name
	}
	return v.Name + "." + v.Key
}

// OfResponse reports whether the variable has a value only once there is a response.
func (v Variable) OfResponse() bool {
	return v.Name == ResponseHeader || v.Name == OriginalHeader || v.Name == OriginalCookie || slices.Contains(responseNames, v.Name)
}

// Part is either literal text or a list of variables, of which the first that is not empty applies.
type Part struct {
	Text      string
	Variables []Variable
}

// Template is a parsed template.
type Template []Part

// Names returns the names of the variables that have no key, in alphabetical order.
func Names() []string {
	return slices.Sorted(slices.Values(slices.Concat(requestNames, responseNames)))
}

// Escape returns a template that produces exactly this text.
func Escape(text string) string { return strings.ReplaceAll(text, "$", "$$") }

// Parse parses a template.
func Parse(s string) (Template, error) {
	var t Template
	var text strings.Builder
	flush := func() {
		if text.Len() > 0 {
			t = append(t, Part{Text: text.String()})
			text.Reset()
		}
	}
	for s != "" {
		if !strings.HasPrefix(s, "${") {
			text.WriteByte(s[0])
			if strings.HasPrefix(s, "$$") {
				s = s[1:]
			}
			s = s[1:]
			continue
		}
		names, rest, closed := strings.Cut(s[2:], "}")
		if !closed {
			return nil, errors.New("has a `${` without a closing `}`")
		}
		var p Part
		for name := range strings.SplitSeq(names, "|") {
			v, err := parseVariable(name)
			if err != nil {
				return nil, err
			}
			p.Variables = append(p.Variables, v)
		}
		flush()
		t, s = append(t, p), rest
	}
	flush()
	if n := len(t.Variables()); n > MaxVariables {
		return nil, fmt.Errorf("has %d variables, the limit is %d", n, MaxVariables)
	}
	return t, nil
}

func parseVariable(s string) (Variable, error) {
	name, key, keyed := strings.Cut(s, ".")
	switch {
	case !keyed && (slices.Contains(requestNames, name) || slices.Contains(responseNames, name)):
		return Variable{Name: name}, nil
	case name == Header || name == ResponseHeader || name == OriginalHeader:
		if key = strings.ToLower(key); len(key) > 128 || !headerKey.MatchString(key) {
			return Variable{}, fmt.Errorf("has the variable %s, which needs a header name of up to 128 letters, digits and `-_.`, as in `%s.x-user`", valid.Quote(s), name)
		}
		if strings.HasPrefix(key, ScratchHeaderPrefix) {
			return Variable{}, fmt.Errorf("has the variable %s, whose header is reserved for the proxy", valid.Quote(s))
		}
		if name != ResponseHeader && key == "host" {
			return Variable{Name: "authority"}, nil
		}
	case name == Cookie || name == Query || name == OriginalCookie:
		// Envoy limits the size of the expression that finds a cookie or a query parameter.
		if len(key) > 64 || !valueKey.MatchString(key) {
			return Variable{}, fmt.Errorf("has the variable %s, which needs a name of up to 64 letters, digits and `-_.~[]`, as in `%s.id`", valid.Quote(s), name)
		}
	default:
		return Variable{}, fmt.Errorf("has the unknown variable %s", valid.Quote(s))
	}
	return Variable{name, key}, nil
}

// Read parses a template that was validated when it was written. One that this version cannot parse
// produces no text.
func Read(s string) Template {
	t, _ := Parse(s) // nil after an error
	return t
}

// Variables returns all variables of the template.
func (t Template) Variables() (all []Variable) {
	for _, p := range t {
		all = append(all, p.Variables...)
	}
	return all
}

// Uses reports whether the template has a variable with this name.
func (t Template) Uses(name string) bool {
	return slices.ContainsFunc(t.Variables(), func(v Variable) bool { return v.Name == name })
}

// Expand returns the text that the template produces with the given values.
func (t Template) Expand(value func(Variable) string) string {
	var b strings.Builder
	for _, p := range t {
		text := p.Text
		for n := 0; text == "" && n < len(p.Variables); n++ {
			text = value(p.Variables[n])
		}
		b.WriteString(text)
	}
	return b.String()
}

// CheckResponse validates a template of at most limit bytes that is evaluated for a response.
func CheckResponse(field, s string, limit int) error {
	if err := valid.Line(field, s, limit); err != nil {
		return err
	}
	t, err := Parse(s)
	if err != nil {
		return fault.Field(field, "%s", err.Error()).
			WithHint("write `$$` for a dollar sign; the variables are header.NAME, response_header.NAME, cookie.NAME, query.NAME, %s", strings.Join(Names(), ", "))
	}
	room, text := maxTranslation, t.Expand(func(Variable) string { return "" })
	for _, v := range t.Variables() {
		room -= variableSize + keySize*min(len(v.Key), 64) // only header names are longer, and need no escapes
	}
	if size := len(text) + strings.Count(text, "%"); size > room {
		return fault.Field(field, "has %d bytes of text, but its variables leave room for %d", size, room).WithHint("shorten it; a percent sign counts twice")
	}
	return nil
}

// CheckRequest validates a template of at most limit bytes that is evaluated before there is a response.
func CheckRequest(field, s string, limit int) error {
	if err := CheckResponse(field, s, limit); err != nil {
		return err
	}
	for _, v := range Read(s).Variables() {
		if v.OfResponse() {
			return fault.Field(field, "has the variable %q, which has no value before the response arrives", v.String()).
				WithHint("use it in set_template or add_template of response.headers")
		}
	}
	return nil
}
