package inject

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"supercluster/internal/base/fault"
)

// The engines of a sidecar.
const (
	Envoy   = "envoy"
	Builtin = "builtin"
)

const builtinFlag = "--engine=" + Builtin

func checkEngine(name string) error {
	return expect(name == Envoy || name == Builtin, name, `"envoy" or "builtin"`)
}

// CheckEngine rejects an unknown default engine.
func (c *Config) CheckEngine(field string) error {
	if c.Engine != "" && checkEngine(c.Engine) != nil {
		return fault.Field(field, "must be %s or %s", Envoy, Builtin)
	}
	return nil
}

// engineOf returns the engine of an injected pod.
func engineOf(pod *corev1.Pod) string {
	if slices.Contains(proxyOf(pod).Args, builtinFlag) {
		return Builtin
	}
	return Envoy
}

// builtin reports whether the sidecar runs from the image of supercluster. Envoy's image needs a copy of the program.
func (o *options) builtin() bool { return o.engine == Builtin }

// needsInit reports whether there are rules to install, or a program to copy.
func (o *options) needsInit() bool { return o.transparent || !o.builtin() }

// program is the command of the sidecar.
func (o *options) program() string {
	if o.builtin() {
		return "supercluster"
	}
	return programDir + "/supercluster"
}
