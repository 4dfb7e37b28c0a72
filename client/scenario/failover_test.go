//go:build integration

package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// sharedAccess also allows the calls that must not fail over, so that only the failover rules stop them.
const sharedAccess = `
kind: role
name: application
regions: [dc2]
rules:
  - {verbs: ["*"], kinds: [config, flag, service, instance, kv, lease, secret]}
---
kind: binding
name: application
regions: [dc2]
roles: [application]
subjects: [{token: app}]
`

// startSingle starts a region of one node that can federate, with a CA of its own.
func startSingle(t *testing.T, binary, name string) *region {
	t.Helper()
	group := procs.GroupFor(t)
	r := startNodes(t, binary, group, 1, procs.Place{
		Name: name, Identity: filepath.Join(group.Dir, "identity"), Settings: object{"federation": object{"host-group": true}},
	})
	r.admin = r.dial(t, tenant, r.GRPC...)
	r.prints(t, "feature level 9", "status")
	return r
}

// prints repeats a command until it prints a text, and returns its standard output. By default, it runs as the operator.
func (r *region) prints(t *testing.T, text string, args ...string) (out []byte) {
	t.Helper()
	must(t, wait.Poll(context.Background(), patience, 5*pollInterval, func() (err error) {
		var stderr strings.Builder
		cmd := exec.CommandContext(t.Context(), r.binary, args...)
		cmd.Stderr, cmd.Env = &stderr, []string{
			"HOME=" + r.group.Dir, "GOCOVERDIR=" + os.Getenv("GOCOVERDIR"), "SUPERCLUSTER_SERVER=" + r.GRPC[0],
			"SUPERCLUSTER_CA=" + r.path("ca.pem"),
		}
		if !slices.Contains(args, "--token-file") {
			cmd.Env = append(cmd.Env, "SUPERCLUSTER_CERT="+r.path("ops.pem"), "SUPERCLUSTER_KEY="+r.path("ops.key"))
		}
		if out, err = cmd.Output(); err != nil || !strings.Contains(string(out)+stderr.String(), text) {
			return errors.Join(err, fmt.Errorf("%v printed %s%s", args, out, &stderr))
		}
		return nil
	}))
	return out
}

// twoRegions is dc1, the region of the clients, and dc2, the home of the prefix app/.
type twoRegions struct {
	*suite
	other *region
}

func startTwoRegions(t *testing.T) twoRegions {
	t.Helper()
	binary := serverBinary(t)
	s := twoRegions{&suite{sdks: buildSDKs(t), region: startSingle(t, binary, "dc1")}, startSingle(t, binary, "dc2")}
	s.cli(t, "", "tenant", "create", tenant)
	s.cli(t, "", "federation", "invite", "--share", tenant, "--out", s.path("invitation"))
	s.other.cli(t, "", "federation", "join", s.path("invitation"))
	s.prints(t, "", "placement", "move", "app/", "--to", "dc2", "-t", tenant)
	s.tokenFile = s.path("app.token")
	must(t, os.WriteFile(s.tokenFile, s.prints(t, "", "token", "create", "app", "-t", tenant, "--regions", "dc2"), 0o600))
	s.apply(t, sharedAccess)
	var cas []byte
	for name, r := range map[string]*region{"dc1": s.region, "dc2": s.other} {
		ca, err := os.ReadFile(r.path("ca.pem"))
		must(t, err)
		cas = append(cas, ca...)
		r.cli(t, "", "namespace", "create", "private", "-t", tenant)
		r.cli(t, "", "config", "put", "app/value", name, "-t", tenant, "-n", "private")
		s.put(t, "layer/"+name, object{"region": name})
	}
	must(t, os.WriteFile(s.path("cas.pem"), cas, 0o600))
	s.cli(t, "", "flag", "set", "checkout", "on", "-t", tenant)
	s.other.addInstance(t, "web", 9001)
	s.other.put(t, "app/value", "first")
	s.prints(t, "first", "config", "get", "app/value", "-t", tenant)
	// An override shows which region serves a handle.
	s.cli(t, "", "config", "put", "where", "dc1", "-t", tenant)
	s.other.prints(t, "dc1", "config", "get", "where", "-t", tenant, "--token-file", s.tokenFile)
	s.other.cli(t, "", "config", "put", "where", "dc2", "--override", "1h", "-t", tenant)
	return s
}

