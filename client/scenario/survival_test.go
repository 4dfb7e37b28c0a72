//go:build integration

package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"supercluster/test/testutil/wait"
)

// startGroup starts three regions. The namespace prod survives the loss of one, and default does not.
func startGroup(t *testing.T) (s twoRegions, witness *region) {
	t.Helper()
	binary := serverBinary(t)
	s.suite = &suite{sdks: buildSDKs(t), region: startSingle(t, binary, "dc1")}
	s.other, witness = startSingle(t, binary, "dc2"), startSingle(t, binary, "dc3")
	s.cli(t, "", "tenant", "create", tenant)
	for i, r := range []*region{s.other, witness} {
		invitation := s.path(fmt.Sprint("invitation", i))
		s.cli(t, "", "federation", "invite", "--share", tenant, "--out", invitation)
		r.cli(t, "", "federation", "join", invitation)
	}
	s.prints(t, "", "namespace", "create", "prod", "-t", tenant)
	s.prints(t, "", "namespace", "federate", "prod", "-t", tenant, "--home", "dc1",
		"--survive", "region", "--regions", "dc1,dc2", "--witness", "dc3")
	s.tokenFile = s.path("app.token")
	must(t, os.WriteFile(s.tokenFile, s.prints(t, "", "token", "create", "app", "-t", tenant, "--regions", "dc2,dc3"), 0o600))
	s.apply(t, strings.ReplaceAll(sharedAccess, "[dc2]", "[dc2, dc3]"))
	var cas []byte
	for _, r := range []*region{s.region, s.other, witness} {
		ca, err := os.ReadFile(r.path("ca.pem"))
		must(t, err)
		cas = append(cas, ca...)
	}
	must(t, os.WriteFile(s.path("cas.pem"), cas, 0o600))
	s.other.prints(t, "", "kv", "list", "-t", tenant, "-n", "prod", "--token-file", s.tokenFile)
	must(t, wait.Poll(context.Background(), patience, pollInterval, func() error {
		if status := s.prints(t, "", "federation", "status", "-o", "json"); !survivesLoss.Match(status) {
			return fmt.Errorf("the group cannot lose a region: %s", status)
		}
		return nil
	}))
	return s, witness
}

var survivesLoss = regexp.MustCompile(`"survives_?[lL]oss":\s*true`)

func TestGroupFailover(t *testing.T) {
	s, _ := startGroup(t)
	dc1 := s.nodes[0]
	holders, ordinary := s.connectBoth(t, "", "prod"), s.connectBoth(t, "dc1=", "default")
	holders.each(t, func(d *driver) error {
		return d.call(object{"op": "acquire", "handle": "lock", "name": d.name, "ttl_ms": 15_000}, nil)
	})
	held := func(d *driver) error { return d.returns(true, object{"op": "held", "handle": "lock"}) }
	holders.eventually(t, func(d *driver) error {
		if len(d.changesOf("lock")) == 0 {
			return errors.New("the lock is not acquired")
		}
		return nil
	})
	put := object{"op": "key_put", "key": []byte("key"), "data": []byte("1")}
	outlast := func() {
		t.Helper()
		end := time.Now().Add(15 * time.Second)
		late := s.connectBoth(t, "dc1=", "prod")
		late.eventually(t, func(d *driver) error { return d.call(put, nil) })
		failTogether(t, []failing{{ordinary, put, ""}})
		wait.For(t, patience, "a TTL has passed", func() bool { return time.Now().After(end) })
		late.each(t, func(d *driver) error {
			return d.returns(0, object{"op": "try_acquire", "handle": "try", "name": d.name})
		})
		holders.each(t, held)
	}

	must(t, wait.Poll(context.Background(), patience, pollInterval, dc1.process.Pause))
	outlast()
	must(t, dc1.process.Resume())
	s.prints(t, "1", "kv", "get", "key", "-t", tenant, "-n", "prod")
	must(t, dc1.process.Kill())
	outlast()

	// Only a client that has returned to its own region can work without the other.
	s.start(t, dc1)
	s.prints(t, "1", "kv", "get", "key", "-t", tenant, "-n", "prod")
	must(t, s.other.nodes[0].process.Kill())
	holders.eventually(t, func(d *driver) error { return d.call(put, nil) })
}

func TestGroupFailover_Secrets(t *testing.T) {
	s, witness := startGroup(t)
	for _, r := range []*region{s.other, witness} {
		r.prints(t, "", "tenant", "link", tenant, "--region", "dc1", "--as", tenant, "--accept-access", "--ceiling-verbs", "*")
	}
	put := func(r *region, namespace string, version uint64) object {
		fields := password(fmt.Sprint(namespace, version))
		r.prints(t, "", "secret", "put", "db", "password="+fields["password"], "-t", tenant, "-n", namespace)
		return revealed(version, fields)
	}
	first := put(s.region, "prod", 1)
	put(s.other, "default", 1)
	s.other.prints(t, "", "secret", "get", "db", "--reveal", "-t", tenant, "-n", "prod", "--token-file", s.tokenFile)
	witness.prints(t, "", "kv", "list", "-t", tenant, "-n", "prod", "--token-file", s.tokenFile)
	connect := func(namespace string) fleet {
		return s.connect(t, func(i int, command object) {
			address := func(r *region) string { return r.addresses(s.sdks[i].grpc)[0] }
			command["servers"] = []string{"dc1=" + address(s.region), "dc3=" + address(witness), "dc2=" + address(s.other)}
			command["ca_file"], command["namespace"] = s.path("cas.pem"), namespace
		})
	}
	watched := connect("prod").secret(t, "db", first)

	must(t, s.nodes[0].process.Kill())
	second := put(s.other, "prod", 2)
	watched.reaches(t, second)
	connect("prod").reveals(t, object{"name": "db"}, second)
	failTogether(t, []failing{{connect("default"), object{"op": "reveal", "name": "db"}, "cannot fail over"}})

	s.start(t, s.nodes[0])
	watched.reaches(t, put(s.region, "prod", 3))
}
