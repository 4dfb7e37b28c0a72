package programs

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"go.uber.org/zap"

	pb "supercluster/api/gen/supercluster/v1"
	"supercluster/test/testutil/procs"
)

// etcdServer is a cluster of real etcd processes.
type etcdServer struct {
	*session
	name        string
	urls, peers []string
	members     []*procs.Process
	client      *clientv3.Client
}

func startEtcd(s *session, name string, size int) *etcdServer {
	e := &etcdServer{session: s, name: name, members: make([]*procs.Process, size)}
	for i, address := range freeAddresses(s.T, 2*size) {
		if i < size {
			e.urls = append(e.urls, "http://"+address)
		} else {
			e.peers = append(e.peers, "http://"+address)
		}
	}
	var err error
	e.client, err = clientv3.New(clientv3.Config{Endpoints: e.urls, Logger: zap.NewNop()})
	s.Must(err)
	s.Cleanup(func() { _ = e.client.Close() })
	e.launch()
	return e
}

func startEtcdSource(s *session) source { return startEtcd(s, "etcd", 1) }

func (e *etcdServer) memberName(i int) string { return fmt.Sprint(e.name, i) }

func (e *etcdServer) launch() {
	var cluster []string
	for i, peer := range e.peers {
		cluster = append(cluster, e.memberName(i)+"="+peer)
	}
	for i := range e.members {
		e.members[i] = e.start(e.memberName(i), e.installed("servers/bin/etcd"), "--name", e.memberName(i), "--data-dir", e.memberName(i),
			"--listen-client-urls", e.urls[i], "--advertise-client-urls", e.urls[i], "--listen-peer-urls", e.peers[i],
			"--initial-advertise-peer-urls", e.peers[i], "--initial-cluster", strings.Join(cluster, ","), "--bcrypt-cost", "4")
	}
	e.eventually("etcd", func(ctx context.Context) error {
		_, err := e.client.Get(ctx, "ready")
		return err
	}, e.members...)
}

func (e *etcdServer) stop() {
	for _, member := range e.members {
		e.Must(member.Kill())
	}
}

func (e *etcdServer) url() string { return e.urls[0] }

func (e *etcdServer) spec(address string) object {
	return object{"etcd": object{"endpoints": []string{address}}}
}

func (e *etcdServer) set(key, value string) int64 {
	e.Helper()
	res, err := e.client.Put(e.ctx(), key, value)
	e.Must(err)
	return res.Header.Revision
}

func (e *etcdServer) add(count int, services ...string) {
	var puts []clientv3.Op
	for _, service := range services {
		for i := range count {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("/services/%s/%d", service, i), addressOf(i)+":8080"))
		}
	}
	for batch := range slices.Chunk(puts, 100) {
		_, err := e.client.Txn(e.ctx()).Then(batch...).Commit()
		e.Must(err)
	}
}

func (e *etcdServer) setHealth(service string, healthy bool) {
	health := map[bool]string{true: "passing", false: "critical"}[healthy]
	e.set("/services/"+service+"/0", fmt.Sprintf(`{"address": %q, "port": 8080, "health": %q}`, addressOf(0), health))
}

func (e *etcdServer) setZone(service, zone string) {
	e.set("/services/"+service+"/0", fmt.Sprintf(`{"address": %q, "port": 8080, "zone": %q}`, addressOf(0), zone))
}

func (e *etcdServer) remove(service string) {
	_, err := e.client.Delete(e.ctx(), "/services/"+service+"/", clientv3.WithPrefix())
	e.Must(err)
}

func (e *etcdServer) testFields(d *discovery) {
	lease, err := e.client.Grant(e.ctx(), 600)
	e.Must(err)
	manager, err := endpoints.NewManager(e.client, "/services/api")
	e.Must(err)
	e.Must(manager.AddEndpoint(e.ctx(), "/services/api/grpc", endpoints.Endpoint{Addr: "10.2.0.1:9000"}, clientv3.WithLease(lease.ID)))
	e.set("/services/api/url", "https://api.example.org/v1\n")
	e.set("/services/api/json", `{"address": "10.2.0.2", "port": 81, "ports": {"admin": 82}, "zone": "a", "tags": ["v2"], "weight": 7, "health": "warning", "metadata": {"k": 1}}`)
	e.set("/services/api/bad", "not an address")
	e.set("/services-other/api/x", "10.2.0.9:80")
	kept := []string{
		"10.2.0.2:81 json WARNING zone=a weight=7 draining=false tags=[v2] ports=map[admin:82]",
		"api.example.org:443 url PASSING zone= weight=100 draining=false tags=[] ports=map[]",
	}
	all := d.awaitText("api", append([]string{"10.2.0.1:9000 grpc PASSING zone= weight=100 draining=false tags=[] ports=map[]"}, kept...)...)
	e.Must(same(all["10.2.0.2"].GetMetadata()["k"], "1"))
	d.awaitProblems(1)
	_, err = e.client.Revoke(e.ctx(), lease.ID)
	e.Must(err)
	d.awaitText("api", kept...)
	e.remove("api")
	d.awaitText("api")
	d.awaitProblems(0)
}

