package policy

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const (
	maxBackends   = 16
	maxMirrors    = 15        // in addition to `mirror`
	maxShare      = 1_000_000 // weight of a backend
	maxAnswer     = 4 << 10
	maxRouteLimit = 24 * time.Hour
)

// named is the name of a field and whether the field is set.
type named struct {
	name  string
	there bool
}

// oneOf returns an error if more than one of the fields is set.
func oneOf(message string, parts ...named) error {
	first := ""
	for _, p := range parts {
		switch {
		case !p.there:
		case first == "":
			first = p.name
		default:
			return fault.Field(message+"."+p.name, "cannot be combined with %s", first).WithHint("specify only one of them")
		}
	}
	return nil
}

// normalDestination checks the destination of a route.
func normalDestination(out *pb.Route) error {
	parts := []named{
		{"service", out.GetService() != ""}, {"backends", len(out.GetBackends()) > 0}, {"redirect", out.GetRedirect() != nil}, {"answer", out.GetAnswer() != nil},
	}
	if err := oneOf("route", parts...); err != nil {
		return err
	}
	if err := normalRouteConnections(out); err != nil {
		return err
	}
	if out.GetFiles() == nil && !slices.ContainsFunc(parts, func(p named) bool { return p.there }) {
		return fault.Field("route.service", "is empty").WithHint("specify the service that receives the requests, or set backends, files, redirect or answer")
	}
	if out.GetService() != "" {
		return destination("route", out.GetService(), "", out.GetPort())
	}
	if out.GetPort() != "" {
		return fault.Field("route.port", "is only valid with `service`").WithHint("set the port on each backend")
	}
	if err := normalBackends(out); err != nil {
		return err
	}
	if out.GetRedirect() != nil {
		return normalRedirect(out)
	}
	return checkAnswer(out.GetAnswer())
}

// destination checks a reference to a port of a service.
func destination(field, service, namespace, port string) error {
	if err := valid.UnreservedLabel(field+".service", service); err != nil {
		return err
	}
	if namespace != "" {
		if err := valid.UnreservedLabel(field+".namespace", namespace); err != nil {
			return err
		}
	}
	if port != "" {
		return valid.Label(field+".port", port)
	}
	return nil
}

func normalBackends(out *pb.Route) error {
	all := out.GetBackends()
	if n := len(all); n > maxBackends {
		return fault.Field("route.backends", "has %d services, the limit is %d", n, maxBackends)
	}
	at, sum := map[string]int{}, uint32(0)
	for i, b := range all {
		field := valid.Indexed("route.backends", i)
		if err := normalShare(field, b); err != nil {
			return err
		}
		if b.GetRegion() != "" {
			if err := valid.Label(field+".region", b.GetRegion()); err != nil {
				return err
			}
		}
		k := backendKey(b)
		if first, twice := at[k]; twice {
			return fault.Field(field, "is a duplicate of %s", valid.Indexed("route.backends", first)).WithHint("merge the entries and add up their weights")
		}
		at[k] = i
		if b.GetWeight() > maxShare {
			return fault.Field(field+".weight", "%d exceeds the maximum of %d", b.GetWeight(), maxShare)
		}
		sum += WeightOf(b)
	}
	if len(all) > 0 && sum == 0 {
		return fault.Field("route.backends", "the weights sum to 0, so no backend would receive requests").WithHint("set at least one weight above 0")
	}
	return nil
}

// WeightOf returns the weight of a backend. The default is 1.
func WeightOf(b *pb.Backend) uint32 {
	if b.Weight == nil {
		return 1
	}
	return b.GetWeight()
}

func normalRedirect(out *pb.Route) error {
	const field = "route.redirect"
	r := out.GetRedirect()
	r.Scheme = strings.ToLower(r.GetScheme())
	switch {
	case proto.Size(r) == 0 || proto.Equal(r, &pb.Redirect{Status: r.GetStatus()}):
		return fault.Field(field, "redirects to the same URL").WithHint("specify a scheme, host, port, path, prefix, regex or url")
	case !slices.Contains([]string{"", "http", "https"}, r.GetScheme()):
		return fault.Field(field+".scheme", "%s must be http or https", valid.Quote(r.GetScheme()))
	case r.GetPort() > 65535:
		return fault.Field(field+".port", "%d is not a valid port", r.GetPort())
	case !slices.Contains([]uint32{0, 301, 302, 303, 307, 308}, r.GetStatus()):
		return fault.Field(field+".status", "%d is not a redirect status", r.GetStatus()).WithHint("use 301, 302, 303, 307 or 308")
	case r.GetUrl() != "":
		return checkRedirectURL(field, r)
	}
	if err := oneOf(field, named{"path", r.GetPath() != ""}, named{"prefix", r.GetPrefix() != ""}, named{"regex", r.GetRegex() != ""}); err != nil {
		return err
	}
	if err := substitution(field, &pb.Rewrite{Regex: r.GetRegex(), Substitution: r.GetSubstitution()}); err != nil {
		return err
	}
	if r.GetHost() != "" {
		if r.Host = valid.CanonicalHost(r.GetHost()); strings.HasPrefix(r.GetHost(), "*") {
			return fault.Field(field+".host", "%s is not a valid redirect host", valid.Quote(r.GetHost())).WithHint("omit host to keep the host of the request")
		}
		if err := valid.Host(field+".host", r.GetHost()); err != nil {
			return err
		}
	}
	return newPath(field, out, r.GetPrefix(), r.GetPath())
}

