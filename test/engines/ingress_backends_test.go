package engines

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/wait"
)

func TestEnvoy_IngressConnections(t *testing.T) {
	g, held, release := newIngressRig(t), make(chan struct{}, 1), make(chan struct{})
	certificate := g.ca.Issue(testca.Names("*.test"))
	slow := &tls.Config{Certificates: []tls.Certificate{certificate}}
	slow.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		time.Sleep(2500 * time.Millisecond) // longer than the default timeout
		return nil, nil
	}
	g.service(t, "slow", slow, echo("slow"))
	g.service(t, "web", nil, func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hold" {
			held <- struct{}{}
			<-release
		}
	})
	const https, once = "backend-protocol=HTTPS", "proxy-next-upstream=off"
	g.ingress("patient/ slow", https, once, "proxy-connect-timeout=30")
	g.ingress("hasty/ slow", https, once, "proxy-connect-timeout=1")
	g.ingress("single/ web", "limit-connections=1")
	g.run(t)
	defer close(release)

	g.expect(t, exchange{request: "patient/", want: "200 slow"}, exchange{request: "single/", want: "200 "})
	if got := g.send(exchange{request: "hasty/"}); got != "503" {
		t.Errorf("a backend that connects too slowly has the result %q", got)
	}
	g.expectEvents(t, map[string]string{"patient": "", "hasty": ""})
	go wait.Until(patience, 20*time.Millisecond, func() bool { return g.send(exchange{request: "single/hold"}) != "503" })
	wait.For(t, patience, "a request that stays open", func() bool { return len(held) > 0 })
	g.expect(t, exchange{request: "single/", shown: list("body"), want: "503 too many connections"})
}

func TestEnvoy_IngressPersistentAffinity(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "web", nil, echo("first"))
	g.ingress("stay/ web", "affinity=cookie", "affinity-mode=persistent", "session-cookie-name=route", "session-cookie-path=/app")
	g.run(t)
	g.expect(t, exchange{request: "stay/", want: "200 first"})
	g.expectEvents(t, map[string]string{"stay": byEngine(t, "Envoy hashes the cookie", "")})
	if onEnvoy(t) {
		return
	}
	visit := func(cookie string) (backend, set string) {
		got := g.send(exchange{request: "stay/", headers: list("cookie: " + cookie), shown: list("set-cookie")})
		backend, set, _ = strings.Cut(strings.TrimSuffix(got, "]"), " [")
		if set != "" && !strings.HasSuffix(set, "; Path=/app; HttpOnly") {
			t.Errorf("the cookie is %s", set)
		}
		set, _, _ = strings.Cut(set, ";")
		return backend, set
	}
	_, cookie := visit("other=1")
	sessions := map[string]string{"200 first": cookie}
	for n := range 7 {
		name := fmt.Sprint("new-", n)
		g.service(t, "web", nil, echo(name))
		wait.For(t, patience, "a session with "+name, func() bool {
			backend, cookie := visit("route=" + fmt.Sprint(time.Now().UnixNano())) // it names no pod, and is replaced
			sessions[backend] = cookie
			return backend == "200 "+name
		})
		for want, cookie := range sessions {
			if got, set := visit(cookie); got != want || set != "" {
				t.Fatalf("with %d more pods, the session %s of %q has the result %q and the cookie %q", n+1, cookie, want, got, set)
			}
		}
	}
}

// servedNames returns the names in the certificate for a host.
func (g *ingressRig) servedNames(host string) string {
	conn, err := tls.Dial("tcp", g.secure, &tls.Config{ServerName: host, InsecureSkipVerify: true})
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	return strings.Join(conn.ConnectionState().PeerCertificates[0].DNSNames, " ")
}

func TestEnvoy_IngressConflictingCertificate(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "web", nil, echo("web"))
	g.service(t, "sso/web", nil, echo("theirs"))
	g.secret("sso/both", keyPair(t, g.ca.Issue(testca.Names("s-old.test", "new.test")))...)
	g.ingress("s-old/ web")
	g.ingress("new/ sso/web")
	g.objects[len(g.objects)-1]["spec"].(object)["tls"] = []any{object{"secretName": "both"}}
	g.run(t)
	g.expect(t, exchange{request: "https://s-old/", want: "200 web"}, exchange{request: "https://new/", want: "200 theirs"})
	own := byEngine(t, "*.test", "s-old.test new.test")
	for host, want := range map[string]string{"s-old.test": "*.test", "a.b": "*.test", "new.test": own} {
		if got := g.servedNames(host); got != want {
			t.Errorf("%s has a certificate for %q, want %q", host, got, want)
		}
	}
	g.expectEvents(t, map[string]string{"s-old": "", "new": byEngine(t, "CertificateConflict", "")})
}

func TestEnvoy_IngressSelfSigned(t *testing.T) {
	g := newIngressRig(t)
	g.service(t, "web", nil, echo("web"))
	g.ingress("forced/ web", "force-ssl-redirect=true")
	g.run(t)
	g.expect(t, exchange{request: "forced/", want: "308"}, exchange{request: "https://forced/", unverified: true, want: "200 web"})
	if got := g.servedNames("forced.test"); got != "ingress.local" {
		t.Errorf("the certificate is for %q", got)
	}
}
