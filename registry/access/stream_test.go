package access

import (
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
)

func TestDefaultScope(t *testing.T) {
	bound := func(role, tenant string, namespaces ...string) Source {
		return Source{Tenant: tenant, Namespaces: namespaces, Rules: BuiltInRules(role)}
	}
	caller := func(tenant string, sources ...Source) Principal {
		return Principal{Identity: &pb.Identity{Tenant: tenant}, Rights: NewRights(sources)}
	}
	twoTenants := caller("", bound("proxy", "shop", "prod"), bound("proxy", "blog", "test"))
	for name, tt := range map[string]struct {
		p                       Principal
		tenant, namespace, want string
	}{
		"certificate":             {p: Principal{Role: RoleProxy, Tenant: "shop", Namespace: "prod"}, want: "shop/prod"},
		"token without a binding": {p: caller("shop"), want: "shop/"},
		"one namespace":           {p: caller("shop", bound("proxy", "shop", "prod"), bound("reader", "shop")), want: "shop/prod"},
		"two namespaces":          {p: caller("shop", bound("proxy", "shop", "prod", "test")), want: "shop/"},
		"also the whole tenant":   {p: caller("shop", bound("proxy", "shop", "prod"), bound("admin", "shop")), want: "shop/"},
		"region-wide token":       {p: caller(AllTenants, bound("proxy", AllTenants)), want: "/"},
		"login of one tenant":     {p: caller("", bound("proxy", "shop", "prod"), bound("reader", "blog")), want: "shop/prod"},
		"login of two tenants":    {p: twoTenants, want: "/"},
		"tenant specified":        {p: twoTenants, tenant: "blog", want: "blog/test"},
		"both specified":          {p: twoTenants, tenant: "a", namespace: "b", want: "a/b"},
	} {
		if tenant, namespace := tt.p.DefaultScope(VerbDiscover, KindXDS, tt.tenant, tt.namespace); tenant+"/"+namespace != tt.want {
			t.Errorf("%s: got %s/%s, want %s", name, tenant, namespace, tt.want)
		}
	}
}