// newPath checks the replacement for the path of a request, or for the route's prefix in that path.
func newPath(field string, route *pb.Route, prefix, path string) error {
	if err := oneOf(field, named{"path", path != ""}, named{"prefix", prefix != ""}); err != nil {
		return err
	}
	if prefix != "" && (route.GetMatch().GetPath() != "" || route.GetMatch().GetRegex() != "") {
		return fault.Field(field+".prefix", "replaces the prefix of the route, but the route does not match by prefix").WithHint("use %s.path", field)
	}
	for _, p := range []struct{ name, text string }{{"prefix", prefix}, {"path", path}} {
		if p.text == "" {
			continue
		}
		if err := valid.Line(field+"."+p.name, p.text, valid.MaxPath); err != nil {
			return err
		}
		if !strings.HasPrefix(p.text, "/") || strings.ContainsAny(p.text, "?# "+noPath) {
			return fault.Field(field+"."+p.name, "%s is not a valid path", valid.Quote(p.text)).WithHint("start with `/` and encode a space as %%20; the query string is preserved")
		}
	}
	return nil
}

func normalRewrite(out *pb.Route) error {
	const field = "route.rewrite"
	r := out.GetRewrite()
	if r == nil {
		return nil
	}
	if out.GetRedirect() != nil || out.GetAnswer() != nil {
		return fault.Field(field, "is only valid for routes that forward requests to a service").WithHint("remove it")
	}
	if err := oneOf(field, named{"prefix", r.GetPrefix() != ""}, named{"path", r.GetPath() != ""}, named{"regex", r.GetRegex() != ""}); err != nil {
		return err
	}
	if err := newPath(field, out, r.GetPrefix(), r.GetPath()); err != nil {
		return err
	}
	if err := substitution(field, r); err != nil {
		return err
	}
	if err := normalRewriteHost(field, r); err != nil {
		return err
	}
	if proto.Size(r) == 0 {
		out.Rewrite = nil
	}
	return nil
}

// substitution checks the replacement of a regex rewrite, in which \0 is the match and \1 to \9 are
// its groups.
func substitution(field string, r *pb.Rewrite) error {
	if r.GetRegex() == "" {
		if r.GetSubstitution() != "" {
			return fault.Field(field+".substitution", "requires `regex`")
		}
		return nil
	}
	if err := valid.Regexp(field+".regex", r.GetRegex()); err != nil {
		return err
	}
	s := r.GetSubstitution()
	if err := valid.Line(field+".substitution", s, valid.MaxPath); err != nil {
		return err
	}
	if strings.ContainsAny(s, " #") {
		return fault.Field(field+".substitution", "%s contains a space or `#`, which a request target cannot contain", valid.Quote(s)).
			WithHint("use %%20 or %%23, and omit NGINX flags such as `break`")
	}
	groups := regexp.MustCompile(r.GetRegex()).NumSubexp()
	for i := 0; i < len(s); i++ {
		if s[i] != '\\' {
			continue
		}
		i++
		if i < len(s) && s[i] == '\\' {
			continue
		}
		if i == len(s) || s[i] < '0' || s[i] > '9' {
			return fault.Field(field+".substitution", "%s has a `\\` that is not followed by a group number", valid.Quote(s)).WithHint("use `\\1` for the first group and `\\\\` for a literal backslash")
		}
		if group := int(s[i] - '0'); group > groups {
			return fault.Field(field+".substitution", "%s refers to group %d, but the number of groups is %d", valid.Quote(s), group, groups)
		}
	}
	return checkQuerySubstitution(field, r.GetRegex(), s)
}

func normalMirror(field string, out *pb.Route, m *pb.Mirror) error {
	if m == nil {
		return nil
	}
	if out.GetRedirect() != nil || out.GetAnswer() != nil {
		return fault.Field(field, "is only valid for routes that forward requests to a service").WithHint("remove it")
	}
	if m.Percent != nil && !(m.GetPercent() >= 0 && m.GetPercent() <= 100) { // also rejects NaN
		return fault.Field(field+".percent", "%v must be between 0 and 100", m.GetPercent())
	}
	return destination(field, m.GetService(), m.GetNamespace(), m.GetPort())
}

func checkAnswer(a *pb.Answer) error {
	const field = "route.answer"
	switch {
	case a == nil:
		return nil
	case a.GetStatus() < 200 || a.GetStatus() > 599:
		return fault.Field(field+".status", "%d is not a valid response status", a.GetStatus()).WithHint("use 200 to 599")
	case len(a.GetBody()) > maxAnswer:
		return fault.Oversized(field+".body", "a response body", len(a.GetBody()), maxAnswer)
	}
	if err := valid.Text(field+".body", a.GetBody(), maxAnswer); err != nil {
		return err
	}
	if t := a.GetContentType(); t != "" {
		return checkContentType(field+".content_type", t)
	}
	return nil
}

// normalTimeouts checks request timeouts. 0 disables a timeout.
func normalTimeouts(field string, t *pb.Timeouts) error {
	for _, d := range []struct {
		name string
		time *durationpb.Duration
	}{{"total", t.GetTotal()}, {"idle", t.GetIdle()}, {"try", t.GetTry()}} {
		if d.time == nil {
			continue
		}
		if err := valid.Duration(field+"."+d.name, &d.time, 0, 0, maxRouteLimit); err != nil {
			return err
		}
		if got := d.time.AsDuration(); got != 0 && got < time.Millisecond {
			return fault.Field(field+"."+d.name, "%v is below the minimum of 1ms", got)
		}
	}
	if total, try := t.GetTotal().AsDuration(), t.GetTry().AsDuration(); total > 0 && try > total {
		return fault.Field(field+".try", "%v exceeds the total timeout of %v", try, total)
	}
	return nil
}
