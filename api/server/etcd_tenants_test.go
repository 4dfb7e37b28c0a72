//go:build integration

package server

import (
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"supercluster/api/core"
)

// A tenant that binds the certificates of others must not receive their calls, or stop those that it can be told apart from.
func (w *authWorld) foreignBindings(t *testing.T) {
	ctx, must, noPassword := t.Context(), mustEtcd(t), &clientv3.UserAddOptions{NoPassword: true}
	region := w.node.etcdClient(t)
	addEtcdUser(t, region, "root", "root")
	addEtcdUser(t, region, "app2", "app2")
	must(region.UserAddWithOptions(ctx, "of-region", "", noPassword))
	must(region.AuthEnable(ctx))
	must(w.as(t, "root").UserAddWithOptions(ctx, "of-tenant", "", noPassword))
	w.write(t, `{"binding":{"tenant":"*","name":"wide","roles":["editor"],"subjects":[{"certificate":"wide"}]}}`)
	for name, want := range map[string]string{
		"of-region": "default/default/etcd:of-region in default/default", "wide": "certificate:wide in default/default",
		"of-tenant": "more than one namespace", "app2": "in rival/default",
	} {
		w.write(t, fmt.Sprintf(`{"binding":{"tenant":%q,"name":%q,"roles":["editor"],"subjects":[{"certificate":%[2]q}]}}`, rival, name))
		p, in, err := w.etcdCaller(presenting(ctx, name))
		if got := fmt.Sprintf("%s in %s/%s: %v", p.Name, in.Tenant, in.Namespace, err); !strings.Contains(got, want) || err != nil && strings.Contains(got, rival) {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
	call := core.WithCall(presenting(ctx, "app2"), &core.Call{Caller: &core.Caller{}})
	resp, err := w.etcd.auth.Service().Impl.(etcdserverpb.AuthServer).Authenticate(call, &etcdserverpb.AuthenticateRequest{Name: "app2", Password: etcdPassword})
	if !strings.HasPrefix(resp.GetToken(), "default/default/sce_") {
		t.Errorf("the bindings of the certificate have changed the login: %v", err)
	}
}
