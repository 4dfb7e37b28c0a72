package resources

import (
	"fmt"
	"strings"

	"supercluster/registry/policy"
	"supercluster/xds/envoyconf"
)

// logField is what Envoy writes for a field of an access log.
type logField struct {
	// value is Envoy's variable. In JSON everything is escaped.
	value string
	// free is an expression for the same where clients or services say what it is; empty if they do not.
	free string
}

// What a client asked for. Where a route rewrites it, Envoy keeps it in headers, which it takes from no client.
const clientPath = "('x-envoy-original-path' in request.headers ? request.headers['x-envoy-original-path'] : request.path).split('?')[0]"

var logFields = map[string]logField{
	"time":        {"%START_TIME(%Y-%m-%dT%H:%M:%S.%3fZ)%", ""},
	"method":      {"%REQ(:METHOD)%", "request.method"},
	"path":        {"%PATH(NQ:ORIG_OR_PATH)%", clientPath},
	"query":       {"%CEL(request.query)%", "request.query"},
	"protocol":    {"%PROTOCOL%", ""},
	"host":        {"%REQ(X-ENVOY-ORIGINAL-HOST?:AUTHORITY)%", envoyconf.ClientHost},
	"status":      {"%RESPONSE_CODE%", ""},
	"grpc_status": {"%GRPC_STATUS%", ""}, // of gRPC calls only
	"flags":       {"%RESPONSE_FLAGS%", ""},
	"bytes":       {"%BYTES_SENT%", ""},
	"received":    {"%BYTES_RECEIVED%", ""},
	"duration":    {"%DURATION%", ""},
	"upstream":    {"%UPSTREAM_HOST%", ""},
	"route":       {"%ROUTE_NAME%", ""},
	"service":     {"%UPSTREAM_CLUSTER%", ""},
	"request_id":  {"%REQ(X-REQUEST-ID)%", "request.headers['x-request-id']"},
	"trace_id":    {"%TRACE_ID%", ""},
	"user_agent":  {"%REQ(USER-AGENT)%", "request.headers['user-agent']"},
	"referer":     {"%REQ(REFERER)%", "request.headers['referer']"},
	"client":      {"%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%", ""},
	"server_name": {"%REQUESTED_SERVER_NAME%", ""}, // Envoy replaces characters that no name has
}

// The fields that a log in JSON has by itself: no header with a secret, and no query, which may have one.
var (
	requestFields = []string{
		"time", "method", "path", "protocol", "host", "status", "grpc_status", "flags", "bytes", "received", "duration", "upstream", "route", "service", "tenant",
		"request_id", "trace_id", "user_agent", "client", "server_name",
	}
	connectionFields = []string{"time", "flags", "bytes", "received", "duration", "upstream", "service", "tenant", "client", "server_name"}
)

// combined is the format of NGINX and Apache that most tools read.
const (
	combined     = `{client} - - [{time}] "{method} {path} {protocol}" {status} {bytes} "{referer}" "{user_agent}"`
	combinedTime = "%START_TIME(%d/%b/%Y:%H:%M:%S +0000)%"
)

func fieldOf(name, tenant string) logField {
	if header, is := strings.CutPrefix(name, policy.LogRequestHeader); is {
		return logField{"%REQ(" + header + ")%", "request.headers['" + header + "']"}
	}
	if header, is := strings.CutPrefix(name, policy.LogResponseHeader); is {
		return logField{"%RESP(" + header + ")%", "response.headers['" + header + "']"}
	}
	if name == "tenant" {
		return logField{value: tenant}
	}
	return logFields[name]
}

// legible is a regular expression for UTF-8 without control characters. Envoy lets other bytes pass in headers, for which collectors refuse
// all lines that come together. It names the ranges, since RE2 takes more than UTF-8 for a dot.
const legible = `^[ -~\\x{a0}-\\x{d7ff}\\x{e000}-\\x{fffd}\\x{10000}-\\x{10ffff}]*$`

// text returns an expression for the value in a text: a question mark if it is not legible.
func (f logField) text() string {
	return "(" + f.free + ".matches('" + legible + "') ? " + f.free + " : '?')"
}

// logLine returns a line of text for Envoy, in which what clients say must not pass for another field. As NGINX does, quotes and
// backslashes are written as \x22 and \x5C, and so is the character after the field, unless it is a letter or a digit.
func logLine(format, tenant string) (string, error) {
	return writeLine(format, tenant, func(f logField, next string) string {
		if f.free == "" {
			return f.value
		}
		return "%CEL(" + escape(f.text(), `\"`+next) + ")%"
	})
}

// writeLine replaces the fields of a line. next is the character after a field, if there is one.
func writeLine(format, tenant string, write func(f logField, next string) string) (string, error) {
	parts, err := policy.ParseLogLine("format", format)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for n, p := range parts {
		if p.Field == "" {
			b.WriteString(strings.ReplaceAll(p.Text, "%", "%%"))
			continue
		}
		next := ""
		if n+1 < len(parts) && parts[n+1].Text != "" {
			next = parts[n+1].Text[:1]
		}
		b.WriteString(write(fieldOf(p.Field, tenant), next))
	}
	return b.String(), nil
}

// escape returns an expression that replaces some characters in a text.
func escape(text, characters string) string {
	for n := range len(characters) {
		c := characters[n]
		if c >= 0x80 || 'a' <= c|0x20 && c|0x20 <= 'z' || '0' <= c && c <= '9' || strings.IndexByte(characters, c) < n {
			continue
		}
		text += fmt.Sprintf(`.replace('\x%02x', '\\x%02X')`, c, c)
	}
	return text
}
