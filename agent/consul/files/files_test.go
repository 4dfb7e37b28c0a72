package files

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"supercluster/test/testutil/testio"
)

const sampleHCL = `# The storefront.
node_name = "web-1"
node_meta { rack = "r1" }
service {
  name = "web"
  port = 8080
  tags = ["v1", "traefik.http.routers.web.rule=Host(\"a\")"]
  meta { version = 2 }
  enable_tag_override = true
  check {
    id       = "ready"
    http     = "http://localhost:8080/ready"
    header   = { X-Probe = ["1"] }
    interval = "10s"
  }
  check {
    args     = ["/bin/sh", "-c", "exit 0"]
    interval = "1m"
  }
  connect { sidecar_service { proxy {
    upstreams { destination_name = "db", local_bind_port = 5432 }
    config { protocol = "http" }
    expose { paths = [{ local_path_port = 81 }] }
  } } }
}
service { name = "db" }
checks = [{ name = "disk", ttl = "30s", service_id = "db" }]
`

const sampleJSON = `{
  "node_name": "web-1", "node_meta": {"rack": "r1"},
  "services": [{
    "Name": "web", "port": 8080, "tags": ["v1", "traefik.http.routers.web.rule=Host(\"a\")"], "meta": {"version": "2"},
    "enableTagOverride": true, "address": null,
    "checks": [
      {"id": "ready", "http": "http://localhost:8080/ready", "header": {"X-Probe": ["1"]}, "interval": "10s"},
      {"args": ["/bin/sh", "-c", "exit 0"], "interval": "1m"}
    ],
    "connect": {"sidecar_service": {"proxy": [{
      "upstreams": [{"destination_name": "db", "local_bind_port": 5432}],
      "config": {"protocol": "http"}, "expose": {"paths": [{"local_path_port": 81}]}
    }]}}
  }, {"name": "db"}],
  "check": {"name": "disk", "ttl": "30s", "ServiceID": "db"}
}`

func parse(name, text string) (*Config, string) {
	r := &reader{config: &Config{}}
	r.parse(name, []byte(text))
	return r.config, strings.Join(r.problems, "\n")
}

// content returns a configuration without the sources.
func content(c *Config) string {
	text, _ := json.Marshal(c)
	return regexp.MustCompile(`"Source":"[^"]*",`).ReplaceAllString(string(text), "")
}

func TestParse_FormatsAgree(t *testing.T) {
	want, problems := parse("a.hcl", sampleHCL)
	for _, part := range []string{
		`"NodeName":"web-1"`, `"rack":"r1"`, `"version":"2"`, `"Port":8080`, `"EnableTagOverride":true`, `"X-Probe":["1"]`, `"Interval":"1m0s"`,
		`"LocalBindPort":5432`, `{"Paths":[{"LocalPathPort":81}]}`, `"protocol":"http"`, `{"Name":"db"}`, `"ServiceID":"db"`,
	} {
		if !strings.Contains(content(want), part) || problems != "" {
			t.Fatalf("%s is missing from %s; problems: %s", part, content(want), problems)
		}
	}
	for name, text := range map[string]string{"a.hcl": sampleHCL, "a.json": sampleJSON, "hcl.conf": sampleHCL, "json.conf": sampleJSON} {
		for _, saved := range []string{text, "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")} {
			if got, problems := parse(name, saved); problems != "" || content(got) != content(want) {
				t.Errorf("%s: got %s, want %s; problems: %s", name, content(got), content(want), problems)
			}
		}
	}
}

func TestParse_Problems(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"a.hcl", "service {\n name = \"a\"\n prot = 1\n}", `a.hcl:3: unknown key "prot" in service`},
		{"a.json", "{\"service\": {\n\"port\": \"http\"}}", "a.json:2: port must be a whole number"},
		{"a.hcl", "service {\n port = 010\n}", "a.hcl:2: port must be a whole number without leading zeros"},
		{"a.hcl", "service {\n port = 1\n port = 2\n}", "a.hcl:3: port is already set on line 2"},
		{"a.hcl", "\ncheck { ttl = 30 }", "a.hcl:2: ttl must be a duration"},
		{"a.hcl", "check {\n script = \"x\" }", "a.hcl:2: script is not supported; use args"},
		{"a.hcl", "\n\nservce {}", `a.hcl:3: unknown key "servce"; did you mean service?`},
		{"a.hcl", "server = true", "a.hcl:1: this is the configuration of a Consul server"},
		{"a.hcl", "service {\n name = \"a\"\n", "a.hcl:2: invalid HCL"},
		{"a.hcl", "\nnode_name =", "a.hcl:2: invalid HCL: a value is missing"},
		{"a.hcl", "service {\n token = s3cret\n}", "a.hcl:2: invalid HCL"},
		{"a.hcl", "service {\n token \"s3cret\"\n}", "invalid HCL"},
		{"a.hcl", "a = " + strings.Repeat("[", 1000), "nested more than"},
		{"a.json", "{\"service\": {},\n\"service\": {}}", "a.json:2"},
		{"a.json", "{\"service\": {\"name\": \"a\",\n}}", "a.json:"},
		{"a.json", `{"services": ["web"]}`, "a.json:1: services must be an object"},
	} {
		if _, problems := parse(tt.name, tt.text); !strings.Contains(problems, tt.want) || strings.Contains(problems, "s3cret") {
			t.Errorf("%.60q: got %q, want %q", tt.text, problems, tt.want)
		}
	}
}

