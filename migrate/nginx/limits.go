package nginx

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	pb "supercluster/api/gen/supercluster/v1"
)

// A limit is a limit_req or limit_conn directive. The routes that use a zone share its counters in NGINX.
type limit struct {
	policy   *pb.Limit
	zone, by *node
}

func (l limit) equal(o limit) bool { return l.zone == o.zone && proto.Equal(l.policy, o.policy) }

func (r *request) rateLimits() []limit {
	var all []limit
	for _, n := range r.block.inherited("limit_req") {
		if r.block.enabled("limit_req_dry_run") {
			n.NotNeeded("With limit_req_dry_run, it rejects nothing.")
			continue
		}
		zone, key, applies := r.zone(n, n.option("zone"))
		if !applies {
			continue
		}
		rate := &pb.Rate{Key: key, Per: durationpb.New(time.Second)}
		count, perMinute := strings.CutSuffix(strings.TrimSuffix(zone.option("rate"), "r/s"), "r/m")
		if perMinute {
			rate.Per = durationpb.New(time.Minute)
		}
		requests, err := strconv.ParseUint(count, 10, 29)
		burst, _ := strconv.ParseUint(n.option("burst"), 10, 29)
		if err != nil || requests == 0 || n.option("burst") != "" && strings.Trim(n.option("burst"), "0123456789") != "" {
			n.Manual("The rate or the burst is not valid. Write a limit policy.")
			r.close(n)
			continue
		}
		rate.Requests, rate.Burst = uint32(requests), uint32(burst)+1
		if burst > 0 && !n.has("nodelay") {
			r.delay(n, rate)
		}
		status, ok := parseStatus(r.block.setting("limit_req_status").arg(0))
		if !ok || status < 400 {
			status = 503
		}
		r.result.Default("Responses of routes with a rate limit have X-RateLimit headers.%s", r.result.ByEngine(" Buckets are refilled when the routes change.", ""))
		r.result.Default("A path with `;` that could avoid the limit of a route receives status 400.")
		all = append(all, limit{&pb.Limit{Rates: []*pb.Rate{rate}, Status: status}, zone, n})
	}
	return all
}

func (r *request) connectionLimits() []limit {
	var all []limit
	for _, n := range r.block.inherited("limit_conn") {
		if r.block.enabled("limit_conn_dry_run") {
			n.NotNeeded("With limit_conn_dry_run, it rejects nothing.")
			continue
		}
		zone, key, applies := r.zone(n, n.arg(0))
		if !applies {
			continue
		}
		most, err := strconv.ParseUint(n.arg(1), 10, 16)
		if err != nil || most == 0 {
			n.Manual("The number is not valid. Write a limit policy.")
			r.close(n)
			continue
		}
		n.Differs("%s A request over the limit receives status 429.", r.result.ByEngine(
			"The servers count the requests of all proxies together, which requires Envoy 1.40.", "In a region, the servers count the requests of all proxies together."))
		policy := &pb.Limit{Scope: pb.LimitScope_LIMIT_SCOPE_GLOBAL, Connections: &pb.ConnectionLimit{Max: uint32(most), Key: key}}
		all = append(all, limit{policy, zone, n})
	}
	return all
}

// zone returns the zone of a limit and its key. A limit does not apply to requests whose key is empty.
func (r *request) zone(n *node, name string) (zone *node, key []string, applies bool) {
	if zone = r.definition(r.server, n.name+"_zone", name); zone == nil {
		n.Manual("The zone is not defined in these files. Import the file that has %s_zone too, or write a limit policy.", n.name)
		r.close(n)
		return nil, nil, false
	}
	n.Converted()
	zone.Converted()
	if zone.arg(0) == "$server_name" {
		return zone, nil, true
	}
	v := r.expand(zone, zone.arg(0))
	for _, p := range v {
		header, isHeader := strings.CutPrefix(p.text, "header.")
		switch {
		case p.kind == literalPart || p.is("host") || p.is("authority"):
		case p.is("client_ip"):
			key = append(key, "client")
		case p.kind == variablePart && isHeader && n.name == "limit_req" && !strings.Contains(header, "|"):
			zone.Differs("Requests without the header share one bucket, instead of having no limit.")
			key = append(key, "header:"+header)
		default:
			zone.Manual("A limit cannot count by this key, so requests with different values share a counter. Choose another `key` in the limit policy.")
		}
	}
	return zone, slices.Compact(key), len(v) > 0
}

// countHostsTogether leaves out the names of a default server with a rate limit if no other server would take them.
// Each host of a route has its own counters, so a client could otherwise double its rate with another Host header.
func (c *converter) countHostsTogether(s *site) {
	if s.pattern != nil || !slices.Contains(s.hosts, "*") || !slices.ContainsFunc(s.leaves, func(l *leaf) bool { return len(l.limits) > 0 }) {
		return
	}
	competes := func(o *site) bool {
		return o != s && slices.ContainsFunc(o.hosts, isWildcard) &&
			slices.ContainsFunc(o.listeners, func(l *listener) bool { return slices.Contains(s.listeners, l) })
	}
	s.anyHost = !slices.ContainsFunc(c.sites, competes) && !slices.ContainsFunc(s.leaves, func(l *leaf) bool { return !slices.Equal(l.when.hosts, s.hosts) })
}
