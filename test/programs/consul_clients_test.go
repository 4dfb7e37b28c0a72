package programs

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
)

func testConsulGoClient(s *consulSession) { testConsulClient(s, s.installed("go/consul-client")) }

func testConsulPythonClient(s *consulSession) {
	testConsulClient(s, s.installed("python/bin/python"), script(s.session, "consul_client.py"))
}

func testConsulJavaClient(s *consulSession) {
	testConsulClient(s, append(java(s, "ecwid"), script(s.session, "ecwid/Client.java"))...)
}

// testConsulClient runs a program that tries a client library, and then keeps a lock and an instance of the service shop.
// Whenever the key step changes, the program checks both and copies the value to the key done. After the value end, it removes them.
func testConsulClient(s *consulSession, command ...string) {
	client := s.start("client", s.withEnvironment(s.address, command...)...)
	step := func(name string) {
		s.Helper()
		s.setKey("step", name)
		s.awaitKey("done", name, client)
	}
	step("start")
	for outage := range outageCount() {
		s.loseLeader()
		step(fmt.Sprint("outage-", outage))
	}
	s.setKey("step", "end")
	s.awaitSuccess(client)
	s.awaitNoInstances("shop")
}

func (s *consulSession) awaitNoInstances(service string) {
	s.Helper()
	s.eventually("the removal of "+service, func(ctx context.Context) error {
		text, err := s.call(ctx, http.MethodGet, "health/service/"+service, "")
		if err != nil {
			return err
		}
		return same(strings.TrimSpace(text), "[]")
	})
}

// java returns the command for a JVM that has the libraries of a project in testdata, and trusts the region's CA.
func java(s *consulSession, project string) []string {
	const password = "not-secret"
	s.run(s.command("keytool", "-importcert", "-noprompt", "-file", "ca.pem", "-keystore", "trust.p12", "-storepass", password))
	return []string{
		"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", s.installed(project) + "/*:.",
		"-Djavax.net.ssl.trustStore=trust.p12", "-Djavax.net.ssl.trustStorePassword=" + password,
	}
}

const springProperties = `spring.application.name=shop
spring.config.import=consul:
spring.cloud.consul.scheme=https
spring.cloud.consul.host=%s
spring.cloud.consul.port=%s
spring.cloud.consul.config.acl-token=%[3]s
spring.cloud.consul.discovery.acl-token=%[3]s
spring.cloud.consul.discovery.ip-address=127.0.0.1
spring.cloud.consul.discovery.prefer-ip-address=true
spring.cloud.consul.discovery.port=8080
spring.cloud.consul.discovery.query-passing=true
spring.cloud.consul.discovery.heartbeat.enabled=true
spring.cloud.consul.discovery.heartbeat.ttl=5s
spring.cloud.consul.config.watch.wait-time=1
`

// testSpring runs an application that registers itself, sends heartbeats, and prints its configuration and its passing instances.
func testSpring(s *consulSession) {
	host, port, err := net.SplitHostPort(s.address)
	s.Must(err)
	s.Write("application.properties", fmt.Sprintf(springProperties, host, port, s.token))
	s.run(s.command("javac", "-proc:none", "-cp", s.installed("spring")+"/*", "-d", ".", script(s.session, "spring/Shop.java")))
	s.setKey("config/shop/greeting", "hello")
	shop := s.start("spring", append(java(s, "spring"), "shop.Shop")...)
	s.awaitOutput(shop, "hello from [http://127.0.0.1:8080]")
	for outage := range outageCount() {
		s.loseLeader()
		greeting := fmt.Sprint("outage-", outage)
		s.setKey("config/shop/greeting", greeting)
		s.awaitOutput(shop, greeting+" from [http://127.0.0.1:8080]")
	}
	shop.Stop()
	s.awaitNoInstances("shop")
}
