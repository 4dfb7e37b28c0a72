package admit

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	jsonpatch "github.com/evanphx/json-patch/v5"
	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/webhook/admission"
	"sigs.k8s.io/yaml"

	"supercluster/kubernetes/internal/inject"
	"supercluster/test/testutil/must"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func parse[T any](t testing.TB, text string) *T {
	t.Helper()
	value := new(T)
	must.NoError(t, yaml.Unmarshal([]byte(text), value))
	return value
}

func encode(t testing.TB, value any) string {
	t.Helper()
	text, err := json.Marshal(value)
	must.NoError(t, err)
	return string(text)
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is not in %s", part, text)
		}
	}
}

func requestOf(t testing.TB, pod string) (request admission.Request) {
	t.Helper()
	raw, err := yaml.YAMLToJSON([]byte(pod))
	must.NoError(t, err)
	request.Namespace, request.Object.Raw = "shop", raw
	return request
}

// newInjector returns an injector whose cache has not seen the Services yet.
func newInjector(services ...kube.Object) *Injector {
	return &Injector{
		Config: inject.Config{Image: "sc:1", ProxyImage: "envoy:1", Servers: []string{"127.0.0.1:8502"}, Tenant: "default"},
		Cache:  fake.NewFakeClient(), Live: fake.NewClientBuilder().WithObjects(services...).Build(),
		Granted: func(_ context.Context, pod *corev1.Pod, service string) bool {
			return pod.Spec.ServiceAccountName == "bound" && (service == "web" || service == "replicas")
		},
		Taken: func(_ context.Context, _ *corev1.Pod, service string) bool { return service == "taken" },
	}
}

// admitted runs both webhooks, and returns the pod's JSON or the denial.
func admitted(t testing.TB, in *Injector, pod string) string {
	t.Helper()
	request := requestOf(t, pod)
	response := in.Handle(t.Context(), request)
	if !response.Allowed {
		return "denied: " + response.Result.Message
	}
	patch, err := jsonpatch.DecodePatch([]byte(encode(t, response.Patches)))
	must.NoError(t, err)
	request.Object.Raw, err = patch.Apply(request.Object.Raw)
	must.NoError(t, err)
	if response = Verify(t.Context(), request); !response.Allowed {
		t.Fatalf("an injected pod was rejected: %s", response.Result.Message)
	}
	return string(request.Object.Raw)
}

const probed = `
spec:
  future: 9007199254740993
  initContainers:
    - {name: helper, future: kept, restartPolicy: Always, startupProbe: {tcpSocket: {port: 7}}}
  containers:
    - name: app
      ports: [{name: web, containerPort: 80}]
      readinessProbe: {httpGet: {port: web, path: "/$(POD_NAME)"}, timeoutSeconds: 3, periodSeconds: 7}
      livenessProbe: {grpc: {port: 90, service: s}}
      startupProbe: {exec: {command: ["true"]}}
      lifecycle: {preStop: {httpGet: {port: 80, path: /stop}}, postStart: {httpGet: {host: example.test, port: 80}}}
`

func TestInject_Probes(t *testing.T) {
	pod := parse[corev1.Pod](t, admitted(t, newInjector(), probed))
	contains(t, strings.Join(pod.Spec.InitContainers[1].Args, " "),
		`"app/readiness":{"httpGet":{"path":"/\u0024(POD_NAME)","port":80},"timeoutSeconds":3}`, `"app/liveness":{"grpc":{"port":90,"service":"s"}}`,
		`"helper/startup":{"tcpSocket":{"port":7}}`, pod.Spec.Containers[0].Lifecycle.PreStop.HTTPGet.Path[len("/probe/"):]+`":{"httpGet":{"path":"/stop"`)
	contains(t, encode(t, pod.Spec.Containers), `"livenessProbe":{"httpGet":{"path":"/probe/app/liveness","port":15021,"scheme":"HTTP"}}`,
		"/probe/app/prestop", `"periodSeconds":7`, `"startupProbe":{"exec"`, "example.test")
	if strings.Contains(admitted(t, newInjector(), probed), pod.Spec.Containers[0].Lifecycle.PreStop.HTTPGet.Path) {
		t.Error("the path of a hook is predictable")
	}
}

