package verify

import (
	"crypto/sha256"
	"slices"
	"strings"

	"supercluster/internal/base/lazy"
)

// maxTarget bounds the length of a request target. Proxies accept about half of it by default.
const maxTarget = 16 << 10

// maxPlanSize bounds the total size of the requests of a plan.
const maxPlanSize = 256 << 20

var (
	tokenPattern = lazy.Regexp("^[!#$%&'*+.^_`|~0-9A-Za-z-]{1,128}$")
	hostPattern  = lazy.Regexp(`^([\w.-]{1,253}|\[[0-9a-fA-F:.]{2,45}\])(:\d{1,5})?$`)
)

// Request is a request without a body.
type Request struct {
	Method, Host string
	// Target is the path and the query. It is sent byte for byte.
	Target string
	// Headers are lines of the form "Name: value".
	Headers []string
	// Origin names the log line or the route that the request comes from.
	Origin string
}

// ValidHost reports whether text can be a Host header.
func ValidHost(text string) bool { return hostPattern().MatchString(text) }

// ValidHeader reports whether a line of the form "Name: value" can be added to a request without a body.
func ValidHeader(line string) bool {
	name, value, ok := strings.Cut(line, ":")
	return ok && ValidName(name) && !strings.ContainsFunc(value, func(c rune) bool { return c < ' ' || c == 0x7f }) &&
		!slices.Contains([]string{"host", "connection", "content-length", "transfer-encoding", "upgrade"}, strings.ToLower(name))
}

// ValidName reports whether text can be the name of a method or a header.
func ValidName(text string) bool { return tokenPattern().MatchString(text) }

// valid reports whether a request is exactly one request for a path when it is written.
func (r Request) valid() bool {
	return ValidName(r.Method) && ValidHost(r.Host) && len(r.Target) <= maxTarget && strings.HasPrefix(r.Target, "/") &&
		!strings.ContainsFunc(r.Target, func(c rune) bool { return c <= ' ' || c == 0x7f }) &&
		!slices.ContainsFunc(r.Headers, func(line string) bool { return !ValidHeader(line) })
}

func (r Request) safe() bool { return r.Method == "GET" || r.Method == "HEAD" }

// Plan collects distinct requests. Set the first four fields before adding any.
type Plan struct {
	// Methods are the methods that may be sent.
	Methods []string
	// Host is the host of requests whose source names none.
	Host string
	// NeedsName makes Derive replace Host with a host of the routes, since certificates rarely list addresses.
	NeedsName bool
	// Limit is the maximum number of requests.
	Limit int

	Requests []Request
	Skipped  Skipped
	// WithoutHost counts the requests that use Host.
	WithoutHost int

	seen map[[sha256.Size]byte]bool
	size int
}

// Skipped counts the input that is not sent.
type Skipped struct {
	Unreadable int `json:"unreadable"`
	// FirstUnreadable is the position of the first unreadable line.
	FirstUnreadable string `json:"first_unreadable,omitempty"`
	Duplicates      int    `json:"duplicates"`
	OtherMethods    int    `json:"other_methods"`
	// OverLimit is set if there are more requests than the limit. The rest of the input is not read.
	OverLimit bool `json:"over_limit"`
}

func (p *Plan) unreadable(origin string) {
	if p.Skipped.Unreadable++; p.Skipped.FirstUnreadable == "" {
		p.Skipped.FirstUnreadable = origin
	}
}

func (p *Plan) add(r Request) {
	hostless := r.Host == ""
	if hostless {
		r.Host = p.Host
	}
	text := strings.Join(append([]string{r.Method, r.Host, r.Target}, r.Headers...), "\n")
	key := sha256.Sum256([]byte(text))
	switch {
	case ValidName(r.Method) && !slices.Contains(p.Methods, r.Method):
		p.Skipped.OtherMethods++
	case !r.valid():
		p.unreadable(r.Origin)
	case p.seen[key]:
		p.Skipped.Duplicates++
	case len(p.Requests) >= p.Limit || p.size > maxPlanSize:
		p.Skipped.OverLimit = true
	default:
		if p.seen == nil {
			p.seen = map[[sha256.Size]byte]bool{}
		}
		if hostless {
			p.WithoutHost++
		}
		// The fields are parts of a much longer line.
		r.Method, r.Host, r.Target = strings.Clone(r.Method), strings.Clone(r.Host), strings.Clone(r.Target)
		p.seen[key], p.size, p.Requests = true, p.size+len(text), append(p.Requests, r)
	}
}
