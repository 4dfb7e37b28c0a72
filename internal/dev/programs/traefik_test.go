package programs

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func testTraefik(s *session) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) }))
	defer backend.Close()
	address := freeAddresses(s.T, 1)[0]
	route := func(name string) {
		s.put("traefik/http/routers/"+name+"/service", "web")
		s.put("traefik/http/routers/"+name+"/rule", "Path(`/"+name+"`) && Method(`GET`)")
	}
	s.put("traefik/http/services/web/loadbalancer/servers/0/url", backend.URL)
	route("initial")
	traefik := s.start("traefik", s.installed("servers/bin/traefik"), "--global.checknewversion=false", "--global.sendanonymoususage=false",
		"--entrypoints.web.address="+address, "--providers.providersthrottleduration=100ms",
		"--providers.etcd.endpoints="+strings.Join(s.region.etcd, ","),
		"--providers.etcd.tls.ca=ca.pem", "--providers.etcd.tls.cert=client.pem", "--providers.etcd.tls.key=client.key")
	await := func(name string, status int) {
		s.Helper()
		s.eventually("the route "+name, func(ctx context.Context) error {
			req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/"+name, nil)
			s.check(err)
			res, err := backend.Client().Do(req)
			if err != nil {
				return err
			}
			defer func() { _ = res.Body.Close() }()
			_, _ = io.Copy(io.Discard, res.Body)
			return same(res.StatusCode, status)
		}, traefik)
	}
	await("initial", http.StatusAccepted)
	route("added")
	await("added", http.StatusAccepted)
	_, err := s.etcd.Delete(s.ctx(), "traefik/http/routers/initial/", clientv3.WithPrefix())
	s.check(err)
	await("initial", http.StatusNotFound)
	for outage := range outageCount() {
		s.loseLeader()
		name := fmt.Sprint("after-", outage)
		route(name)
		await(name, http.StatusAccepted)
	}
}
