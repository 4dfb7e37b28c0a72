package programs

import (
	"os"
	"sync"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// program is the test of one third-party program.
type program struct {
	name, tenant string
	rules        string // of its role; by default those of Kubernetes
	test         func(*session)
}

func allPrograms() []program {
	all := []program{
		{name: "Patroni", tenant: "patroni", rules: patroniRules, test: testPatroni},
		{name: "KubernetesWithCache", tenant: cachedCluster, test: testKubernetes},
		{name: "KubernetesWithoutCache", tenant: uncachedCluster, test: testKubernetes},
		{name: "Etcdctl", tenant: "etcdctl", test: func(s *session) { testEtcdctl(s, "servers/bin/etcdctl") }},
		{name: "Traefik", tenant: "traefik", test: testTraefik},
		{name: "Go", tenant: "go", test: testGoClient},
		{name: "Python", tenant: "python", test: testPythonClients},
		{name: "Node", tenant: "node", test: testNodeClient},
	}
	if !testing.Short() {
		all = append(all, program{name: "CurrentEtcdctl", tenant: "current-etcdctl", test: func(s *session) { testEtcdctl(s, "go/etcdctl") }})
	}
	return all
}

// outageCount is how often the leader of the region is killed.
func outageCount() int {
	if testing.Short() {
		return 1
	}
	return 3
}

func TestThirdParty_Etcd(t *testing.T) { testPrograms(t, allPrograms()...) }

func TestThirdParty_NoMajority(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIP: only in the full form")
	}
	testPrograms(t, program{name: "Patroni", tenant: "patroni", rules: patroniRules, test: testPatroniFailsafe})
}

// testPrograms runs programs at the same time against a new region.
func testPrograms(t *testing.T, all ...program) {
	if os.Getenv("SUPERCLUSTER_THIRD_PARTY") == "" {
		t.Skip("SKIP: requires kube-apiserver, Patroni and other programs; run tools/third-party.sh")
	}
	r := startRegion(t, all)
	outages := newBarrier(len(all), r.killLeader)
	// The programs wait for each other before an outage, so they cannot use t.Parallel, which limits how many tests run at once.
	var running sync.WaitGroup
	for _, p := range all {
		running.Go(func() {
			defer outages.leave()
			t.Run(p.name, func(t *testing.T) { p.test(newSession(t, r, p.tenant, outages)) })
		})
	}
	running.Wait()
}