func TestInject_KeepsUnknownFields(t *testing.T) {
	text := admitted(t, newInjector(), probed)
	contains(t, text, "9007199254740993")
	type spec struct {
		InitContainers []struct{ Name, Future string }
	}
	contains(t, fmt.Sprint(parse[struct{ Spec spec }](t, text)), "[{supercluster-init } {supercluster-proxy } {helper kept}]")
}

func TestInject_Again(t *testing.T) {
	in := newInjector()
	once := admitted(t, in, probed)
	if response := in.Handle(t.Context(), requestOf(t, once)); !response.Allowed || len(response.Patches) > 0 {
		t.Errorf("a second injection changes the pod: %v", response)
	}
	// Another webhook adds containers, and a LimitRange adds a limit.
	pod := parse[corev1.Pod](t, once)
	pod.Spec.InitContainers[1].Resources = *parse[corev1.ResourceRequirements](t, "limits: {cpu: 321m}")
	pod.Spec.Containers[0].Resources = pod.Spec.InitContainers[1].Resources
	pod.Spec.InitContainers = append([]corev1.Container{{Name: "early"}}, pod.Spec.InitContainers...)
	pod.Spec.Containers = append(pod.Spec.Containers, *parse[corev1.Container](t, "{name: late, livenessProbe: {tcpSocket: {port: 9}}}"))
	contains(t, admitted(t, in, encode(t, pod)), "/probe/late/liveness", "/stop", "321m")

	// A copy with other settings gets its probes back.
	pod = parse[corev1.Pod](t, once)
	pod.Annotations, pod.Spec.ServiceAccountName = map[string]string{"supercluster.io/transparent": "false"}, "other"
	text := admitted(t, in, encode(t, pod))
	contains(t, text, "--service=other", `"/$(POD_NAME)"`)
	for _, privileged := range []string{"/probe/", "NET_ADMIN", `"runAsUser":0`, "--transparent"} {
		if strings.Contains(text, privileged) {
			t.Errorf("a pod without redirection has %s", privileged)
		}
	}
	pod.Spec.InitContainers = nil
	contains(t, admitted(t, in, encode(t, pod)), "denied", "was copied")
}

func annotated(t testing.TB, name, value string) string {
	return `{metadata: {annotations: ` + encode(t, map[string]string{"supercluster.io/" + name: value}) + `}, spec: {containers: [{name: app}]}}`
}

func TestInject_Annotations(t *testing.T) {
	in := newInjector()
	for _, c := range []struct{ name, good, want, bad string }{
		{"inject", "false", `"spec":{"containers":[{"name":"app"}]}`, "no|False|"},
		{"service", "db", "--service=db", "Db||$(X)|supercluster-auth|global"},
		{"engine", "builtin", "--engine=builtin", "nginx||Builtin"},
		{"transparent", "true", "--transparent", "0"},
		{"upstreams", "db=5432, a.b.c=[::1]:7", "--upstream=a.b.c=[::1]:7", "db|db=0|=1|a.b.c.d=1|db=15001|a=1,b=1|db=0.0.0.0:1"},
		{"exclude-inbound-ports", "1, 8-9", "--exclude-inbound-port=1,8-9", "http|9-8|15000-16000|1,,2"},
		{"exclude-outbound-ports", "53", "--exclude-outbound-port=53", "65536"},
		{"exclude-networks", "10.0.0.0/8", "--exclude-network=10.0.0.0/8", "10.0.0.0/33"},
		{"exclude-uids", "", "--transparent", ","},
		{"exclude-uids", "7", "--exclude-uid=7", "-1"},
		{"proxy-cpu-request", "7m", `"requests":{"cpu":"7m"}`, "-1|much|1e999999999"},
		{"proxy-memory-limit", "1Gi", `"limits":{"memory":"1Gi"}`, "0|1GB"},
		{"shutdown-delay-seconds", "29", `"sleep":{"seconds":29}`, "30|-1|5s"},
	} {
		contains(t, admitted(t, in, annotated(t, c.name, c.good)), c.want)
		for bad := range strings.SplitSeq(c.bad, "|") {
			contains(t, admitted(t, in, annotated(t, c.name, bad)), "denied: ", "supercluster.io/"+c.name)
		}
	}
}

