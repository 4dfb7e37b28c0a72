package gateways

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"supercluster/internal/base/fault"
)

const (
	group = "gateway.networking.k8s.io"
	// className is the GatewayClass that the controller creates.
	className = "supercluster"
	// supportedBundle starts the versions of the CRDs that the controller was written for.
	supportedBundle = "v1.6."
)

var (
	crdKind = schema.GroupVersionKind{Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition"}
	// plurals has the kinds of the Gateway API.
	plurals = map[string]string{
		"GatewayClass": "gatewayclasses", "Gateway": "gateways", "ListenerSet": "listenersets",
		"HTTPRoute": "httproutes", "GRPCRoute": "grpcroutes", "TLSRoute": "tlsroutes", "TCPRoute": "tcproutes", "UDPRoute": "udproutes",
		"ReferenceGrant": "referencegrants", "BackendTLSPolicy": "backendtlspolicies",
	}
	// apiVersions are in order of preference.
	apiVersions = []string{"v1", "v1beta1", "v1alpha3", "v1alpha2"}
)

// watchBuiltInKinds watches the kinds that every cluster has.
func (c *Controller) watchBuiltInKinds(ctx context.Context) {
	for _, kind := range []string{"Secret", "ConfigMap"} {
		c.watch(ctx, &store{kind: corev1.SchemeGroupVersion.WithKind(kind), metadataOnly: true, changed: func(r ref, _ bool) { c.Changed(r) }})
	}
	for _, kind := range fleetKinds {
		c.watch(ctx, &store{kind: kind, selector: labels.SelectorFromSet(labels.Set{ControllerLabel: c.labelValue()}), changed: func(r ref, _ bool) {
			if r.Kind == accountKind.Kind {
				c.wakePass.send()
			}
			c.wakeDeploy.send()
			c.wakeDelivery.send()
			c.wakeStatus.send()
		}})
	}
	if c.Ingress {
		c.watchInput(ctx, networkingv1.SchemeGroupVersion.WithKind("Ingress"))
		c.watchInput(ctx, networkingv1.SchemeGroupVersion.WithKind("IngressClass"))
	}
	if c.GatewayAPI {
		c.watch(ctx, &store{kind: crdKind, metadataOnly: true, changed: func(r ref, _ bool) {
			if strings.HasSuffix(r.Name, "."+group) {
				c.wakeCRDs.send()
			}
		}})
	}
}

func (c *Controller) watchInput(ctx context.Context, kind schema.GroupVersionKind) {
	c.watch(ctx, &store{kind: kind, translated: true, changed: func(_ ref, statusOnly bool) {
		if statusOnly {
			c.wakeStatus.send()
		} else {
			c.Wake()
		}
	}})
}

// crd is what matters of a CustomResourceDefinition. The zero value stands for one that is not installed.
type crd struct {
	revision, uid string
	// version is the API version to watch, and is empty until the API server serves the kind.
	version string
	// bundle is the release of the Gateway API.
	bundle string
}

// crdFollower watches the kinds of the Gateway API while they are installed.
type crdFollower struct {
	*Controller
	known map[string]crd
	// needsClass is set from the appearance of the kind GatewayClass until the default class exists.
	needsClass bool
}

func (f *crdFollower) run(ctx context.Context) (time.Duration, error) {
	installed, listed := f.mirror.list(crdKind.Kind)
	if !listed {
		return idle, nil
	}
	var bundles []string
	for kind, plural := range plurals {
		name, old := plural+"."+group, f.known[kind]
		next, err := f.read(ctx, name, installed[ref{Group: crdKind.Group, Kind: crdKind.Kind, Name: name}], old)
		if err != nil {
			return 0, err
		}
		if f.known[kind] = next; next.version == "" {
			f.setStore(kind, nil)
			continue
		}
		if bundles = append(bundles, next.bundle); next.version != old.version || next.uid != old.uid {
			f.watchInput(ctx, schema.GroupVersionKind{Group: group, Version: next.version, Kind: kind})
			f.needsClass = f.needsClass || kind == "GatewayClass"
		}
	}
	slices.Sort(bundles)
	bundles = slices.Compact(bundles)
	if old := f.bundles.Swap(&bundles); old == nil || !slices.Equal(*old, bundles) {
		f.Wake()
	}
	return idle, f.createClass(ctx)
}

func (f *crdFollower) read(ctx context.Context, name string, e *entry, old crd) (crd, error) {
	if e == nil {
		return crd{}, nil
	}
	if e.revision == old.revision {
		return old, nil
	}
	object, err := f.fetch(ctx, crdKind, kube.ObjectKey{Name: name})
	if object == nil {
		return crd{}, err
	}
	next := crd{revision: e.revision, uid: string(object.GetUID()), bundle: object.GetAnnotations()[group+"/bundle-version"]}
	if !slices.ContainsFunc(listAt(object.Object, "status", "conditions"), func(c any) bool { return at(c, "type") == "Established" && at(c, "status") == "True" }) {
		return next, nil
	}
	for _, next.version = range apiVersions {
		if slices.ContainsFunc(listAt(object.Object, "spec", "versions"), func(v any) bool { return at(v, "name") == next.version && at(v, "served") == true }) {
			return next, nil
		}
	}
	// Objects of the kind may exist, so it must not count as empty.
	return crd{}, fault.New(fault.Unsupported, "the CRD %s serves none of the versions %s", name, strings.Join(apiVersions, ", "))
}

func (f *crdFollower) createClass(ctx context.Context) error {
	classes, listed := f.mirror.list("GatewayClass")
	if !f.needsClass || !listed {
		return nil
	}
	if classes[ref{Group: group, Kind: "GatewayClass", Name: className}] == nil {
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		err := f.Live.Create(ctx, &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": group + "/" + f.known["GatewayClass"].version, "kind": "GatewayClass",
			"metadata": map[string]any{"name": className}, "spec": map[string]any{"controllerName": Name},
		}})
		if kube.IgnoreAlreadyExists(counted("GatewayClass", err)) != nil {
			return err
		}
	}
	f.needsClass = false
	return nil
}

// fetch reads an object from the API server, and returns nil if it does not exist.
func (c *Controller) fetch(ctx context.Context, kind schema.GroupVersionKind, key kube.ObjectKey) (*unstructured.Unstructured, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(kind)
	if err := c.Live.Get(ctx, key, object); err != nil {
		return nil, kube.IgnoreNotFound(err)
	}
	object.SetManagedFields(nil)
	return object, nil
}

// at returns a field of decoded JSON, or nil.
func at(value any, path ...string) any {
	for _, name := range path {
		fields, _ := value.(map[string]any)
		value = fields[name]
	}
	return value
}

func listAt(value any, path ...string) []any {
	list, _ := at(value, path...).([]any)
	return list
}
