package haproxy

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"supercluster/api/document"
	"supercluster/migrate/conversion"
	"supercluster/test/testutil/testio"
)

func authorityPEM(t *testing.T) string {
	t.Helper()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	ca := &x509.Certificate{SerialNumber: big.NewInt(1), IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, ca, ca, public, private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func TestImport_Features(t *testing.T) {
	root := t.TempDir()
	for name, content := range map[string]string{
		"ca.pem": authorityPEM(t), "sites.lst": "# sites\n/a.pem\n/b.pem [alpn h2] *.test !b.test\n/c.pem", "mixed.lst": "/a.pem [verify\trequired]\n",
		"sorry.http": "HTTP/1.0 503 Unavailable\r\nContent-Type: text/plain\r\n\r\nsorry", "gone.http": "HTTP/1.0 502 Bad\r\n\r\ngone",
	} {
		testio.WriteFile(t, filepath.Join(root, name), content)
	}
	const (
		second = "server b 10.0.0.2:80 check\n "
		tcp    = "listen db\n bind :1\n server a 10.0.0.1:5 check\n server b 10.0.0.2:5 check\n "
		hello  = "backend tls\n server a t:1\nbackend ssh\n server a s:1\nfrontend f\n bind :1\n acl tls req.ssl_hello_type 1\n default_backend ssh\n "
	)
	// want and never are expressions for the YAML without its comments, on one line.
	for name, c := range map[string]struct {
		config, want, never string
		manual              int
	}{
		"crt-list":               {web + "bind :443 ssl crt-list /sites.lst", "certificate: /a.pem key: /a.pem - certificate: /b.pem .*key: /c.pem ", "closed", 0},
		"crt-list that verifies": {web + "bind :443 ssl crt-list /mixed.lst", `web-closed .*status: 403 .*listeners: \[web-443\]`, "", 1},
		"CONNECT":                {web + "use_backend tunnel if METH_CONNECT\nbackend tunnel\n mode http\n server a t:1", "service: tunnel", "", 1},
		"crt-store": {
			"crt-store s\n crt-base /c\n key-base /k\n load crt a.crt key a.key alias a\n load crt b.crt\n" + web + "bind :443 ssl crt @s/a",
			"certificate: /c/a.crt key: /k/a.key", "b.crt", 0,
		},
		"unknown store":        {web + "bind :443 ssl crt @s/a.pem", "https", "", 1},
		"ssl-f-use":            {web + "bind :443 ssl\n ssl-f-use crt /a.crt key /a.key", "certificate: /a.crt key: /a.key", "tls.pem", 0},
		"required certificate": {web + "bind :443 ssl crt /a.pem verify required ca-file /ca.pem", "clients: ca: .*BEGIN CERTIFICATE", "optional|closed", 0},
		"optional certificate": {web + "bind :443 ssl crt /a.pem verify optional ca-file /ca.pem", "optional: true", "closed", 0},
		"revocation list":      {web + "bind :443 ssl crt /a.pem verify required ca-file /ca.pem crl-file /crl.pem", "web-closed", "", 1},
		"constant server name": {
			"defaults\n mode http\nlisten w\n bind :1\n http-request set-header Host h.test\n server a b:1 ssl verify none sni req.hdr(host)", "sni: h.test", "", 0,
		},
		"certificate of all servers": {
			"backend b\n default-server ssl crt /c.pem verify none\n server a a:1\n server b b:1", "certificate: /c.pem .*id: a .*id: b", "", 0,
		},
		"TLS check on another port":   {"backend b\n server a a:1 ssl verify none check check-ssl port 9", "port: check", "plaintext", 0},
		"plain check on another port": {"backend b\n server a a:1 ssl verify none check port 9", "plaintext: true", "", 0},
		"use-server": {
			web + second + "use-server b if { path /b }", `service: web-b match: path: /b .*service: web-b id: b address: 10.0.0.2`, "service: web-b id: a", 0,
		},
		"track": {
			web + "option httpchk /ok\n " + second + "\nlisten t\n bind :1\n mode tcp\n server x 10.0.0.2:443 track web/b",
			`id: x address: 10.0.0.2 port: 443 ports: check: 80 .*name: t\} proxy_check: type: http path: /ok .*port: check`, "", 0,
		},
		"track of another host": {web + second + "\nlisten t\n bind :1\n server x 10.0.0.9:80 track web/b", "id: x", "", 1},
		"http-errors": {
			"http-errors e\n errorfile 503 /sorry.http\n errorfile 502 /gone.http\n" + web + "errorfiles e 503", `statuses: \[503\] .*sorry`, "gone", 0,
		},
		"named defaults": {
			"defaults h\n mode http\n timeout server 7s\ndefaults more from h\n retries 1\ndefaults t\n mode tcp\n timeout server 9s\n" +
				"listen a from more\n bind :1\n server a b:1\nlisten b\n bind :2\n server a b:1",
			`kind: route name: a .*name: a\} retry: attempts: 1 timeouts: idle: 7s .*name: b\} timeouts: idle: 9s`, "kind: route name: b", 0,
		},
		"section after statistics": {"listen s\n bind :9\n stats enable\npeers p\n peer a 10.0.0.1:1\n" + web, "service: web", "", 0},
		"fragment":                 {"default_backend b\nbackend b\n server a b:1", "service: b", "", 0},
		"empty condition":          {web + "http-request deny if", "service: web", "403", 0},
		"rule for the default":     {web + "use_backend web if { hdr(host) -f /missing.lst }\n default_backend web", "service: web", "", 0},
		"unused backend":           {web + "\nbackend old\n server a b:1 agent-check", "service: old", "", 0},
		"monitor fail":             {web + "monitor-uri /up\n monitor fail if { nbsrv(web) lt 1 }", "status: 200", "", 1},
		"captured origin": {
			web + "capture request header Host len 9\n http-request capture req.hdr(Origin) len 99\n" +
				" http-response set-header Allow-Origin %[capture.req.hdr(1)] if { capture.req.hdr(1) -m end .test }",
			`header_patterns: origin: .*allow-origin: \$\{header.origin\}`, "", 0,
		},
		"server name":  {web + "http-response set-header X-By %b/%s\n http-request set-header X-SSL %[ssl_fc]", `x-ssl: .0. .*x-by: web/a`, "", 0},
		"server names": {web + second + "http-response set-header X-By %s", `x-by: \$\{upstream_address\}`, "", 0},
		"rate before its tracking": {
			web + "stick-table type ip store http_req_rate(9s)\n http-request deny if { src_http_req_rate gt 5 }\n http-request track-sc0 src", "requests: 5", "closed", 0,
		},
		"one active server": {tcp + "stick-table type ip size 1\n stick on dst", "address: 10.0.0.2 port: 5 backup: true", "hash|10.0.0.1 port: 5 backup", 0},
		"header for each listener": {
			web + "bind :443 ssl crt /a.pem\n acl none hdr_cnt(x-s) eq 0\n reqadd X-S:\\ tls if none { ssl_fc }\n reqadd X-S:\\ plain if none !{ ssl_fc }",
			"x-s: tls .*x-s: plain", "", 0,
		},
		"type with a charset": {web + "compression algo gzip\n compression type text/html text/html;charset=utf-8", `types: \[text/html\]`, "", 0},
		"repeated length":     {web + "http-request deny if { hdr_cnt(content-length) gt 1 }", "service: web", "403", 0},
		"connect step":        {tcp + "option tcp-check\n tcp-check connect port 9\n tcp-check expect binary 2b4f", `check: 9 .*port: check expect_body: .?\+O`, "", 0},
		"check with a body":   {web + second + "option httpchk\n http-check send meth POST body x", "type: tcp", "POST", 0},
		"command for health":  {web + second + "option external-check\n external-check command /ping", "type: tcp", "", 0},
		"command for a role":  {web + second + "option external-check\n external-check command /is-primary", "type: tcp", "", 1},
		"binary check":        {tcp + "option tcp-check\n tcp-check send-binary ff\n tcp-check expect string f", "type: tcp", "expect_body", 1},
		"expression for a domain": {
			hello + `use_backend tls if { req.ssl_sni -m reg ^(.+\.)?a\.test$ ^.*\.b\.test$ }`, `hosts: \[a.test, .\*.a.test., .\*.b.test.\]`, " b.test", 0,
		},
		"expression for a label":   {hello + `use_backend tls if { req.ssl_sni -m reg ^a\. }`, "service: ssh", "hosts", 1},
		"accept without a refusal": {tcp + "tcp-request content accept if HTTP\n tcp-response content accept if { rep_ssl_hello_type 2 }", "service: db", "service: closed", 0},
		"TLS or SSH":               {hello + "use_backend tls if tls", "forward: - service: ssh", "", 1},
		"only TLS":                 {hello + "tcp-request content reject if !tls", "forward: - service: closed", "", 1},
		"TLS with a name":          {hello + "tcp-request content accept if tls\n use_backend tls if tls { req.ssl_sni a.test }", `hosts: \[a.test\]`, "", 0},
	} {
		file := filepath.Join(root, "haproxy.cfg")
		testio.WriteFile(t, file, c.config)
		result, err := Import(file, conversion.Options{Root: root})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		files, err := result.Files(document.Scope{})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		var yaml string
		for _, f := range files {
			yaml += regexp.MustCompile(`(?m)^#.*\n`).ReplaceAllString(string(f.Data), "")
		}
		var manual []string
		for _, d := range result.Directives {
			if d.Verdict == conversion.Manual || d.Verdict == "" {
				manual = append(manual, fmt.Sprint(d.Text, d.Notes))
			}
		}
		yaml = strings.Join(strings.Fields(yaml), " ")
		if !regexp.MustCompile(c.want).MatchString(yaml) || c.never != "" && regexp.MustCompile(c.never).MatchString(yaml) || len(manual) != c.manual {
			t.Errorf("%s: want %q, never %q and %d manual steps, got %q\n%s", name, c.want, c.never, c.manual, manual, yaml)
		}
	}
}

func TestImport_FilesWithPasswordsArePrivate(t *testing.T) {
	for directive, private := range map[string]bool{
		"option tcp-check\n tcp-check send AUTH\\ hunter2\\r\\n\n server b b:1 check":     true,
		"option httpchk\n http-check send hdr Authorization hunter2\n server b b:1 check": true,
		`http-request set-header Authorization "Bearer hunter2"`:                          true,
		"acl known hdr(x-api-key) hunter2\n http-request deny unless known":               true,
		"stats auth admin:hunter2": false,
	} {
		result, yaml, _ := mustImport(t, web+directive)
		files, err := result.Files(document.Scope{})
		if err != nil || strings.Contains(yaml, "hunter2") != private {
			t.Fatalf("%s: %v\n%s", directive, err, yaml)
		}
		for _, f := range files {
			if f.Private != private {
				t.Errorf("%s: %s has Private = %t", directive, f.Name, f.Private)
			}
		}
	}
}
