package programs

import (
	"fmt"
	"maps"
	"net/http"
	"os"

	"golang.org/x/sync/errgroup"

	pb "supercluster/api/gen/supercluster/v1"
)

// kubernetesSource is a real API server on a real etcd. Its services are in the namespace `shop`.
type kubernetesSource struct {
	*apiServer
	// sizes has the number of endpoints of each service.
	sizes map[string]int
}

func startKubernetesSource(s *session) source {
	k := &kubernetesSource{apiServer: newAPIServer(s, true, "--etcd-servers="+startEtcd(s, "storage", 1).url()), sizes: map[string]int{}}
	k.launch()
	for _, name := range []string{"shop", "staging"} {
		k.must(http.MethodPost, "/api/v1/namespaces", object{"metadata": object{"name": name}})
	}
	return k
}

func (k *kubernetesSource) url() string { return k.apiServer.url }

func (k *kubernetesSource) stop() { k.Must(k.process.Kill()) }

func (k *kubernetesSource) spec(address string) object {
	fields := object{"address": address, "token_secret": "credential"}
	if address == k.url() {
		ca, err := os.ReadFile(k.Path("ca.pem"))
		k.Must(err)
		fields["tls"] = object{"ca": string(ca)}
	}
	return object{"secret": k.token, "kubernetes": fields}
}

func slicesPath(namespace string) string {
	return "/apis/discovery.k8s.io/v1/namespaces/" + namespace + "/endpointslices"
}

func endpointSlice(name, service, addressType string, ports []object, endpoints ...object) object {
	return object{
		"metadata":    object{"name": name, "labels": object{"kubernetes.io/service-name": service, "team": "a"}},
		"addressType": addressType, "ports": ports, "endpoints": endpoints,
	}
}

func podEndpoint(name, address string, conditions object) object {
	return object{"addresses": []string{address}, "conditions": conditions, "targetRef": object{"kind": "Pod", "name": name}}
}

// slice returns the slice of a service, whose first endpoint has further fields.
func (k *kubernetesSource) slice(service string, first object) object {
	endpoints := make([]object, k.sizes[service])
	for i := range endpoints {
		endpoints[i] = podEndpoint(fmt.Sprint(service, "-", i), addressOf(i), object{"ready": true})
	}
	maps.Copy(endpoints[0], first)
	return endpointSlice(service, service, "IPv4", []object{{"port": 8080}}, endpoints...)
}

func (k *kubernetesSource) add(count int, services ...string) {
	group, ctx := errgroup.WithContext(k.ctx())
	group.SetLimit(8)
	for _, service := range services {
		k.sizes[service] = count
		slice := k.slice(service, nil)
		group.Go(func() error {
			_, err := k.call(ctx, http.MethodPost, slicesPath("shop"), slice)
			return err
		})
	}
	k.Must(group.Wait())
}

func (k *kubernetesSource) setHealth(service string, healthy bool) {
	k.must(http.MethodPut, slicesPath("shop")+"/"+service, k.slice(service, object{"conditions": object{"ready": healthy}}))
}

func (k *kubernetesSource) setZone(service, zone string) {
	k.must(http.MethodPut, slicesPath("shop")+"/"+service, k.slice(service, object{"zone": zone}))
}

func (k *kubernetesSource) remove(service string) {
	k.must(http.MethodDelete, slicesPath("shop")+"?labelSelector=kubernetes.io/service-name="+service, nil)
}

// testFields has endpoints with empty conditions, as in envoyproxy/gateway#2407, and one that is serving while it
// terminates, as in traefik/traefik#11101.
func (k *kubernetesSource) testFields(d *discovery) {
	ports := []object{{"name": "admin", "port": 81}, {"name": "http", "port": 8080}, {"name": "any"}}
	zoned := podEndpoint("api-0", "10.2.0.1", object{})
	zoned["zone"] = "eu-1a"
	for _, slice := range []object{
		endpointSlice("api-v4", "api", "IPv4", ports, zoned,
			podEndpoint("api-1", "10.2.0.2", object{"ready": false, "serving": true, "terminating": true}),
			podEndpoint("api-2", "10.2.0.3", object{"ready": false, "serving": false})),
		endpointSlice("api-v6", "api", "IPv6", ports, podEndpoint("api-0", "fd00::1", object{})),
		endpointSlice("api-none", "api", "IPv4", nil),
		endpointSlice("api-name", "api", "FQDN", []object{{"port": 443}}, object{"addresses": []string{"api.example.org"}}),
	} {
		k.must(http.MethodPost, slicesPath("shop"), slice)
	}
	k.must(http.MethodPost, slicesPath("staging"), endpointSlice("api", "api", "IPv4", ports, podEndpoint("api-9", "10.9.0.1", nil)))
	d.awaitProblems(1)
	all := d.awaitText("api",
		"10.2.0.1:8080 api-0 PASSING zone=eu-1a weight=100 draining=false tags=[] ports=map[admin:81 http:8080]",
		"10.2.0.2:8080 api-1 PASSING zone= weight=100 draining=true tags=[] ports=map[admin:81 http:8080]",
		"10.2.0.3:8080 api-2 CRITICAL zone= weight=100 draining=false tags=[] ports=map[admin:81 http:8080]",
		"api.example.org:443 api.example.org-443 PASSING zone= weight=100 draining=false tags=[] ports=map[]")
	k.Must(same(all["10.2.0.1"].GetMetadata()["team"], "a"))
	k.Must(same(all["10.2.0.1"].GetOrigin().GetObject(), "pod/shop/api-0"))
	k.must(http.MethodDelete, slicesPath("staging")+"/api", nil)
	k.remove("api")
	d.awaitText("api")
	d.awaitProblems(0)
}

// testExpiry restarts the API server, whose cache then lacks the version from which the watch starts.
func (k *kubernetesSource) testExpiry(d *discovery) {
	g := startGate(k.session, k.url(), func(r *http.Request) bool { return r.URL.Query().Has("watch") })
	d.apply(k.spec(g.url))
	g.awaitWatch(k.session)
	d.awaitHealth("web", 3, 1)
	k.setHealth("web", true)
	k.stop()
	k.launch()
	close(g.opened)
	d.awaitHealth("web", 4, 0)
	if lists := g.lists.Load(); lists < 2 {
		k.Errorf("the provider has listed %d times", lists)
	}
	d.delete()
}

// testCredentials uses the role that the guide recommends.
func (k *kubernetesSource) testCredentials(d *discovery) {
	spec := k.spec(k.url())
	spec["kubernetes"].(object)["namespaces"] = []string{"shop"}
	d.apply(spec, object{"secret": "wrong"})
	d.awaitState("failing", "status 401")
	d.setCredential(readerToken)
	d.awaitState("failing", "cannot list resource")
	const rbac = "/apis/rbac.authorization.k8s.io/v1"
	k.must(http.MethodPost, rbac+"/clusterroles", object{
		"metadata": object{"name": "discovery"},
		"rules":    []object{{"apiGroups": []string{"discovery.k8s.io"}, "resources": []string{"endpointslices"}, "verbs": []string{"list", "watch"}}},
	})
	k.must(http.MethodPost, rbac+"/namespaces/shop/rolebindings", object{
		"metadata": object{"name": "discovery"}, "roleRef": object{"kind": "ClusterRole", "name": "discovery"},
		"subjects": []object{{"kind": "User", "name": "reader"}},
	})
	d.awaitHealth("web", 4, 0)
	k.setHealth("web", false)
	d.awaitHealth("web", 3, 1)
	d.awaitStatus(func(status *pb.DiscoveryStatus) error { return same(status.GetError(), "") })
	d.delete()
}
