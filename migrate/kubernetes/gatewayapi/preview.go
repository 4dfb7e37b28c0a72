package gatewayapi

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"supercluster/internal/base/fault"
	"supercluster/internal/base/lazy"
)

// foreignAnnotation matches the annotations of other Ingress controllers than ingress-nginx.
var foreignAnnotation = lazy.Regexp(`^(?:[\w-]+\.ingress\.kubernetes\.io|nginx\.(?:org|com)|haproxy\.org|konghq\.com|higress\.io|` +
	`haproxy-ingress\.github\.io|projectcontour\.io|ingress\.cilium\.io|networking\.gke\.io|k8s\.apisix\.apache\.org)/`)

var objectName = lazy.Regexp(`^[a-z0-9][a-z0-9.-]*$`)

// Preview is what the controller would make of the Ingresses in some manifests.
type Preview struct {
	// Ingresses is sorted by namespace and name.
	Ingresses []PreviewedIngress
	// Assumed has the objects that the Ingresses need and the manifests lack. They count as valid.
	Assumed []Reference
}

// PreviewedIngress is the report for an Ingress, with the class that it names.
type PreviewedIngress struct {
	*IngressReport
	Class string
}

// PreviewIngresses translates the Ingresses of manifests that were read from a path, as if each of their classes were the controller's.
// Those without a class join the default class, or else the largest.
func PreviewIngresses(path string, m *Manifests) (*Preview, error) {
	ingresses, objects, err := indexIngresses(m)
	if err != nil {
		return nil, err
	}
	if len(ingresses) == 0 {
		return nil, fault.New(fault.Invalid, "%s has no Ingress", path).WithHint("export them with `kubectl get ingress -A -o yaml`")
	}
	missing, err := newStandIns(ingresses)
	if err != nil {
		return nil, err
	}
	in := &Cluster{
		Controller: "preview", Tenant: "default", Suffix: "preview", Namespace: "default",
		Backend: func(b Backend) (string, string) { return b.Name, fmt.Sprint("port-", b.Port) },
		Get: func(r Reference) map[string]any {
			if o := objects[r]; o != nil {
				return o.decoded()
			}
			return missing.get(r)
		},
	}
	fallback, classes := defaultClass(ingresses, m.objects), map[string]string{}
	for _, o := range ingresses {
		class := cmp.Or(classNamedBy(o), fallback)
		if classes[class] == "" {
			classes[class] = fmt.Sprint("class-", len(classes)) // the annotation need not be a valid name
			in.Objects = append(in.Objects, map[string]any{
				"apiVersion": ingressGroup + "/v1", "kind": "IngressClass", "metadata": map[string]any{"name": classes[class]},
				"spec": map[string]any{"controller": in.Controller},
			})
		}
		data := o.decoded()
		child(data, "spec")["ingressClassName"] = classes[class]
		in.Objects = append(in.Objects, data)
	}
	out := &Preview{}
	for _, report := range Translate(in).Ingresses {
		o := objects[report.Ingress]
		noteForeignAnnotations(o, report)
		out.Ingresses = append(out.Ingresses, PreviewedIngress{report, classNamedBy(o)})
	}
	slices.SortFunc(out.Ingresses, func(a, b PreviewedIngress) int { return compareReferences(a.Ingress, b.Ingress) })
	out.Assumed = slices.SortedFunc(maps.Keys(missing.used), compareReferences)
	return out, nil
}

func compareReferences(a, b Reference) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// indexIngresses returns the Ingresses and all objects. It rejects an Ingress that Kubernetes would not have stored.
func indexIngresses(m *Manifests) (ingresses []*object, objects map[Reference]*object, _ error) {
	objects = map[Reference]*object{}
	for _, o := range m.objects {
		first := objects[o.Reference]
		objects[o.Reference] = o
		switch version := o.root.get("apiVersion").value(); {
		case o.Kind != "Ingress" && (o.Group != ingressGroup || !hasRules(o)):
			continue
		case o.Kind != "Ingress" || version != ingressGroup+"/v1":
			return nil, nil, fault.New(fault.Invalid, "%s: Kubernetes does not serve the kind %q in %q", o.root.at, o.Kind, version).
				WithHint("use the kind Ingress in %s/v1", ingressGroup)
		case !objectName().MatchString(o.Name):
			return nil, nil, fault.New(fault.Invalid, "%s: %q is not a valid name for an Ingress", o.root.at, o.Name)
		case first != nil:
			return nil, nil, fault.New(fault.Invalid, "%s: %s is already defined at %s", o.root.at, o, first.root.at).
				WithHint("remove one of them, and check one cluster at a time")
		case !hasRules(o):
			return nil, nil, fault.New(fault.Invalid, "%s: %s has neither spec.rules nor spec.defaultBackend", o.root.at, o)
		}
		ingresses = append(ingresses, o)
	}
	return ingresses, objects, nil
}

func hasRules(o *object) bool {
	return len(o.spec.get("rules").items()) > 0 || o.spec.get("defaultBackend") != nil
}

// defaultClass returns the class that serves the Ingresses without one.
func defaultClass(ingresses, all []*object) (largest string) {
	for _, o := range all {
		if o.is(ingressGroup, "IngressClass") &&
			o.root.get("metadata", "annotations", "ingressclass.kubernetes.io/is-default-class").value() == "true" {
			return o.Name
		}
	}
	sizes := map[string]int{}
	for _, o := range ingresses {
		if class := classNamedBy(o); class != "" {
			sizes[class]++
		}
	}
	for _, class := range slices.Sorted(maps.Keys(sizes)) {
		if sizes[class] > sizes[largest] {
			largest = class
		}
	}
	return largest
}

// noteForeignAnnotations reports what the controller does not look at, although the present one may depend on it.
func noteForeignAnnotations(o *object, report *IngressReport) {
	for _, f := range o.root.get("metadata", "annotations").entries() {
		if foreignAnnotation().MatchString(f.key) && !strings.HasPrefix(f.key, "nginx.ingress.") {
			report.Verdict = max(report.Verdict, IngressDiffers)
			report.Reasons = append(report.Reasons, Warning{
				o.Reference, "ForeignAnnotation", f.key + " belongs to another controller, and has no effect even if it restricts access",
			})
		}
	}
}

// decoded returns an object of a manifest as a cluster has it, except that all values are text.
func (o *object) decoded() map[string]any {
	data, _ := o.root.decoded().(map[string]any)
	data["kind"], data["apiVersion"] = o.Kind, strings.TrimPrefix(o.Group+"/v1", "/") // the items of a typed list can omit them
	if o.is("", "Secret") {
		for _, f := range o.root.get("stringData").entries() {
			child(data, "data")[f.key] = secretValue(f.value())
		}
	}
	return data
}

func (f *field) decoded() any {
	if f.isValue {
		return f.text
	}
	list, entries := []any{}, map[string]any{}
	for _, c := range f.children {
		value := c.decoded()
		list, entries[c.key] = append(list, value), value
	}
	if f.isList {
		return list
	}
	return entries
}

// child returns the mapping under a key, and creates it if necessary.
func child(parent map[string]any, key string) map[string]any {
	m, ok := parent[key].(map[string]any)
	if !ok {
		m = map[string]any{}
		parent[key] = m
	}
	return m
}
