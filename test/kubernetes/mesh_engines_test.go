package kubernetes

import (
	"strings"
	"testing"
)

// engines are those of the sidecars in a mesh. The chart selects the first, and the annotation of some callers the second.
type engines struct{ name, installed, callers string }

// The names select the parts of `make test-full`.
var meshEngines = []engines{
	{"envoy", "envoy", "envoy"},
	{"builtin", "builtin", "builtin"},
	{"mixed-builtin-calls-envoy", "envoy", "builtin"},
	{"mixed-envoy-calls-builtin", "builtin", "envoy"},
}

func (e engines) mixed() bool { return e.installed != e.callers }

// caller returns a workload with the engine of the callers.
func (e engines) caller(w workload) workload {
	if e.mixed() {
		w.annotations = "supercluster.io/engine: " + e.callers + ", " + w.annotations
	}
	return w
}

// withEachEngine runs a test in a new installation for each row of meshEngines.
func withEachEngine(t *testing.T, test func(*mesh)) {
	for _, e := range meshEngines {
		t.Run(e.name, func(t *testing.T) { test(newMeshWith(t, e)) })
	}
}

// Only Envoy needs a second image and a copy of the program.
func engineOfPods(m *mesh) {
	for pod, engine := range map[string]string{"pod/web": m.installed, "pod/client": m.callers} {
		want := image + " supercluster-tmp"
		if engine == "envoy" {
			want = envoyImage + " supercluster-bin supercluster-tmp"
		}
		if got := m.get(pod, "{.spec.initContainers[1].image} {.spec.volumes[?(@.emptyDir)].name}"); !strings.HasSuffix(got, want) {
			m.Errorf("%s has %q, want %q", pod, got, want)
		}
	}
}
