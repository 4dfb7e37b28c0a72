package inject

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
	"supercluster/xds/redirect"
)

const (
	prefix = "supercluster.io/"
	// Key is both the label that enables injection in a namespace, and the annotation with which a pod opts out.
	Key = prefix + "inject"
	// ServiceAnnotation names the service of a pod.
	ServiceAnnotation = prefix + "service"

	maxEntries           = 64
	defaultShutdownDelay = 5
)

// options are the annotations of a pod.
type options struct {
	// engine is empty until the default is applied, unless the pod chooses one.
	engine      string
	transparent bool
	upstreams   []string
	// upstreamPorts are the local ports of upstreams.
	upstreamPorts []int32
	// exclusions are flags of `proxy redirect`.
	exclusions    []string
	resources     corev1.ResourceRequirements
	shutdownDelay int64
}

// OptedOut reports whether a pod asks to run without a sidecar.
func OptedOut(pod *corev1.Pod) bool { return pod.Annotations[Key] == "false" }

func parseOptions(pod *corev1.Pod) (*options, error) {
	o := &options{transparent: true, resources: noResources()}
	if longRunning(pod) {
		o.shutdownDelay = min(defaultShutdownDelay, gracePeriod(pod)/2)
	}
	for _, key := range slices.Sorted(maps.Keys(pod.Annotations)) {
		if name, ok := strings.CutPrefix(key, prefix); ok {
			if err := o.set(name, pod.Annotations[key], gracePeriod(pod)); err != nil {
				return nil, fault.New(fault.Invalid, "annotation %s: %v", key, err).WithHint("see docs/kubernetes/injection.md")
			}
		}
	}
	if !o.transparent && len(o.exclusions) > 0 {
		return nil, fault.New(fault.Invalid, `the annotations %[1]sexclude-* have no effect with %[1]stransparent: "false"`, prefix).WithHint("remove them")
	}
	return o, nil
}

func (o *options) set(name, value string, grace int64) error {
	if split(value) == nil && slices.Contains([]string{"exclude-inbound-ports", "exclude-outbound-ports", "exclude-networks", "exclude-uids"}, name) {
		return nil // an empty list
	}
	switch name {
	case "inject":
		return checkBool(value)
	case "transparent":
		o.transparent = value == "true"
		return checkBool(value)
	case "service":
		return CheckServiceName(value)
	case "engine":
		o.engine = value
		return checkEngine(value)
	case "upstreams":
		return each(value, o.addUpstream)
	case "exclude-inbound-ports":
		o.exclusions = append(o.exclusions, excludeInboundFlag+strings.Join(split(value), ","))
		return checkInboundPorts(value)
	case "exclude-outbound-ports":
		o.exclusions = append(o.exclusions, "--exclude-outbound-port="+strings.Join(split(value), ","))
		return errorOf(redirect.ParsePorts("", value))
	case "exclude-networks":
		o.exclusions = append(o.exclusions, "--exclude-network="+strings.Join(split(value), ","))
		return errorOf(redirect.ParseNetworks("", value))
	case "exclude-uids":
		o.exclusions = append(o.exclusions, "--exclude-uid="+strings.Join(split(value), ","))
		return errorOf(redirect.ParseUIDs("", value))
	case "proxy-cpu-request":
		return setQuantity(o.resources.Requests, corev1.ResourceCPU, value)
	case "proxy-cpu-limit":
		return setQuantity(o.resources.Limits, corev1.ResourceCPU, value)
	case "proxy-memory-request":
		return setQuantity(o.resources.Requests, corev1.ResourceMemory, value)
	case "proxy-memory-limit":
		return setQuantity(o.resources.Limits, corev1.ResourceMemory, value)
	case "shutdown-delay-seconds":
		var err error
		o.shutdownDelay, err = strconv.ParseInt(value, 10, 64)
		return expect(err == nil && 0 <= o.shutdownDelay && o.shutdownDelay < max(grace, 1), value, "a number of seconds below terminationGracePeriodSeconds")
	default:
		return fault.New(fault.Invalid, "unknown annotation")
	}
}

func expect(ok bool, value, what string) error {
	if ok {
		return nil
	}
	return fault.New(fault.Invalid, "%s is not %s", valid.Quote(value), what)
}

func split(list string) []string {
	if strings.TrimSpace(list) == "" {
		return nil
	}
	entries := strings.Split(list, ",")
	for i := range entries {
		entries[i] = strings.TrimSpace(entries[i])
	}
	return entries
}

func each(list string, use func(string) error) error {
	entries := split(list)
	if len(entries) > maxEntries {
		return fault.New(fault.Invalid, "has more than %d entries", maxEntries)
	}
	for _, entry := range entries {
		if err := use(entry); err != nil {
			return err
		}
	}
	return nil
}

func checkBool(text string) error {
	return expect(text == "true" || text == "false", text, `"true" or "false"`)
}

func errorOf[T any](_ T, err error) error { return err }

func checkInboundPorts(list string) error {
	ranges, err := redirect.ParsePorts("", list)
	for _, port := range []uint16{outboundPort, inboundPort, SidecarPort} {
		if slices.ContainsFunc(ranges, func(r redirect.PortRange) bool { return r.First <= port && port <= r.Last }) {
			return fault.New(fault.Invalid, "port %d belongs to the sidecar and cannot be excluded", port)
		}
	}
	return err
}

func setQuantity(list corev1.ResourceList, name corev1.ResourceName, text string) error {
	const what = "a positive quantity such as 100m or 128Mi"
	if len(text) > 32 || strings.ContainsAny(text, "eE") { // a large exponent takes unbounded time
		return expect(false, text, what)
	}
	quantity, err := resource.ParseQuantity(text)
	list[name] = quantity
	return expect(err == nil && quantity.Sign() > 0, text, what)
}

func (o *options) addUpstream(text string) error {
	name, listen, _ := strings.Cut(text, "=")
	if !strings.Contains(listen, ":") {
		listen = "127.0.0.1:" + listen
	}
	address, err := netip.ParseAddrPort(listen)
	labels, port := strings.Split(name, "."), int32(address.Port())
	switch {
	case err != nil || port == 0 || len(labels) > 3 || slices.ContainsFunc(labels, func(s string) bool { return !valid.IsLabel(s) }):
		return expect(false, text, "SERVICE[.NAMESPACE[.PORT]]=[IP:]PORT")
	case !address.Addr().IsLoopback() || address.Addr().Zone() != "":
		return expect(false, text, "on a loopback address, so other pods could use this pod's identity")
	case ReservedPort(port) || slices.Contains(o.upstreamPorts, port):
		return fault.New(fault.Invalid, "the sidecar already uses port %d", port)
	}
	o.upstreams, o.upstreamPorts = append(o.upstreams, text), append(o.upstreamPorts, port)
	return nil
}
