package nginx

import (
	"errors"
	"net"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"

	pb "supercluster/api/gen/supercluster/v1"
)

// origin returns the scheme, host and port that NGINX puts before a relative Location.
func (r *request) origin() value {
	if r.block.disabled("absolute_redirect") {
		return nil
	}
	host := variable("host")
	if r.block.enabled("server_name_in_redirect") {
		host = r.lookup(r.server, "server_name", 0)
	}
	origin := join(r.scheme(), text("://"), host)
	if r.block.disabled("port_in_redirect") || r.arrivesAt((*listener).hasDefaultPort) {
		return origin
	}
	return join(origin, text(":"), r.port())
}

// port returns the value of $server_port. After a PROXY header, the gateway's variable has the port in that header.
func (r *request) port() value {
	if slices.ContainsFunc(r.when.listeners, (*listener).GetProxyProtocol) {
		return text(r.fixedPort())
	}
	return variable("listener_port")
}

// fixedPort gives each port its own branch.
func (r *request) fixedPort() string {
	for {
		port := r.when.listeners[0].GetPort()
		if r.arrivesAt(func(l *listener) bool { return l.GetPort() == port }) || r.err != nil {
			return strconv.Itoa(int(port))
		}
	}
}

// absolute completes a Location that starts with a slash.
func (r *request) absolute(target value) value {
	if head, _ := target.head(); strings.HasPrefix(head, "/") || head == "" && len(target) > 0 && r.startsPath(target[0]) {
		return join(r.origin(), target)
	}
	return target
}

// startsPath reports whether a part is empty or starts with a slash.
func (c *converter) startsPath(p part) bool {
	if p.kind != groupPart {
		return p.is("path")
	}
	if parts := sequence(p.of.tree); len(parts) > 1 && parts[0].Op == syntax.OpBeginText && parts[1].Op == syntax.OpCapture && parts[1].Cap == p.group {
		return true // the group is the start of the path
	}
	group := c.image(value{p})
	paths, _ := c.compile("^(?:/.*)?$", false, false)
	// What follows a whole path segment is taken for a path too, as in `^/api(.*)`.
	return p.isTail() && !strings.HasSuffix(p.of.lead, "/") || group != nil && c.possible([]*pattern{group}, []*pattern{paths}) == no
}

// redirect ends the request with a redirect.
func (r *request) redirect(n *node, status uint32, target, query value) {
	target = r.absolute(target)
	own, keeps := query.ownQuery()
	url := target
	if len(own) == 0 && keeps {
		url = join(target, variable("is_args"), variable("query"))
	} else if len(query) > 0 {
		url = join(target, text("?"), query)
	}
	template, err := url.template()
	if err == nil && template == "" {
		err = errors.New("its target is empty")
	}
	redirect := &pb.Redirect{Url: template}
	if err != nil || keeps && len(own) > 0 {
		// A template has no groups, and cannot leave out the separator of an empty query.
		fields, reason := r.redirectFields(target, own, keeps)
		if reason == nil && len(own) > 0 {
			fields.AppendQuery, reason = query.appends(), query.checkOrder(fields.GetRegex())
		}
		if reason == nil {
			if redirect = fields; fields.GetHost() == "" && fields.GetPort() == 0 {
				r.result.Default("A redirect without `url` is always absolute. It has the port in the Host header, unless it changes the scheme.")
			}
		} else if err != nil {
			r.cannot(n, reason)
			return
		} else {
			n.Differs("If the request has no query string, the new one ends with `&`.")
		}
	}
	redirect.Status = status
	r.finish(&pb.Route{Redirect: redirect})
}

// redirectFields expresses a redirect as changes to the URL of the request.
func (r *request) redirectFields(target, query value, keepsQuery bool) (*pb.Redirect, error) {
	out := &pb.Redirect{DropQuery: !keepsQuery}
	path, err := r.cutOrigin(out, target)
	if err != nil {
		return nil, err
	}
	if len(path) == 0 {
		path = text("/")
	}
	if s, ok := path.constant(); ok && len(query) == 0 && !strings.Contains(s, "#") {
		out.Path = escapePath(s)
		return out, nil
	}
	if slices.ContainsFunc(slices.Concat(path, query), func(p part) bool { return p.kind == literalPart && strings.Contains(p.text, "#") }) {
		return nil, errors.New("its target has a fragment as well as parts of the request")
	}
	if len(query) > 0 {
		path = join(path, text("?"), query)
	}
	out.Regex, out.Substitution, err = path.substitution()
	return out, err
}

// cutOrigin moves the scheme, host and port of a URL into a redirect, and returns its path.
func (r *request) cutOrigin(out *pb.Redirect, url value) (value, error) {
	if len(url) > 0 && url[0].is("scheme") {
		url = url[1:]
	}
	head, rest := url.head()
	scheme, authority, ok := strings.Cut(head, "://")
	if !ok || strings.Contains(scheme, "/") {
		if strings.HasPrefix(head, "/") || head == "" && len(rest) > 0 && r.startsPath(rest[0]) {
			return url, nil
		}
		return nil, errors.New("its target is neither a URL nor an absolute path")
	}
	out.Scheme = scheme
	if authority == "" && len(rest) > 0 && (rest[0].is("host") || rest[0].is("authority")) {
		if authority, rest = rest[1:].head(); authority != "" && authority[0] != ':' && authority[0] != '/' {
			return nil, errors.New("its host has a variable part")
		}
	}
	if strings.HasSuffix(authority, ":") && len(rest) > 0 && rest[0].is("listener_port") {
		authority, rest = join(text(authority+r.fixedPort()), rest[1:]).head()
	}
	if slash := strings.IndexByte(authority, '/'); slash >= 0 {
		authority, rest = authority[:slash], join(text(authority[slash:]), rest)
	} else if len(rest) > 0 && !r.startsPath(rest[0]) {
		return nil, rest[0].unusable()
	}
	out.Host = authority
	if host, port, err := net.SplitHostPort(authority); err == nil {
		number, err := strconv.ParseUint(port, 10, 16)
		if err != nil {
			return nil, errors.New("its port is not valid")
		}
		out.Host, out.Port = host, uint32(number)
	}
	return rest, nil
}
