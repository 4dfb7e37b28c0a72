package registry

import (
	"encoding/pem"
	"fmt"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/testca"
	"supercluster/test/testutil/testgrpc"
)

func TestSettingsForIngresses_AreValidated(t *testing.T) {
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: testca.New().Certificate.Certificate[0]}))
	https := func(text string) string {
		return `gateway {name: "a" listeners {name: "a" port: 443 protocol: LISTENER_PROTOCOL_HTTPS
			certificates {certificate: "/a.crt" key: "/a.key"} ` + text + `}}`
	}
	verifying := func(host, text string) string {
		return https(fmt.Sprintf(`client_cas {key: %q value: %q} separate_hosts: ["a.test", "*.test"] %s`, host, ca, text))
	}
	backend := func(text string) string {
		return `route {name: "a" hosts: "a" backends {service: "a" connection {tls {` + text + `}}}}`
	}
	policy := func(kind, text string) string {
		return kind + ` {name: "a" target {kind: TARGET_KIND_NAMESPACE} ` + text + `}`
	}
	external := func(text string) string { return policy("access", "external {"+text+"}") }
	page := func(text string) string { return policy("transform", "error_pages {statuses: 503 "+text+"}") }
	const passed = `forward {hosts: "a.test" service: "a" passthrough: true} `
	for _, c := range [][2]string{
		{verifying("a.test", ""), ""},
		{verifying("b.test", ""), "separate_hosts"},
		{verifying("*.test", ""), "not an exact host name"},
		{verifying("a.test", "http3: true"), "cannot be combined"},
		{https(`client_cas {key: "a.test" value: "system"} separate_hosts: "a.test"`), "is missing"},
		{https(passed), ""},
		{https(passed + "http3: true"), "HTTP/3"},
		{https(passed + fmt.Sprintf("clients {ca: %q}", ca)), "would bypass"},
		{https(`forward {service: "a" passthrough: true}`), "not valid for protocol https"},
		{https(`forward {hosts: "a.test" service: "a"}`), "not valid for protocol https"},
		{`gateway {name: "a" proxies: "a" backend_certificates: "a" listeners {name: "a" port: 80}}`, ""},
		{`gateway {name: "a" backend_certificates: "a" listeners {name: "a" port: 80}}`, "proxies"},
		{backend(`insecure_skip_verify: true`), ""},
		{backend(`insecure_skip_verify: true names: "a"`), "cannot be combined"},
		{backend(`sni: "a" certificate: "a"`), ""},
		{backend(`sni: "a" certificate: "b/a"`), "certificate"},
		{external(`origin: "https://a.test:8443" path: "/"`), ""},
		{external(`origin: "https://a.test"`), "is required with origin"},
		{external(`origin: "https://a.test/a" path: "/"`), "only a scheme"},
		{external(`origin: "https://u@a.test" path: "/"`), "only a scheme"},
		{external(`origin: "https://a.test" service: "a" path: "/"`), "cannot be combined"},
		{external(`service: "a" path: "/" login_url: "/?to=${escaped_uri}"`), ""},
		{policy("transform", `request {headers {set_template {key: "a" value: "${client_certificate}"}}}`), ""},
		{page(`body: "a" from {service: "a" namespace: "a"}`), ""},
		{page(`body: "a" from {service: "a"}`), "namespace"},
		{page(`redirect: "/a" from {service: "a" namespace: "a"}`), "requires `body`"},
		{`consumer {name: "a" password_hash: "{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g="}`, ""},
		{`consumer {name: "a" password_hash: "{SHA}YQ=="}`, "not a valid"},
	} {
		_, _, err := PutResourceOp(newStore(t).view, testgrpc.FromText(t, &pb.Resource{}, c[0]), Condition{}, Write{})
		if c[1] == "" && err != nil || c[1] != "" && (err == nil || !strings.Contains(err.Error(), c[1])) {
			t.Errorf("%s: got %v, want %q", c[0], err, c[1])
		}
	}
}
