package inject

import (
	"encoding/json"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"supercluster/internal/base/fault"
	"supercluster/xds/proxystatus"
)

const (
	probesFlag = "--probes="
	probePath  = "/probe/"
	// maxProbes is half of what Linux allows for one argument.
	maxProbes = 64 << 10
)

// handler is an entry of `proxy run --probes`.
type handler struct {
	corev1.ProbeHandler
	TimeoutSeconds int64 `json:"timeoutSeconds,omitempty"`
}

// reachesPod reports whether kubelet connects to the pod's address, and is therefore redirected.
func (h handler) reachesPod() bool {
	return h.HTTPGet != nil && h.HTTPGet.Host == "" || h.TCPSocket != nil && h.TCPSocket.Host == "" || h.GRPC != nil
}

// forwardedAs returns the name of a handler that was rewritten, or "".
func (h handler) forwardedAs() string {
	if h.HTTPGet == nil || h.HTTPGet.Port.IntVal != statusPort || !strings.HasPrefix(h.HTTPGet.Path, probePath) {
		return ""
	}
	return h.HTTPGet.Path[len(probePath):]
}

// site is a probe or a lifecycle hook of a container.
type site struct {
	name      string
	isHook    bool
	container *corev1.Container
	get       func() handler
	set       func(corev1.ProbeHandler)
}

func sites(pod *corev1.Pod) []site {
	var all []site
	for _, c := range Applications(pod) {
		probe := func(kind string, p *corev1.Probe) {
			if p != nil {
				get := func() handler { return handler{p.ProbeHandler, int64(p.TimeoutSeconds)} }
				all = append(all, site{c.Name + "/" + kind, false, c, get, func(h corev1.ProbeHandler) { p.ProbeHandler = h }})
			}
		}
		hook := func(kind string, l *corev1.LifecycleHandler) {
			if l != nil { // kubelet gives a hook no timeout of its own
				get := func() handler { return handler{corev1.ProbeHandler{HTTPGet: l.HTTPGet}, 3600} }
				all = append(all, site{c.Name + "/" + kind, true, c, get, func(h corev1.ProbeHandler) { l.HTTPGet = h.HTTPGet }})
			}
		}
		probe("startup", c.StartupProbe)
		probe("readiness", c.ReadinessProbe)
		probe("liveness", c.LivenessProbe)
		if c.Lifecycle != nil {
			hook("poststart", c.Lifecycle.PostStart)
			hook("prestop", c.Lifecycle.PreStop)
		}
	}
	return all
}

// rewriteProbes points probes and hooks at the sidecar, and returns the arguments that describe the originals.
// Anyone can reach the status port, so the name of a hook ends in a secret.
func rewriteProbes(pod *corev1.Pod, secret string) ([]string, error) {
	originals := map[string]handler{}
	for _, s := range sites(pod) {
		h := s.get()
		if !h.reachesPod() {
			continue
		}
		if err := s.resolvePort(h); err != nil {
			return nil, err
		}
		if s.isHook {
			s.name += "/" + secret
		}
		originals[s.name] = h
		s.set(corev1.ProbeHandler{HTTPGet: statusRequest(probePath + s.name)})
	}
	if len(originals) == 0 {
		return nil, nil
	}
	encoded, err := json.Marshal(originals)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "cannot encode the probes")
	}
	text := strings.ReplaceAll(string(encoded), "$", `\u0024`) // kubelet expands $(NAME) and $$ in arguments
	if len(text) > maxProbes {
		return nil, fault.New(fault.TooLarge, "the pod's probes exceed %s", fault.Size(maxProbes))
	}
	return []string{probesFlag + text}, errorOf(proxystatus.ParseProbes("probes", text))
}

// resolvePort replaces a port name with its number. It also validates what the API server no longer sees.
func (s site) resolvePort(h handler) error {
	var ports []*intstr.IntOrString
	if h.HTTPGet != nil {
		ports = append(ports, &h.HTTPGet.Port)
	}
	if h.TCPSocket != nil {
		ports = append(ports, &h.TCPSocket.Port)
	}
	if h.GRPC != nil {
		ports = append(ports, new(intstr.FromInt32(h.GRPC.Port)))
	}
	if len(ports) != 1 || h.Exec != nil {
		return fault.New(fault.Invalid, "the probe %s has more than one handler", s.name)
	}
	port := PortNumber(*ports[0], s.container)
	if port < 1 || port > 65535 {
		return fault.New(fault.Invalid, "the probe %s uses port %s, which the container does not have", s.name, ports[0])
	}
	if ReservedPort(port) {
		return fault.New(fault.Invalid, "the probe %s uses port %d, which the sidecar needs", s.name, port)
	}
	*ports[0] = intstr.FromInt32(port)
	return nil
}

// PortNumber returns the number of a TCP port, or 0 if no container declares its name.
func PortNumber(port intstr.IntOrString, containers ...*corev1.Container) int32 {
	if port.Type == intstr.Int {
		return port.IntVal
	}
	for _, c := range containers {
		for _, p := range c.Ports {
			if p.Name == port.StrVal && IsTCP(p.Protocol) {
				return p.ContainerPort
			}
		}
	}
	return 0
}

// restoreProbes undoes rewriteProbes.
func restoreProbes(pod *corev1.Pod) error {
	var originals map[string]handler
	err := json.Unmarshal([]byte(proxyFlag(pod, probesFlag)), &originals)
	for _, s := range sites(pod) {
		name := s.get().forwardedAs()
		if name == "" {
			continue
		}
		original, ok := originals[name]
		if err != nil || !ok {
			return fault.New(fault.Invalid, "the probe %s was copied from a pod without its container %s", s.name, ProxyContainer).
				WithHint("copy the init containers too, or restore the original probe")
		}
		s.set(original.ProbeHandler)
	}
	return nil
}

// hookSecret returns the secret of an earlier injection, or "".
func hookSecret(pod *corev1.Pod) string {
	for _, s := range sites(pod) {
		if secret, ok := strings.CutPrefix(s.get().forwardedAs(), s.name+"/"); ok {
			return secret
		}
	}
	return ""
}
