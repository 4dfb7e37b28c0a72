package programs

import (
	"context"
	"encoding/base64"
	"fmt"
	"regexp"
)

// consulCLI runs Consul's CLI against one address.
type consulCLI struct {
	*consulSession
	server string
}

func (c consulCLI) args(args ...string) []string {
	return c.withEnvironment(c.server, append([]string{c.installed("consul/bin/consul")}, args...)...)
}

// expect runs a command that must exit with a status and print a match of a regular expression.
func (c consulCLI) expect(status int, pattern string, args ...string) string {
	c.Helper()
	cmd := c.command(c.args(args...)...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != status || !regexp.MustCompile(pattern).Match(out) {
		c.Fatalf("consul %q: want status %d and a match of %q, got %v:\n%s", args, status, pattern, err, out)
	}
	return string(out)
}

func testConsulCLI(s *consulSession) {
	c := consulCLI{s, s.address}
	c.testKeys()
	c.testCatalog()
	c.testIntentions()

	// `consul lock` gives up when its connection breaks, so it uses a server that is not the leader.
	node := s.region.followerNode()
	follower := consulCLI{s, s.region.http[node]}
	holder := s.start("lock", follower.args("lock", "-monitor-retry=100", "job", "echo holding; until [ -e finish ]; do sleep 0.2; done")...)
	s.awaitOutput(holder, "holding")
	watch := s.start("watch", c.args("watch", "-type=key", "-key=watched", "cat")...)
	s.awaitOutput(watch, "null")
	for outage := range outageCount() {
		s.loseLeader()
		value := fmt.Sprint("outage-", outage)
		s.setKey("watched", value)
		if outage == 0 && s.region.killed.Load() != node {
			c.expect(1, "timeout during lock acquisition", "lock", "-timeout=200ms", "job", "true")
			s.Write("finish", "")
			s.awaitSuccess(holder)
			c.expect(0, "^next\n$", "lock", "job", "echo next")
		}
		s.awaitOutput(watch, base64.StdEncoding.EncodeToString([]byte(value)))
	}
	s.eventually("a failed member", func(context.Context) error {
		failed := regexp.MustCompile(nodeName(int(s.region.killed.Load())) + ` +\S+ +failed`)
		return same(failed.MatchString(c.expect(0, "alive", "members")), true)
	})
}

func (c consulCLI) testKeys() {
	c.expect(0, "Success", "kv", "put", "-flags=18446744073709551615", "app/a", "1")
	c.expect(0, "Success", "kv", "put", "app/folder/")
	c.expect(1, "CAS failed", "kv", "put", "-cas", "-modify-index=1", "app/a", "2")
	c.expect(0, `(?s)Flags +18446744073709551615\n.*Value +1\n`, "kv", "get", "-detailed", "app/a")
	c.expect(0, "^app/a\napp/folder/\n$", "kv", "get", "-keys", "app/")
	c.Write("export.json", c.expect(0, "app/a", "kv", "export", "app"))
	c.expect(0, "Success", "kv", "delete", "-recurse", "app")
	c.expect(1, "No key exists", "kv", "get", "app/a")
	c.expect(0, "Imported: app/a", "kv", "import", "@export.json")
	c.expect(0, "^app/a:1\napp/folder/:\n$", "kv", "get", "-recurse", "app")
	c.expect(0, "^shared\n$", "lock", "-n=2", "semaphore", "echo shared")
	c.expect(0, "Event ID", "event", "-name=deploy", "v2")
	c.expect(0, `"Payload": "djI="`, "watch", "-type=event", "-name=deploy")
}

func (c consulCLI) testCatalog() {
	c.expect(0, `(?s)n1 +\S+ +alive +server.* dc1 .*n2 .*n3 `, "members")
	c.expect(0, "^dc1\n$", "catalog", "datacenters")
	c.expect(0, `(?s)n1 .*n2 .*n3 `, "catalog", "nodes", "-detailed")
	c.Write("db.hcl", "service {\n name = \"db\"\n port = 5432\n check {\n ttl = \"1h\"\n }\n}\n")
	c.expect(0, "Registered service: db", "services", "register", "db.hcl")
	c.expect(0, "Registered service: My_App", "services", "register", "-name=My_App", "-address=app.example", "-port=80", "-tag=v1")
	c.expect(0, `^My_App +v1\nconsul *\ndb *\n$`, "catalog", "services", "-tags")
	c.expect(0, `"Address": "app.example"`, "watch", "-type=service", "-service=My_App", "-passingonly=true")
	c.expect(0, `"CheckID": "service:db"`, "watch", "-type=checks", "-state=critical")

	for _, target := range [][]string{{"maint", "-service=My_App"}, {"maint"}} {
		c.expect(0, "now enabled", append(target, "-enable", "-reason=upgrade")...)
		c.expect(0, `Reason: upgrade`, "maint")
		c.expect(0, `^\[\]\n$`, "watch", "-type=service", "-service=My_App", "-passingonly=true")
		c.expect(0, "now disabled", append(target, "-disable")...)
	}
	c.expect(0, "^$", "maint")
	c.expect(0, "Deregistered service: db", "services", "deregister", "db.hcl")
	c.expect(0, "^My_App\nconsul\n$", "catalog", "services")
	c.expect(1, `403 \(ACL not found`, "catalog", "services", "-token=wrong")
}

func (c consulCLI) testIntentions() {
	c.expect(0, "Created", "intention", "create", "-deny", "*", "*")
	c.expect(1, "^Denied\n$", "intention", "check", "web", "db")
	c.expect(0, `Created: .*web => .*db \(allow\)`, "intention", "create", "-meta=team=blue", "web", "db")
	c.expect(0, "Allowed", "intention", "check", "web", "db")
	c.expect(0, `(?s)Action: +allow.*Meta\[team\]: +blue`, "intention", "get", "web", "db")
	c.expect(0, `^.*web => .*db \(allow\)\n.*\* => .*\* \(deny\)\n$`, "intention", "match", "db")
	c.expect(0, "Intention deleted", "intention", "delete", "web", "db")
	c.expect(1, "^Denied\n$", "intention", "check", "web", "db")
}
