package haproxy

import (
	"slices"
	"strings"
)

// call is a sample fetch or a converter with its arguments.
type call struct {
	name string
	args []string
}

func (c call) arg(i int) string { return wordAt(c.args, i) }

// sample is a sample expression, such as `req.hdr(host),lower`.
type sample struct {
	call
	converters []call
}

// fetchAliases maps the older and shorter names of sample fetches to one name.
var fetchAliases = map[string]string{
	"req.hdr": "hdr", "req.fhdr": "fhdr", "req.hdr_cnt": "hdr_cnt", "req.fhdr_cnt": "hdr_cnt", "req.hdr_val": "hdr_val", "req.hdr_ip": "hdr_ip",
	"req.cook": "cook", "cookie": "cook", "req.cook_cnt": "cook_cnt", "url_param": "urlp", "req_ssl_sni": "req.ssl_sni", "pathq": "url",
	"req_ssl_hello_type": "req.ssl_hello_type", "req_proto_http": "req.proto_http", "req_len": "req.len", "req_ssl_ver": "req.ssl_ver",
	"shdr": "res.hdr", "res.fhdr": "res.hdr", "shdr_cnt": "res.hdr_cnt", "capture.req.method": "method", "is_ssl": "ssl_fc", "fc_dst_port": "dst_port",
}

func parseSample(text string) sample {
	var calls []call
	for text != "" {
		end := lengthBefore(text, "(,")
		next := call{name: text[:end]}
		if text = text[end:]; strings.HasPrefix(text, "(") {
			next.args, text = parseArguments(text[1:])
		}
		calls, text = append(calls, next), strings.TrimPrefix(text, ",")
	}
	if len(calls) == 0 {
		return sample{}
	}
	if alias, ok := fetchAliases[calls[0].name]; ok {
		calls[0].name = alias
	}
	return sample{calls[0], calls[1:]}
}

// lengthBefore returns the offset of the first of some characters in a text, or else its length.
func lengthBefore(text, characters string) int {
	if at := strings.IndexAny(text, characters); at >= 0 {
		return at
	}
	return len(text)
}

// parseArguments reads arguments up to the closing parenthesis. They have their own level of quotes.
func parseArguments(text string) (args []string, rest string) {
	var arg []byte
	var quote byte
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case quote != 0 && c == quote:
			quote = 0
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case c == '\\' && quote != '\'' && i+1 < len(text) && strings.IndexByte(`\ '"`, text[i+1]) >= 0:
			i++
			arg = append(arg, text[i])
		case quote == 0 && c == ',':
			args, arg = append(args, string(arg)), nil
		case quote == 0 && c == ')':
			return append(args, string(arg)), text[i+1:]
		default:
			arg = append(arg, c)
		}
	}
	return append(args, string(arg)), ""
}

// header returns the name of the request header that the sample reads, or "".
func (s sample) header() string {
	if s.name == "hdr" || s.name == "fhdr" {
		return strings.ToLower(s.arg(0))
	}
	return ""
}

// dropsPort reports whether a converter removes the port from a Host header.
func (c call) dropsPort() bool {
	switch c.name {
	case "host_only":
		return true
	case "field", "word":
		return c.arg(0) == "1" && c.arg(1) == ":"
	case "regsub":
		return c.arg(1) == "" && slices.Contains([]string{`:\d+$`, `:\d+`, `:[0-9]+$`, `:[0-9]+`, `:[0-9]*$`, `:.*`, `:.*$`}, c.arg(0))
	}
	return false
}

// piece is a part of a log-format string: literal text, a tag such as `%ci`, or a sample.
type piece struct {
	literal, tag, sample string
	// source is the piece as it is written, and quoted is set by the flag +Q.
	source string
	quoted bool
}

func parseFormat(format string) []piece {
	var pieces []piece
	for format != "" {
		p, n := nextPiece(format)
		p.source, format = format[:n], format[n:]
		pieces = append(pieces, p)
	}
	return pieces
}

func nextPiece(format string) (p piece, length int) {
	if at := lengthBefore(format, "%"); at > 0 {
		return piece{literal: format[:at]}, at
	}
	rest := format[1:]
	if strings.HasPrefix(rest, "%") {
		return piece{literal: "%"}, 2
	}
	if flags, after, ok := strings.Cut(rest, "}"); ok && rest[0] == '{' {
		p.quoted, rest = strings.Contains(flags, "+Q"), after
	}
	if strings.HasPrefix(rest, "[") {
		end := closingBracket(rest)
		p.sample = rest[1:end]
		return p, min(len(format), len(format)-len(rest)+end+1)
	}
	after := strings.TrimLeft(rest, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ")
	if p.tag = rest[:len(rest)-len(after)]; p.tag == "" {
		return piece{literal: "%"}, 1
	}
	return p, len(format) - len(after)
}

// closingBracket returns the offset of the bracket that ends a sample, or the length of the text.
func closingBracket(text string) int {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case ']':
			return i
		case '(':
			_, rest := parseArguments(text[i+1:])
			i = len(text) - len(rest) - 1
		}
	}
	return len(text)
}
