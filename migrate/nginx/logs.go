package nginx

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
	"supercluster/registry/policy"
)

// logFields are the templates of an access log for the variables of NGINX.
var logFields = byName(map[string]string{
	"{client}": "remote_addr", "{time}": "time_local time_iso8601", "{method} {path} {protocol}": "request", "{method}": "request_method",
	"{path}": "uri document_uri request_uri", "{query}": "args query_string", "{protocol}": "server_protocol", "{status}": "status",
	"{host}": "host http_host server_name", "{bytes}": "body_bytes_sent bytes_sent", "{received}": "request_length bytes_received",
	"{duration}": "request_time session_time", "{upstream}": "upstream_addr", "{request_id}": "request_id", "{referer}": "http_referer",
	"{user_agent}": "http_user_agent", "{server_name}": "ssl_server_name ssl_preread_server_name",
})

// logDifferences are the notes for the variables whose fields have other values.
var logDifferences = byName(map[string]string{
	"Times are in RFC 3339 and UTC.":                                                                       "time_local time_iso8601",
	"Durations are in milliseconds, not seconds.":                                                          "request_time session_time",
	"The query is left out. Add `{query}` if it has no secrets.":                                           "request request_uri",
	"Request headers are logged as they are forwarded, so X-Forwarded-For ends with the client's address.": "http_x_forwarded_for",
	"Request headers are logged as they are forwarded, not as the client sent them.": "http_x_real_ip http_x_forwarded_proto " +
		"http_x_forwarded_host http_x_forwarded_port http_x_request_id",
	"Sizes are those of the bodies.":                                 "bytes_sent request_length",
	"`{host}` is the Host header, not the first name of the server.": "server_name",
})

// jsonMember matches a member of a log format that is a JSON object.
var jsonMember = lazy.Regexp(`"([\w.@-]+)"\s*:\s*(?:"([^"]*)"|(\$\w+))`)

// logTemplate converts a part of a log_format.
func logTemplate(n *node, format string) string {
	return variableName().ReplaceAllStringFunc(format, func(found string) string {
		name := strings.ToLower(strings.Trim(found, "${}"))
		if note := logDifferences()[name]; note != "" {
			n.Differs("%s", note)
		}
		if field := logFields()[name]; field != "" {
			return field
		}
		for prefix, field := range map[string]string{"http_": "header", "sent_http_": "response", "upstream_http_": "response"} {
			if header, ok := strings.CutPrefix(name, prefix); ok {
				return "{" + field + ":" + strings.ReplaceAll(header, "_", "-") + "}"
			}
		}
		n.Differs("The log has `-` in place of $%.40s.", name)
		return "-"
	})
}

// accessLog converts an access_log directive that is not `off`.
func (c *converter) accessLog(n *node) *pb.AccessLog {
	if log := c.accessLogs[n]; log != nil {
		return log
	}
	log := &pb.AccessLog{To: n.arg(0), Format: "combined"}
	c.accessLogs[n] = log
	switch n.Converted(); {
	case log.GetTo() == "/proc/self/fd/1" || log.GetTo() == "/proc/1/fd/1":
		log.To = "/dev/stdout"
	case log.GetTo() == "" || strings.Contains(log.GetTo(), "$") || policy.NormalizeAccessLog("", &pb.AccessLog{To: log.GetTo()}) != nil:
		n.Differs("The proxy writes only fixed files below /var/log, so this log goes to standard output.")
		log.To = "/dev/stdout"
	case strings.HasPrefix(log.GetTo(), "/var/"):
		n.Differs("The proxy's user must be able to write the file. After a rotation, send the proxy SIGUSR1.")
	}
	if n.option("if") != "" {
		n.Differs("The condition is left out, so all requests are logged. `only` in the telemetry policy filters them.")
	}
	if slices.ContainsFunc(n.args, func(a string) bool { return a == "gzip" || strings.HasPrefix(a, "gzip=") }) {
		n.Differs("The log is not compressed.")
	}
	format := c.definition(n, "log_format", n.arg(1))
	if format == nil {
		if name := n.arg(1); name != "" && name != "combined" && !strings.Contains(name, "=") {
			n.Differs("The format is not defined in these files, so the log has the combined format.")
		}
		n.Differs("The combined format has neither the query nor the user. A `format` with `{query}` logs queries and their secrets.")
		return log
	}
	format.Converted()
	text := strings.Join(slices.DeleteFunc(slices.Clone(format.args[1:]), func(a string) bool {
		return strings.HasPrefix(a,
			"escape=")
	}), "")
	c.spend(len(text))
	if strings.HasPrefix(strings.TrimSpace(text), "{") {
		format.Differs("The entries also have the proxy's default fields, and are not nested.")
		log.Format = "json"
		for _, m := range jsonMember().FindAllStringSubmatch(text, 64) {
			put(&log.Fields, m[1], logTemplate(format, m[2]+m[3]))
		}
	} else {
		log.Format = logTemplate(format, text)
	}
	if conversion.Check(&pb.Telemetry{Name: "x", Target: gatewayTarget(), AccessLog: log}) != nil {
		format.Differs("A telemetry policy cannot have this format, so the entries are JSON with the proxy's own fields.")
		log.Format, log.Fields = "json", nil
	}
	return log
}

