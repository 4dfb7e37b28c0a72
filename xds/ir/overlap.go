package ir

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"sort"
	"strings"

	"google.golang.org/protobuf/proto"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/registry/policy"
	"supercluster/xds/wording"
)

// Overlaps are the routes of the hosts of some route, by host and in matching order, including those that are never
// matched. They show which requests a route gets, and which it takes from others. If some redirect, they are those of all hosts.
// They are not safe for concurrent use.
type Overlaps map[string][]Route

// OverlapsOf returns the routes that share a host with some. all are the routes of the namespace, sorted by name.
func OverlapsOf(some []*pb.Route, all iter.Seq[*pb.Route]) Overlaps {
	v := Overlaps{}
	for _, r := range some {
		for _, host := range r.GetHosts() {
			v[strings.ToLower(host)] = nil
		}
	}
	every := slices.ContainsFunc(some, func(r *pb.Route) bool { return r.GetRedirect() != nil })
	for r := range all {
		for _, host := range r.GetHosts() {
			host = strings.ToLower(host)
			if routes, asked := v[host]; asked || every {
				v[host] = append(routes, wantedRoutes(r)...)
			}
		}
	}
	for _, routes := range v {
		slices.SortStableFunc(routes, byRank)
	}
	return v
}

// wantedRoutes returns the table entries of a registry route as if its service existed.
func wantedRoutes(r *pb.Route) []Route {
	return inForms(r, Route{Rule: r, Target: wording.GoesTo(r)})
}

// withPath returns the routes of a host with exactly the path of r, in matching order.
func (v Overlaps) withPath(host string, r Route) []Route {
	routes := v[strings.ToLower(host)]
	from, _ := slices.BinarySearchFunc(routes, r, byPath)
	n := sort.Search(len(routes)-from, func(n int) bool { return byPath(routes[from+n], r) != 0 })
	return routes[from : from+n]
}

// others are those with the path of r that get requests which r would get without them, or the other way round.
func (v Overlaps) others(host string, r Route) []Route {
	return slices.DeleteFunc(slices.Clone(v.withPath(host, r)), func(o Route) bool {
		return o.When != r.When || !slices.Equal(o.Rule.GetListeners(), r.Rule.GetListeners())
	})
}

// HiddenBy returns the name of the route that gets all requests that r matches on a host; empty if r gets any.
func (v Overlaps) HiddenBy(r *pb.Route, host string) string {
	by := ""
	for _, mine := range wantedRoutes(r) {
		if higher := v.hiddenByPriority(host, mine); higher != "" {
			by = cmp.Or(by, higher)
			continue
		}
		for _, other := range v.withPath(host, mine) {
			if other.Name == r.GetName() {
				return ""
			}
			if other.hides(mine) {
				if by == "" {
					by = other.Name
				}
				break
			}
		}
	}
	return by
}

// hides reports whether a route matches every request that o matches. Unlike covers, it also
// compares lists of methods.
func (r Route) hides(o Route) bool {
	mine, theirs := r.Rule.GetMatch().GetMethods(), o.Rule.GetMatch().GetMethods()
	if len(mine) > 0 && len(theirs) > 0 && !slices.ContainsFunc(theirs, func(method string) bool { return !slices.Contains(mine, method) }) {
		widened := proto.CloneOf(o.Rule.GetMatch())
		widened.Methods = mine
		o.When = when(widened)
	}
	return r.covers(o)
}

// Target describes the service that a route names.
type Target struct {
	Known     bool // the service has an instance or a definition
	Instances int
	Ports     []string // named ports
	// Protocol is that of its definition; unspecified if that says none.
	Protocol pb.Protocol
	// Region is the region that this was read from, if others may have more instances.
	Region string
}

// Targets tells what is known of a service; an empty namespace is that of the route.
type Targets func(namespace, service string) Target

// Warnings returns messages for users about properties of a route that are probably unintended.
func (v Overlaps) Warnings(r *pb.Route, targets Targets) []string {
	return fault.Texts(v.WarningsWithReasons(r, targets))
}

// WarningsWithReasons is Warnings for callers that pass the reason codes on.
func (v Overlaps) WarningsWithReasons(r *pb.Route, targets Targets) []fault.Warning {
	var first, all []string
	if e, ok := fault.As(policy.CheckPrefix("prefix", cmp.Or(r.GetPrefix(), "/"))); ok {
		first = append(first, fmt.Sprintf("its prefix is no longer valid for new writes: %s (%s)", e.Message, e.Hint))
	}
	if r.GetRedirect() != nil {
		if text := v.goesRound(r); text != "" {
			all = append(all, text)
		}
	}
	all = slices.Concat(all, v.rewriteWarnings(r), matchWarnings(r), portWarnings(r.GetRedirect()), wording.VariableWarnings(r))
	if to := r.GetService(); to != "" {
		all = append(all, missing(to, r.GetPort(), targets("", to), "requests fail with 503")...)
	}
	for _, b := range r.GetBackends() {
		if b.GetStatus() == 0 {
			all = append(all, missing(b.GetService(), b.GetPort(), targets(b.GetNamespace(), b.GetService()), "its share of the requests fails with 503")...)
		}
	}
	for _, to := range policy.MirrorsOf(r) {
		all = append(all, missing(to.GetService(), to.GetPort(), targets(to.GetNamespace(), to.GetService()), "no requests are mirrored to it")...)
	}
	return slices.Concat(fault.Warnings(first), v.conflicts(r), fault.Warnings(all), expressionWarnings(r))
}

