//go:build integration

package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"testing"
	"time"

	"supercluster/internal/testutil/wait"
)

// startGroup starts three regions. The namespace prod survives the loss of one, and default does not.
func startGroup(t *testing.T) (s twoRegions) {
	t.Helper()
	binary := serverBinary(t)
	s.suite = &suite{sdks: buildSDKs(t), region: startSingle(t, binary, "dc1")}
	s.other = startSingle(t, binary, "dc2")
	s.cli(t, "", "tenant", "create", tenant)
	for i, r := range []*region{s.other, startSingle(t, binary, "dc3")} {
		invitation := s.path(fmt.Sprint("invitation", i))
		s.cli(t, "", "federation", "invite", "--share", tenant, "--out", invitation)
		r.cli(t, "", "federation", "join", invitation)
	}
	s.prints(t, "", "namespace", "create", "prod", "-t", tenant)
	s.prints(t, "", "namespace", "federate", "prod", "-t", tenant, "--home", "dc1",
		"--survive", "region", "--regions", "dc1,dc2", "--witness", "dc3")
	s.tokenFile = s.path("app.token")
	must(t, os.WriteFile(s.tokenFile, s.prints(t, "", "token", "create", "app", "-t", tenant, "--regions", "dc2"), 0o600))
	s.apply(t, sharedAccess)
	own, err := os.ReadFile(s.path("ca.pem"))
	must(t, err)
	other, err := os.ReadFile(s.other.path("ca.pem"))
	must(t, errors.Join(err, os.WriteFile(s.path("cas.pem"), append(own, other...), 0o600)))
	s.other.prints(t, "", "kv", "list", "-t", tenant, "-n", "prod", "--token-file", s.tokenFile)
	must(t, wait.Poll(context.Background(), patience, pollInterval, func() error {
		if status := s.prints(t, "", "federation", "status", "-o", "json"); !survivesLoss.Match(status) {
			return fmt.Errorf("the group cannot lose a region: %s", status)
		}
		return nil
	}))
	return s
}

var survivesLoss = regexp.MustCompile(`"survives_?[lL]oss":\s*true`)

func TestGroupFailover(t *testing.T) {
	s := startGroup(t)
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