// writeAccessLogs gives each listener the log of its first server that has one, and turns it off for the routes that NGINX does not log.
func (c *converter) writeAccessLogs(leaves []*leaf) {
	if !c.Builtin {
		return
	}
	chosen := map[*listener]*node{}
	choose := func(l *listener, logs []*node) {
		for _, n := range logs {
			if slices.ContainsFunc(logs, isOff) || !c.spend(1) {
				return
			}
			if chosen[l] = cmp.Or(chosen[l], n); !proto.Equal(c.accessLog(n), c.accessLog(chosen[l])) {
				n.Differs("A listener has one log, so these requests are in that of %s.", chosen[l].Position)
			}
		}
	}
	for _, l := range c.listeners {
		for _, server := range l.servers {
			choose(l, server.inherited("access_log"))
		}
		if !l.isHTTP() && len(l.from) > 0 && l.GetProtocol() != pb.ListenerProtocol_LISTENER_PROTOCOL_UDP {
			choose(l, l.from[0].inherited("access_log"))
		}
	}
	for _, l := range leaves {
		for _, at := range l.when.listeners {
			choose(at, l.logs)
		}
	}
	if len(chosen) == 0 {
		c.result.Default("Without `access_log`, the proxy writes no access log. A telemetry policy adds one.")
		return
	}
	c.addLogPolicies(chosen)
	for _, l := range leaves {
		isLogged := slices.ContainsFunc(l.when.listeners, func(at *listener) bool { return chosen[at] != nil })
		if i := slices.IndexFunc(l.logs, isOff); i >= 0 && isLogged {
			l.logs[i].Converted()
			c.addPolicy("telemetry", &pb.Telemetry{AccessLog: &pb.AccessLog{}}, routeTarget(l), l.logs[i:i+1])
		}
	}
}

func isOff(n *node) bool { return n.arg(0) == "off" }

func (c *converter) addLogPolicies(chosen map[*listener]*node) {
	add := func(n *node, target *pb.Target) {
		c.addPolicy("telemetry", &pb.Telemetry{AccessLog: c.accessLogs[n]}, target, []*node{n, c.definition(n, "log_format", n.arg(1))})
	}
	first := chosen[c.listeners[0]]
	if !slices.ContainsFunc(c.listeners, func(l *listener) bool { return !proto.Equal(c.accessLogs[chosen[l]], c.accessLogs[first]) }) {
		add(first, gatewayTarget())
		return
	}
	for _, l := range c.listeners {
		if n := chosen[l]; n != nil && !l.rejected {
			add(n, &pb.Target{Kind: pb.TargetKind_TARGET_KIND_LISTENER, Name: l.GetName(), Gateway: conversion.GatewayName})
		}
	}
}
