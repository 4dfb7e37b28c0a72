package admit

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestVerifyLabels(t *testing.T) {
	service := func(name string) *corev1.Service {
		return parse[corev1.Service](t, "{metadata: {namespace: shop, name: "+name+"}, spec: {selector: {app: "+name+"}}}")
	}
	v := LabelVerifier{
		Live:     fake.NewFakeClient(service("claimed"), service("free"), service("account")),
		StaysOut: func(_ context.Context, _ *corev1.Pod, service string) bool { return service != "free" },
	}
	for _, c := range []struct {
		metadata, from, to string
		allowed            bool
	}{
		{"", "none", "claimed", false},
		{"", "account", "claimed", false},
		{"", "none", "free", true},
		{"", "none", "account", true},
		{"", "claimed", "claimed", true},
		{"", "claimed", "none", true},
		{"deletionTimestamp: '2030-01-01T00:00:00Z'", "none", "claimed", true},
		{"annotations: {supercluster.io/inject: 'false'}", "none", "claimed", true},
	} {
		pod := parse[corev1.Pod](t, admitted(t, newInjector(), "{metadata: {"+c.metadata+"}, spec: {serviceAccountName: account}}"))
		pod.Labels = map[string]string{"app": c.to, "changed": "yes"}
		request := requestOf(t, encode(t, pod))
		pod.Labels = map[string]string{"app": c.from}
		request.OldObject.Raw = []byte(encode(t, pod))
		if got := v.Handle(t.Context(), request); got.Allowed != c.allowed {
			t.Errorf("%+v: got %v", c, got.Result)
		}
	}
}
