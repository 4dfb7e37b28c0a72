package kubernetes

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	threeVoters   = "sc-0 sc-1 sc-2"
	serverSecrets = "tlsSecret=nodes,federation.identitySecret=identity"
	noLeader      = "the region already exists but has no leader"
)

// servers is a release named sc, with the guide that operates it.
type servers struct {
	*release
	guide *page
}

type serverStep struct {
	name string
	run  func(servers)
}

// runServerSteps runs steps on one region with its own Secrets. These tests mostly wait, so they run in parallel.
func runServerSteps(t *testing.T, namespace string, steps []serverStep) {
	t.Parallel()
	r := newRig(t, namespace)
	r.sh(fmt.Sprintf(`supercluster tls ca --out tls
supercluster tls issue ops --out tls
supercluster tls issue nodes --host '*.sc-nodes.%[1]s.svc.cluster.local' --host sc.%[1]s.svc --out tls
for name in ops nodes; do
	kubectl -n %[1]s create secret generic $name --from-file=tls.crt=tls/$name.pem,tls.key=tls/$name.key,ca.crt=tls/ca.pem
done
supercluster region init --name dc1 --out identity
kubectl -n %[1]s create secret generic identity --from-file=identity`, namespace))
	for _, step := range steps {
		if !t.Run(step.name, func(t *testing.T) {
			r := r.with(t)
			step.run(servers{&release{rig: r, name: "sc"}, r.page("docs/kubernetes/operations.md", "-n mesh", "-n "+namespace)})
		}) {
			return
		}
	}
}

func TestServers_Upgrades(t *testing.T) {
	runServerSteps(t, "upgrades", []serverStep{
		{"from the previous release", servers.upgradeLastRelease},
		{"bad values", servers.refuseBadValues},
		{"under load", servers.upgradeUnderLoad},
	})
}

func TestServers_Volumes(t *testing.T) {
	runServerSteps(t, "volumes", []serverStep{
		{"install", servers.installWithTokens},
		{"scale", servers.scale},
		{"lost volumes", servers.replaceVolumes},
		{"lost majority", servers.recoverMajority},
		{"reinstall", servers.reinstall},
		{"restore", servers.restore},
	})
}

// Without Helm, every rendering looks like a first installation.
func TestServers_Template(t *testing.T) {
	t.Parallel()
	s := servers{release: &release{rig: newRig(t, "template"), name: "sc"}}
	apply := func(values string) {
		s.sh("helm -n template template sc deploy/helm --no-hooks --set image=" + image + "," + smallValues + "," + values + " | kubectl apply -f -")
	}
	s.sh("helm -n template template sc deploy/helm --show-only templates/setup.yaml --set image=" + image + " | kubectl apply -f -")
	s.ready("job/sc-setup")
	s.apply(`---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-sc-1},
  spec: {storageClassName: missing, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}`)
	// A correction reaches all pods although none is ready, and the region works while sc-1 is pending.
	apply("config.log.level=loud")
	s.await("log.level", "logs", "sc-0")
	apply("config.upgrade.finish=manual")
	s.inPod("rbac", "init", "--config", "/etc/supercluster/server.yaml")
	s.loseVolumes("data-sc-0", "data-sc-1", "data-sc-2")
	apply("config.upgrade.finish=manual")
	s.awaitRefusal("sc-0", "sc-1", "sc-2")
}

func (s servers) upgradeLastRelease() {
	s.extractReleasedChart()
	s.must(s.tryInstall("sc", "released", "--set", "image="+releasedImage+","+serverSecrets))
	s.awaitServers()
	s.inPod("rbac", "init", "--config", "/etc/supercluster/server.yaml")
	s.inPod("config", "put", "canary", "released")
	s.upgrade("--set", "image="+image)
	s.await("all nodes run", "exec", "sc-0", "--", "supercluster", "upgrade", "check")
	s.reads("sc-2", "released")
	s.sh(s.guide.next("Run commands in a pod"))
	// Other checks of doctor depend on the machine.
	if out, err := s.tryKubectl("exec", "sc-0", "--", "supercluster", "doctor", "--config", "/etc/supercluster/server.yaml"); !strings.Contains(out, "✓ configuration") {
		s.Errorf("doctor: %s: %v", out, err)
	}
}

func (s servers) installWithTokens() {
	s.install("sc", "--set", serverSecrets, "--set-json", "config.operators=[]")
	s.inPod("rbac", "init", "--config", "/etc/supercluster/server.yaml")
	s.inPod("config", "put", "canary", "first")
}

