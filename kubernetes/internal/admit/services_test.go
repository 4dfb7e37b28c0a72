package admit

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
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

func TestInject_BeforeTheUpgrade(t *testing.T) {
	service := func(name, selector string) kube.Object {
		return parse[corev1.Service](t, "{metadata: {namespace: shop, name: "+name+"}, spec: {selector: {"+selector+"}}}")
	}
	in := newInjector(service("web", "app: web"), service("all", "tier: t"), service("replicas", "tier: t, role: r"))
	for _, c := range []struct {
		labels, account string
		unknown         error
		want            string
	}{
		{"app: web", "other", nil, `--service=web"`},
		{"tier: t, role: r", "default", nil, `--service=replicas"`},
		{"app: web, tier: t", "web", nil, `--service=web"`},
		{"app: web, tier: t", "other", nil, "would not protect it"},
		{"app: web, tier: t", "other", errors.New("down"), "would not protect it"},
		{"app: next", "web", nil, `--service=web"`},
		{"app: next", "other", nil, "create its Service"},
		{"app: next", "other", errors.New("down"), `--service=other"`},
	} {
		in.Upgraded = func(context.Context) (bool, error) { return false, c.unknown }
		contains(t, admitted(t, in, "{metadata: {ownerReferences: [{name: a}], labels: {"+c.labels+"}}, spec: {serviceAccountName: "+c.account+
			", containers: [{name: a, ports: [{containerPort: 1}]}]}}"), c.want)
	}
}
