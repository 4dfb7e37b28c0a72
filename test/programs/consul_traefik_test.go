package programs

import (
	"fmt"
	"net/http"
)

// testTraefikOnConsul uses the catalog and KV providers together. Polling is off, so each change must end a blocking query.
func testTraefikOnConsul(s *consulSession) {
	first, second := startBackend(s.session, http.StatusAccepted), startBackend(s.session, http.StatusCreated)
	tags := func(name string) []string {
		return []string{"traefik.enable=true", "traefik.http.routers." + name + ".rule=Path(`/" + name + "`) && (Method(`GET`) || Method(`HEAD`))"}
	}
	route := func(name string) {
		s.setKey("traefik/http/routers/"+name+"/service", "static")
		s.setKey("traefik/http/routers/"+name+"/rule", "Path(`/"+name+"`)")
	}
	s.setKey("traefik/http/services/static/loadbalancer/servers/0/url", first.URL)
	route("initial")
	s.register("Web_App", "web-1", first, tags("web")...)
	await := startTraefik(s.session,
		"--providers.consul.endpoints="+s.address, "--providers.consul.token="+s.token, "--providers.consul.tls.ca=ca.pem",
		"--providers.consulcatalog.endpoint.address="+s.address, "--providers.consulcatalog.endpoint.scheme=https",
		"--providers.consulcatalog.endpoint.token="+s.token, "--providers.consulcatalog.endpoint.tls.ca=ca.pem",
		"--providers.consulcatalog.exposedbydefault=false", "--providers.consulcatalog.watch=true", "--providers.consulcatalog.refreshinterval=1h")
	await("initial", http.StatusAccepted)
	route("added")
	await("added", http.StatusAccepted)
	s.write(http.MethodDelete, "kv/traefik/http/routers/initial/?recurse", "")
	await("initial", http.StatusNotFound)

	// An instance returns after maintenance (traefik/traefik#3157).
	await("web", http.StatusAccepted)
	s.setMaintenance("web-1", true)
	await("web", http.StatusNotFound)
	s.setMaintenance("web-1", false)
	await("web", http.StatusAccepted)

	// A change of only the port, and a failing check, are noticed (traefik/traefik#2552).
	s.register("Web_App", "web-1", second, tags("web")...)
	await("web", http.StatusCreated)
	second.Close()
	await("web", http.StatusNotFound)

	// The watches continue on another server (traefik/traefik#3944 and #8948).
	for outage := range outageCount() {
		s.loseLeader()
		key, service := fmt.Sprint("key-", outage), fmt.Sprint("service-", outage)
		route(key)
		s.register(service, service, first, tags(service)...)
		await(key, http.StatusAccepted)
		await(service, http.StatusAccepted)
		s.deregister(service)
		await(service, http.StatusNotFound)
	}
}
