package verify

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
)

// maxShown bounds the length of a value in a report.
const maxShown = 512

// volatile are the response headers that describe a connection, a moment or the proxy itself.
var volatile = []string{
	"age", "alt-svc", "connection", "content-length", "date", "keep-alive", "server", "server-timing", "traceparent", "tracestate",
	"transfer-encoding", "via", "x-b3-*", "x-correlation-id", "x-envoy-*", "x-request-id", "x-response-time", "x-runtime",
}

var (
	stockPage = lazy.Regexp(`<hr><center>(nginx|openresty)[^<]*</center>|^<html><body><h1>\d{3} [^<]*</h1>\n`)
	// cookieValue matches the value of a cookie and its expiry time.
	cookieValue  = lazy.Regexp(`^([^=;]*=)?[^;]*|(?i:(; *expires=)[^;]*)`)
	secretHeader = lazy.Regexp(`authorization|token|secret|key|session|password|jwt|cookie2?$`)
	userInfo     = lazy.Regexp(`//[^/?#@]*@`)
	queryValue   = lazy.Regexp(`([?&#;][^=&#;]*=)[^&#]+|([?&#])[^=&#]+`)
)

// Difference is a part of the response that is not the same on both sides.
type Difference struct {
	// Field is `status`, `body`, or `header NAME`.
	Field string `json:"field"`
	// Old and New are the distinct values that were seen. An empty one stands for a missing header.
	Old []string `json:"old"`
	New []string `json:"new"`
	// Unstable is set if the value changes between requests, so that the comparison proves nothing.
	Unstable bool `json:"unstable"`
}

// fields returns the values of a response that are compared.
func (o *Options) fields(r response) map[string]string {
	all := map[string]string{"status": r.status}
	if !o.IgnoreBody {
		all["body"] = r.body
	}
	for name, lines := range r.header {
		name = strings.ToLower(name)
		if listed(volatile, name) || listed(o.IgnoreHeaders, name) {
			continue
		}
		values := slices.Clone(lines)
		for i, value := range values {
			switch name {
			case "set-cookie":
				values[i] = cookieValue().ReplaceAllString(value, "$1$2*")
			case "expires":
				values[i] = "(a time)"
			}
		}
		if name == "set-cookie" {
			slices.Sort(values)
		}
		if all["header "+name] = strings.Join(values, ", "); all["header "+name] == "" {
			all["header "+name] = `""`
		}
	}
	return all
}

func listed(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		prefix, wildcard := strings.CutSuffix(strings.ToLower(pattern), "*")
		return name == prefix || wildcard && strings.HasPrefix(name, prefix)
	})
}

// withoutPort removes the port of a proxy from a URL for the requested host. Two proxies on one
// machine have different ports, which they put into their redirects.
func withoutPort(location string, r Request, p Proxy) string {
	host := strings.TrimSuffix(r.Host, ":"+(&url.URL{Host: r.Host}).Port())
	scheme, rest, _ := strings.Cut(location, "://")
	if path, ok := strings.CutPrefix(rest, host+":"+strconv.Itoa(p.Port)+"/"); ok {
		return scheme + "://" + host + "/" + path
	}
	return location
}

// compare returns the differences between the responses to repetitions of one request.
func (o *Options) compare(r Request, old, gateway []response) (all []Difference) {
	var olds, news []map[string]string
	names := map[string]bool{}
	for i := range old {
		a, b := o.fields(old[i]), o.fields(gateway[i])
		const location = "header location"
		if withoutPort(a[location], r, o.Old) == withoutPort(b[location], r, o.New) {
			b[location] = a[location]
		}
		if old[i].stock && !o.Strict {
			for _, name := range []string{"body", "header content-type", "header cache-control"} {
				b[name] = a[name]
			}
		}
		for name := range b {
			if !o.Strict && a[name] == "" && (name == "header retry-after" || strings.HasPrefix(name, "header x-ratelimit-")) {
				delete(b, name) // the gateway's rate limits add them
			}
		}
		olds, news = append(olds, a), append(news, b)
		for _, name := range slices.Concat(slices.Collect(maps.Keys(a)), slices.Collect(maps.Keys(b))) {
			names[name] = true
		}
	}
	// Responses with different statuses have little else in common.
	if d, differs := o.difference("status", olds, news); differs && !d.Unstable {
		return []Difference{d}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if d, differs := o.difference(name, olds, news); differs {
			all = append(all, d)
		}
	}
	return all
}

func (o *Options) difference(name string, olds, news []map[string]string) (Difference, bool) {
	a, b := distinct(olds, name), distinct(news, name)
	if slices.Equal(a, b) && len(a) == 1 {
		return Difference{}, false
	}
	// A value that the old proxy changes by itself cannot be expected from the new one, but its presence can.
	changes := len(a) > 1 && name != "status" && !slices.Equal(b, []string{""})
	overlap := slices.ContainsFunc(a, func(value string) bool { return slices.Contains(b, value) })
	return Difference{Field: name, Old: o.show(name, a), New: o.show(name, b), Unstable: changes || overlap}, true
}

func distinct(responses []map[string]string, name string) (values []string) {
	for _, fields := range responses {
		values = append(values, fields[name])
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// show returns values as a report may contain them. A hash tells apart values that differ in a hidden part.
func (o *Options) show(name string, values []string) (shown []string) {
	for _, value := range values {
		text := o.hide(value)
		if value != "" && name != "header set-cookie" && secretHeader().MatchString(name) {
			text = "*"
		}
		if text != value {
			hash := sha256.Sum256([]byte(o.salt + value))
			text += fmt.Sprintf(" (%x)", hash[:3])
		}
		shown = append(shown, text)
	}
	return shown
}

// hide removes the credentials and the query values from the URLs in a text, escapes control
// characters, and shortens it.
func (o *Options) hide(text string) string {
	if at := strings.IndexAny(text, "?#"); at >= 0 && !o.ShowQueries {
		text = text[:at] + queryValue().ReplaceAllString(text[at:], "$1$2*")
	}
	if text = fault.Visible(userInfo().ReplaceAllString(text, "//*@")); len(text) > maxShown {
		return text[:maxShown] + "..."
	}
	return text
}
