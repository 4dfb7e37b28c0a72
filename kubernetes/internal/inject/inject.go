// Package inject adds the sidecar to a pod, and checks that a pod has it. It does no I/O, and is safe
// for concurrent use on different pods.
//
// Injection is idempotent: it replaces an earlier sidecar and restores the probes that it had
// rewritten. That covers both a second call for the same pod and a copy of a running pod.
package inject

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"supercluster/xds/redirect"
)

// The names of what the injector adds or refers to.
const (
	InitContainer  = "supercluster-init"
	ProxyContainer = "supercluster-proxy"
	// CAConfigMap has the CA of the servers under CAKey, in the namespace of the pod.
	CAConfigMap = "supercluster-ca"
	CAKey       = "ca.crt"
)

// SidecarPort is the port on which other proxies call a pod.
const SidecarPort = 15008

const (
	outboundPort = redirect.OutboundPort
	inboundPort  = redirect.InboundPort
	statusPort   = redirect.StatusPort

	// Only sockets with both IDs bypass the redirection. The user of an image is unknown at
	// admission, so the group is one that images do not use.
	proxyUID = 1337
	proxyGID = 61337

	// evictableVolumes lists the emptyDir volumes that do not keep the cluster autoscaler from removing a node.
	evictableVolumes = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
)

// Config has the settings that all sidecars share.
type Config struct {
	// Image contains supercluster, and ProxyImage contains Envoy.
	Image, ProxyImage string
	// Engine is that of the pods that choose none. The default is [Envoy].
	Engine string
	// Servers are the gRPC addresses of the region.
	Servers []string
	// Nameservers resolve the names of the servers.
	Nameservers []string
	Tenant      string
	// Audience is that of the sidecar's service account token.
	Audience  string
	Resources corev1.ResourceRequirements

	rules Rules
}

// ReservedPort reports whether the sidecar needs a TCP port.
func ReservedPort(port int32) bool {
	return port == outboundPort || port == inboundPort || port == SidecarPort || port == statusPort
}

// Inject returns a copy of a pod with a sidecar that runs as a service. secret is random text that protects its HTTP hooks.
func (c *Config) Inject(original *corev1.Pod, service, secret string) (*corev1.Pod, error) {
	pod := original.DeepCopy()
	o, err := admissible(pod)
	if err != nil {
		return nil, err
	}
	o.engine = cmp.Or(o.engine, c.Engine, Envoy)
	size, err := c.size(pod, o)
	if err != nil {
		return nil, err
	}
	if err := restoreProbes(pod); err != nil {
		return nil, err
	}
	args := c.proxyArgs(pod.Namespace, service, o)
	if o.transparent {
		probes, err := rewriteProbes(pod, cmp.Or(hookSecret(original), secret))
		if err != nil {
			return nil, err
		}
		args = append(args, probes...)
	}
	spec, resources := &pod.Spec, size.ResourceRequirements
	var own []corev1.Container
	if o.needsInit() {
		own = append(own, c.initContainer(o, resources))
	}
	spec.InitContainers = append(append(own, c.proxyContainer(o, args, resources)),
		slices.DeleteFunc(spec.InitContainers, func(c corev1.Container) bool { return ownContainer(c.Name) })...)
	spec.Volumes = append(slices.DeleteFunc(spec.Volumes, func(v corev1.Volume) bool { return ownVolume(v.Name) }),
		c.volumes(o, size.programMedium)...)
	growSharedResources(pod)
	delayShutdown(pod, o.shutdownDelay)
	allowEviction(pod)
	c.addResolver(pod)
	return pod, nil
}

// RunsAs returns the service of a pod's sidecar, or "" if it has none. Unlike labels and annotations,
// it cannot change. The pod's author can choose it, so it is a claim and not a permission.
func RunsAs(pod *corev1.Pod) string { return proxyFlag(pod, "--service=") }

func proxyFlag(pod *corev1.Pod, prefix string) string {
	for _, arg := range proxyOf(pod).Args {
		if value, ok := strings.CutPrefix(arg, prefix); ok {
			return value
		}
	}
	return ""
}

// proxyOf returns the sidecar of a pod, or an empty container.
func proxyOf(pod *corev1.Pod) *corev1.Container {
	for i := range pod.Spec.InitContainers {
		if c := &pod.Spec.InitContainers[i]; c.Name == ProxyContainer {
			return c
		}
	}
	return &corev1.Container{}
}

func ownContainer(name string) bool { return name == InitContainer || name == ProxyContainer }

// Applications returns the containers and init containers of a pod, except the injected ones.
func Applications(pod *corev1.Pod) []*corev1.Container {
	var all []*corev1.Container
	for i := range pod.Spec.Containers {
		all = append(all, &pod.Spec.Containers[i])
	}
	for i := range pod.Spec.InitContainers {
		if c := &pod.Spec.InitContainers[i]; !ownContainer(c.Name) {
			all = append(all, c)
		}
	}
	return all
}

func gracePeriod(pod *corev1.Pod) int64 {
	if seconds := pod.Spec.TerminationGracePeriodSeconds; seconds != nil {
		return *seconds
	}
	return corev1.DefaultTerminationGracePeriodSeconds
}

// delayShutdown postpones SIGTERM until callers have learned that the pod is draining.
func delayShutdown(pod *corev1.Pod, seconds int64) {
	if seconds <= 0 {
		return
	}
	for i := range pod.Spec.Containers {
		c := &pod.Spec.Containers[i]
		if c.Lifecycle == nil {
			c.Lifecycle = &corev1.Lifecycle{}
		}
		if c.Lifecycle.PreStop == nil {
			c.Lifecycle.PreStop = &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: seconds}}
		}
	}
}

func allowEviction(pod *corev1.Pod) {
	names := slices.DeleteFunc(split(pod.Annotations[evictableVolumes]), ownVolume)
	if pod.Annotations == nil {
		pod.Annotations = map[string]string{}
	}
	for _, v := range pod.Spec.Volumes {
		if ownVolume(v.Name) && v.EmptyDir != nil {
			names = append(names, v.Name)
		}
	}
	pod.Annotations[evictableVolumes] = strings.Join(names, ",")
}
