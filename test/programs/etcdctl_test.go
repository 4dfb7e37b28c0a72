package programs

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"

	"supercluster/test/testutil/procs"
	"supercluster/test/testutil/wait"
)

// etcdctl runs one version of etcdctl.
type etcdctl struct {
	*session
	binary string
}

func testEtcdctl(s *session, binary string) {
	e := etcdctl{s, s.installed(binary)}
	e.testKeys()
	e.testLeases()
	e.testCluster()
	e.testElection()
	e.testLocks()
	watchLine := e.line("watch", "outage", "--rev", e.revision())
	watch := e.start("watch", watchLine...)
	for outage := range outageCount() {
		s.loseLeader()
		s.put("outage", fmt.Sprint("value-", outage))
		e.eventually(fmt.Sprint("the event after outage ", outage), func(context.Context) error {
			if watch.Exited() {
				// etcdctl requires a leader, so it exits if it reconnects during the election, as it does with etcd.
				if !strings.Contains(watch.Tail(), "watch was canceled (etcdserver: no leader)") {
					return wait.Stop(fmt.Errorf("%s has exited", watch.Name))
				}
				watch = e.start(fmt.Sprint("watch-", outage), watchLine...)
			}
			return same(strings.Contains(watch.Tail(), fmt.Sprint("PUT\noutage\nvalue-", outage)), true)
		})
		e.expect(fmt.Sprint("^outage\nvalue-", outage, "\n$"), "get", "outage")
	}
}

func (e etcdctl) line(args ...string) []string {
	return append([]string{
		e.binary, "--endpoints=" + strings.Join(e.region.urls(), ","), "--cacert=ca.pem", "--cert=client.pem", "--key=client.key",
		"--dial-timeout=" + patience.String(), "--command-timeout=" + patience.String(),
	}, args...)
}

// expect returns the submatches of a pattern in the output of a command that must succeed.
func (e etcdctl) expect(pattern string, args ...string) []string {
	e.Helper()
	out, err := e.command(e.line(args...)...).CombinedOutput()
	match := regexp.MustCompile(pattern).FindStringSubmatch(string(out))
	if err != nil || match == nil {
		e.Fatalf("etcdctl %v: %v\n%s\nwant %q", args, err, out, pattern)
	}
	return match
}

func (e etcdctl) revision() string {
	return e.expect(`"revision":(\d+)`, "get", "missing", "-w", "json")[1]
}

func (e etcdctl) awaitOutput(p *procs.Process, text string) {
	e.Helper()
	e.eventually(fmt.Sprintf("%q from %s", text, p.Name), func(context.Context) error { return same(strings.Contains(p.Tail(), text), true) }, p)
}

func (e etcdctl) testKeys() {
	e.expect("^OK\n$", "put", "/fruit/a", "pear")
	first := e.revision()
	e.expect("^OK\n/fruit/a\npear\n$", "put", "/fruit/a", "apple", "--prev-kv")
	e.expect("^OK\n$", "put", "/fruit/b", "plum")
	e.expect("^/fruit/a\npear\n$", "get", "/fruit/", "--prefix", "--rev", first)
	e.expect("^/fruit/b\nplum\n$", "get", "/fruit/", "--prefix", "--sort-by=VALUE", "--order=DESCEND", "--limit=1")
	for _, want := range []string{"SUCCESS\n\nOK\n", "FAILURE\n\n/fruit/a\nfig\n"} {
		txn := e.command(e.line("txn")...)
		txn.Stdin = strings.NewReader("value(\"/fruit/a\") = \"apple\"\n\nput /fruit/a fig\n\nget /fruit/a\n\n")
		e.Must(same(e.run(txn), want))
	}
	e.expect("^1\n$", "del", "/fruit/b")
	watch := e.start("watch", e.line("watch", "/fruit/", "--prefix", "--rev", first)...)
	e.awaitOutput(watch, "PUT\n/fruit/a\napple\nPUT\n/fruit/b\nplum\nPUT\n/fruit/a\nfig\nDELETE\n/fruit/b")
	e.expect("^compacted revision", "compaction", e.revision())
	if out, err := e.command(e.line("get", "/fruit/a", "--rev", first)...).CombinedOutput(); err == nil ||
		!strings.Contains(string(out), "etcdserver: mvcc: required revision has been compacted") {
		e.Fatalf("a read of a compacted revision: %v\n%s", err, out)
	}
}