func (e *etcdServer) testExpiry(d *discovery) {
	g := startGate(e.session, e.url(), func(r *http.Request) bool { return strings.HasSuffix(r.URL.Path, "/Watch") })
	d.apply(e.spec(g.url))
	g.awaitWatch(e.session)
	d.awaitHealth("web", 3, 1)
	e.setHealth("web", true)
	_, err := e.client.Compact(e.ctx(), e.set("other", "x"), clientv3.WithCompactPhysical())
	e.Must(err)
	close(g.opened)
	d.awaitHealth("web", 4, 0)
	d.awaitStatus(func(status *pb.DiscoveryStatus) error { return same(status.GetErrors(), 0) })
	d.delete()
	testEtcdRestore(newDiscovery(e.session, "restore"))
	testEtcdLeaderLoss(newDiscovery(e.session, "members"))
}

// testEtcdRestore replaces the cluster with one that has a lower revision, as in etcd-io/etcd#14303.
func testEtcdRestore(d *discovery) {
	e := startEtcd(d.session, "restored", 1)
	e.add(4, "web")
	for range 10 {
		e.setHealth("web", false)
	}
	d.apply(e.spec(e.url()))
	d.awaitHealth("web", 3, 1)
	e.stop()
	e.Must(os.RemoveAll(e.Path(e.memberName(0))))
	e.launch()
	d.awaitState("holding", "")
	d.awaitHealth("web", 3, 1)
	e.add(4, "web")
	d.awaitHealth("web", 4, 0)
	d.delete()
	e.stop()
}

func testEtcdLeaderLoss(d *discovery) {
	e := startEtcd(d.session, "cluster", 3)
	e.add(4, "web")
	d.apply(object{"etcd": object{"endpoints": e.urls}})
	d.awaitHealth("web", 4, 0)
	e.Must(e.members[0].Pause()) // its connection stays open
	e.client.SetEndpoints(e.urls[1])
	e.eventually("a write", func(ctx context.Context) error {
		_, err := e.client.Put(ctx, "/services/web/4", addressOf(4)+":8080")
		return err
	})
	d.awaitHealth("web", 5, 0)
	e.Must(e.members[0].Kill())
	e.Must(e.members[2].Kill())
	d.awaitState("failing", "")
	d.awaitHealth("web", 5, 0)
	d.delete()
	e.Must(e.members[1].Kill())
}

// testCredentials also restarts etcd, which forgets its tokens, as in etcd-io/etcd#11954.
func (e *etcdServer) testCredentials(d *discovery) {
	e = startEtcd(d.session, "protected", 1)
	e.add(4, "web")
	etcdctl := func(args string) {
		e.run(e.command(append([]string{e.installed("servers/bin/etcdctl"), "--endpoints", e.url()}, strings.Fields(args)...)...))
	}
	for _, args := range []string{
		"user add root:root", "user add reader:right", "role add reader", "role grant-permission reader --prefix read /services/",
		"user grant-role reader reader", "auth enable",
	} {
		etcdctl(args)
	}
	d.apply(e.spec(e.url()))
	d.awaitState("failing", "did not accept the credentials")
	d.apply(object{"secret": "wrong", "etcd": object{"endpoints": e.urls, "username": "reader", "password_secret": "credential"}})
	d.awaitState("failing", "authentication failed")
	d.setCredential("right")
	d.awaitHealth("web", 4, 0)
	var err error
	e.Must(e.client.Close())
	e.client, err = clientv3.New(clientv3.Config{Endpoints: e.urls, Username: "root", Password: "root", Logger: zap.NewNop()})
	e.Must(err)
	e.stop()
	e.launch()
	e.setHealth("web", false)
	d.awaitHealth("web", 3, 1)
	d.delete()
	e.stop()
}
