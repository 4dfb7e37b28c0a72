package nginx

import (
	"path/filepath"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/migrate/conversion"
)

const (
	dumpedMain = "# configuration file /absent/nginx.conf:\nhttp { allow 127.0.0.2; deny all; include /absent/sites/*; }\n"
	dumpedSite = "server { listen 80; location / { include pass; } }\n"
	dumpedAll  = dumpedMain + "# configuration file /absent/sites/shop:\n" + dumpedSite + "# configuration file /absent/pass:\nproxy_pass http://127.0.0.1:9001;\n"
)

func TestDump_KeepsTheSettingsOfHTTP(t *testing.T) {
	for _, text := range []string{dumpedAll, "nginx: the syntax is ok\n" + dumpedAll, strings.ReplaceAll(dumpedAll, "\n", "\r\n")} {
		r := convert(t, text)
		r.wantManual()
		if all := documents[*pb.Access](r); len(all) != 1 || all[0].GetAllow()[0].GetClients()[0] != "127.0.0.2" {
			t.Errorf("the access policies are %v", all)
		}
	}
}

func TestDump_Incomplete(t *testing.T) {
	for text, want := range map[string]string{
		dumpedMain + dumpedSite: "outside the http block",
		dumpedAll + "# configuration file /absent/other:\ndeny all;\n": "no directive includes",
	} {
		_, err := Import(filepath.Join(writeFiles(t, files{"nginx.conf": text}), "nginx.conf"), conversion.Options{})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	convert(t, dumpedMain).wantNote("include", conversion.Manual, "No server was found")
}

func TestVerdicts_DependOnTheArgument(t *testing.T) {
	for directive, want := range map[string]conversion.Verdict{
		"proxy_ignore_client_abort on": conversion.Different, "proxy_ignore_client_abort off": conversion.NotNeeded,
		"gzip_disable curl": conversion.Different, "gzip_disable msie6": conversion.NotNeeded,
		"mirror_request_body off": conversion.Different, "etag off": conversion.Different, "auth_delay 1s": conversion.Different,
		"client_max_body_size 0": conversion.Different, "include /absent/*.conf": conversion.Different,
	} {
		name, _, _ := strings.Cut(directive, " ")
		convert(t, "server { "+directive+"; location / { proxy_pass http://app; } }").wantNote(name, want, "")
	}
}

func TestConnections_AreSharedOnlyWithKeepalive(t *testing.T) {
	for settings, private := range map[string]bool{"": true, `proxy_http_version 1.1; proxy_set_header Connection "";`: false} {
		r := convert(t, "upstream app { server 10.0.0.1; keepalive 8; } server { location / { "+settings+" proxy_pass http://app; } }")
		if s := documents[*pb.Service](r)[0]; s.GetPrivateConnections() != private {
			t.Errorf("with %q the service is %v", settings, s)
		}
	}
}