func expressionWarnings(r *pb.Route) []fault.Warning {
	size := wording.ExpressionSize(r)
	if size <= wording.SmallExpression {
		return nil
	}
	return fault.WarningsFor(fault.OtherClients, fmt.Sprintf("its regular expression has about %d instructions: this needs no action, "+
		"unless a proxy has a handwritten or very old bootstrap file, in which re2.max_program_size.error_level is 100", size))
}

// missing describes what a service lacks to get requests, and what follows from that.
func missing(name, port string, t Target, follows string) []string {
	in := ""
	if t.Region != "" {
		in = " in region " + t.Region
	}
	switch {
	case !t.Known:
		return []string{fmt.Sprintf("there is no service %q%s: %s until it has an instance", name, in, follows)}
	case t.Instances == 0:
		return []string{fmt.Sprintf("service %q has no instance%s: %s until it has one", name, in, follows)}
	case port != "" && !slices.Contains(t.Ports, port):
		has := "it has no named ports"
		if len(t.Ports) > 0 {
			has = "its named ports are " + listed(slices.Compact(slices.Sorted(slices.Values(t.Ports))))
		}
		return []string{fmt.Sprintf("service %q has no port %q%s: %s; %s", name, port, in, follows, has)}
	}
	return nil
}

// conflicts describes the requests that a route loses to others or takes from them, if the reason is easily
// overlooked.
func (v Overlaps) conflicts(r *pb.Route) []fault.Warning {
	const byLength = "the longer prefix wins"
	byName := "both routes have the same host and prefix, and the first by name wins"
	if r.GetMatch() != nil {
		byName = "both routes have the same match, and the first by name wins"
	}
	ranks := map[string][]string{} // hosts and prefixes that each text is about
	var all []fault.Warning        // in order, with formats as their texts
	note := func(format, other, rule, place string) {
		text := fmt.Sprintf(format, other) + " %s: " + rule
		if ranks[text] == nil {
			all = append(all, fault.Warning{Text: text, Reason: fault.RouteOverlap, Details: fault.Details{"route": other}})
		}
		ranks[text] = append(ranks[text], place)
	}
	mine, hidden := wantedRoutes(r)[0], 0
	for _, host := range r.GetHosts() {
		place := host + wording.PathOf(r)
		if by := v.HiddenBy(r, host); by != "" {
			rule := byName
			if v.hiddenByPriority(host, mine) != "" {
				rule = "the higher priority wins"
				if slices.ContainsFunc(v[strings.ToLower(host)], func(o Route) bool { return o.Name == by && o.priority() == mine.priority() }) {
					rule = "the first by `order` wins"
				}
			}
			note("route %q receives the requests for", by, rule, place)
			hidden++
			continue
		}
		same := v.others(host, mine)
		if next := 1 + slices.IndexFunc(same, func(o Route) bool { return o.Name == r.GetName() }); next < len(same) {
			note("this route, not route %q, receives the requests for", same[next].Name, byName, place)
		}
		if mine.Compare != ComparePrefix {
			continue
		}
		// With both /api and /api/, the latter gets nearly all requests.
		if other := v.others(host, Route{Prefix: mine.Prefix + "/", When: mine.When, Rule: r}); len(other) > 0 && mine.segments() && other[0].Target != mine.Target {
			note("route %q receives the requests below", other[0].Name, byLength, place+"/")
		}
		short := Route{Prefix: strings.TrimSuffix(mine.Prefix, "/"), Whole: true, When: mine.When, Rule: r}
		if other := v.others(host, short); short.Prefix != mine.Prefix && short.segments() && len(other) > 0 && other[0].Target != mine.Target {
			note("this route, not route %q, receives the requests below", other[0].Name, byLength, place)
		}
	}
	for n, w := range all {
		all[n].Text = fmt.Sprintf(w.Text, listed(ranks[w.Text]))
		if hidden == len(r.GetHosts()) {
			all[n].Text, all[n].Reason = "the route is shadowed and never matches: "+all[n].Text, fault.RouteShadowed
		}
	}
	return all
}

// listed joins at most five names.
func listed(names []string) string {
	const most = 5
	if more := len(names) - most; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), more)
	}
	return strings.Join(names, ", ")
}
