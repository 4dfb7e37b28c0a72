package gatewayapi

import (
	"regexp"
	"slices"
	"strings"

	"supercluster/internal/fault"
	"supercluster/migrate/conversion"
)

// closed ends the note for something that makes routes reject all requests.
const closed = "; until then, the affected routes respond with 403"

// importer is the state of one import.
type importer struct {
	*conversion.Result
	objects map[reference]*object
	// grants are the ReferenceGrants by namespace.
	grants map[string][]*object
	// guarded has the targets of policies that are not converted, and backendTLS those of BackendTLSPolicies.
	guarded    map[section]bool
	backendTLS map[section]*object
	gateways   map[reference]*gateway
	// assumed stands in for the Gateways if the input has none.
	assumed  *gateway
	qualify  bool
	services map[reference]*service
	// serviceOrder lists the services in the order of their first use.
	serviceOrder []*service
	entries      []*entry
	placements   map[*object]placement // by route
}

// placement is the result of attach.
type placement struct {
	attachments []*attachment
	certain     bool
}

// section is an object, or its listener, rule or port with a name.
type section struct {
	reference
	part string
}

// Import converts the manifests in a file or a directory. Services keep their names, unless routes use
// two with the same name. No option applies to manifests.
func Import(file string, _ conversion.Options) (*conversion.Result, error) { return run(file, false) }

// ImportQualified is like Import, but always names services NAME-NAMESPACE.
func ImportQualified(file string, _ conversion.Options) (*conversion.Result, error) {
	return run(file, true)
}

func run(file string, qualify bool) (*conversion.Result, error) {
	var r reader
	if err := r.readPath(file); err != nil {
		return nil, err
	}
	im := &importer{
		Result: &conversion.Result{Source: "gateway-api"}, qualify: qualify, objects: map[reference]*object{}, grants: map[string][]*object{},
		guarded: map[section]bool{}, backendTLS: map[section]*object{}, gateways: map[reference]*gateway{}, services: map[reference]*service{},
		placements: map[*object]placement{},
	}
	var gateways, routes []*object
	for _, o := range r.objects {
		if first := im.objects[o.reference]; first != nil && o.group == apiGroup {
			return nil, fault.New(fault.Invalid, "%s: %s is already defined at %s", o.root.at, o, first.root.at).WithHint("remove one of them")
		}
		im.objects[o.reference] = o
		im.classify(o)
		if o.is(apiGroup, "Gateway") {
			gateways = append(gateways, o)
		} else if o.is(apiGroup, "HTTPRoute", "GRPCRoute") {
			routes = append(routes, o)
		}
	}
	if len(gateways)+len(routes) == 0 {
		return nil, fault.New(fault.Invalid, "%s:1: there is no Gateway, HTTPRoute or GRPCRoute of the API group %s", file, apiGroup)
	}
	if err := checkSize(routes); err != nil {
		return nil, err
	}
	all := im.convertGateways(gateways)
	for _, o := range routes {
		attachments, certain := im.attach(o)
		im.placements[o] = placement{attachments, certain}
	}
	im.surveyBackends(routes)
	for _, o := range routes {
		im.convertRoute(o)
	}
	if err := im.writeRoutes(); err != nil {
		return nil, err
	}
	for _, g := range all {
		im.isolateListeners(g)
	}
	im.writeServices()
	im.finish(r.objects)
	return im.Result, nil
}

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
		im.grants[o.namespace] = append(im.grants[o.namespace], o)
	case o.is(apiGroup, "BackendTLSPolicy"):
		o.directive.NotNeeded("no converted route uses its Service")
		o.spec.declare(im.Result, "", false)
		for _, f := range targets {
			target := section{referenceIn(f, "", "Service", o.namespace), f.get("sectionName").value()}
			if first := im.backendTLS[target]; first == nil || olderFirst(o, first) < 0 {
				im.backendTLS[target] = o
			}
		}
	case len(targets) > 0 && !strings.HasPrefix(o.group, "autoscaling"):
		o.directive.Manual("write this policy as an access, limit or resilience policy, and import again without it" + closed)
		for _, f := range targets {
			im.guard(o, f)
		}
	case o.is(apiGroup, "GatewayClass") && o.spec.get("parametersRef") == nil:
		o.directive.NotNeeded("SuperCluster configures the proxies")
	case strings.HasPrefix(o.group, "gateway.") || o.kind == "Ingress" || strings.Contains(o.group, ".") && !strings.HasSuffix(o.group, ".k8s.io") && trafficKind.MatchString(o.kind):
		o.directive.Manual("this kind is not converted; if it affects the gateway, write its equivalent by hand")
	default:
		o.directive.NotNeeded("it does not configure a gateway")
	}
}

