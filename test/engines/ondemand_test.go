package engines

import (
	"net/http"
	"testing"

	"sigs.k8s.io/yaml"

	"supercluster/test/testutil/wait"
	"supercluster/xds/resources"
)

// object is a part of an Envoy configuration.
type object = map[string]any

// onDemandListener routes requests to the cluster in their header `cluster`, and subscribes to it on demand.
func onDemandListener(listen string) object {
	router := object{"name": "router", "typed_config": object{"@type": "type.googleapis.com/envoy.extensions.filters.http.router.v3.Router"}}
	demand := object{"name": "envoy.filters.http.on_demand", "typed_config": object{
		"@type": "type.googleapis.com/envoy.extensions.filters.http.on_demand.v3.OnDemand",
		"odcds": object{"source": object{"ads": object{}, "resource_api_version": "V3"}, "timeout": "5s"},
	}}
	manager := object{
		"@type":       "type.googleapis.com/envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager",
		"stat_prefix": "demand", "http_filters": []any{demand, router},
		"route_config": object{"virtual_hosts": []any{object{
			"name": "all", "domains": []any{"*"},
			"routes": []any{object{"match": object{"prefix": "/"}, "route": object{"cluster_header": "cluster"}}},
		}}},
	}
	address, err := resources.ParseListen("listen", listen)
	if err != nil {
		panic(err)
	}
	return object{
		"name":          "demand",
		"address":       object{"socket_address": object{"address": address.Addr().String(), "port_value": address.Port()}},
		"filter_chains": []any{object{"filters": []any{object{"name": "http", "typed_config": manager}}}},
	}
}

// withListener adds a listener to a bootstrap.
func withListener(t *testing.T, bootstrap []byte, listener object) []byte {
	t.Helper()
	var b object
	if err := yaml.Unmarshal(bootstrap, &b); err != nil {
		t.Fatal(err)
	}
	b["static_resources"].(object)["listeners"] = []any{listener}
	edited, err := yaml.Marshal(b)
	if err != nil {
		t.Fatal(err)
	}
	return edited
}

// An Envoy with on-demand clusters subscribes to them by name and still gets all other changes.
func TestEnvoy_OnDemandClusters(t *testing.T) {
	envoyBinary(t)
	r := newRegistry(t)
	web, hidden, late := runBackend(t, "web"), runBackend(t, "hidden"), runBackend(t, "late")
	r.Register(t, "web", web.Port)
	r.Register(t, "hidden", hidden.Port) // no route leads to it, so an edge gets it only by name
	r.Route(t, "shop", "shop.example", "/", "web")
	s := start(t, r)
	o := envoyOptions(t, s.address)
	bootstrap, err := resources.EnvoyBootstrap(o)
	if err != nil {
		t.Fatal(err)
	}
	demand := envoyOptions(t, s.address).Listen
	e := startEnvoy(t, o.Listen, withListener(t, bootstrap, onDemandListener(demand)))
	wait.For(t, patience, "the first answer", func() bool { code, _ := e.get("shop.example", "/"); return code == http.StatusOK })

	wait.For(t, patience, "the cluster on demand", func() bool {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+demand+"/x", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.Header.Set("cluster", "hidden")
		res, err := e.client.Do(req)
		if err != nil {
			return false
		}
		res.Body.Close()
		return res.StatusCode == http.StatusOK
	})
	if hidden.Hits.Load() == 0 {
		t.Fatal("somebody else answered")
	}
	r.Register(t, "late", late.Port)
	r.Route(t, "late", "late.example", "/", "late")
	wait.For(t, patience, "a new service behind a new route", func() bool {
		code, body := e.get("late.example", "/y")
		return code == http.StatusOK && body == "late /y"
	})
	r.Deregister(t, "late", late.Port)
	wait.For(t, patience, "its end", func() bool { code, _ := e.get("late.example", "/y"); return code == http.StatusServiceUnavailable })
}
