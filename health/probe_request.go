package health

import (
	"bytes"
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/registry/policy"
)

const (
	maxRedirects = 10
	// minSecret is the length from which a value is removed from outputs. Shorter ones would match by chance.
	minSecret = 4
)

// request is what an HTTP check sends, apart from its URL. It is comparable.
type request struct {
	method  string
	headers string // one line of the form "name:value" for each
	body    string
	follow  bool
	// foreign is set after a redirect to another host, which does not get the headers.
	foreign bool
	// relocated is set after a redirect to another host or port, for which the Host header does not apply.
	relocated bool
	// bodyless is set after a redirect that changed the method to GET.
	bodyless bool
}

func requestOf(def *pb.Check) request {
	var headers strings.Builder
	for _, h := range def.GetHeaders() {
		headers.WriteString(h.GetName() + ":" + h.GetValue() + "\n")
	}
	return request{method: def.GetMethod(), headers: headers.String(), body: def.GetBody(), follow: def.GetFollowRedirects()}
}

func (r request) verb() string { return cmp.Or(r.method, http.MethodGet) }

func (r request) header() http.Header {
	h := http.Header{}
	for line := range strings.Lines(r.headers) {
		name, value, _ := strings.Cut(line, ":")
		h.Add(name, strings.TrimSpace(value))
	}
	return h
}

func (r request) sensitive() bool { return r.headers != "" || r.body != "" }

// redact removes the header values and the body of the request from a text of the server, which may repeat them.
func (r request) redact(text string) string {
	if !r.sensitive() {
		return text
	}
	secrets := []string{strings.TrimSpace(r.body)}
	for name, values := range r.header() {
		if name == "Host" {
			continue
		}
		for _, v := range values {
			_, credential, _ := strings.Cut(v, " ") // as in "Bearer TOKEN"
			secrets = append(secrets, v, credential)
		}
	}
	slices.SortFunc(secrets, func(a, b string) int { return cmp.Or(len(b)-len(a), strings.Compare(a, b)) })
	var pairs []string
	for _, s := range secrets {
		if len(s) >= minSecret {
			quoted := strconv.Quote(s) // as in a JSON response
			pairs = append(pairs, s, "[redacted]", quoted[1:len(quoted)-1], "[redacted]")
		}
	}
	return strings.NewReplacer(pairs...).Replace(text)
}

// origin returns the scheme, host and port of an HTTP or HTTPS check.
func (t target) origin() string {
	scheme, usual := "http://", ":80"
	if t.kind == pb.CheckType_CHECK_TYPE_HTTPS {
		scheme, usual = "https://", ":443"
	}
	if t.socket != "" {
		return scheme + socketHost
	}
	if t.name != "" || t.consul {
		return scheme + strings.TrimSuffix(t.endpoint(), usual)
	}
	return scheme + t.endpoint()
}

// title is the beginning of the output of an HTTP or HTTPS check.
func (t target) title() string {
	if t.socket != "" {
		return "HTTP " + t.request.verb() + " " + t.request.redact(t.path) + " at " + t.endpoint()
	}
	return "HTTP " + t.request.verb() + " " + t.origin() + t.request.redact(t.path)
}

// httpRequest encodes the request. net/http validates and escapes it, so that no path can inject a header.
func httpRequest(t target) ([]byte, error) {
	body := t.request.body
	if t.request.bodyless {
		body = ""
	}
	req, err := http.NewRequest(t.request.verb(), t.origin()+cmp.Or(t.path, "/"), strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	if !t.request.foreign {
		req.Header = t.request.header()
	}
	if !t.request.relocated {
		req.Host = cmp.Or(t.host, req.Header.Get("Host"), req.Host)
	}
	agent, accept := "supercluster-health/1", "*/*"
	if t.consul {
		agent, accept = "Consul Health Check", "text/plain, text/*, */*" // services filter their access logs by it
	}
	req.Header.Set("User-Agent", cmp.Or(req.Header.Get("User-Agent"), agent))
	if req.Header.Get("Accept") == "" {
		req.Header.Set("Accept", accept)
	}
	req.Close = !t.reusable()
	var b bytes.Buffer
	if err := req.Write(&b); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// redirected returns the target to which a response redirects the check, or nil if the response is final.
func (t target) redirected(res *http.Response) (*target, error) {
	location := res.Header.Get("Location")
	if !t.request.follow || location == "" {
		return nil, nil
	}
	switch res.StatusCode {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther:
		if t.request.bodyless = true; t.request.method != http.MethodHead {
			t.request.method = ""
		}
	case http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
	default:
		return nil, nil
	}
	invalid := errors.New("the server redirects to a location that is not a valid http or https URL")
	from, err := url.Parse(t.origin() + t.path)
	if err != nil {
		return nil, invalid
	}
	to, err := from.Parse(location)
	if err != nil || to.Hostname() == "" || to.Scheme != "http" && to.Scheme != "https" {
		return nil, invalid
	}
	kind, usual := pb.CheckType_CHECK_TYPE_HTTP, "80"
	if to.Scheme == "https" {
		kind, usual = pb.CheckType_CHECK_TYPE_HTTPS, "443"
	}
	port, err := strconv.ParseUint(cmp.Or(to.Port(), usual), 10, 16)
	if err != nil {
		return nil, invalid
	}
	next := t.at(strings.ToLower(to.Hostname()), uint16(port))
	if next.socket != "" {
		return nil, invalid
	}
	if t.socket != "" && to.Scheme == from.Scheme && (to.Host == from.Host || to.Host == t.host) {
		next = t
	}
	next.kind, next.path = kind, to.RequestURI()
	next.verify.ca = cmp.Or(t.verify.ca, policy.SystemCA)
	if next.endpoint() != t.endpoint() {
		next.request.relocated = true
	}
	if next.hostname() != t.hostname() {
		next.request.foreign, next.verify.name, next.verify.sni, next.verify.host = true, "", "", ""
	}
	if t.kind == pb.CheckType_CHECK_TYPE_HTTPS && kind == pb.CheckType_CHECK_TYPE_HTTP {
		next.request.foreign = true // headers that were meant for TLS are not sent without it
	}
	return &next, nil
}
