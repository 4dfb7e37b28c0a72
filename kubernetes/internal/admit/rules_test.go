package admit

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"supercluster/kubernetes/internal/inject"
)

// amounts prints each resource as NAME=REQUEST/LIMIT.
func amounts(r corev1.ResourceRequirements) string {
	var all []string
	for _, name := range []corev1.ResourceName{"cpu", "memory", "ephemeral-storage"} {
		text := func(list corev1.ResourceList) string {
			if amount, ok := list[name]; ok {
				return amount.String()
			}
			return ""
		}
		if both := text(r.Requests) + "/" + text(r.Limits); both != "/" {
			all = append(all, fmt.Sprintf("%.3s=%s", name, both))
		}
	}
	return strings.Join(all, " ")
}

type resourceCase struct{ name, app, spec, annotations, limits, quota, sidecar, want, builtin string }

func TestInject_Resources(t *testing.T) {
	const (
		guaranteed = "limits: {cpu: 1, memory: 1Gi}"
		burstable  = "requests: {cpu: 10m, memory: 16Mi}, " + guaranteed
		scratch    = "limits: {ephemeral-storage: 50Mi}"
		shared     = "resources: {requests: {cpu: 1, memory: 1Gi}, " + guaranteed + "}"
		configured = "cpu=50m/ mem=96Mi/512Mi"
		logs       = "eph=16Mi/64Mi"
	)
	// builtin is the result for that engine, where it differs.
	for _, c := range []resourceCase{
		{name: "best effort"},
		{name: "zero requests", app: "requests: {cpu: 0}"},
		{name: "burstable", app: burstable, want: configured},
		{name: "guaranteed", app: guaranteed, want: "cpu=250m/250m mem=512Mi/512Mi"},
		{name: "init container without limits", app: guaranteed, spec: "initContainers: [{name: i}]", want: configured},
		{name: "one annotation", app: guaranteed, annotations: "supercluster.io/proxy-cpu-request: 2", want: "cpu=2/2 mem=512Mi/512Mi"},
		{
			name: "two annotations", app: guaranteed, want: "cpu=1/2 mem=512Mi/512Mi",
			annotations: "supercluster.io/proxy-cpu-request: 1, supercluster.io/proxy-cpu-limit: 2",
		},
		{name: "storage", app: scratch, want: "eph=128Mi/320Mi", builtin: logs},
		{
			name: "init container with storage", spec: "initContainers: [{name: i, resources: {" + scratch + "}}]",
			want: "eph=128Mi/320Mi", builtin: logs,
		},
		{name: "small configured storage", app: scratch, sidecar: scratch, want: "eph=128Mi/320Mi", builtin: logs},
		{
			name: "large configured storage", app: scratch, sidecar: "limits: {ephemeral-storage: 1Gi}",
			want: "eph=128Mi/1Gi", builtin: "eph=16Mi/1Gi",
		},
		{name: "only the sidecar limits storage", sidecar: scratch},
		{
			name: "little storage", app: scratch, limits: "type: Container, max: {ephemeral-storage: 99Mi}",
			want: "eph=0/99Mi Memory", builtin: logs,
		},
		{
			name: "little storage for pods", app: scratch, limits: "type: Pod, max: {ephemeral-storage: 99Mi}",
			want: "eph=0/49Mi Memory", builtin: "eph=0/49Mi",
		},
		{
			name: "little storage and a low limit", app: scratch + ", requests: {cpu: 1}", sidecar: "limits: {memory: 128Mi}",
			limits: "type: Container, max: {ephemeral-storage: 99Mi}", want: "mem=/256Mi eph=0/99Mi Memory", builtin: "mem=/128Mi " + logs,
		},
		{
			name: "little storage and memory", app: scratch, limits: "type: Container, max: {ephemeral-storage: 100Mi, memory: 128Mi, cpu: 200m}",
			want: "denied: and a LimitRange less than 256Mi of memory", builtin: logs,
		},
		{
			name: "little storage and a low annotation", app: scratch, annotations: "supercluster.io/proxy-memory-limit: 128Mi",
			limits: "type: Container, max: {ephemeral-storage: 99Mi}", want: "denied: and its annotation less than 256Mi",
			builtin: "mem=/128Mi " + logs,
		},
		{
			name: "little storage and a small budget", app: scratch, spec: "resources: {limits: {memory: 128Mi}}",
			limits: "type: Container, max: {ephemeral-storage: 99Mi}", want: "denied: and the pod's limit less than 256Mi",
			builtin: logs + " pod mem=/128Mi",
		},
		{name: "shared", spec: shared, want: "pod cpu=1/1 mem=1Gi/1Gi"},
		{name: "shared, with requests", app: burstable, spec: shared, want: "pod cpu=1/1 mem=1Gi/1Gi"},
		{
			name: "shared, with defaults", app: "requests: {cpu: 1}", spec: shared, limits: "type: Container, defaultRequest: {cpu: 1}",
			want: "cpu=1/ pod cpu=2/2 mem=1Gi/1Gi",
		},
		{name: "low default", app: burstable, limits: "type: Container, default: {cpu: 20m}", want: "cpu=50m/50m mem=96Mi/512Mi"},
		{name: "maximum", app: guaranteed, limits: "type: Container, max: {cpu: 100m, memory: 200Mi}", want: "cpu=100m/100m mem=200Mi/200Mi"},
		{name: "maximum below the request", app: burstable, limits: "type: Container, max: {memory: 9Mi}", want: "cpu=50m/ mem=96Mi/96Mi"},
		{name: "minimum", app: burstable, limits: "type: Container, min: {memory: 600Mi}", want: "cpu=50m/ mem=600Mi/600Mi"},
		{
			name: "ratio", app: burstable, limits: "type: Container, default: {cpu: 1}, maxLimitRequestRatio: {cpu: 3, memory: 2}",
			want: "cpu=334m/1 mem=256Mi/512Mi",
		},
		{name: "quota", app: burstable, quota: "limits.cpu: 9", want: "cpu=50m/250m mem=96Mi/512Mi"},
		{name: "quota for other pods", app: "requests: {cpu: 1}", quota: "limits.cpu: 9", want: configured},
		{name: "quota of requests", app: burstable, sidecar: "limits: {}", quota: "memory: 9Gi", want: "mem=256Mi/"},
	} {
		t.Run(c.name, func(t *testing.T) { c.test(t, inject.Envoy) })
		c.want = cmp.Or(c.builtin, c.want)
		t.Run(c.name+", built-in", func(t *testing.T) { c.test(t, inject.Builtin) })
	}
}