func FuzzAnnotations(f *testing.F) {
	f.Add("upstreams", "db.shop=127.0.0.1:1")
	f.Add("proxy-cpu-limit", "1.5")
	f.Add("exclude-inbound-ports", "1-2")
	f.Fuzz(func(t *testing.T, name, value string) {
		var pod corev1.Pod
		pod.Namespace, pod.Annotations = "shop", map[string]string{"supercluster.io/" + name: value}
		if injected, err := new(inject.Config).Inject(&pod, "web", "secret"); err == nil {
			must.NoError(t, inject.Verify(injected))
		}
	})
}

func TestInject_BadInput(t *testing.T) {
	in := newInjector()
	for _, c := range [][2]string{
		{"spec: {hostNetwork: true}", "hostNetwork"},
		{"spec: {os: {name: windows}}", "Linux"},
		{"spec: {securityContext: {runAsUser: 1337}, containers: [{name: a}]}", "user ID 1337"},
		{"spec: {initContainers: [{name: a, securityContext: {runAsGroup: 61337}}]}", "group ID"},
		{"spec: {containers: [{name: a, ports: [{containerPort: 15006}]}]}", "port 15006"},
		{"spec: {containers: [{name: supercluster-proxy}]}", "reserved"},
		{"spec: {containers: [{name: a, volumeMounts: [{name: supercluster-bin}]}]}", "reserved"},
		{"spec: {containers: [{name: a, livenessProbe: {tcpSocket: {port: none}}}]}", "does not have"},
		{"spec: {containers: [{name: a, livenessProbe: {httpGet: {port: 1, scheme: FTP}}}]}", "scheme"},
		{"metadata: {name: " + strings.Repeat("a", 129) + "}", "128"},
		{"metadata: {labels: {supercluster.io/inject: 'false'}}", "annotation"},
		{"metadata: {annotations: {supercluster.io/injekt: 'false'}}", "unknown"},
		{"metadata: {annotations: {supercluster.io/transparent: 'false', supercluster.io/exclude-uids: '1'}}", "no effect"},
		{"metadata: {annotations: {supercluster.io/proxy-cpu-request: '2', supercluster.io/proxy-cpu-limit: '1'}}", "exceeds"},
	} {
		contains(t, admitted(t, in, c[0]), "denied: ", c[1])
	}
}

func TestInject_ShutdownDelay(t *testing.T) {
	in := newInjector()
	for setting, want := range map[string]string{
		"restartPolicy: Always": `"seconds":5`, "restartPolicy: Never": "null",
		"terminationGracePeriodSeconds: 4": `"seconds":2`, "terminationGracePeriodSeconds: 0": "null",
	} {
		pod := parse[corev1.Pod](t, admitted(t, in, "spec: {containers: [{name: a}], "+setting+"}"))
		contains(t, encode(t, pod.Spec.Containers[0].Lifecycle), want)
	}
}

func TestInject_Service(t *testing.T) {
	service := func(name, spec string) kube.Object {
		return parse[corev1.Service](t, "{metadata: {namespace: shop, name: "+name+"}, spec: {"+spec+"}}")
	}
	in := newInjector(service("web", "selector: {app: web}"), service("web-lb", "selector: {app: web}"), service("manual", ""),
		service("taken", "selector: {app: taken}"), service("global", "selector: {app: global}"),
		service("peers", "selector: {peer: p}, clusterIP: None"), service("all", "selector: {tier: t}"), service("replicas", "selector: {tier: t, role: r}"))
	for _, c := range [][3]string{
		{"", "job", `--service=job"`},
		{"app: web, peer: p", "default", `--service=web"`},
		{"tier: t, role: r", "default", `--service=all"`},
		{"tier: t, role: r", "bound", `--service=replicas"`},
		{"app: web, tier: t", "bound", `--service=web"`},
		{"peer: p", "default", `--service=peers"`},
		{"peer: p", "other", `--service=other"`},
		{"app: web, tier: t", "web", `--service=web"`},
		{"app: web, tier: t", "other", `--service=other"`},
		{"app: web, tier: t", "other", `{"name":"SELECTED_BY","value":"all,web,web-lb"}`},
		{"app: taken", "default", `--service=default"`},
		{"app: global", "default", `--service=default"`},
		{"", "a.b", "--service=account-a-b-"},
		{"", "supercluster-auth", "--service=account-supercluster-auth-"},
	} {
		contains(t, admitted(t, in, "{metadata: {labels: {"+c[0]+"}}, spec: {serviceAccountName: "+c[1]+"}}"), c[2])
	}
}