func TestRead_OrderAndWarnings(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"1.hcl":  "node_name = \"a\"\nretry_join = [\"x\"]\nclient_addr = \"0.0.0.0 [::1] unix:///run/consul.sock\"\nports { http = 1, grpc = 2 }\nnode_meta { a = \"1\" }",
		"2.json": `{"node_name": "b", "node_meta": {"b": "2"}}`, "3.json": "", "4.json.bak": "{", ".5.hcl": "{",
	} {
		testio.WriteFile(t, filepath.Join(dir, name), text)
	}
	c, err := Read(nil, []string{dir})
	if err != nil {
		t.Fatal(err)
	}
	if want := (Settings{NodeName: "b", Client: "0.0.0.0 ::1", HTTPPort: 1, NodeMeta: map[string]string{"a": "1", "b": "2"}}); !reflect.DeepEqual(c.Settings, want) {
		t.Errorf("got %+v, want %+v", c.Settings, want)
	}
	for i, want := range []string{
		"4.json.bak: skipped", ".5.hcl: skipped", "1.hcl:2: retry_join has no effect; use --server",
		"1.hcl:3: client_addr", "1.hcl:4: ports.grpc",
	} {
		if len(c.Warnings) != 5 || !strings.Contains(c.Warnings[i], want) {
			t.Fatalf("got %q, want %q at %d", c.Warnings, want, i)
		}
	}
}

func TestParse_KeepsAnyText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tag, port := rapid.StringMatching(`[ -#%-~é世]{0,20}`).Draw(t, "tag"), rapid.IntRange(0, 65535).Draw(t, "port")
		for name, format := range map[string]string{"a.hcl": "service {\ntags = [%q]\nport = %d\n}", "a.json": `{"service": {"tags": [%q], "port": %d}}`} {
			c, problems := parse(name, fmt.Sprintf(format, tag, port))
			if problems != "" || c.Services[0].Definition.Tags[0] != tag || c.Services[0].Definition.Port != port {
				t.Fatalf("%s: got %s; problems: %s", name, content(c), problems)
			}
		}
	})
}

func TestParse_DamageHasALine(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom([]string{"a.hcl", "a.json"}).Draw(t, "name")
		text := map[string]string{"a.hcl": sampleHCL, "a.json": sampleJSON}[name]
		from := rapid.IntRange(0, len(text)).Draw(t, "from")
		to := min(from+rapid.IntRange(0, 40).Draw(t, "length"), len(text))
		_, problems := parse(name, text[:from]+rapid.StringMatching(`[{}\[\]=",:\\<$x1\n\x00]{0,3}`).Draw(t, "insert")+text[to:])
		if problems != "" && !regexp.MustCompile(`^a\.\w+:[1-9]\d*:`).MatchString(problems) {
			t.Fatalf("no file and line in %q", problems)
		}
	})
}

func TestParse_EachWeightHasADefault(t *testing.T) {
	for text, want := range map[string]string{"warning = 0": `{"Passing":1,"Warning":0}`, "passing = 3": `{"Passing":3,"Warning":1}`} {
		if c, problems := parse("a.hcl", "service { weights { "+text+" } }"); problems != "" || !strings.Contains(content(c), want) {
			t.Errorf("%s: got %s; problems: %s", text, content(c), problems)
		}
	}
}

func TestRead_FilesAndDirectoriesAreInterchangeable(t *testing.T) {
	root := t.TempDir()
	at := func(name string) string { return filepath.Join(root, name) }
	for _, name := range []string{"one.hcl", "d/b.hcl", "d/.a.hcl", "d/sub/c.hcl", "linked.hcl", "blob"} {
		text := `node_name = "` + name + `"` + "\n" + `service { name = "` + name + `" }`
		if err := errors.Join(os.MkdirAll(filepath.Dir(at(name)), 0o700), os.WriteFile(at(name), []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	links := map[string]string{"d/c": "linked.hcl", "d/d.hcl": "blob", "d/e.hcl": "d/sub", "d/.#b.hcl": "gone", "current": "d"}
	for link, target := range links {
		if err := os.Symlink(at(target), at(link)); err != nil {
			t.Fatal(err)
		}
	}
	const inD = "d/.a.hcl d/b.hcl linked.hcl blob"
	for _, tt := range []struct{ first, second, want string }{
		{"d", "one.hcl", inD + " one.hcl"},
		{"one.hcl", "current", "one.hcl " + inD},
		{"d", "d/b.hcl", "d/.a.hcl linked.hcl blob d/b.hcl"},
		{"d", "current", inD},
	} {
		c, err := Read([]string{at(tt.first)}, []string{at(tt.second)})
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, s := range c.Services {
			names = append(names, s.Definition.Name)
		}
		if got := strings.Join(names, " "); got != tt.want || c.NodeName != names[len(names)-1] {
			t.Errorf("%s and %s define %s and the node %s, want %s", tt.first, tt.second, got, c.NodeName, tt.want)
		}
	}
}