// connectBoth starts a fleet that lists both regions. prefix goes before the first server.
func (s twoRegions) connectBoth(t *testing.T, prefix, namespace string) fleet {
	t.Helper()
	return s.connect(t, func(i int, command object) {
		command["servers"] = []string{prefix + s.addresses(s.sdks[i].grpc)[0], s.other.addresses(s.sdks[i].grpc)[0]}
		command["ca_file"], command["namespace"] = s.path("cas.pem"), namespace
	})
}

func (f fleet) putsAll(t *testing.T) {
	t.Helper()
	f.each(t, func(d *driver) error {
		return d.call(object{"op": "put", "name": "app/out/" + d.name, "value": 1}, nil)
	})
}

func TestRegionFailover(t *testing.T) {
	s := startTwoRegions(t)
	dc1 := s.nodes[0]
	running, private := s.connectBoth(t, "", "default"), s.connectBoth(t, "", "private")
	value, where, kept := running.watch(t, "app/value", "first"), running.watch(t, "where", "dc1"), private.watch(t, "app/value", "dc1")
	running.open(t, object{"op": "layers", "defaults": object{}, "region": "layer/{region}"}, object{"region": "dc1"}) // must never change

	// A list of one region works without its first server. Here, that is a name which the certificate lacks.
	key := object{"op": "key_put", "key": []byte("app/key"), "data": []byte("1")}
	s.connect(t, func(i int, command object) {
		server := s.addresses(s.sdks[i].grpc)[0]
		command["servers"] = []string{strings.Replace(server, "127.0.0.1", "localhost", 1), server}
	}).each(t, func(d *driver) error { return d.call(key, nil) })

	must(t, dc1.process.Kill())
	where.reaches(t, "dc2")
	revision := s.other.put(t, "app/value", "second")
	value.reaches(t, "second")
	value.isCurrent(t, revision)
	running.putsAll(t)

	// Clients that start during the outage, with and without the name of their region.
	late, named := s.connectBoth(t, "", "default"), s.connectBoth(t, "dc1=", "default")
	lateWhere := late.watch(t, "where", "dc2")
	late.open(t, object{"op": "service", "name": "web"}, endpoints(9001))
	late.evaluates(t, "checkout", object{}, false, evaluation{Value: true, Variant: "on", Reason: "STATIC"})
	late.putsAll(t)
	s.prints(t, "region dc2 answered", "config", "get", "app/value", "-t", tenant, "--token-file", s.tokenFile,
		"--server", s.GRPC[0]+","+s.other.GRPC[0], "--ca", s.path("cas.pem"))

	failTogether(t, []failing{
		{late, key, "REGION=ADDRESS"},
		{named, object{"op": "register", "handle": "r", "service": "worker", "instance": "w", "address": "127.0.0.1", "port": 1, "ttl_ms": 3000}, "cannot fail over"},
		{private, object{"op": "key_get", "key": []byte("app/key")}, "cannot fail over"},
		{running, object{"op": "grant", "handle": "lease", "ttl_ms": longTTL}, ""},
		{s.connectBoth(t, "", "private"), object{"op": "put", "name": "app/value", "value": 1}, "does not share all of namespace shop/private"},
	})
	kept.is(t, "no connection", func(s status) bool { return !s.Connected })
	if ports, err := s.other.instances(t.Context(), "worker", pb.Health_HEALTH_UNSPECIFIED); err != nil || len(ports) > 0 {
		t.Errorf("instances in dc2: %v, %v", ports, err)
	}
	must(t, value.close()) // the copy of dc1 is behind when it starts

	s.start(t, dc1)
	where.reaches(t, "dc1")
	lateWhere.reaches(t, "dc1")
	late.each(t, func(d *driver) error { return d.call(key, nil) })
	must(t, lateWhere.close())

	must(t, wait.Poll(context.Background(), patience, pollInterval, dc1.process.Pause))
	running.putsAll(t)
	where.reaches(t, "dc2")
	must(t, dc1.process.Resume())
	where.reaches(t, "dc1")
}

// failing is a command that must fail with a text.
type failing struct {
	fleet   fleet
	command object
	text    string
}

// failTogether runs the commands concurrently, because each is retried until its timeout.
func failTogether(t *testing.T, all []failing) {
	t.Helper()
	var drivers fleet
	cases := map[*driver]failing{}
	for _, c := range all {
		for _, d := range c.fleet {
			drivers, cases[d] = append(drivers, d), c
		}
	}
	drivers.each(t, func(d *driver) error {
		c := cases[d]
		if err := d.call(c.command, nil); err == nil || !strings.Contains(err.Error(), c.text) {
			return errors.Join(fmt.Errorf("%s did not fail with %q", encode(c.command), c.text), err)
		}
		return nil
	})
}
