//go:build full

package programs

import (
	"context"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"supercluster/chaos/fleet"
	"supercluster/test/testutil/procs"
)

const lockTTL = 15 * time.Second // the default of `consul lock`

// The holders run in the region us, the waiting clients in that of the witness, and the region eu leads the group at first.
func TestThirdParty_LocksAcrossRegions(t *testing.T) {
	s := newGroupSession(t, kubernetesRules)
	holder := s.clientIn(s.us, clientv3.Config{Endpoints: s.eu.Etcd, DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: time.Second})
	s.Must(holder.Sync(s.ctx()))
	s.Must(same(len(holder.Endpoints()), len(s.fleet.Regions)))
	first, second := s.etcdSession(holder), s.etcdSession(s.clientIn(s.witness, clientv3.Config{Endpoints: s.witness.Etcd}))
	mutex, election := concurrency.NewMutex(first, "/lock"), concurrency.NewElection(first, "/election")
	s.Must(mutex.Lock(s.ctx()))
	s.Must(election.Campaign(s.ctx(), "first"))
	next, successor := concurrency.NewMutex(second, "/lock"), concurrency.NewElection(second, "/election")
	won := make(chan error, 2)
	go func() { won <- next.Lock(t.Context()) }()
	go func() { won <- successor.Campaign(t.Context(), "second") }()
	running := s.consulLock(s.us, "echo holding; exec sleep 600")
	s.eventually("the first job", func(context.Context) error { return same(strings.Contains(running.Output(), "holding"), true) }, running)
	waiting := s.consulLock(s.witness, "echo holding")

	s.lose(s.eu)
	select {
	case err := <-won:
		t.Fatalf("a waiting client returned %v while the holder was alive", err)
	case <-first.Done():
		t.Fatal("the holder lost its session with another region")
	case <-running.Ended():
		t.Fatal("`consul lock` lost its lock with another region")
	case <-waiting.Ended():
		t.Fatal("the second `consul lock` ended while the first was running")
	case <-time.After(3 * lockTTL):
	}
	s.restart(s.eu)

	s.lose(s.us)
	s.Must(<-won)
	s.Must(<-won)
	if next.Header().GetRevision() <= mutex.Header().GetRevision() || successor.Rev() <= election.Rev() {
		t.Errorf("the fencing tokens have not increased: %v and %v", mutex.Header(), next.Header())
	}
	s.eventually("the second job", func(context.Context) error { return same(waiting.Exited(), true) })
	s.Must(same(waiting.Output(), "holding\n"))
	select {
	case <-first.Done():
	default:
		t.Error("the former holder has not noticed that its session has ended")
	}
}

func (s *groupSession) etcdSession(client *clientv3.Client) *concurrency.Session {
	session, err := concurrency.NewSession(client, concurrency.WithTTL(int(lockTTL.Seconds())))
	s.Must(err)
	s.Cleanup(session.Orphan)
	return session
}

func (s *groupSession) consulLock(r *fleet.Region, script string) *procs.Process {
	token := s.cli(r, "", "token", "create", defaultTenant, "-t", defaultTenant)
	args := s.isolated("CONSUL_HTTP_ADDR=https://"+r.Listen[0]["http"], "CONSUL_CACERT=ca.pem", "CONSUL_HTTP_TOKEN="+token)
	p := s.startAt(s.place(r), "lock-"+r.Name, append(args, s.installed("consul/bin/consul"), "lock", "job", script)...)
	s.Cleanup(p.Stop) // it ends its child
	return p
}
