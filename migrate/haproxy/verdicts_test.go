package haproxy

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/internal/base/fault"
	"supercluster/migrate/conversion"
	"supercluster/test/testutil/testio"
)

// outcomes returns the listeners and the status or service of each route, in order.
func outcomes(result *conversion.Result) string {
	var all []string
	for _, d := range result.Documents {
		if r, ok := d.Message.(*pb.Route); ok && r.GetAnswer() != nil {
			all = append(all, fmt.Sprint(r.GetListeners(), r.GetAnswer().GetStatus()))
		} else if ok {
			all = append(all, fmt.Sprint(r.GetListeners(), " ", r.GetService()))
		}
	}
	return strings.Join(all, ", ")
}

func TestImport_RoutesRequestsAsHAProxyDoesOrCloses(t *testing.T) {
	const (
		users        = "\nuserlist u\n user alice password x\nbackend login\n server a l:1"
		open, closed = "[web] web", "[web] 403, [web] web"
	)
	for _, c := range []struct {
		rules, want, manual string
	}{
		// An operator ends with its line.
		{"bind :81\n bind :9000\n acl p dst_port gt 8000\n acl p dst_port 80\n http-request deny if p", "[web-9000] 403, [web] 403, [web-81] web", ""},
		// A request without credentials must not reach the service because its diversion is left out.
		{"http-request redirect location /login unless { http_auth(u) }" + users, closed, "403"},
		{"use_backend login unless { http_auth(u) }" + users, closed, "403"},
		{"use_backend login if !{ ssl_c_used }" + users, closed, "403"},
		{"use_backend login if { ssl_c_used }" + users, open, "left out"},
		// Rules before set-src see the peer.
		{"http-request deny unless { src 10.0.0.0/8 }\n http-request set-src hdr(x-real-ip)", "[web] 403, " + closed, "trusted_networks"},
		{"http-request del-header x-real-ip\n http-request set-src hdr(x-real-ip)", closed, "trusted_networks"},
		{"tcp-request content reject if { src 10.0.0.0/8 } { path /a }\n http-request set-src hdr(x-real-ip)", "[web] 403, " + closed, "trusted_networks"},
		{"http-request deny unless { src 10.0.0.0/8 }\n http-request set-src hdr(x-real-ip) if { src 10.0.0.1 }", closed, "not the peer's"},
		{"http-request deny if { src 192.0.2.1 }\n http-request set-src hdr(x-real-ip) if { src 10.0.0.1 }", closed, ""},
		{"tcp-request connection reject unless { src 10.0.0.0/8 }\n http-request set-src hdr(x-real-ip)", open, ""},
		{"http-request set-src hdr(x-real-ip)\n http-request deny unless { src 10.0.0.0/8 }", closed, ""},
		// Trusting the peer's X-Forwarded-Proto would let it choose the address in this header.
		{"option forwardfor header X-Client\n http-request deny if { hdr(x-forwarded-proto) http }", closed, "trusted_networks"},
		{"http-request deny unless { hdr(x-a,2) -m found }", closed, "one value"},
	} {
		result, _, manual := mustImport(t, web+c.rules)
		if got := outcomes(result); got != c.want || (len(manual) == 0) != (c.manual == "") || !strings.Contains(strings.Join(manual, " "), c.manual) {
			t.Errorf("%s\ngot %s with the manual steps %q, want %s with %q", c.rules, got, manual, c.want, c.manual)
		}
	}
}

func TestImport_TrustsAHeaderOnlyOnTheListenersOfItsCondition(t *testing.T) {
	result, _, manual := mustImport(t, web+"bind :81\n http-request set-src hdr(x-real-ip) if { dst_port 81 }")
	var headers []string
	for _, d := range result.Documents {
		g, _ := d.Message.(*pb.Gateway)
		for _, l := range g.GetListeners() {
			headers = append(headers, l.GetClientIpHeader())
		}
	}
	if strings.Join(headers, ",") != ",x-real-ip" || len(manual) > 0 {
		t.Errorf("the listeners read %q, with the manual steps %q", headers, manual)
	}
}