var (
	trafficKind = regexp.MustCompile(`Policy|Filter|Route|Gateway|Middleware|Plugin|Authentication|VirtualService|DestinationRule`)
	// toolAnnotation matches the annotations that deployment tools add, and securityAnnotation those that may protect a route.
	toolAnnotation     = regexp.MustCompile(`^(kubectl\.kubernetes\.io|[\w.-]*(helm\.sh|argoproj\.io|fluxcd\.io|config\.kubernetes\.io))/`)
	securityAnnotation = regexp.MustCompile(`(?i)plugins|\bauth(n|z|entication|orization)?\b|(white|allow|deny|block)-?list|source-range|middleware|waf|security`)
)

func (im *importer) annotations(o *object) {
	for _, f := range o.root.get("metadata", "annotations").entries() {
		switch d := im.Directive(f.at, "annotation "+f.key); {
		case toolAnnotation.MatchString(f.key):
			d.NotNeeded("it belongs to a deployment tool")
		case securityAnnotation.MatchString(f.key):
			d.Manual("write an equivalent policy, and import again without the annotation" + closed)
			im.guarded[section{reference: o.reference}] = true
		default:
			d.Differs("annotations have no effect; check whether a controller acts on this one")
		}
	}
}

// guard records the target of a policy that is not converted. A target without a name is a selector,
// and stands for all objects of its kind.
func (im *importer) guard(policy *object, f *field) {
	target := section{referenceIn(f, "", "", policy.namespace), f.get("sectionName").value()}
	if target.kind == "Gateway" || strings.HasSuffix(target.kind, "Route") {
		target.group = apiGroup
	}
	switch {
	case target.kind == "GatewayClass":
		target = section{reference: reference{group: apiGroup, kind: "Gateway"}}
	case target.kind == "Namespace":
		target = section{reference: reference{namespace: target.name}}
	case target.kind == "Service":
		target.group, target.part = "", ""
	}
	if target.name == "" && target.kind != "" {
		target.namespace = ""
	}
	im.guarded[target] = true
}

// isGuarded reports whether a policy that is not converted applies to a part of an object.
func (im *importer) isGuarded(r reference, part string) bool {
	return im.guarded[section{r, part}] || im.guarded[section{reference: r}] ||
		im.guarded[section{reference: reference{group: r.group, kind: r.kind}}] || im.guarded[section{reference: reference{namespace: r.namespace}}]
}

// permitted reports whether an object may refer to another, which requires a ReferenceGrant across namespaces.
func (im *importer) permitted(from, to reference) bool {
	return from.namespace == to.namespace || slices.ContainsFunc(im.grants[to.namespace], func(grant *object) bool {
		return slices.ContainsFunc(grant.spec.get("from").items(), func(f *field) bool {
			return referenceIn(f, "", "", "") == reference{from.group, from.kind, from.namespace, ""}
		}) && slices.ContainsFunc(grant.spec.get("to").items(), func(f *field) bool {
			return f.get("group").value() == to.group && f.get("kind").value() == to.kind && f.get("name").or(to.name) == to.name
		})
	})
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
