package sidecar

import (
	"fmt"
	"slices"
	"syscall"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
)

// offline returns the arguments of a command with a server that refuses connections.
func (u *user) offline(args ...string) []string {
	ports, err := procs.FreePorts(1)
	u.Must(err)
	return slices.Concat([]string{"--server", fmt.Sprint("127.0.0.1:", ports[0]), "--timeout", "500ms"}, args)
}

func TestRun_CachesOnlyUsableValues(t *testing.T) {
	u := newUser(t)
	flags := []string{"run", "--cache-file", "cache", "--env-field", "H=db#host", "--env", "V=v", "--env-prefix", "env"}
	run := slices.Concat(flags, []string{"sh", "-c", `echo "$H $V [$A]"`})
	u.put("v", "1")
	u.expect(4, "no config entry has the prefix", run...)
	u.expect(6, "cannot reach", u.offline(run...)...) // a failed run saves nothing
	u.put("env/a", "a")
	u.putAs(pb.Format_FORMAT_JSON, "db", `{"host": "h"}`)
	p := u.start(slices.Concat(flags, []string{"--watch", "sh", "-c", `echo "$H $V [$A]"; exec sleep 600`})...)
	u.await("output", "h 1 [a]")
	u.expect(0, "", "config", "delete", "env/a")
	u.await("output", "h 1 []")
	u.put("v", "2")
	u.await("output", "h 2 []")
	u.putAs(pb.Format_FORMAT_JSON, "db", `{"hots": "h"}`)
	u.await("output", "keeping the previous values")
	p.signal(syscall.SIGTERM)
	p.exits(128 + 15)
	u.expect(0, "h 2 []", u.offline(run...)...)

	u.put("env/a", "b")
	u.expect(0, "", "config", "delete", "v")
	u.expect(4, "does not exist", run...)
	u.expect(0, "h 2 []", u.offline(run...)...)
}

func TestAgent_CachesOnlyUsableValues(t *testing.T) {
	u := newUser(t)
	u.Write("agent.yaml", `templates:
  - {contents: '{{(config "db").host}} {{key "v"}}', destination: a, check: '! grep -q bad "$CANDIDATE"'}
  - {contents: '{{key "v"}}', destination: b}`)
	once := []string{"agent", "--once", "--cache-file", "cache", "--config", "agent.yaml"}
	u.put("v", "1")
	u.putAs(pb.Format_FORMAT_JSON, "db", `{"host": "h"}`)
	u.expect(0, "", once...)
	u.put("v", "2")
	for _, value := range []string{`{"hots": "h"}`, `{"host": "bad"}`} {
		u.putAs(pb.Format_FORMAT_JSON, "db", value)
		u.expect(2, "a was not updated", once...)
		u.Write("a", "")
		u.expect(0, "cache file", u.offline(once...)...)
		if u.Read("a") != "h 2" || u.Read("b") != "2" {
			t.Errorf("after %s, the files are %q and %q", value, u.Read("a"), u.Read("b"))
		}
	}
}

func TestRun_KeepsAFileThatIsNoCache(t *testing.T) {
	u := newUser(t)
	run := []string{"run", "--cache-file", "cache", "--env", "V=v", "sh", "-c", `echo "[$V]"`}
	u.put("v", "1")
	u.Write("cache", "precious: data\n")
	u.expect(0, "is not a cache file", run...)
	if u.Read("cache") != "precious: data\n" {
		t.Errorf("the file was replaced by %q", u.Read("cache"))
	}
	for _, damaged := range []string{"superclu", string(make([]byte, 64))} {
		u.Write("cache", damaged)
		u.expect(0, "[1]", run...)
		u.expect(0, "[1]", u.offline(run...)...)
	}
}
