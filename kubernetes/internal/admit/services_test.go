package admit

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestVerifyService(t *testing.T) {
	service := func(name string) string {
		return "{metadata: {namespace: shop, name: " + name + "}, spec: {selector: {app: web}}}"
	}
	for _, c := range []struct {
		metadata, existing, name string
		allowed                  bool
	}{
		{"labels: {app: web}", "other", "web", false},
		{"labels: {app: web}", "other", "joined", true},
		{"labels: {app: web}", "other", "account", true},
		{"labels: {app: web}", "account", "web", true},
		{"labels: {app: web}", "web", "web", true},
		{"labels: {app: db}", "other", "web", true},
		{"labels: {app: web}, annotations: {supercluster.io/service: account}", "other", "web", true},
		{"labels: {app: web}, annotations: {supercluster.io/inject: 'false'}", "other", "web", true},
	} {
		pod := admitted(t, newInjector(), "{metadata: {namespace: shop, name: early, "+c.metadata+"}, spec: {serviceAccountName: account}}")
		v := ServiceVerifier{
			Live:  fake.NewFakeClient(parse[corev1.Pod](t, pod), parse[corev1.Service](t, service(c.existing))),
			Joins: func(_ context.Context, _ *corev1.Pod, service string) bool { return service == "joined" },
		}
		if got := v.Handle(t.Context(), requestOf(t, service(c.name))); got.Allowed != c.allowed {
			t.Errorf("%+v: got %v", c, got.Result)
		}
	}
}