func (e etcdctl) testLeases() {
	id := e.expect(`^lease (\w+) granted with TTL\(600s\)`, "lease", "grant", "600")[1]
	e.expect("^OK\n$", "put", "leased", "1", "--lease", id)
	e.expect(`keepalived with TTL\(600\)`, "lease", "keep-alive", "--once", id)
	e.expect(`remaining\([456]\d\ds\), attached keys\(\[leased\]\)`, "lease", "timetolive", "--keys", id)
	e.expect("^found 1 leases\n"+id, "lease", "list")
	e.expect("revoked", "lease", "revoke", id)
	e.expect("already expired", "lease", "timetolive", id)
	e.awaitKeys("leased", 0)
}

func (e etcdctl) testCluster() {
	var list struct {
		Members []struct {
			ID         uint64
			Name       string
			ClientURLs []string
		}
	}
	e.Must(json.Unmarshal([]byte(e.run(e.command(e.line("member", "list", "-w", "json")...))), &list))
	e.Must(same(len(list.Members), nodeCount))
	urls := map[uint64]string{}
	for _, member := range list.Members {
		urls[member.ID] = strings.Join(member.ClientURLs, ",")
		e.Must(same(member.Name, nodeName(slices.Index(e.region.urls(), urls[member.ID]))))
	}
	var endpoints []struct {
		Endpoint string
		Status   struct {
			Header struct {
				Member uint64 `json:"member_id"`
			}
			Leader uint64
		}
	}
	e.Must(json.Unmarshal([]byte(e.run(e.command(e.line("endpoint", "status", "--cluster", "-w", "json")...))), &endpoints))
	e.Must(same(len(endpoints), nodeCount))
	for _, endpoint := range endpoints {
		e.Must(same(urls[endpoint.Status.Header.Member], endpoint.Endpoint))
		e.Must(same(urls[endpoint.Status.Leader] != "", true))
	}
	e.expect(`^(\S+ is healthy.*\n){3}$`, "endpoint", "health")
}

func (e etcdctl) testElection() {
	first := e.start("first", e.line("elect", "president", "alice")...)
	e.awaitOutput(first, "alice")
	second := e.start("second", e.line("elect", "president", "bob")...)
	e.awaitKeys("president/", 2)
	observer := e.start("observer", e.line("elect", "--listen", "president")...)
	e.awaitOutput(observer, "alice")
	e.Must(same(second.Tail(), ""))
	e.Must(first.Cmd.Process.Signal(os.Interrupt))
	e.awaitOutput(second, "bob")
	e.awaitOutput(observer, "bob")
}

// testLocks checks that `etcdctl lock` and `supercluster lock` exclude each other. The lock is held while the file "held" exists.
func (e etcdctl) testLocks() {
	const hold = "touch held; while test -e held; do sleep 0.1; done"
	contenders := []func(script string) *exec.Cmd{
		func(script string) *exec.Cmd { return e.command(e.line("lock", "job", "--", "sh", "-c", script)...) },
		func(script string) *exec.Cmd {
			return e.region.command(e.ctx(), e.Group.Dir, "lock", "-t", e.tenant, "job", "--", "sh", "-c", script)
		},
	}
	for i := range contenders {
		holder, waiter := contenders[i](hold), contenders[1-i]("test ! -e held && touch acquired")
		release := e.hold(holder)
		e.Must(waiter.Start())
		e.awaitKeys("job/", 2)
		release()
		e.Must(waiter.Wait())
		e.Must(os.Remove(e.Path("acquired")))
		res, err := e.etcd.Get(e.ctx(), "job/", clientv3.WithPrefix())
		e.Must(err)
		e.Must(same(res.Count, 0))
	}
}

// hold waits until a command has the lock, and returns a function that ends it.
func (e etcdctl) hold(holder *exec.Cmd) (release func()) {
	e.Must(holder.Start())
	e.eventually("the lock", func(context.Context) error {
		_, err := os.Stat(e.Path("held"))
		return err
	})
	return func() {
		e.Must(os.Remove(e.Path("held")))
		e.Must(holder.Wait())
	}
}
