package sidecar

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"supercluster/client"
)

const canary = "hunter2"

func (u *user) putSecret(name string, fields map[string]string, opts ...client.WriteOption) {
	u.Helper()
	_, err := u.client.PutSecret(u.Context(), name, fields, opts...)
	u.Must(err)
}

func (u *user) putLogin(n int) {
	u.Helper()
	u.putSecret("db/main", map[string]string{"user": fmt.Sprint("u", n), "password": fmt.Sprint(canary, "-", n)})
}

// permit lets the token of the user do nothing but reveal the named secrets.
func (u *user) permit(names string) {
	u.Helper()
	u.Write("rbac.yaml", fmt.Sprintf(`{kind: role, name: %s, rules: [{verbs: [reveal], kinds: [secret], names: [%s]}]}
---
{kind: binding, name: %[1]s, namespaces: [%[1]s], roles: [%[1]s], subjects: [{token: %[1]s}]}`, u.namespace, names))
	if u.Read("token") == "" {
		u.Must(u.command("sh", "-c", `umask 077; "$SC" token create "$SUPERCLUSTER_NAMESPACE" > token`).Run())
	}
	u.expect(0, "", "apply", "-f", "rbac.yaml")
}

func (u *user) wantNoCanary(texts ...string) {
	u.Helper()
	for _, text := range texts {
		if strings.Contains(text, canary) {
			u.Errorf("a value is in %.1000q", text)
		}
	}
}

func TestRun_Secrets(t *testing.T) {
	u := newUser(t)
	u.putLogin(1)
	u.putSecret("one", map[string]string{"only": "a\xff\r\n"})
	u.putSecret("bad", map[string]string{"nul": canary + "\x00", "large": strings.Repeat(canary, 1<<17)})
	u.putSecret("other", map[string]string{"password": canary})
	u.permit("db/main, one, bad, missing")
	run := []string{"run", "--token-file", "token", "--cache-file", "cache", "--secret", "P=db/main#password"}
	u.expect(0, "[hunter2-1][a\xff\r\n]", slices.Concat(run, []string{"--secret", "O=one", "--", "sh", "-c", `printf '[%s]' "$P" "$O"`})...)
	for _, c := range []struct {
		reference, want string
		code            int
	}{
		{"missing#a", `A: secret "missing" does not exist`, 4},
		{"db/main#pasword", "it has the fields password, user", 4},
		{"db/main", "--secret A=db/main#FIELD", 2},
		{"other#password", "reveal", 3},
		{"bad#nul", "NUL byte", 2},
		{"bad#large", "128 KiB", 2},
	} {
		u.wantNoCanary(u.expect(c.code, c.want, slices.Concat(run, []string{"--secret", "A=" + c.reference, "--", "sh", "-c", "echo $P"})...))
	}
	u.wantNoCanary(u.Read("cache"), u.expect(6, "cannot reach", u.offline(append(run, "--", "sh", "-c", "echo $P")...)...))
}

func TestRun_RestartsWithOneVersionOfASecret(t *testing.T) {
	u := newUser(t)
	u.putLogin(1)
	u.permit("db/main")
	p := u.start("run", "--watch", "--token-file", "token", "--secret", "U=db/main#user", "--secret", "P=db/main#password", "--",
		"sh", "-c", `echo "$U $P" >> starts; exec sleep 600`)
	u.await("starts", "u1")
	u.putLogin(2)
	u.await("starts", "u2")
	u.putLogin(2) // a new version with the same fields
	u.putLogin(3)
	u.await("starts", "u3")
	u.permit("unrelated")
	u.await("output", "keeping the previous values")
	p.signal(syscall.SIGTERM)
	p.exits(128 + 15)
	if got := u.Read("starts"); got != "u1 hunter2-1\nu2 hunter2-2\nu3 hunter2-3\n" {
		t.Errorf("the command started with %q", got)
	}
	u.wantNoCanary(u.Read("output"))
}

func TestAgent_Secrets(t *testing.T) {
	u := newUser(t)
	u.put("host", "h")
	u.Write("in", `{{with secret "db/main"}}{{.user}}:{{.password}}{{end}}@{{key "host"}}`)
	agent := []string{"agent", "--log-level", "debug", "--cache-file", "cache", "--template", "in:out:cat out; cp out loaded"}
	p := u.start(agent...)
	u.await("output", `secret \"db/main\" does not exist`)
	for n := 1; n <= 2; n++ {
		u.putLogin(n)
		u.await("loaded", fmt.Sprintf("u%d:hunter2-%[1]d@h", n))
	}
	p.signal(syscall.SIGTERM)
	p.exits(0)
	u.wantNoCanary(u.Read("output"), u.Read("cache"),
		u.expect(0, "<secret db/main#password>@h", append(agent, "--dry-run")...),
		u.expect(6, "out was not updated", u.offline(append(agent, "--once")...)...))
	info, err := os.Stat(u.Path("out"))
	u.Must(err)
	if info.Mode() != fs.FileMode(0o600) || u.Read("out") != "u2:hunter2-2@h" {
		t.Errorf("the file has the mode %v and the content %q", info.Mode(), u.Read("out"))
	}
}

// The other tests of the library's secrets use a fake region.
func TestClient_WritesSecrets(t *testing.T) {
	u, ctx := newUser(t), t.Context()
	first := map[string]string{"binary": "\x00\xff", "empty": "", "large": strings.Repeat("x", 1<<20)}
	u.putSecret("s", first, client.IfVersion(0))
	if _, err := u.client.PutSecret(ctx, "s", first, client.IfVersion(7)); !errors.Is(err, client.ErrConflict) {
		t.Errorf("a write with the wrong version: %v", err)
	}
	version, err := u.client.PutSecret(ctx, "s", map[string]string{"large": "small"}, client.IfVersion(1), client.Merge(), client.ExpiresIn(time.Hour))
	u.Must(err)
	s, err := u.client.Secret(ctx, "s")
	u.Must(err)
	if left := time.Until(s.Expires); version != 2 || s.Version != 2 || left <= 0 || left > time.Hour ||
		!maps.Equal(s.Fields(), map[string]string{"binary": "\x00\xff", "empty": "", "large": "small"}) {
		t.Errorf("version %d was written; %v expires in %v and has %.100q", version, s, left, s.Fields())
	}
	if s, err = u.client.SecretVersion(ctx, "s", 1); err != nil || !maps.Equal(s.Fields(), first) {
		t.Errorf("version 1: %v, %v", s, err)
	}
	if s, err = u.client.PreviousSecret(ctx, "s"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("the previous version without a rotation: %v, %v", s, err)
	}
}
