package sidecar

import (
	"context"
	"encoding/json"
	"strings"
	"syscall"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
)

func TestAgent_FollowsEntriesAndFlags(t *testing.T) {
	u := newUser(t)
	u.putAs(pb.Format_FORMAT_TOML, "limits", "max = 1_000_000\n")
	u.put("large", strings.Repeat("x", 1<<20))
	u.Write("flag.yaml", `{kind: flag, name: size, variants: {s: 1, l: 2000000}, default_variant: s,
		rules: [{when: [{attribute: tier, at_least: 5}], variant: l}]}`)
	u.Write("in", `{{(config "limits").max}} {{flagOrDefault "size" "none" "tier" (config "limits").max}} `+
		`{{len (key "large")}} {{range tree "list"}}{{.Key}}{{end}};`)
	u.expect(0, "1000000 none 1048576 ;", "agent", "--template", "in:out", "--dry-run")
	p := u.start("agent", "--log-format", "json", "--template", "in:out:cat out >> loaded")
	u.await("loaded", "1000000 none 1048576 ;")
	u.expect(0, "", "apply", "-f", "flag.yaml")
	u.await("loaded", "1000000 2000000 1048576 ;")
	u.put("list/a", "")
	u.await("loaded", "1000000 2000000 1048576 a;")
	u.putAs(pb.Format_FORMAT_JSON, "limits", `{"min": "hunter2"}`)
	u.await("output", "no entry for key")
	if u.Read("out") != "1000000 2000000 1048576 a;" {
		t.Errorf("after a failed render, the file is %q", u.Read("out"))
	}
	u.Write("in", `{{(config "limits").min}}`)
	p.signal(syscall.SIGHUP)
	u.await("loaded", "hunter2")
	p.signal(syscall.SIGTERM)
	p.exits(0)
	for line := range strings.Lines(u.Read("output")) {
		if !json.Valid([]byte(line)) || strings.Contains(line, "hunter2") {
			t.Errorf("the log has the line %s", line)
		}
	}
}

// An entry that exists but is unusable must not select the default.
func TestAgent_EntryWithoutJSONForm(t *testing.T) {
	u := newUser(t)
	u.putAs(pb.Format_FORMAT_TOML, "odd", "hunter2 = inf\n")
	u.Write("in", `{{configOrDefault "odd" "default"}}`)
	u.start("agent", "--template", "in:out")
	u.await("output", "cannot be decoded")
	if u.Read("out") != "" || strings.Contains(u.Read("output"), "hunter2") {
		t.Errorf("the file is %q; output:\n%s", u.Read("out"), u.Read("output"))
	}
	u.putAs(pb.Format_FORMAT_TOML, "odd", "a = 1\n")
	u.await("out", `{"a":1}`)
}

func TestAgent_ServersDown(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: it takes several seconds: run it without -short")
	}
	t.Parallel()
	group := procs.GroupFor(t)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	region, err := startRegion(ctx, group)
	if err != nil {
		t.Fatal(err)
	}
	u := newUserOf(t, region.Leader)
	u.put("v", "first")
	u.Write("in", `{{keyOrDefault "v" "default"}}`)
	run := []string{"run", "--cache-file", "cache", "--env", "V=v", "printenv", "V"}
	u.expect(0, "first\n", run...)
	u.expect(0, "", "agent", "--once", "--cache-file", "agent-cache", "--template", "in:cached")
	p := u.start("agent", "--template", "in:out")
	u.await("out", "first")

	u.Must(region.Servers[0].Kill())
	u.await("output", "keeping the last values")
	if out := u.expect(0, "first\n", run...); !strings.Contains(out, "using values from the cache file") {
		t.Errorf("run does not mention the cache file: %s", out)
	}
	u.expect(0, "first", "agent", "--dry-run", "--cache-file", "agent-cache", "--template", "in:cached")
	u.expect(6, "cannot reach", "agent", "--once", "--timeout", "300ms", "--template", "in:out")
	u.Write("cache", "damaged")
	u.expect(6, "cannot reach", append([]string{"--timeout", "300ms"}, run...)...)
	if u.Read("out") != "first" {
		t.Errorf("during the outage, the file is %q", u.Read("out"))
	}

	u.Must(region.Restart(0))
	u.until("the server to accept a write", func() bool { return u.command(binary, "config", "put", "v", "second").Run() == nil })
	u.await("out", "second")
	u.await("output", "receiving updates again")
	p.signal(syscall.SIGINT)
	p.exits(0)
}
