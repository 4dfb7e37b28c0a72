package gatewayapi

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
)

// certificateDirectory is where the proxies must have the files of each TLS Secret. The Helm chart mounts them there.
const certificateDirectory = "/etc/gateway-tls"

func (im *importer) convertGateways(objects []*object) (all []*gateway) {
	if len(objects) == 0 {
		g := im.newGateway(&object{}, conversion.GatewayName)
		g.message.Listeners = []*pb.GatewayListener{{Name: "http", Port: 80}}
		g.listeners = []*listener{{hostname: "*", kinds: protocols["HTTP"].kinds, parent: &g.parent, port: g.message.GetListeners()[0]}}
		im.assumed = &g.parent
		im.Add(g.message).Comment = "The manifests have no Gateway, so this one is assumed."
	}
	im.severalGateways = len(objects) > 1
	for _, o := range objects {
		g := im.newGateway(o, conversion.GatewayName)
		if im.severalGateways {
			g.message.Name = im.Name("gateway", o.Name)
		}
		im.addListeners(&g.parent)
		o.spec.get("gatewayClassName").notNeeded("SuperCluster configures the proxies")
		o.spec.get("addresses").differs("the listeners bind all addresses; assign this address to the proxies or their load balancer")
		o.spec.get("infrastructure", "labels").notNeeded("you deploy the proxies")
		o.spec.get("infrastructure", "annotations").differs("set this on the Service or the pods of the proxies if they need it")
		o.spec.get("infrastructure", "parametersRef").manual("the parameters of the controller are not converted; check whether the proxies need them")
		o.spec.get("allowedListeners").notNeeded("each ListenerSet has a verdict of its own")
		o.spec.get("tls", "backend").manual("set tls.certificate and tls.key of the services to the files of this Secret")
		if err := im.valid(g.message); err != nil {
			o.directive.Manual("the Gateway is not converted: %v", err)
			for _, l := range g.listeners {
				l.port = nil
			}
		} else {
			im.Add(g.message, append([]*conversion.Directive{o.directive}, directives(o.spec.get("listeners"))...)...)
		}
		all = append(all, g)
	}
	return all
}

func (im *importer) portName(l *listener) string {
	name := fmt.Sprintf("%s-%d", l.protocol, l.Number)
	if im.severalGateways { // routes select listeners by name, across gateways
		name = l.parent.gateway.message.GetName() + "-" + name
	}
	return im.Name("listener", name)
}

func (im *importer) certificate(l *listener, f *field, secret Reference) (*pb.ServedCertificate, error) {
	directory := certificateDirectory + "/" + secret.Name
	if secret.Namespace != l.parent.Namespace {
		directory += "." + secret.Namespace
	}
	f.manual("put tls.crt and tls.key of this Secret into %s on each proxy, or replace the paths with a certificate resource", directory)
	return &pb.ServedCertificate{Certificate: directory + "/tls.crt", Key: directory + "/tls.key"}, nil
}

func (im *importer) isolateListeners(g *gateway) {
	for _, l := range g.listeners {
		if route := im.notFound(l); route != nil {
			route.Name = im.Name("route", route.GetListeners()[0]+"-"+l.name+"-not-found")
			im.Add(route, directives(l.spec.get("hostname"))...).Comment = "Keeps the requests for this listener from the routes of wider listeners."
		}
	}
}

func tooLarge(at *object) error {
	return fault.New(fault.TooLarge, "%s: the import results in more than %d documents", at.root.at, conversion.MaxDocuments).
		WithHint("import one Gateway at a time")
}

// checkSize rejects too many matches before the time is spent to convert them.
func checkSize(routes []*object) error {
	count := 0
	for _, o := range routes {
		for _, f := range o.spec.get("rules").items() {
			if count += max(len(f.get("matches").items()), 1); count > conversion.MaxDocuments {
				return tooLarge(o)
			}
		}
	}
	return nil
}

// isServed reports whether a route has a listener, and gives it its verdict if not.
func (im *importer) isServed(r *route) bool {
	switch {
	case len(r.attachments) > 0:
		return true
	case r.uncertain:
		r.directive.Manual("the route is left out; see the verdicts of its parentRefs")
		r.spec.notNeeded("the route is left out")
	default:
		r.directive.Differs("no listener accepts the route, so it is left out")
		r.spec.notNeeded("no listener accepts the route")
	}
	return false
}

// writeRoutes adds the routes. Each has its own priority, so that a reader sees their order.
func (im *importer) writeRoutes(routes []*route) error {
	var ranked []*entry
	for _, r := range routes {
		ranked = append(ranked, r.entries...)
	}
	slices.SortFunc(ranked, func(a, b *entry) int { // GRPCRoutes come first
		return cmp.Or(cmp.Compare(a.rule.route.Kind, b.rule.route.Kind), cmp.Compare(b.match.priority(), a.match.priority()), cmp.Compare(a.order, b.order))
	})
	priorities := map[*entry]int32{}
	for i, e := range ranked {
		priorities[e] = int32(len(ranked) - i)
	}
	for _, r := range routes {
		ports := im.byPort(r.attachments)
		for _, e := range r.entries {
			if e.match.rank == rankRegex {
				e.match.spec.get("path", "type").differs("the expression is RE2 and must match the whole path; it ranks after exact paths and before prefixes")
			}
			for _, route := range e.routes(ports) {
				route.Priority = priorities[e]
				im.write(e, route)
			}
			if len(im.Documents) > conversion.MaxDocuments {
				return tooLarge(r.object)
			}
		}
	}
	return nil
}

// write adds a route and its policies.
func (im *importer) write(e *entry, route *pb.Route) {
	r, name := e.rule, e.rule.route.Name
	if len(r.route.rules) > 1 {
		name += "-" + r.spec.get("name").or(strconv.Itoa(slices.Index(r.route.rules, r)+1))
	}
	route.Name = im.Name("route", name)
	open := hasAction(route)
	if err := im.valid(route); open && err != nil {
		r.route.directive.Manual("correct the rule for the route %s (%v)"+closed, route.GetName(), err)
		r.spec.get("filters").manual("the route %s is rejected; see the verdict of the %s", route.GetName(), r.route.Kind)
		open = false
	}
	if !open {
		route = answering(route, 403)
		if err := im.valid(route); err != nil {
			r.route.spec.get("hostnames").manual("the route is left out: %v", err)
			return
		}
	}
	from := func(fields ...*field) []*conversion.Directive {
		return append([]*conversion.Directive{r.route.directive}, directives(fields...)...)
	}
	document := im.Add(route, from(e.match.spec, r.spec.get("backendRefs"))...)
	if !open {
		document.Comment = "Closed, because something that applies to it is not converted. See the manual steps in the report."
		r.route.directive.Manual("the route %s responds with 403 until the manual steps that affect it are done", route.GetName())
		return
	}
	target := &pb.Target{Kind: pb.TargetKind_TARGET_KIND_ROUTE, Name: route.GetName()}
	transform, resilience := r.policies(route)
	if transform != nil {
		transform.Name, transform.Target = route.GetName(), target
		im.Add(transform, from(r.spec.get("filters"))...)
	}
	if resilience != nil {
		resilience.Name, resilience.Target = route.GetName(), target
		im.Add(resilience, from(r.spec.get("retry"), r.spec.get("sessionPersistence"))...)
	}
}
