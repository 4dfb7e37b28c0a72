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

func etcdPrograms() []program {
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

func consulPrograms() []program {
	all := []program{
		// A server's DNS answers for the default tenant.
		{name: "Patroni", tenant: defaultTenant, rules: consulPatroniRules, test: withConsul(testPatroniOnConsul)},
		{name: "CLI", tenant: "cli", rules: consulCLIRules, test: withConsul(testConsulCLI)},
		{name: "Traefik", tenant: "traefik", rules: consulReaderRules, test: withConsul(testTraefikOnConsul)},
		{name: "Prometheus", tenant: "prometheus", rules: discoveryRules, test: withConsul(testPrometheus)},
		{name: "Go", tenant: "go", rules: consulClientRules, test: withConsul(testConsulGoClient)},
		{name: "Python", tenant: "python", rules: consulClientRules, test: withConsul(testConsulPythonClient)},
		{name: "Java", tenant: "java", rules: consulClientRules, test: withConsul(testConsulJavaClient)},
	}
	if !testing.Short() {
		all = append(all,
			program{name: "Template", tenant: "template", rules: consulReaderRules, test: withConsul(testConsulTemplate)},
			program{name: "Spring", tenant: "spring", rules: consulClientRules, test: withConsul(testSpring)})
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

func TestThirdParty_Etcd(t *testing.T) {
	t.Parallel()
	testPrograms(t, etcdPrograms()...)
}

func TestThirdParty_Consul(t *testing.T) {
	t.Parallel()
	testPrograms(t, consulPrograms()...)
}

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
