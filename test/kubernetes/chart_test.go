package kubernetes

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

const (
	installPage  = "docs/kubernetes/install.md"
	exampleImage = "registry.example.org/supercluster:1"

	releasedImage = "supercluster:previous"

	federationValues = "federation.service.enabled=true,federation.service.type=ClusterIP,networkPolicy.peers[0].ipBlock.cidr=10.0.0.0/8"
)

// TestChart follows the installation guide. Each step continues with the release of the one before.
func TestChart(t *testing.T) {
	r := newRig(t, "").own("mesh")
	p := r.page(installPage, exampleImage, image+","+smallValues+",gatewayDefaults.drainSeconds=10")
	s := &release{rig: r, name: "sc", credentials: []string{}}
	r.sh(p.next("Install the chart"))
	r.sh(p.next("Save the keys"))
	s.script(p.next("Create the first administrator"))
	s.credentials = []string{"SUPERCLUSTER_CA=ca.crt", "SUPERCLUSTER_TOKEN_FILE=admin.token"}
	s.script(p.next("Give tokens to workloads"))
	s.script(p.next("Run gateways"))
	s.script("supercluster secret put db password=before")
	renew, uninstall, ownSecrets := p.next("Renewal"), p.next("Uninstall"), p.next("Use your own Secrets")
	p.done()

	step := func(name string, run func(*release)) {
		if !t.Run(name, func(t *testing.T) { run(s.with(t)) }) {
			t.FailNow()
		}
	}
	step("GatewaysRestart", restartChartGateways)
	step("Renewal", func(s *release) { renewChartCertificates(s, renew) })
	step("NoLeader", startChartGatewaysWithoutLeader)
	step("Reinstall", func(s *release) { reinstallChart(s, uninstall) })
	step("UpgradeAndFederate", func(s *release) { federateCharts(s, upgradeReleasedChart(s.rig, ownSecrets)) })
}

func renewChartCertificates(s *release, renew string) {
	s.kubectl("patch", "secret/sc-admin", "-p", `{"stringData": {"tls.crt": "damaged"}}`)
	s.sh(renew)
	s.login("sc-admin")
	s.awaitCLI("ops", "whoami")
	// The upgrade for the gateways added the last name. The servers must load it without a restart.
	for _, name := range []string{"sc", "sc.mesh.svc", "sc-1.sc-nodes", "sc-1.sc-nodes.mesh.svc", "localhost", s.get("service/sc", "{.spec.clusterIP}")} {
		s.await("sc-2", "exec", "sc-0", "-c", "server", "--", "supercluster", "members", "--server", name+":8502")
	}
}

func reinstallChart(s *release, uninstall string) {
	keys := func() string {
		return s.sh("kubectl -n mesh get secret sc-ca sc-key sc-identity -o 'jsonpath={..data}' | cksum")
	}
	before := keys()
	if _, err := s.tryUpgrade("--set", "tlsSecret=sc-tls,certificates.extraNames=null"); err == nil || !strings.Contains(err.Error(), "would lose their generated") {
		s.Fatalf("an upgrade that drops the keys: %v", err)
	}
	s.sh(uninstall)
	s.kubectl("delete", "secret", "sc-key")
	if _, err := s.tryInstall("sc", "deploy/helm"); err == nil {
		s.Fatal("the chart was installed on existing volumes without their key")
	}
	s.await("Secret sc-key is missing", "logs", "job/sc-setup")
	s.sh("kubectl create -f sc-keys.yaml || kubectl -n mesh get secret sc-key")
	s.upgrade("--set", federationValues)
	if keys() != before {
		s.Error("the keys changed")
	}
	s.awaitCLI("before", "secret", "get", "db", "--field", "password")
}

// extractReleasedChart writes the chart of the previous release to the directory "released".
func (r *rig) extractReleasedChart() {
	r.sh(fmt.Sprintf("mkdir released; git -C %q archive 7979c4296:deploy/helm | tar -x -C released", r.must(filepath.Abs(root))))
}

// upgradeReleasedChart installs the previous release with its own Secrets and a gateway, and upgrades it with its values.
func upgradeReleasedChart(r *rig, ownSecrets string) *release {
	r.extractReleasedChart()
	s := &release{
		rig: r.own("east"), name: "sc",
		credentials: []string{"SUPERCLUSTER_CA=tls/ca.pem", "SUPERCLUSTER_CERT=tls/ops.pem", "SUPERCLUSTER_KEY=tls/ops.key"},
	}
	s.sh(strings.NewReplacer("mesh", "east", "dc1", "dc2", "deploy/helm", "released",
		image, releasedImage+",gateways.edge.tlsSecret=edge,gateways.edge.replicas=1").Replace(ownSecrets))
	s.awaitServers()
	s.script(`echo '{kind: gateway, name: edge, listeners: [{name: http, port: 80}]}' | supercluster apply -f -
supercluster tls issue edge --out tls
kubectl -n east create secret tls edge --cert tls/edge.pem --key tls/edge.key`)
	s.upgrade("--set", "image="+image+","+federationValues)
	s.ready("deployment/sc-gateway-edge")
	if got := s.kubectl("get", "secrets,cronjobs", "-o", "name"); strings.Contains(got, "/sc-") {
		s.Errorf("a release with its own Secrets gained generated ones:\n%s", got)
	}
	s.await("sc-2", "exec", "sc-0", "-c", "server", "--", "supercluster", "members", "--server", "sc-1.sc-nodes:8502")
	return s
}

func federateCharts(home, peer *release) {
	home.awaitCLI("", "federation", "invite", "--share", "shop", "--out", "invitation")
	peer.awaitCLI("dc1", "federation", "join", "invitation")
	peer.awaitCLI("", "-t", "shop", "config", "put", "greeting", "hello")
	for s, other := range map[*release]string{home: peer.namespace, peer: home.namespace} {
		s.awaitCLI("hello", "-t", "shop", "config", "get", "greeting", "--level", "local")
		s.awaitCLI("sc-2."+other+".svc.cluster.local:8302", "region", "peer", "ls", "-o", "json")
	}
}
