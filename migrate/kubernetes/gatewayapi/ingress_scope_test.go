package gatewayapi

import (
	"strings"
	"testing"
)

func TestIngress_Upgrades(t *testing.T) {
	in := clusterOf(t, annotated("a", below("/")))
	checkTranslation(t, in, "u", nil, `upgrades:"*"`)
	envoy := data("ConfigMap", "own", "engine: envoy") +
		manifest("IngressClass", "own", "controller: test, parameters: {kind: ConfigMap, namespace: default, name: own}") +
		strings.Replace(annotated("a", below("/")), "ours", "own", 1)
	checkTranslation(t, clusterOf(t, envoy), "u", nil,
		`upgrades:"derp" upgrades:"spdy/3.1" upgrades:"tailscale-control-protocol" upgrades:"tcp"`)
	for _, annotation := range []string{"permanent-redirect=https://b.test", "configuration-snippet=return 403;", "backend-protocol=GRPC"} {
		checkTranslation(t, clusterOf(t, annotated("a", below("/"), annotation)), "u", nil, "!upgrades")
	}
}

func TestIngress_OnlyAccessControlClosesAHost(t *testing.T) {
	const trust, snippet = "auth-tls-secret=trust|", "server-snippet="
	for annotations, open := range map[string]bool{
		"ssl-ciphers=HIGH": true, "ssl-passthrough=maybe": true, "ssl-passthrough=true|" + office: true, "auth-tls-verify-client=on": true,
		trust + "auth-tls-error-page=nowhere": true, trust + "auth-tls-pass-certificate-to-upstream=maybe": true,
		snippet + "ssl_ciphers 'HIGH:!aNULL'; # old\ngzip_static always;": true,

		"auth-tls-secret=gone": false, trust + "auth-tls-match-cn=(": false, trust + "auth-tls-verify-client=maybe": false,
		snippet + "ssl_ciphers HIGH; internal;": false, snippet + `add_header A "#"; internal;`: false, snippet + "ssl_verify_client on;": false,
	} {
		t.Run(annotations, func(t *testing.T) {
			in := clusterOf(t, protectionObjects+annotated("a", withCertificate+below("/"))+
				annotated("b", below("/pay"), strings.Split(annotations, "|")...))
			switch {
			case !open:
				checkTranslation(t, in, "cc", answers{"https:///": "403", "https:///pay": "403"})
			case strings.HasPrefix(annotations, trust):
				checkTranslation(t, in, "uc", nil, "client_cas")
			default:
				checkTranslation(t, in, "uc", answers{"https:///": "a /", "https:///pay": "403"})
			}
		})
	}
}

func TestIngress_AnnotationsOfACanary(t *testing.T) {
	next := strings.Replace(below("/"), "name: web", "name: next", 1)
	main := manifest("Service", "next", "ports: [{port: 80}]") + annotated("a", below("/"), "affinity=cookie")
	for annotation, served := range map[string]bool{
		"proxy-body-size=8m": true, "configuration-snippet=proxy_set_header X-A b;": true, "server-snippet=gzip_static on;": true,
		"configuration-snippet=deny all;": false, "configuration-snippet=internal;": false, "limit-rps=1": false,
	} {
		in := clusterOf(t, main+annotated("b", next, "canary=true", "canary-weight=50", annotation))
		if served {
			checkTranslation(t, in, "uu", nil, `service:"next"`)
		} else {
			checkTranslation(t, in, "uc", nil, `!service:"next"`)
		}
	}
}

func TestIngress_CookieDomain(t *testing.T) {
	for _, value := range []string{"in.test out.test", ".in.test .out.test"} {
		checkTranslation(t, clusterOf(t, annotated("a", below("/"), "proxy-cookie-domain="+value, "proxy-cookie-path=/ /a/",
			"proxy-redirect-from=http://in.test", "proxy-redirect-to=http://out.test")), "d", nil,
			`find:"Domain=in.test" with:"Domain=out.test"`, `find:"Domain=.in.test" with:"Domain=.out.test"`)
	}
}
