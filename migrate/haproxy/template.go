package haproxy

import (
	"encoding/base64"
	"fmt"
	"strings"

	"supercluster/internal/base/lazy"
)

// tags maps the tags of log-format strings to the samples with the same value.
var tags = map[string]string{
	"ci": "src", "cp": "src_port", "fi": "dst", "fp": "dst_port", "H": "hostname", "HM": "method", "HP": "path", "HPO": "path", "HU": "url",
	"ID": "unique-id", "sslv": "ssl_fc_protocol", "sslc": "ssl_fc_cipher", "f": "fe_name", "b": "be_name", "s": "srv_name",
}

// variables maps the samples that no rule changes to the variables of templates.
var variables = map[string]string{
	"src": "client_ip", "src_port": "client_port", "fc_src": "peer_ip", "dst": "listener_ip", "dst_port": "listener_port", "hostname": "proxy_hostname",
	"method": "method", "capture.req.uri": "uri", "capture.req.ver": "protocol", "unique-id": "request_id", "uuid": "request_id",
	"ssl_fc_protocol": "tls_version", "ssl_fc_cipher": "tls_cipher", "ssl_fc_sni": "tls_server_name", "ssl_c_s_dn": "client_certificate_subject",
}

func literal(text string) string { return strings.ReplaceAll(text, "$", "$$") }

// constant returns the text of a template that has no variables.
func constant(template string) (string, bool) {
	return strings.ReplaceAll(template, "$$", "$"), !strings.Contains(strings.ReplaceAll(template, "$$", ""), "$")
}

// template converts a log-format string.
func (sc *scope) template(format string) (string, error) {
	var b strings.Builder
	for _, p := range parseFormat(strings.ReplaceAll(format, "%si:%sp", "%[upstream_address]")) {
		value := literal(p.literal)
		if p.literal == "" {
			expression := p.sample
			if p.tag != "" {
				expression = tags[p.tag]
			}
			var ok bool
			if value, ok = sc.value(parseSample(expression), sc.state); !ok {
				return "", fmt.Errorf("templates have no equivalent of %s", p.source)
			}
		}
		if p.quoted {
			value = `"` + value + `"`
		}
		if b.WriteString(value); b.Len() > maxLine {
			return "", fmt.Errorf("the value is longer than %d bytes", maxLine)
		}
	}
	return b.String(), nil
}

// value returns the template for a sample, as it is in a state.
func (sc *scope) value(x sample, s *state) (string, bool) {
	x, s, defined := s.dereference(x)
	if !defined {
		return literal(x.arg(1)), !s.hasUnknown(x)
	}
	if x.name == "ssl_fc" && len(x.converters) == 1 && x.converters[0].name == "iif" && strings.Join(x.converters[0].args, " ") == "https http" {
		return "${scheme}", true
	}
	value, ok := sc.fetch(x.call, s)
	for _, c := range x.converters {
		if !ok {
			break
		}
		if host := s.match.field(hostKey).is; c.name == "regsub" && !c.dropsPort() && value == "${authority}" && host != nil && host.finite() && host.size() == 1 {
			value = literal(host.exact[0])
			sc.line.Differs("The host in the result has no port and is in lower case.")
		}
		value, ok = sc.convert(value, c)
	}
	return value, ok
}

func (sc *scope) fetch(c call, s *state) (string, bool) {
	if name, ok := variables[c.name]; ok && (len(c.args) == 0 || c.name == "uuid") {
		switch name {
		case "client_ip":
			sc.readsClient = true
		case "request_id":
			sc.line.Differs("The ID is the UUID that the gateway also sends in x-request-id.")
		case "client_certificate_subject":
			sc.line.Differs("The subject has the form CN=a,O=b instead of /O=b/CN=a.")
		}
		return "${" + name + "}", true
	}
	name := strings.ToLower(c.arg(0))
	switch c.name {
	case "str", "int":
		return literal(c.arg(0)), true
	case "env":
		value, set := sc.env(c.arg(0))
		return literal(value), set
	case "fe_name":
		return literal(sc.frontend.name), true
	case "be_name":
		return literal(s.backendName()), s.backend != nil
	case "upstream_address":
		return "${upstream_address}", s.service != nil
	case "srv_name":
		return sc.serverName(s)
	case "ssl_fc":
		return sc.secure()
	case "res.hdr":
		return "${response_header." + name + "}", s.responding && !changes(s.response, name)
	}
	if s.responding {
		return "", false
	}
	return requestValue(c, s)
}

// serverName returns the template that stands for the name of the server that responded.
func (sc *scope) serverName(s *state) (string, bool) {
	switch {
	case s.service == nil:
		return "", false
	case s.server != nil:
		return literal(s.server.name), true
	case len(s.backend.servers) == 1 && s.backend.servers[0].line.word(0) == "server":
		return literal(s.backend.servers[0].name), true
	}
	sc.line.Differs("Clients see the address and port of the instance instead of its name.")
	return "${upstream_address}", true
}

// secure returns the value of ssl_fc if it is the same for all listeners of the state.
func (sc *scope) secure() (value string, known bool) {
	for _, l := range sc.listeners {
		if own := map[bool]string{true: "1", false: "0"}[l.secure]; l.bit&sc.state.match.listeners != 0 {
			if value != "" && value != own {
				return "", false
			}
			value = own
		}
	}
	return value, value != ""
}

// requestValue returns the template for a part of the request that rules can change.
func requestValue(c call, s *state) (string, bool) {
	switch c.name {
	case "hdr", "fhdr":
		return s.header(strings.ToLower(c.arg(0)))
	case "cook":
		return "${cookie." + c.arg(0) + "}", c.arg(0) != "" && !changes(s.request, "cookie")
	case "urlp":
		return "${query." + c.arg(0) + "}", c.arg(0) != "" && s.query == nil
	case "query":
		return "${query}", s.query == nil && len(c.args) == 0
	case "url":
		return "${uri}", !s.rewritten()
	case "path":
		if s.pending == nil && s.path.kind == constantPath {
			return literal(s.path.to), true
		}
		return "${path}", s.pending == nil && s.path.kind == originalPath
	case "base":
		host, ok := s.header("host")
		return host + "${path}", ok && !s.rewritten()
	}
	return "", false
}

// convert applies a converter to a template.
func (sc *scope) convert(value string, c call) (string, bool) {
	text, isConstant := constant(value)
	switch {
	case (value == "${authority}" || value == "${host}") && c.dropsPort():
		sc.line.Differs("The host is also converted to lower case.")
		return "${host}", true
	case c.name == "lower" && value == "${authority}":
		sc.line.Differs("The host keeps the case in which the client sent it.")
		return value, true
	case c.name == "lower" && value == "${host}":
		return value, true
	case !isConstant:
		return "", false
	case c.name == "lower":
		return strings.ToLower(value), true
	case c.name == "upper":
		return strings.ToUpper(value), true
	case c.name == "base64":
		return base64.StdEncoding.EncodeToString([]byte(text)), true
	case c.name == "regsub":
		if r, err := regsub(c); err == nil {
			return literal(r.apply(text)), true
		}
	}
	return "", false
}

var backReference = lazy.Regexp(`\\(\d|\\)`)

// expand replaces the back-references of a substitution with the groups of a match.
func expand(substitution string, groups []string) string {
	return backReference().ReplaceAllStringFunc(substitution, func(reference string) string {
		if reference[1] == '\\' {
			return `\`
		}
		return wordAt(groups, int(reference[1]-'0'))
	})
}
