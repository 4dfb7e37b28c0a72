package gatewayapi

import (
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
	"supercluster/migrate/conversion"
)

// importer is the destination of an import. All documents go into one namespace, and have the names under which the
// Kubernetes discovery provider imports Services.
type importer struct {
	*translator
	*conversion.Result
	objects  map[Reference]*object
	qualify  bool
	services map[Reference]*service
	// serviceOrder lists the services in the order of their first use.
	serviceOrder []*service
	// severalGateways is set if the names of listeners must include that of their gateway.
	severalGateways bool
}

// Import converts manifests that were read from a path, and gives every field in the spec of a Gateway or a route a verdict.
// Services keep their names, unless qualify is set or routes use two with the same name.
func Import(path string, m *Manifests, qualify bool) (*conversion.Result, error) {
	im := &importer{Result: &conversion.Result{Source: "gateway-api"}, qualify: qualify, objects: map[Reference]*object{}, services: map[Reference]*service{}}
	im.translator = newTranslator(im, nil)
	im.partial = true
	var gateways, objects []*object
	for _, o := range m.objects {
		if first := im.objects[o.Reference]; first != nil && o.Group == apiGroup {
			return nil, fault.New(fault.Invalid, "%s: %s is already defined at %s", o.root.at, o, first.root.at).WithHint("remove one of them")
		}
		im.objects[o.Reference] = o
		im.classify(o)
		if o.is(apiGroup, "Gateway") {
			gateways = append(gateways, o)
		} else if o.is(apiGroup, "HTTPRoute", "GRPCRoute") {
			objects = append(objects, o)
		}
	}
	if len(gateways)+len(objects) == 0 {
		return nil, fault.New(fault.Invalid, "%s:1: there is no Gateway, HTTPRoute or GRPCRoute of the API group %s", path, apiGroup)
	}
	if err := checkSize(objects); err != nil {
		return nil, err
	}
	all := im.convertGateways(gateways)
	var routes []*route
	for _, o := range objects {
		if r := im.attach(o); im.isServed(r) {
			routes = append(routes, r)
		}
	}
	im.surveyBackends(routes)
	for _, r := range routes {
		im.convertRules(r)
	}
	if err := im.writeRoutes(routes); err != nil {
		return nil, err
	}
	for _, g := range all {
		im.isolateListeners(g)
	}
	im.writeServices()
	im.finish(m.objects)
	return im.Result, nil
}

func (im *importer) find(r Reference) *object { return im.objects[r] }

// classify declares the directives of an object, and indexes it if others depend on it.
func (im *importer) classify(o *object) {
	o.directive = im.Directive(o.root.at, o.String())
	targets := slices.Concat(o.spec.get("targetRefs").items(), o.spec.get("targetSelectors").items())
	if target := o.spec.get("targetRef"); target != nil {
		targets = append(targets, target)
	}
	switch {
	case o.is(apiGroup, "Gateway", "HTTPRoute", "GRPCRoute"):
		o.directive.Converted()
		im.annotations(o)
		o.spec.declare(im.Result, "", false)
	case o.is(apiGroup, "ReferenceGrant"):
		o.directive.NotNeeded("the import has checked the references between namespaces")
		im.grants[o.Namespace] = append(im.grants[o.Namespace], o)
	case o.is(apiGroup, "BackendTLSPolicy"):
		o.directive.NotNeeded("no converted route uses its Service")
		o.spec.declare(im.Result, "", false)
		im.addTLSPolicy(o, targets)
	case len(targets) > 0 && !strings.HasPrefix(o.Group, "autoscaling"):
		o.directive.Manual("write this policy as an access, limit or resilience policy, and import again without it" + closed)
		for _, f := range targets {
			im.guard(o, f)
		}
	case o.is(apiGroup, "GatewayClass") && o.spec.get("parametersRef") == nil:
		o.directive.NotNeeded("SuperCluster configures the proxies")
	case strings.HasPrefix(o.Group, "gateway.") || o.Kind == "Ingress" ||
		strings.Contains(o.Group, ".") && !strings.HasSuffix(o.Group, ".k8s.io") && trafficKind().MatchString(o.Kind):
		o.directive.Manual("this kind is not converted; if it affects the gateway, write its equivalent by hand")
	default:
		o.directive.NotNeeded("it does not configure a gateway")
	}
}

var (
	trafficKind = lazy.Regexp(`Policy|Filter|Route|Gateway|Middleware|Plugin|Authentication|VirtualService|DestinationRule`)
	// toolAnnotation matches the annotations that deployment tools add, and securityAnnotation those that may protect a route.
	toolAnnotation     = lazy.Regexp(`^(kubectl\.kubernetes\.io|[\w.-]*(helm\.sh|argoproj\.io|fluxcd\.io|config\.kubernetes\.io))/`)
	securityAnnotation = lazy.Regexp(`(?i)plugins|\bauth(n|z|entication|orization)?\b|(white|allow|deny|block)-?list|` +
		`source-range|middleware|waf|security`)
)

func (im *importer) annotations(o *object) {
	for _, f := range o.root.get("metadata", "annotations").entries() {
		switch d := im.Directive(f.at, "annotation "+f.key); {
		case toolAnnotation().MatchString(f.key):
			d.NotNeeded("it belongs to a deployment tool")
		case securityAnnotation().MatchString(f.key):
			d.Manual("write an equivalent policy, and import again without the annotation" + closed)
			im.guarded[section{Reference: o.Reference}] = true
		default:
			d.Differs("annotations have no effect; check whether a controller acts on this one")
		}
	}
}

// guard records the target of a policy that is not converted. A target without a name is a selector,
// and stands for all objects of its kind.
func (im *importer) guard(policy *object, f *field) {
	target := section{referenceIn(f, "", "", policy.Namespace), f.get("sectionName").value()}
	if target.Kind == "Gateway" || strings.HasSuffix(target.Kind, "Route") {
		target.Group = apiGroup
	}
	switch {
	case target.Kind == "GatewayClass":
		target = section{Reference: Reference{Group: apiGroup, Kind: "Gateway"}}
	case target.Kind == "Namespace":
		target = section{Reference: Reference{Namespace: target.Name}}
	case target.Kind == "Service":
		target.Group, target.part = "", ""
	}
	if target.Name == "" && target.Kind != "" {
		target.Namespace = ""
	}
	im.guarded[target] = true
}

// finish gives a verdict to the fields that have none.
func (im *importer) finish(objects []*object) {
	for _, o := range objects {
		if o.is(apiGroup, "BackendTLSPolicy") && o.directive.Verdict == conversion.NotNeeded {
			o.spec.notNeeded("no converted route uses the Service")
		}
		o.spec.each(func(f *field) {
			switch {
			case f.directive == nil || f.directive.Verdict != "":
			case f.read:
				f.directive.Converted()
			default:
				f.manual("the field is unknown or its value is invalid; check whether the gateway needs an equivalent")
			}
		})
	}
}