func (c resourceCase) test(t *testing.T, engine string) {
	in := newInjector()
	in.Config.Engine = engine
	if c.sidecar == "" {
		c.sidecar = "requests: {cpu: 50m, memory: 96Mi}, limits: {memory: 512Mi}"
	}
	in.Config.Resources = *parse[corev1.ResourceRequirements](t, "{"+c.sidecar+"}")
	const metadata = "{metadata: {namespace: shop, name: rule}, "
	in.Cache = fake.NewFakeClient(parse[corev1.LimitRange](t, metadata+"spec: {limits: [{"+c.limits+"}]}}"),
		parse[corev1.ResourceQuota](t, metadata+"spec: {hard: {"+c.quota+"}}}"))
	annotations := regexp.MustCompile(`: (\w+)`).ReplaceAllString(c.annotations, `: "$1"`)
	once := admitted(t, in, fmt.Sprintf("{metadata: {annotations: {%s}}, spec: {containers: [{name: app, resources: {%s}}], %s}}",
		annotations, c.app, c.spec))
	if reason, denied := strings.CutPrefix(c.want, "denied: "); denied {
		if !strings.HasPrefix(once, "denied: ") || !strings.Contains(once, reason) {
			t.Errorf("got %s, want a denial with %q", once, reason)
		}
		return
	}
	pod := parse[corev1.Pod](t, once)
	got := amounts(pod.Spec.InitContainers[1].Resources) + " "
	if first := pod.Spec.Volumes[0]; first.Name == "supercluster-bin" {
		got += string(first.EmptyDir.Medium)
	}
	if pod.Spec.Resources != nil {
		got += "pod " + amounts(*pod.Spec.Resources)
	}
	if got = strings.TrimSpace(got); got != c.want {
		t.Errorf("got %q, want %q", got, c.want)
	}
	if first, second := pod.Spec.InitContainers[0].Resources, pod.Spec.InitContainers[1].Resources; amounts(first) != amounts(second) {
		t.Errorf("the init container has %s", amounts(first))
	}
	if response := in.Handle(t.Context(), requestOf(t, once)); !response.Allowed || len(response.Patches) > 0 {
		t.Errorf("a second injection changes the pod: %v", response)
	}
}
