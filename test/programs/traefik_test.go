package programs

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func testTraefik(s *session) {
	backend := startBackend(s, http.StatusAccepted)
	route := func(name string) {
		s.put("traefik/http/routers/"+name+"/service", "web")
		s.put("traefik/http/routers/"+name+"/rule", "Path(`/"+name+"`) && Method(`GET`)")
	}
	s.put("traefik/http/services/web/loadbalancer/servers/0/url", backend.URL)
	route("initial")
	await := startTraefik(s, "--providers.etcd.endpoints="+strings.Join(s.region.etcd, ","),
		"--providers.etcd.tls.ca=ca.pem", "--providers.etcd.tls.cert=client.pem", "--providers.etcd.tls.key=client.key")
	await("initial", http.StatusAccepted)
	route("added")
	await("added", http.StatusAccepted)
	_, err := s.etcd.Delete(s.ctx(), "traefik/http/routers/initial/", clientv3.WithPrefix())
	s.Must(err)
	await("initial", http.StatusNotFound)
	for outage := range outageCount() {
		s.loseLeader()
		name := fmt.Sprint("after-", outage)
		route(name)
		await(name, http.StatusAccepted)
	}
}

// startBackend returns a server that responds with a status and no body.
func startBackend(s *session, status int) *httptest.Server {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
	s.Cleanup(backend.Close)
	return backend
}

// startTraefik returns a function that waits until Traefik responds to a path with a status.
func startTraefik(s *session, providers ...string) (await func(path string, status int)) {
	address := s.FreeAddress()
	traefik := s.start("traefik", append([]string{
		s.installed("servers/bin/traefik"), "--global.checknewversion=false", "--global.sendanonymoususage=false",
		"--entrypoints.web.address=" + address, "--providers.providersthrottleduration=100ms",
	}, providers...)...)
	client := s.httpClient()
	return func(path string, want int) {
		s.Helper()
		s.eventually("the route "+path, func(ctx context.Context) error {
			status, _, err := request(ctx, client, http.MethodGet, "http://"+address+"/"+path, "")
			if err != nil {
				return err
			}
			return same(status, want)
		}, traefik)
	}
}
