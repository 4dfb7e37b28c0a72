package nginx

import (
	"regexp"
	"slices"
	"strings"

	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// A binding is the value of a variable that the configuration has set.
type binding struct {
	name    string
	value   value
	earlier *binding
}

func (r *request) set(name string, v value) {
	if name = strings.ToLower(name); name == "args" {
		r.query = v
		return
	}
	r.variables = &binding{name, v, r.variables}
}

// templateNames are the variables of NGINX that templates have too.
var templateNames = map[string]string{
	"host": "host", "http_host": "authority", "remote_addr": "client_ip", "binary_remote_addr": "client_ip", "remote_port": "client_port",
	"realip_remote_addr": "peer_ip", "proxy_protocol_addr": "client_ip", "proxy_protocol_port": "client_port", "server_addr": "listener_ip",
	"server_port": "listener_port", "request_method": "method", "server_protocol": "protocol", "request_id": "request_id",
	"proxy_add_x_forwarded_for": "forwarded_for", "content_type": "header.content-type", "content_length": "header.content-length",
	"ssl_protocol": "tls_version", "ssl_cipher": "tls_cipher", "ssl_server_name": "tls_server_name",
	"ssl_client_s_dn": "client_certificate_subject", "upstream_addr": "upstream_address", "hostname": "proxy_hostname",
	"time_iso8601": "time", "upstream_cache_status": "cache_status",
}

// diagnostics are the variables that only describe the work of NGINX itself.
var diagnostics = strings.Fields(`msec request_time time_local date_gmt date_local pid nginx_version connection connection_requests
	upstream_response_time upstream_connect_time upstream_header_time upstream_status request_length ssl_session_id ssl_early_data
	status http2 http3 ssl_session_reused upstream_bytes_received upstream_bytes_sent upstream_response_length`)

var builtIn = lazy.Regexp(`^(?:(?:http|arg|cookie|sent_http|upstream|ssl|proxy_protocol|fastcgi|request|server|remote|document)_[a-z0-9_]+|` +
	`uri|args|is_args|query_string|scheme|https|http2|http3|request|status|proxy_host|proxy_port|realpath_root|invalid_referer|` +
	`body_bytes_sent|bytes_sent|limit_rate|pipe|gzip_ratio)$`)

// isBuiltIn reports whether NGINX defines a variable.
func isBuiltIn(name string) bool {
	return templateNames[name] != "" || slices.Contains(diagnostics, name) || builtIn().MatchString(name)
}

var variableName = lazy.Regexp(`\$(?:\{(\w+)\}|(\d)|(\w+))`)

// expand returns the value of an argument of the directive n.
func (r *request) expand(n *node, arg string) value { return r.expandAt(n, arg, 0) }

func (r *request) expandAt(n *node, arg string, depth int) value {
	if r.spend(len(arg) / 64); strings.Count(arg, "$") > 4*maxParts {
		return unknown("a value of this length")
	}
	var v value
	for strings.Contains(arg, "$") && r.spend(10) {
		at := variableName().FindStringIndex(arg)
		if at == nil {
			break
		}
		v = join(v, text(arg[:at[0]]), r.lookup(n, strings.Trim(arg[at[0]:at[1]], "${}"), depth))
		arg = arg[at[1]:]
	}
	return join(v, text(arg))
}

// lookup returns the value of a variable.
func (r *request) lookup(n *node, written string, depth int) value {
	name := strings.ToLower(written)
	if len(name) == 1 && name[0] >= '1' && name[0] <= '9' {
		if i := int(name[0] - '0'); i < len(r.groups) {
			return r.groups[i]
		}
		return nil
	}
	for b := r.variables; b != nil && r.spend(1); b = b.earlier {
		if b.name == name {
			return b.value
		}
	}
	if definition := r.definition(r.server, "variable", name); definition != nil && depth < maxHops {
		v := r.lookUpTable(definition, depth+1)
		r.set(name, v)
		return v
	}
	if v, ok := r.requestVariable(name); ok {
		return v
	}
	if v, ok := r.headerVariable(n, name, written); ok {
		return v
	}
	if template := templateNames[name]; template != "" {
		return variable(template)
	}
	if r.assigned[name] {
		return nil // another branch sets it
	}
	return unknown("$" + written)
}

// scheme returns the value of $scheme, which never depends on a header.
func (r *request) scheme() value {
	if !slices.ContainsFunc(r.when.listeners, (*listener).trustsProto) {
		return variable("scheme")
	}
	if r.arrivesAt((*listener).isSecure) {
		return text("https")
	}
	return text("http")
}

// requestVariable returns the variables that depend on the way of the request.
func (r *request) requestVariable(name string) (value, bool) {
	switch name {
	case "uri", "document_uri":
		return r.path, true
	case "request_uri":
		return join(variable("path"), variable("is_args"), variable("query")), true
	case "args", "query_string":
		return r.query, true
	case "is_args":
		if r.query.name() == "query" {
			return variable("is_args"), true
		}
		return text("?"[:min(1, len(r.query))]), true
	case "scheme":
		return r.scheme(), true
	case "server_port":
		return r.port(), true
	case "https":
		if r.arrivesAt((*listener).isSecure) {
			return text("on"), true
		}
		return nil, true
	case "server_name":
		return text(strings.TrimPrefix(strings.ToLower(r.server.own("server_name").arg(0)), ".")), true
	case "document_root":
		root := r.block.setting("root").arg(0)
		return text(root), root != "" && !strings.Contains(root, "$") && r.block.holder("alias") == nil
	case "ssl_client_verify":
		result, ok := map[string]string{"on": "SUCCESS", "off": "NONE", "": "NONE"}[r.server.setting("ssl_verify_client").arg(0)]
		if !ok {
			return nil, false
		}
		if r.arrivesAt((*listener).isSecure) {
			return text(result), true
		}
		return nil, true
	case "request":
		uri, _ := r.requestVariable("request_uri")
		return join(variable("method"), text(" "), uri, text(" "), variable("protocol")), true
	case "request_filename":
		root, ok := r.requestVariable("document_root")
		return join(root, r.path), ok && strings.HasPrefix(r.block.setting("root").arg(0), "/")
	case "invalid_referer":
		return r.invalidReferer()
	}
	return nil, false
}

// headerVariable returns the variables for headers, cookies and query parameters.
func (r *request) headerVariable(n *node, name, written string) (value, bool) {
	header := func(prefix string) string { return strings.ReplaceAll(name[len(prefix):], "_", "-") }
	switch {
	case templateNames[name] != "" || strings.HasSuffix(name, "_") || environmentName().MatchString("$"+written):
		return nil, false
	case name == "http_x_forwarded_for":
		n.Differs("The gateway has already appended the address of its peer to X-Forwarded-For.")
	case name == "http_x_request_id":
		n.Differs("The gateway has already replaced X-Request-Id with an ID of its own.")
	case name == "http_x_forwarded_proto":
		n.DiffersBy(conversion.OwnForwardedProto,
			"The gateway sets X-Forwarded-Proto to the scheme of the connection, unless a trusted peer has sent it, so it is never empty.")
	case strings.HasPrefix(name, "cookie_"):
		return variable("cookie." + written[len("cookie_"):]), true
	case strings.HasPrefix(name, "arg_"):
		return variable("query." + written[len("arg_"):]), r.query.name() == "query"
	case strings.HasPrefix(name, "sent_http_"):
		return variable("response_header." + header("sent_http_")), true
	case strings.HasPrefix(name, "upstream_http_"):
		return variable("response_header." + header("upstream_http_")), true
	case !strings.HasPrefix(name, "http_"):
		return nil, false
	}
	return variable("header." + header("http_")), true
}

// invalidReferer evaluates `valid_referers`.
func (r *request) invalidReferer() (value, bool) {
	var tests []string
	rules := r.block.inherited("valid_referers")
	for _, n := range rules {
		n.Converted()
		names := n.args
		if n.has("server_names") {
			names = slices.Concat(names, serverNames(r.server))
		}
		for _, name := range names {
			host, path, _ := strings.Cut(name, "/")
			switch {
			case name == "server_names":
			case name == "none":
				tests = append(tests, "^$")
			case name == "blocked":
				tests = append(tests, "^(?!https?://).")
			case strings.HasPrefix(name, "~^"):
				tests = append(tests, "^https?://(?:"+name[2:]+")")
			case strings.HasPrefix(name, "~"):
				tests = append(tests, "^https?://.*(?:"+name[1:]+")")
			case path != "":
				tests = append(tests, "^https?://"+hostExpression(host)+"(?::[0-9]+)?/"+regexp.QuoteMeta(path))
			default:
				tests = append(tests, "^https?://"+hostExpression(host)+"(?:[:/].*)?$")
			}
		}
	}
	index, decided := r.first(len(tests), func(i int, w condition) []branch {
		return r.fork(w, rules[0], variable("header.referer"), comparison{regex: tests[i], fold: true})
	})
	if index < 0 && len(tests) > 0 {
		return text("1"), true
	}
	return nil, decided
}

// hostExpression returns an expression for a host name that may start or end with a wildcard.
func hostExpression(name string) string {
	if rest, ok := strings.CutPrefix(name, "."); ok {
		return `(?:[^/:]+\.)?` + regexp.QuoteMeta(rest)
	}
	return strings.ReplaceAll(regexp.QuoteMeta(name), `\*`, "[^/:]+")
}
