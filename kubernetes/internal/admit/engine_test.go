package admit

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"supercluster/kubernetes/internal/inject"
)

const withoutRedirection = `{metadata: {annotations: {supercluster.io/engine: builtin, supercluster.io/transparent: "false"}}}`

// layout summarizes the injected containers and volumes.
func layout(pod *corev1.Pod) string {
	var parts []string
	for _, c := range pod.Spec.InitContainers {
		parts = append(parts, fmt.Sprint(c.Name, " ", c.Image, " ", c.Command))
	}
	for _, v := range pod.Spec.Volumes {
		parts = append(parts, strings.TrimPrefix(v.Name, "supercluster-"))
	}
	return strings.Join(parts, ", ")
}

func TestInject_Engine(t *testing.T) {
	const (
		envoy   = "supercluster-init sc:1 [], supercluster-proxy envoy:1 [/supercluster/bin/supercluster], bin, tmp, credentials"
		alone   = "supercluster-proxy sc:1 [supercluster], tmp, credentials"
		builtin = "supercluster-init sc:1 [], " + alone
	)
	for _, c := range []struct{ configured, pod, want string }{
		{"", "{}", envoy},
		{inject.Builtin, "{}", builtin},
		{inject.Envoy, annotated(t, "engine", "builtin"), builtin},
		{inject.Builtin, annotated(t, "engine", "envoy"), envoy},
		{"", withoutRedirection, alone},
		// Copies of pods that got the other engine.
		{inject.Builtin, admitted(t, newInjector(), "{}"), builtin},
		{"", strings.Replace(admitted(t, newInjector(), withoutRedirection), `:"builtin"`, `:"envoy"`, 1), envoy},
	} {
		in := newInjector()
		in.Config.Engine = c.configured
		text := admitted(t, in, c.pod)
		if got := layout(parse[corev1.Pod](t, text)); got != c.want {
			t.Errorf("%q, %s:\ngot  %s\nwant %s", c.configured, c.pod, got, c.want)
		}
		for part, inEnvoy := range map[string]bool{"--engine=builtin": false, "/supercluster/bin": true, "supercluster-bin": true} {
			if strings.Contains(text, part) != (inEnvoy == (c.want == envoy)) {
				t.Errorf("%s does not fit the engine: %s", part, text)
			}
		}
		if response := in.Handle(t.Context(), requestOf(t, text)); !response.Allowed || len(response.Patches) > 0 {
			t.Errorf("a second injection changes the pod: %v", response)
		}
	}
}

func TestVerify_Builtin(t *testing.T) {
	transparent, alone := admitted(t, newInjector(), annotated(t, "engine", "builtin")), admitted(t, newInjector(), withoutRedirection)
	insert := func(at int, name string) func(*corev1.Pod) {
		return func(p *corev1.Pod) {
			p.Spec.InitContainers = slices.Insert(p.Spec.InitContainers, at, corev1.Container{Name: name})
		}
	}
	for _, c := range []struct {
		pod, want string
		change    func(*corev1.Pod)
	}{
		{transparent, "first init containers", func(p *corev1.Pod) { p.Spec.InitContainers = p.Spec.InitContainers[1:] }},
		{transparent, "does not match", func(p *corev1.Pod) { p.Annotations["supercluster.io/engine"] = "envoy" }},
		{transparent, "does not match", func(p *corev1.Pod) { p.Spec.InitContainers[1].Command = []string{"sleep"} }},
		{alone, "does not match", func(p *corev1.Pod) { p.Spec.InitContainers[0].Args = []string{"--service=web"} }},
		{alone, "first init container", func(p *corev1.Pod) { p.Spec.InitContainers = nil }},
		{alone, "first init container", insert(0, "early")},
		{alone, "reserved", insert(1, inject.InitContainer)},
	} {
		pod := parse[corev1.Pod](t, c.pod)
		c.change(pod)
		contains(t, encode(t, Verify(t.Context(), requestOf(t, encode(t, pod)))), `"allowed":false`, c.want)
	}
}

func TestCheckEngine(t *testing.T) {
	for engine, ok := range map[string]bool{"envoy": true, "builtin": true, "nginx": false} {
		if err := (&inject.Config{Engine: engine}).CheckEngine("engine"); (err == nil) != ok {
			t.Errorf("%s: %v", engine, err)
		}
	}
}