func TestVerify(t *testing.T) {
	injected := admitted(t, newInjector(), probed)
	for want, change := range map[string]func(*corev1.PodSpec){
		"first init containers": func(s *corev1.PodSpec) { s.InitContainers = s.InitContainers[1:] },
		"does not match":        func(s *corev1.PodSpec) { s.InitContainers[0].Args = append(s.InitContainers[0].Args, "--dry-run") },
		"another user":          func(s *corev1.PodSpec) { s.InitContainers[1].SecurityContext = nil },
		"restartPolicy":         func(s *corev1.PodSpec) { s.InitContainers[1].RestartPolicy = nil },
		"app/liveness":          func(s *corev1.PodSpec) { s.Containers[0].LivenessProbe.HTTPGet.Port.IntVal = 80 },
		"hostNetwork":           func(s *corev1.PodSpec) { s.HostNetwork = true },
	} {
		pod := parse[corev1.Pod](t, injected)
		change(&pod.Spec)
		contains(t, encode(t, Verify(t.Context(), requestOf(t, encode(t, pod)))), `"allowed":false`, want)
	}
	for user, allowed := range map[string]bool{"0": true, "1337": false} {
		pod := parse[corev1.Pod](t, injected)
		pod.Spec.EphemeralContainers = *parse[[]corev1.EphemeralContainer](t, "[{name: debug, securityContext: {runAsUser: "+user+"}}]")
		request := requestOf(t, encode(t, pod))
		if request.SubResource = "ephemeralcontainers"; Verify(t.Context(), request).Allowed != allowed {
			t.Errorf("debug container with user %s: want allowed = %v", user, allowed)
		}
	}
	capable := admitted(t, newInjector(), "spec: {containers: [{name: vpn, securityContext: {capabilities: {add: [NET_ADMIN]}}}]}")
	contains(t, fmt.Sprint(Verify(t.Context(), requestOf(t, capable)).Warnings), "container vpn")
}

func TestCheckResources(t *testing.T) {
	for text, ok := range map[string]bool{"limits: {cpu: 1}": true, "{limits: {cpu: 1}, requests: {cpu: 2}}": false, "claims: [{name: a}]": false} {
		config := inject.Config{Resources: *parse[corev1.ResourceRequirements](t, text)}
		if err := config.CheckResources("resources"); (err == nil) != ok {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// lateReader finds nothing in its first list.
type lateReader struct {
	kube.Reader
	lists int
}

func (r *lateReader) List(ctx context.Context, list kube.ObjectList, options ...kube.ListOption) error {
	if r.lists++; r.lists == 1 {
		return nil
	}
	return r.Reader.List(ctx, list, options...)
}

func TestInject_NotSelectedYet(t *testing.T) {
	in := newInjector(parse[corev1.Service](t, "{metadata: {namespace: shop, name: web}, spec: {selector: {app: web, track: blue}}}"))
	const server = "{metadata: {ownerReferences: [{name: a}], labels: {%s}}, spec: {serviceAccountName: web, containers: [{name: a, ports: [{containerPort: 1}]}]}}"
	contains(t, admitted(t, in, fmt.Sprintf(server, "app: web, track: green")), `--service=web"`)
	contains(t, admitted(t, in, fmt.Sprintf(server, "app: admin")), `--service=web"`)
	in.Live = &lateReader{Reader: in.Live}
	contains(t, admitted(t, in, "metadata: {labels: {app: web, track: blue}}"), `--service=web"`)
}
