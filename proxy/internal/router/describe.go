package router

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/proxy/internal/overview"
	"supercluster/xds/ir"
)

// traits are what the filters of an entry do. The closures of filters cannot tell.
type traits uint8

const (
	hasAccess traits = 1 << iota
	hasLimit
	hasWAF
	hasFiles
)

func traitsOf(p *pb.BuiltinPolicies) (t traits) {
	for n, has := range []bool{len(p.GetAccess().GetLevels()) > 0, p.GetLimits() != nil, p.GetWaf() != nil, p.GetContent().GetFiles() != nil} {
		if has {
			t |= 1 << n
		}
	}
	return t
}

// summary is what the status page needs to know of an entry beyond what requests use.
type summary struct {
	traits   traits
	redirect bool
	// noService is set if the servers have put a direct response in the place of a service that does not exist.
	noService bool
	// status is that of a direct response.
	status uint16
}

// summarize follows the compilation of the filters of a route.
func (c *compiler) summarize(r *routev3.Route) summary {
	s := summary{redirect: r.GetRedirect() != nil, status: uint16(r.GetDirectResponse().GetStatus())}
	s.noService = s.status == http.StatusServiceUnavailable && ir.IsMissingBody(r.GetDirectResponse().GetBody().GetInlineString())
	s.traits = c.traits[string(r.GetTypedPerFilterConfig()[policiesName].GetValue())]
	if shares := r.GetRoute().GetWeightedClusters().GetClusters(); len(shares) > 0 {
		common := ^traits(0) // a policy of only some backends does not protect the route
		for _, to := range shares {
			common &= c.traits[string(to.GetTypedPerFilterConfig()[policiesName].GetValue())]
		}
		s.traits |= common
	}
	return s
}

// Routes describes the routes of all hosts.
func (t *Table) Routes() (all []overview.Route) {
	t.mu.RLock()
	hosts := slices.Collect(maps.Values(t.hosts))
	t.mu.RUnlock()
	for _, h := range hosts {
		seen := map[[3]string]bool{} // a route has several entries, as for methods that are safe to retry
		for n := range h.entries {
			e := &h.entries[n]
			r := e.describe()
			internal := e.guard || r.Name == "" || r.Name[0] == '(' // as in "(invalid method)"
			if key := [3]string{r.Name, r.Path, r.To}; !seen[key] && (!internal || r.Error != "") {
				seen[key], r.Hosts = true, h.domains
				all = append(all, r)
			}
		}
	}
	return all
}

func (e *entry) describe() overview.Route {
	r := overview.Route{Name: e.info.Name, Path: e.Start + "*"}
	switch {
	case e.Pattern != nil:
		r.Path = "~ " + e.Pattern.String()
	case e.Exact:
		r.Path = "= " + e.Start
	case e.Segments:
		r.Path = e.Start
	case e.Start == "/", e.Start == "":
		r.Path = "/"
	}
	for n, name := range []string{"access", "limit", "waf"} {
		if e.summary.traits&(1<<n) != 0 {
			r.Policies = append(r.Policies, name)
		}
	}
	if u, ok := e.action.(unusable); ok {
		r.Error = u.cause.Error()
		return r
	}
	r.To = e.destination()
	if e.summary.noService {
		r.Error = "its service does not exist"
	}
	return r
}

func (e *entry) destination() string {
	var to []string
	if e.summary.traits&hasFiles != 0 {
		to = append(to, "files")
	}
	switch f := &e.forwarding; {
	case e.summary.redirect:
		return "redirect"
	case e.summary.status != 0 && len(to) == 0:
		return fmt.Sprint("status ", e.summary.status)
	case e.summary.status != 0:
	case len(f.split) == 0:
		to = append(to, f.cluster.Value())
	default:
		var from uint64
		for _, s := range f.split {
			to = append(to, fmt.Sprintf("%s (%.3g%%)", s.cluster, 100*float64(s.upTo-from)/float64(f.split[len(f.split)-1].upTo)))
			from = s.upTo
		}
	}
	return strings.Join(to, ", ")
}
