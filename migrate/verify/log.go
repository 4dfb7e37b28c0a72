package verify

import (
	"bufio"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/internal/base/textfile"
)

// maxLine bounds the length of a log line. A longer one is unreadable.
const maxLine = 64 << 10

var (
	requestLine = lazy.Regexp(`"([A-Z][A-Z_-]*) (\S+) HTTP/[0-9.]+"`)
	absoluteURL = lazy.Regexp(`^(?i:https?)://(?:[^/?]*@)?([^/?]+)(.*)$`)
	// envoyEnd is the end of Envoy's default format: the request ID, the authority and the upstream host.
	envoyEnd = lazy.Regexp(`"[^"]*" "([^"]*)" "[^"]*"[^"]*$`)
	// haproxyCounts are the connection and queue counts, followed by the captured request headers.
	haproxyCounts = lazy.Regexp(` \d+/\d+/\d+/\d+/\+?\d+ \d+/\d+ (?:\{([^}]*)\})?`)
	domainName    = lazy.Regexp(`^([\w-]+\.)+[A-Za-z][\w-]*(:\d+)?$`)
	nginxEscape   = lazy.Regexp(`\\(x[0-9A-Fa-f]{2}|["\\])`)
	haproxyEscape = lazy.Regexp(`#[0-9A-F]{2}`)
)

// ReadLog adds the requests of an access log, which can be compressed with gzip. Each line can have
// the common or combined format, HAProxy's HTTP format, Envoy's default format, or be a JSON object.
func (p *Plan) ReadLog(name string, log io.Reader) error {
	file := bufio.NewReader(log)
	log = file
	if magic, _ := file.Peek(2); string(magic) == "\x1f\x8b" {
		unzipped, err := gzip.NewReader(file)
		if err != nil {
			return fault.Wrap(fault.Invalid, err, "cannot read %s", name)
		}
		log = unzipped
	}
	in := bufio.NewReaderSize(textfile.NewReader(log), maxLine)
	for number := 1; !p.Skipped.OverLimit; number++ {
		data, err := in.ReadSlice('\n')
		line, long := strings.TrimSpace(string(data)), false
		for errors.Is(err, bufio.ErrBufferFull) {
			_, err = in.ReadSlice('\n')
			long = true
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return fault.Wrap(fault.Invalid, err, "cannot read %s", name)
		}
		origin := fmt.Sprintf("%s:%d", name, number)
		if r, ok := parseLine(line); ok && !long {
			r.Origin = origin
			p.add(r)
		} else if line != "" {
			p.unreadable(origin)
		}
		if err != nil {
			break
		}
	}
	return nil
}

func parseLine(line string) (r Request, ok bool) {
	if strings.HasPrefix(line, "{") {
		r, ok = parseJSON(line)
	} else {
		r, ok = parseText(line)
	}
	// HAProxy logs HTTP/2 requests as URLs. A URL is never sent, because a proxy might fetch it.
	if m := absoluteURL().FindStringSubmatch(r.Target); m != nil {
		r.Host, r.Target = m[1], "/"+strings.TrimPrefix(m[2], "/")
	}
	if r.Host == "-" || r.Host == "_" {
		r.Host = ""
	}
	return r, ok
}

func parseText(line string) (Request, bool) {
	at := requestLine().FindStringSubmatchIndex(line)
	if at == nil {
		return Request{}, false
	}
	r, before := Request{Method: line[at[2]:at[3]], Target: line[at[4]:at[5]]}, line[:at[0]]
	if m := haproxyCounts().FindStringSubmatch(before); m != nil {
		if first, _, _ := strings.Cut(m[1], "|"); domainName().MatchString(first) {
			r.Host = first
		}
		r.Target = haproxyEscape().ReplaceAllStringFunc(r.Target, unescape)
		return r, true
	}
	if strings.Contains(before, `"`) { // the match is inside another field, such as the user agent
		return Request{}, false
	}
	if strings.HasSuffix(before, "Z] ") {
		if m := envoyEnd().FindStringSubmatch(line[at[1]:]); m != nil {
			r.Host = m[1]
		}
		return r, true
	}
	start, _, _ := strings.Cut(before, " [")
	if fields := strings.Fields(start); len(fields) == 4 { // virtual host, client, identity, user
		if _, err := netip.ParseAddr(fields[1]); err == nil {
			r.Host = strings.TrimSuffix(strings.TrimSuffix(fields[0], ":80"), ":443")
		}
	}
	r.Target = nginxEscape().ReplaceAllStringFunc(r.Target, unescape)
	return r, true
}

// unescape decodes \xHH, #HH, or a character after a backslash.
func unescape(escape string) string {
	if b, err := strconv.ParseUint(escape[len(escape)-2:], 16, 8); err == nil {
		return string([]byte{byte(b)})
	}
	return escape[1:]
}

// parseJSON knows the usual field names of Envoy, NGINX, Caddy and Traefik, and Docker's wrapper.
func parseJSON(line string) (Request, bool) {
	var fields map[string]any
	if json.Unmarshal([]byte(line), &fields) != nil {
		return Request{}, false
	}
	if nested, ok := fields["request"].(map[string]any); ok {
		fields = nested
	}
	first := func(names ...string) string {
		for _, name := range names {
			if text, _ := fields[name].(string); text != "" && text != "-" {
				return text
			}
		}
		return ""
	}
	r := Request{
		Method: first("method", "request_method", "http_method", "RequestMethod"),
		Host:   first("authority", ":authority", "http_host", "host", "vhost", "RequestHost", "server_name"),
		Target: first("request_uri", "x-envoy-origin-path", "original_path", "RequestPath"),
	}
	if words := strings.Fields(first("request")); len(words) == 3 {
		r.Method, r.Target = words[0], words[1]
	}
	r.Target = cmp.Or(r.Target, first("path", "uri", "url"))
	if r.Target == "" {
		return parseText(strings.TrimSpace(first("log")))
	}
	if query := first("args", "query_string", "query"); query != "" && !strings.Contains(r.Target, "?") {
		r.Target += "?" + strings.TrimPrefix(query, "?")
	}
	return r, r.Method != ""
}
