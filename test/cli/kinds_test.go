package cli

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"supercluster/region/record"
	"supercluster/registry"
	"supercluster/test/testutil/need"
	"supercluster/test/testutil/testcli"
)

// TestKindReference_Examples runs the CLI against one server.
func TestKindReference_Examples(t *testing.T) {
	need.Server(t)
	if testing.Short() || testcli.Race {
		t.Skip("SKIP: it starts the program about 100 times: run it without -short and -race")
	}
	cmds := commands()
	cmds["examples"], cmds["spellings"], cmds["verbs"] = cmdExamples, cmdSpellings, cmdVerbs
	testscript.Run(t, testscript.Params{Dir: "testdata/kinds", Setup: setup, Cmds: cmds, RequireExplicitExec: true})
}

// localExample fills in the placeholders of an example, and redirects health checks, webhooks and
// backups to the script's own backend and directory.
func localExample(ts *testscript.TestScript, kind string) string {
	example, err := os.ReadFile(filepath.Join(testcli.KindReference, "examples", kind+".yaml"))
	ts.Check(err)
	indented := func(file string) string {
		return strings.ReplaceAll(strings.TrimSpace(ts.ReadFile(file)), "\n", "\n  ")
	}
	text := string(example)
	for _, r := range []struct{ kind, old, new string }{
		{"certificate", "-----BEGIN CERTIFICATE-----\n  ...\n  -----END CERTIFICATE-----", indented("node.pem")},
		{"certificate", "-----BEGIN PRIVATE KEY-----\n  ...\n  -----END PRIVATE KEY-----", indented("node.key")},
		{"instance", "address: 10.0.1.15\nport: 8080", "address: 127.0.0.1\nport: " + ts.Getenv("WEB")},
		{"webhook", "https://hooks.example.com", "http://127.0.0.1:" + ts.Getenv("WEB")},
		{"discovery", "http://consul.example.com:8500", "http://127.0.0.1:" + ts.Getenv("WEB")},
		{"backup-schedule", "to: /mnt/backups/supercluster", "to: " + ts.Getenv("WORK")},
	} {
		if r.kind != kind {
			continue
		}
		if !strings.Contains(text, r.old) {
			ts.Fatalf("the example of %s does not contain %q", kind, r.old)
		}
		text = strings.Replace(text, r.old, r.new, 1)
	}
	return text
}

// changedLine matches an added or removed line in the output of `apply --diff`.
var changedLine = regexp.MustCompile(`(?m)^[-+]`)

// cmdExamples applies all examples and reads them back.
func cmdExamples(ts *testscript.TestScript, _ bool, _ []string) {
	output := func(args ...string) string {
		ts.Check(ts.Exec("supercluster", args...))
		return ts.ReadFile("stdout")
	}
	kinds := registry.DocumentKinds(record.Kind.Name)
	apply := []string{"apply", "--at-once", "--diff", "--set", "examples"}
	for _, kind := range kinds {
		ts.Check(os.WriteFile(ts.MkAbs(kind+".yaml"), []byte(localExample(ts, kind)), 0o600))
		apply = append(apply, "-f", kind+".yaml")
	}
	if !changedLine.MatchString(output(apply...)) {
		ts.Fatalf("the first apply shows no changes")
	}
	if changedLine.MatchString(output(append(apply, "--dry-run")...)) {
		ts.Fatalf("the stored resources differ from the examples")
	}
	for _, kind := range kinds {
		documents, err := testcli.YAMLDocuments(ts.ReadFile(kind + ".yaml"))
		ts.Check(err)
		first := documents[0].(map[string]any)
		name, _ := first["name"].(string)
		get := []string{"get", kind, name}
		switch kind {
		case "instance":
			get = []string{"service", "get", first["service"].(string)}
		case "placement":
			get[2] = "/"
		}
		asJSON := output(append(get, "-o", "json")...)
		ts.Check(testcli.ValidateDocuments(asJSON))
		if kind == "backup-schedule" { // its name differs from its JSON key
			ts.Check(os.WriteFile(ts.MkAbs("printed.json"), []byte(asJSON), 0o600))
			output("apply", "--dry-run", "-f", "printed.json")
		}
		if kind == "instance" {
			continue // `service get` prints a table by default
		}
		printed := output(get...)
		if !strings.Contains(printed, "kind: "+kind+"\n") {
			ts.Fatalf("get does not print a document of kind %s", kind)
		}
		ts.Check(testcli.ValidateDocuments(printed))
	}
}

// acceptedSpellings are unusual documents that both apply and the schema must accept.
var acceptedSpellings = []string{
	"{kind: Service, name: a, protocol: PROTOCOL_GRPC, failClosed: true, metadata: {n: 1, b: true}}",
	"{kind: service, name: 404, protocol: Http2, metadata: null, ports: [{name: a, port: '80'}, {name: b, port: 0443}]}",
	"{kind: service, name: b, protocol: PROTOCOL_UNSPECIFIED, meta: {version: '1'}, source: null, tls: {}}",
	"{kind: resilience, name: a, target: {kind: SERVICE, name: a}, balance: {policy: least-request}, timeouts: {total: 1m30.5s, idle: 0}}",
	"{kind: fault, name: a, target: {kind: namespace}, status: 503, percent: '0.5', until: 2030-01-01T00:00:00Z}",
	"{kind: access, name: a, target: {kind: service, name: a}, login: {issuer: 'https://id.example', clientId: a}}",
	"[{kind: config, name: a, value: 1}, {kind: config, name: b, value: !!binary aGk=}]",
	"",
}

// rejectedSpellings are documents that both apply and the schema must reject.
var rejectedSpellings = []string{
	"{kind: rout, name: a, hosts: [a], service: a}",
	"{name: a, hosts: [a], service: a}",
	"{kind: route, name: a, hosts: [a], servcie: a}",
	"{kind: route, name: a, hosts: [a], backends: [{service: a, wieght: 1}]}",
	"[{kind: route, name: a, hosts: [a], service: a, match: {header: {a: b}}}]",
	"{kind: route, name: a, hosts: a, service: a}",
	"{kind: route, name: a, hosts: [a], service: a, timeouts: {total: 5}}",
	"{kind: route, name: a, hosts: [a], service: a, timeouts: {total: 1d}}",
	"{kind: route, name: Upper, hosts: [a], service: a}",
	"{kind: route, name: a, service: a}",
	"{kind: service, name: a, hosts: [a]}",
	"{kind: service, name: a, protocol: htp}",
	"{kind: service, name: a, fail_closed: 'true'}",
	"{kind: service, name: a, tls: null}",
	"{kind: gateway, name: a, listeners: [{name: a, port: 65536}]}",
	"{kind: access, name: a, target: {kind: namespace}, login: {issuer: 'https://id.example'}}",
}

// cmdSpellings checks that the schema and the document parser agree.
func cmdSpellings(ts *testscript.TestScript, _ bool, _ []string) {
	check := func(text string, want bool) {
		ts.Check(os.WriteFile(ts.MkAbs("spelling.yaml"), []byte(text), 0o600))
		applyErr, schemaErr := ts.Exec("supercluster", "apply", "--dry-run", "-f", "spelling.yaml"), testcli.ValidateDocuments(text)
		if (applyErr == nil) != want || (schemaErr == nil) != want {
			ts.Fatalf("%s\nwant accepted = %v\napply: %v\nschema: %v", text, want, applyErr, schemaErr)
		}
	}
	check(strings.Join(acceptedSpellings, "\n---\n"), true)
	for _, text := range rejectedSpellings {
		check(text, false)
	}
}