func (s servers) refuseBadValues() {
	before := s.get("statefulset/sc", "{.metadata.generation}")
	for values, want := range map[string]string{
		"config.log.levle=debug": `unknown key "log.levle"`,
		"config.log.level=loud":  "sc-validate",
		"region=dc2":             "region cannot change",
		"gateways.a.tlsSecret=nodes,readReplicas.replicas=1": "is an operator",
		"config.role=standby":                                "config.role",
		"config.data-dir=/tmp/data":                          "data-dir cannot change",
		"clusterDomain=example":                              "clusterDomain cannot change",
		"storage.size=30Gi":                                  "storage.size is fixed",
		"storage.className=fast":                             "storage.className is fixed",
		"auditStorage.size=1Gi":                              "auditStorage.size is fixed",
		"restore.revision=5":                                 "require restore.from",
		"restore.from=/restore":                              "requires restore.volume",
		"replicas=7,readReplicas.replicas=10":                "at most 16",
	} {
		s.refuses(values, want)
	}
	s.must(s.tryUpgrade("--dry-run=server", "--set", "storage.size=20480Mi"))
	if after := s.get("statefulset/sc", "{.metadata.generation}"); after != before {
		s.Errorf("the StatefulSet changed from generation %s to %s", before, after)
	}
}

func (s servers) upgradeUnderLoad() {
	s.breakPod("sc-0")
	writes := s.startLoad("writes", "ops", "-new", "-method=PUT", "-body=1", "https://sc.upgrades.svc:8500/v1/kv/load")
	s.sh(s.guide.next("Upgrade"))
	s.awaitServers()
	writes.verify()

	// A broken release stops one pod. A second pod then outlasts its deletion until the rollback.
	s.must(s.tryUpgrade("--set", "backupSecret=missing"))
	s.await("missing", "get", "pod/sc-2", "-o", "jsonpath={.spec.volumes}")
	s.kubectl("delete", "pod", "sc-0", "--wait=false")
	s.await("would lose its majority", "logs", "sc-0")
	writes.verify()
	s.helm("rollback", "sc")
	s.awaitMembers(threeVoters)
	writes.stop()

	// An operator can override the wait.
	s.breakPod("sc-0")
	s.kubectl("delete", "pod", "sc-1", "--wait=false")
	s.await("would lose its majority", "logs", "sc-1")
	s.kubectl("delete", "pod", "sc-1", "--now")
	s.ready("pod/sc-1")
	s.kubectl("delete", "namespace", s.namespace, "--wait=false")
	s.kubectl("wait", "--for=delete", "pod/sc-1", "pod/sc-2", "--timeout="+patience.String())
}

func (s servers) scale() {
	const all = threeVoters + " sc-3 sc-4 sc-replica-0(replica)"
	grow, first := s.guide.next("Scale"), s.get("pod/sc-2", "{.metadata.uid}")
	s.sh(grow)
	s.awaitMembers(all)
	s.breakPod("sc-4") // it does not learn of its removal
	s.upgrade("--set", "replicas=3,readReplicas.replicas=0")
	s.awaitMembers(threeVoters)
	s.sh(grow)
	s.awaitMembers(all)
	s.reads("sc-4", "first")
	s.upgrade("--set", "replicas=3")
	s.awaitMembers(threeVoters + " sc-replica-0(replica)")
	if s.get("pod/sc-2", "{.metadata.uid}") != first {
		s.Error("scaling restarted sc-2")
	}
}

func (s servers) replaceVolumes() {
	s.sh(s.guide.next("Grow the volumes"))
	s.kubectl("delete", "pvc/data-sc-replica-0", "pod/sc-replica-0", "--wait=false")
	s.sh(s.guide.next("Replace a volume"))
	for _, pod := range []string{"sc-0", "sc-replica-0"} {
		s.await("30Gi", "get", "pvc/data-"+pod, "-o", "jsonpath={.spec.resources}")
		s.reads(pod, "first")
	}
	s.awaitMembers(threeVoters + " sc-replica-0(replica)")
}

func (s servers) recoverMajority() {
	rebuild := s.guide.next("Recover from a lost majority")
	if _, err := s.trySh(rebuild); err == nil || !strings.Contains(err.Error(), "has a leader") {
		s.Fatalf("recovery of a healthy region: %v", err)
	}
	s.loseVolumes("data-sc-0", "data-sc-1")
	s.kubectl("scale", "statefulset/sc", "--replicas=2")
	s.awaitRefusal("sc-0", "sc-1")
	s.kubectl("scale", "statefulset/sc", "--replicas=3")
	s.awaitOutput("will be rebuilt", func() (string, error) { return s.trySh(rebuild) })
	s.awaitMembers(threeVoters + " sc-replica-0(replica)")
	s.reads("sc-0", "first")
}

