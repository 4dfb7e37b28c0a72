package inject

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"supercluster/internal/base/fault"
	"supercluster/registry/valid"
)

const optOutHint = `run it without a sidecar, with the annotation ` + Key + `: "false"`

// admissible returns the options of a pod, or the reason why a sidecar cannot protect it.
func admissible(pod *corev1.Pod) (*options, error) {
	o, err := parseOptions(pod)
	switch {
	case err != nil:
		return nil, err
	case pod.Spec.HostNetwork:
		return nil, fault.New(fault.Invalid, "a pod with hostNetwork cannot have a sidecar, which would take over the node's traffic").WithHint(optOutHint)
	case pod.Spec.OS != nil && pod.Spec.OS.Name != corev1.Linux:
		return nil, fault.New(fault.Invalid, "the sidecar requires Linux").WithHint(optOutHint)
	case pod.Labels[Key] == "false" || pod.Labels[Key] == "disabled":
		return nil, fault.New(fault.Invalid, "the label %s has no effect on a pod", Key).WithHint(optOutHint)
	case valid.UnreservedLabel("", pod.Namespace) != nil:
		return nil, fault.New(fault.Invalid, "the namespace name %q is reserved in the registry", pod.Namespace).WithHint("use another namespace")
	case pod.Name != "" && valid.InstanceID("", pod.Name) != nil:
		return nil, fault.New(fault.Invalid, "the name of a pod with a sidecar can have at most 128 characters")
	}
	for _, c := range Applications(pod) {
		if err := checkContainer(pod, c, o); err != nil {
			return nil, err
		}
	}
	return o, nil
}

// runAs returns the user and the group of a container, or -1 for one that its image decides.
func runAs(pod *corev1.Pod, c *corev1.Container) (user, group int64) {
	own, shared := cmp.Or(c.SecurityContext, &corev1.SecurityContext{}), cmp.Or(pod.Spec.SecurityContext, &corev1.PodSecurityContext{})
	unknown := new(int64(-1))
	return *cmp.Or(own.RunAsUser, shared.RunAsUser, unknown), *cmp.Or(own.RunAsGroup, shared.RunAsGroup, unknown)
}

func checkContainer(pod *corev1.Pod, c *corev1.Container, o *options) error {
	switch user, group := runAs(pod, c); {
	case ownContainer(c.Name):
		return fault.New(fault.Invalid, "the container name %s is reserved for the sidecar", c.Name)
	case user == proxyUID:
		return fault.New(fault.Invalid, "container %s has the user ID %d, which is reserved for the sidecar", c.Name, user).WithHint("change runAsUser")
	case group == proxyGID:
		return fault.New(fault.Invalid, "container %s has the group ID %d, which is reserved for the sidecar", c.Name, group).WithHint("change runAsGroup")
	}
	for _, p := range c.Ports {
		if IsTCP(p.Protocol) && (ReservedPort(p.ContainerPort) || slices.Contains(o.upstreamPorts, p.ContainerPort)) {
			return fault.New(fault.Invalid, "container %s uses port %d, which the sidecar needs", c.Name, p.ContainerPort).
				WithHint("avoid %d, %d, %d, %d and the ports in %supstreams", outboundPort, inboundPort, SidecarPort, statusPort, prefix)
		}
	}
	for _, mount := range c.VolumeMounts {
		if ownVolume(mount.Name) {
			return fault.New(fault.Invalid, "container %s mounts the volume %s, which is reserved for the sidecar", c.Name, mount.Name)
		}
	}
	return nil
}

// IsTCP reports whether the protocol of a port is TCP, which is the default.
func IsTCP(p corev1.Protocol) bool { return p == "" || p == corev1.ProtocolTCP }

// Verify checks a pod after all webhooks have changed it. It ignores what depends on a [Config], which
// differs between replicas during an upgrade.
func Verify(pod *corev1.Pod) error {
	o, err := admissible(pod)
	if err != nil {
		return err
	}
	o.engine = cmp.Or(o.engine, engineOf(pod))
	if problem := damage(pod, o); problem != "" {
		return fault.New(fault.Invalid, "the pod would not be protected: %s", problem).
			WithHint("another mutating webhook has probably changed the pod after the injection")
	}
	return nil
}

func damage(pod *corev1.Pod, o *options) string {
	if problem := initDamage(pod.Spec.InitContainers, o); problem != "" {
		return problem
	}
	proxy := proxyOf(pod)
	if user, group := runAs(pod, proxy); user != proxyUID || group != proxyGID {
		return ProxyContainer + " has another user or group"
	}
	if proxy.RestartPolicy == nil || *proxy.RestartPolicy != corev1.ContainerRestartPolicyAlways || proxy.StartupProbe == nil {
		return ProxyContainer + " has lost its restartPolicy or startupProbe"
	}
	if !slices.Equal(proxy.Command, []string{o.program()}) || engineOf(pod) != o.engine || RunsAs(pod) == "" ||
		slices.Contains(proxy.Args, transparentFlag) != o.transparent {
		return "the command of " + ProxyContainer + " does not match the annotations"
	}
	for _, s := range sites(pod) {
		if h := s.get(); o.transparent && h.reachesPod() && h.forwardedAs() == "" {
			return "the probe " + s.name + " does not use the sidecar"
		}
	}
	return ""
}

func initDamage(inits []corev1.Container, o *options) string {
	if !o.needsInit() {
		if len(inits) == 0 || inits[0].Name != ProxyContainer {
			return "its first init container is not " + ProxyContainer
		}
		// A container with this name is exempt from the checks of applications.
		if slices.ContainsFunc(inits, func(c corev1.Container) bool { return c.Name == InitContainer }) {
			return "the container name " + InitContainer + " is reserved for the sidecar"
		}
		return ""
	}
	if len(inits) < 2 || inits[0].Name != InitContainer || inits[1].Name != ProxyContainer {
		return "its first init containers are not " + InitContainer + " and " + ProxyContainer
	}
	if len(inits[0].Command) > 0 || !slices.Equal(decisive(inits[0].Args), decisive(initArgs(o))) {
		return "the command of " + InitContainer + " does not match the annotations"
	}
	return ""
}

// decisive returns the arguments that decide what is redirected. The others can differ between versions.
func decisive(args []string) []string {
	return slices.DeleteFunc(slices.Clone(args), func(arg string) bool {
		return !slices.ContainsFunc([]string{"redirect", "--proxy-", "--exclude-", "--dry-run", "--remove"}, func(prefix string) bool {
			return strings.HasPrefix(arg, prefix)
		})
	})
}

// VerifyEphemeral checks the debug containers of a running pod.
func VerifyEphemeral(pod *corev1.Pod) error {
	if RunsAs(pod) == "" {
		return nil
	}
	for _, e := range pod.Spec.EphemeralContainers {
		if err := checkContainer(pod, new(corev1.Container(e.EphemeralContainerCommon)), &options{}); err != nil {
			return err
		}
	}
	return nil
}

// Warnings names the containers that can remove the redirection.
func Warnings(pod *corev1.Pod) []string {
	var warnings []string
	for _, c := range Applications(pod) {
		s := cmp.Or(c.SecurityContext, &corev1.SecurityContext{})
		capable := s.Capabilities != nil && slices.ContainsFunc(s.Capabilities.Add, func(name corev1.Capability) bool {
			return name == "ALL" || strings.HasSuffix(string(name), "NET_ADMIN")
		})
		if capable || s.Privileged != nil && *s.Privileged {
			warnings = append(warnings, "container "+c.Name+" has NET_ADMIN, so it can bypass the sidecar")
		}
	}
	return warnings
}
