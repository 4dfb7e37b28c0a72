package nginx

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

func TestImport_ReadsSwitchesInAnyCase(t *testing.T) {
	r := convert(t, "location / { proxy_ssl_verify On; proxy_pass https://app; }")
	if tls := documents[*pb.Service](r)[0].GetTls(); tls.GetInsecureSkipVerify() {
		t.Errorf("the service is not verified: %v", tls)
	}
	convert(t, `server { listen 443 ssl; ssl_certificate /c.pem; ssl_certificate_key /c.key;
		ssl_verify_client ON; ssl_client_certificate absent.pem; location / { proxy_pass http://app; } }`).wantRoutes("403", "app")
	convert(t, "root /srv; location / { ssi ON; }").wantRoutes("501")
}

func TestImport_MapsTestNoExpressionOnAnEmptyValue(t *testing.T) {
	r := convert(t, `map $http_x_user $anonymous { default 1; ~.* 0; }
		server { location / { if ($anonymous) { return 403; } proxy_pass http://app; } }`)
	r.wantManual()
	r.wantRoutes("403", "app")
	if m := documents[*pb.Route](r)[0].GetMatch(); m.GetExcept().GetHeaderPatterns()["x-user"] == "" {
		t.Errorf("the refusal has the match %v", m)
	}
	convert(t, `map $uri $any { default 0; ~.* 1; }
		server { location / { if ($any) { return 403; } proxy_pass http://app; } }`).wantRoutes("403")
}

func TestImport_TakesTheLastValueOfARepeatedNetwork(t *testing.T) {
	r := convert(t, `geo $admitted { default 0; 10.0.0.0/8 1; 192.0.2.0/24 1; 10.0.0.0/8 0; }
		server { location / { if ($admitted = 0) { return 403; } proxy_pass http://app; } }`)
	var admitted []string
	for _, route := range documents[*pb.Route](r) {
		if route.GetService() != "" {
			admitted = append(admitted, route.GetMatch().GetClients()...)
		}
	}
	if !slices.Equal(admitted, []string{"192.0.2.0/24"}) {
		t.Errorf("the service receives requests from %q", admitted)
	}
}

func TestImport_KeepsAddressRulesIfTheRealmIsOff(t *testing.T) {
	r := convert(t, `location / { set $realm off; satisfy any; allow 10.0.0.0/8; deny all;
		auth_basic $realm; auth_basic_user_file users; proxy_pass http://app; }`)
	if all := documents[*pb.Access](r); len(all) != 1 || !slices.Equal(all[0].GetAllow()[0].GetClients(), []string{"10.0.0.0/8"}) {
		t.Errorf("the access policies are %v", all)
	}
}

func TestImport_DoesNotApplyPeerRulesToAPROXYHeader(t *testing.T) {
	const location = "location / { allow 10.0.0.0/8; deny all; proxy_pass http://app; }"
	r := convert(t, "server { listen 80 proxy_protocol; "+location+" }")
	r.wantNote("allow", conversion.Manual, "trusted_networks")
	r.wantRoutes("403", "app")
	convert(t, "server { listen 80 proxy_protocol; set_real_ip_from 192.0.2.1; real_ip_header proxy_protocol; "+location+" }").wantRoutes("app")
}

func TestImport_RefusesMethodsThatItDoesNotKnow(t *testing.T) {
	r := convert(t, `location / { if ($request_method ~ "^(?!GET|HEAD)") { return 405; } proxy_pass http://app; }`)
	r.wantRoutes("app", "405")
	if routes := documents[*pb.Route](r); !slices.Equal(routes[0].GetMatch().GetMethods(), []string{"GET", "HEAD"}) || routes[1].GetMatch() != nil {
		t.Errorf("the routes are %v", routes)
	}
}

func TestImport_SelectsStreamsAsTheMapDoes(t *testing.T) {
	stream := func(entries string) imported {
		return convert(t, "stream { map $ssl_preread_server_name $to { default a:1; "+entries+" } server { listen 443; ssl_preread on; proxy_pass $to; } }")
	}
	for entries, want := range map[string]int{"*.example.com b:1;": 1, "hostnames; *.example.com b:1;": 2} {
		if got := documents[*pb.Gateway](stream(entries))[0].GetListeners()[0].GetForward(); len(got) != want {
			t.Errorf("%s: the listener forwards to %v", entries, got)
		}
	}
	stream(`closed.example "";`).wantNote("proxy_pass", conversion.Manual, "empty address")
}

func TestImport_HidesSecretsOfParametersAndOfTheEnvironment(t *testing.T) {
	env := func(name string) (string, bool) { return "hunter2", name == "API_TOKEN" }
	for _, directive := range []string{
		`proxy_set_header X-Caller "id-${API_TOKEN}";`, "if ($http_x_caller != $API_TOKEN) { return 403; }",
		"fastcgi_param DB_PASS hunter2;", "env MYSQL_PWD=hunter2;", "return 302 https://user:a@hunter2@example.com/;",
	} {
		r := convertFiles(t, files{"nginx.conf": "location / { " + directive + " proxy_pass http://app; }"}, conversion.Options{Env: env})
		if report := string(r.Report(nil).Markdown()); strings.Contains(report, "hunter2") || !r.HasSecrets {
			t.Errorf("%s: HasSecrets = %t\n%s", directive, r.HasSecrets, report)
		}
	}
}

func TestImport_DeclaresHTTPServices(t *testing.T) {
	r := convert(t, "location / { proxy_pass http://app; } location /rpc { grpc_pass rpc:1; }")
	got := map[string]pb.Protocol{}
	for _, s := range documents[*pb.Service](r) {
		got[s.GetName()] = s.GetProtocol()
	}
	if got["app"] != pb.Protocol_PROTOCOL_HTTP || got["rpc-1"] != pb.Protocol_PROTOCOL_GRPC {
		t.Errorf("the protocols are %v", got)
	}
}

func TestImport_RecognizesHAProxyFiles(t *testing.T) {
	for _, config := range []string{
		"global\n daemon\n", "# a; b\r\nfrontend f\r\n bind :80\r\n http-request deny if { path /a }\r\n",
		"listen a\n bind :80\n http-response set-header Strict-Transport-Security \"max-age=1; preload\"\n server a b:1\n",
	} {
		_, err := Import(filepath.Join(writeFiles(t, files{"a.conf": config}), "a.conf"), conversion.Options{})
		if !strings.Contains(fmt.Sprint(err), "a.conf looks like an HAProxy configuration") {
			t.Errorf("%q: %v", config, err)
		}
	}
}