func (s servers) reinstall() {
	s.Write("kept.yaml", s.helm("get", "values", "sc", "-o", "yaml"))
	s.helm("uninstall", "sc", "--wait")
	s.kubectl("delete", "pvc", "data-sc-0")
	s.helm("install", "sc", "deploy/helm", "-f", "kept.yaml", "--set", "readReplicas.replicas=0")
	s.awaitMembers(threeVoters)
	s.reads("sc-0", "first")
}

func (s servers) restore() {
	s.apply(`---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: copy}, spec: {volumes: [{name: to, persistentVolumeClaim: {claimName: backups}}],
  containers: [{name: copy, image: "` + busyboxImage + `", command: [sleep, 1d], volumeMounts: [{name: to, mountPath: /to}]}]}}`)
	s.ready("pod/copy")
	s.Eventually(func() error {
		_, err := s.trySh(`kubectl -n volumes exec sc-0 -- supercluster backup create --out - > dc1.scbackup
kubectl -n volumes cp dc1.scbackup copy:/to/dc1.scbackup`)
		return err
	})
	s.sh(s.guide.next("Restore a backup"))
	s.sh(s.guide.next("Restore a backup"))
	s.awaitMembers(threeVoters)
	s.reads("sc-0", "first")

	// The value is still set.
	s.inPod("config", "put", "canary", "second")
	s.kubectl("delete", "pod", "sc-0", "sc-1", "sc-2")
	s.reads("sc-0", "second")
	s.loseVolumes("data-sc-0", "data-sc-1", "data-sc-2")
	s.kubectl("scale", "statefulset/sc", "--replicas=3")
	s.awaitRefusal("sc-0", "sc-1", "sc-2")
	s.helm("upgrade", "sc", "deploy/helm", "--reset-then-reuse-values", "--set", "restore=null")
	if spec := s.get("statefulset/sc", "{.spec}"); strings.Contains(spec, "/restore") {
		s.Errorf("the backup is still mounted: %s", spec)
	}
}

// inPod runs the CLI in the first pod.
func (s servers) inPod(args ...string) {
	s.Helper()
	s.await("", append([]string{"exec", "sc-0", "--", "supercluster"}, args...)...)
}

func (s servers) reads(pod, want string) {
	s.Helper()
	s.await(want, "exec", pod, "--", "supercluster", "config", "get", "canary")
}

func (s servers) refuses(values, want string) {
	s.Helper()
	if _, err := s.tryUpgrade("--set", values); err == nil || !strings.Contains(strings.Replace(err.Error(), values, "", 1), want) {
		s.Fatalf("%s: got %v, want %q", values, err, want)
	}
}

// breakPod keeps a server down until its pod is deleted.
func (s servers) breakPod(pod string) {
	s.Helper()
	s.kubectl("set", "image", "pod/"+pod, "server=INVALID")
	s.await("InvalidImageName", "get", "pod/"+pod, "-o", "jsonpath={.status.containerStatuses}")
}

// loseVolumes stops all voters, and deletes some claims.
func (s servers) loseVolumes(claims ...string) {
	s.Helper()
	s.kubectl("scale", "statefulset/sc", "--replicas=0")
	s.kubectl("wait", "--for=delete", "pod/sc-0", "pod/sc-1", "pod/sc-2", "--timeout="+patience.String())
	s.kubectl(append([]string{"delete", "pvc"}, claims...)...)
}

// awaitRefusal waits until pods have decided not to start their servers.
func (s servers) awaitRefusal(pods ...string) {
	s.Helper()
	for _, pod := range pods {
		s.await(noLeader, "logs", pod)
	}
	if ready := s.get("statefulset/sc", "{.status.readyReplicas}"); ready != "" {
		s.Fatalf("%s servers are ready", ready)
	}
}

var memberRow = regexp.MustCompile(`(?m)^(sc-\S+) .*?\b(leader|follower|replica|standby|joining|leaving) `)

// awaitMembers waits for the pods, and for a list of members in which all but the voters have their role in parentheses.
func (s servers) awaitMembers(want string) {
	s.Helper()
	s.awaitServers()
	s.Eventually(func() error {
		out, err := s.tryKubectl("exec", "sc-0", "--", "supercluster", "members")
		var got []string
		for _, row := range memberRow.FindAllStringSubmatch(out, -1) {
			got = append(got, row[1]+strings.NewReplacer("(leader)", "", "(follower)", "").Replace("("+row[2]+")"))
		}
		if slices.Sort(got); err == nil && strings.Join(got, " ") != want {
			return fmt.Errorf("the members are not %s:\n%s", want, out)
		}
		return err
	})
}