func TestImport_ReadsAPasswordAfterTheGroups(t *testing.T) {
	_, yaml, manual := mustImport(t, web+"http-request auth unless { http_auth(u) }\nuserlist u\n user alice groups g insecure-password hunter2")
	if len(manual) > 0 || !strings.Contains(yaml, "password_hash") || strings.Contains(yaml, "hunter2") {
		t.Errorf("the manual steps are %q\n%s", manual, yaml)
	}
}

func TestImport_StatesThatAFlagAlsoAppliesToEarlierFiles(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{"a.cfg": web + "http-request deny unless { req.fhdr(x-a) -f a.lst -i b }", "a.lst": "a"} {
		testio.WriteFile(t, filepath.Join(dir, name), content)
	}
	result, err := Import(dir, conversion.Options{})
	if err != nil || !strings.Contains(result.Directives[5].Note(), "`-i`") {
		t.Errorf("%v, %+v", err, result)
	}
}

func TestImport_HidesSecretsOfSamplesAndOfTheEnvironment(t *testing.T) {
	for _, rules := range []string{
		"http-request set-header X-Origin-Key hunter2",
		"http-request set-var(txn.api_key) str(hunter2)\n http-request set-header X-A %[var(txn.api_key)]",
		"http-request set-header X-A v1:%[src,hmac(sha256,hunter2),hex]",
		"http-request deny unless { hdr(x-a),jwt_verify(HS256,hunter2) 1 }",
		`http-request set-header X-A "${API_TOKEN}"`,
		`http-request deny unless { src "${API_TOKEN}" }`,
	} {
		result, _, _ := mustImport(t, "global\n setenv API_TOKEN hunter2\n"+web+rules)
		if report := string(result.Report(nil).Markdown()); strings.Contains(report, "hunter2") || !result.HasSecrets {
			t.Errorf("%s: HasSecrets = %t\n%s", rules, result.HasSecrets, report)
		}
	}
}

func TestImport_CountsTheRulesOfAMapAsWork(t *testing.T) {
	dir := t.TempDir()
	var entries strings.Builder
	for i := range maxWork/caseWork + 1 {
		fmt.Fprintf(&entries, "%d %[1]d\n", i)
	}
	// No request reaches the second rule, so nothing but its conversion counts.
	config := web + "http-request deny\n http-request set-header X-A %[path,map(a.map)]"
	for name, content := range map[string]string{"a.cfg": config, "a.map": entries.String()} {
		testio.WriteFile(t, filepath.Join(dir, name), content)
	}
	if _, err := Import(dir, conversion.Options{}); !strings.Contains(fmt.Sprint(err), "steps to convert") {
		t.Errorf("got %v", err)
	}
}

func TestParseFormat_DoesNotCopyTheRestForEachPiece(t *testing.T) {
	format, expression := strings.Repeat("%%", 1000), strings.Repeat("a,", 1000)
	if n := testing.AllocsPerRun(1, func() { parseFormat(format); parseSample(expression) }); n > 500 {
		t.Errorf("%v allocations", n)
	}
}

func TestImport_NamesTheCauseOfAWrongFile(t *testing.T) {
	for _, config := range []string{
		"user nginx;\nhttp {\n}\n", "server { listen 80; }", "listen 80; # it's HTTP\r\nserver_name a;\r\n", "upstream a {\n server b:1;\n}\n",
	} {
		if _, err := importText(t, config); !strings.Contains(fmt.Sprint(err), "haproxy.cfg looks like an NGINX configuration") {
			t.Errorf("%q: %v", config, err)
		}
	}
	_, err := Import(filepath.Join(t.TempDir(), "absent.cfg"), conversion.Options{})
	if !fault.Is(err, fault.Invalid) || !strings.Contains(err.Error(), "absent.cfg: no such file") {
		t.Errorf("a missing file: %v", err)
	}
}

func TestImport_DeclaresHTTPServices(t *testing.T) {
	for config, want := range map[string]string{web: "protocol: http\n", web[:len(web)-2] + " proto h2": "protocol: http2\n"} {
		if _, yaml, _ := mustImport(t, config); !strings.Contains(yaml, "kind: service\nname: web\n"+want) {
			t.Errorf("want %q\n%s", want, yaml)
		}
	}
}
