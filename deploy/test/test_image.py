"""The image, run under runc as the Compose file describes it, and the manifests of the chart. test/kubernetes runs the chart."""

import functools
import json
import re
import shlex
import unittest

import yaml

from containers import DIST, ROOT, Container, bind, folder, page, sh, tmpfs, until


@functools.cache
def image():
    """Gives root folder and process of the image. umoci verifies every digest."""
    at = folder()
    sh(f"mkdir layout; tar -xf {DIST}/supercluster.oci.tar -C layout; umoci unpack --image layout:local bundle", at)
    return at / "bundle/rootfs", json.loads((at / "bundle/config.json").read_text())["process"]


def hosts(names):
    path = folder() / "hosts"
    path.write_text("".join(f"10.0.0.{i} {name}\n" for i, name in enumerate(names, 1)))
    return bind(path, "/etc/hosts", True)


def answers(container, args):
    return until(lambda: sh(f"runc exec {container.name} {shlex.join(args)} || {{ cat {container.dir}/log; exit 1; }}"))


def render(at, values):
    """Writes the manifests to sc.yaml, and returns them by kind and name."""
    sh(f"helm template sc {ROOT}/deploy/helm -n mesh --set {shlex.quote('image=i:1,' + values)} > sc.yaml", at)
    return {(d["kind"], d["metadata"]["name"]): d for d in yaml.safe_load_all((at / "sc.yaml").read_text()) if d}


def server_config(objects):
    return objects["StatefulSet", "sc"]["spec"]["template"]["metadata"]["annotations"]["servers.supercluster.io/config"]


class Image(unittest.TestCase):
    def start(self, number, args, mounts, user):
        root, process = image()
        self.assertEqual(65532, process["user"]["uid"])
        return Container(self, number, root, process["args"][:1] + args, mounts, user, process["env"])

    def test_has_the_controller(self):
        self.assertIn("--renew", sh(f"chroot {image()[0]} /usr/bin/supercluster-controller setup --help"))

    def test_compose(self):
        at = folder()
        sh(f"cp {ROOT}/deploy/compose/*.* .\n" + 2 * page("getting-started/install.md", "compose-prepare"), at)
        services = json.loads(sh("docker-compose config --format json", at))["services"]
        for i, s in enumerate(services.values(), 1):
            mounts = [bind(v["source"], v["target"], v.get("read_only")) for v in s["volumes"]]
            server = self.start(i, s["command"], [*mounts, *map(tmpfs, s["tmpfs"]), hosts(services)], s["user"])
            answers(server, s["healthcheck"]["test"][1:])
        # Ports are not published here: the operator finds the regions by name.
        sh(f"mount --bind {hosts(services)['source']} /etc/hosts")
        self.addCleanup(sh, "umount /etc/hosts")
        for _ in range(2):
            self.assertIn("hello", sh(page("getting-started/install.md", "compose"), at, **{name.upper(): name + ":8502" for name in services}))
        until(lambda: sh("supercluster --context compose-us config get greeting --level local | grep hello", at))
        until(lambda: self.assertRegex(sh("supercluster --context compose-us doctor", at), "✓ peers +2 linked"))

    def test_chart_fits_the_schemas(self):
        at, chart = folder(), f"{ROOT}/deploy/helm --set image=i:1,tlsSecret=t"
        everything = ",replicas=5,keySecret=k,backupSecret=b,federation.identitySecret=i,storage.className=s,auditStorage.size=2Gi,networkPolicy.peers[0].ipBlock.cidr=10.2.0.0/16"
        generated = ",tlsSecret=,controller.enabled=true,federation.service.enabled=true,federation.domain=example.org,dns.clusterIP=10.96.0.53"
        for values in "", everything, everything + generated:
            sh(f"helm lint --strict {chart}{values}", at)
            objects = render(at, "tlsSecret=t" + values)
            self.assertEqual(len(objects), sh("kubernetes-validate --strict sc.yaml", at).count("passed for resource"))
            (at / "server.yaml").write_text(server_config(objects))
            sh("supercluster server config --config server.yaml", at)
        monitor = yaml.safe_load(sh(f"helm template sc {chart},serviceMonitor.enabled=true,serviceMonitor.tlsSecret=p -s templates/servicemonitor.yaml", at))
        self.assertIn(f"name: {monitor['spec']['endpoints'][0]['port']}, port: 8500", (at / "sc.yaml").read_text())
        self.assertIn({"sourceLabels": ["__meta_kubernetes_pod_name"], "targetLabel": "instance"}, monitor["spec"]["endpoints"][0]["relabelings"])
        monitor = yaml.safe_load(sh(f"helm template sc {chart},serviceMonitor.enabled=true,serviceMonitor.tokenSecret=p -s templates/servicemonitor.yaml", at))
        self.assertEqual({"name": "p", "key": "token"}, monitor["spec"]["endpoints"][0]["authorization"]["credentials"])
        self.assertNotIn("keySecret", monitor["spec"]["endpoints"][0]["tlsConfig"])
        for value, port in ("vaultAPI", 8200), ("etcdAPI", 2379):
            for enabled, kinds in ("false", set()), ("true", {"Job", "NetworkPolicy", "Service", "StatefulSet"}):
                objects = render(at, f"{value}={enabled}")
                self.assertEqual(kinds, {kind for (kind, _), d in objects.items() if re.search(rf"\b{port}\b", json.dumps(d))})
        # The budget must not count a pod that is cut off, and DNS must outlast the loss of the leader.
        self.assertIn('path: "/readyz",', sh(f"helm template sc {chart}", at))
        self.assertIn('path: "/readyz?local",', sh(f"helm template sc {chart},readiness=local", at))
        self.assertTrue(objects["Service", "sc-dns"]["spec"]["publishNotReadyAddresses"])
        for key, value in ("readiness", "always"), ("replicas", 2), ("replica", 3), ("image", ""):
            self.assertIn(key, sh(f"! helm template sc {chart},{key}={value}", at))

    def test_chart_gateways_and_discovery(self):
        at, chart = folder(), f"sc {ROOT}/deploy/helm -n mesh --set image=i:1,tlsSecret=t"
        objects = render(at, "discovery.enabled=true,gateways.a.tokenSecret=k,gateways.a.allowPaths[0]=/srv,"
                         "gateways.b.tlsSecret=c,gateways.b.replicas=0,gateways.b.engine=builtin")
        self.assertEqual(len(objects), sh("kubernetes-validate --strict sc.yaml", at).count("passed for resource"))
        (at / "server.yaml").write_text(server_config(objects))
        self.assertIn("in-cluster: true", (at / "server.yaml").read_text())
        sh("supercluster server config --config server.yaml", at)
        self.assertEqual("sc", objects["StatefulSet", "sc"]["spec"]["template"]["spec"]["serviceAccountName"])
        self.assertEqual(["list", "watch"], objects["ClusterRole", "mesh:sc:discovery"]["rules"][0]["verbs"])
        self.assertEqual([2, 0], [objects["Deployment", f"sc-gateway-{name}"]["spec"]["replicas"] for name in "ab"])
        pod = objects["Deployment", "sc-gateway-a"]["spec"]["template"]
        self.assertIn("--allow-path=/srv", pod["spec"]["containers"][0]["args"])
        taken = render(at, "gateways.a.tokenSecret=k,gateways.a.ports[0].name=a,gateways.a.ports[0].port=15021")
        self.assertIn("--status-listen=:15022", json.dumps(taken["Deployment", "sc-gateway-a"]))
        # A gateway is neither selected as a server nor given the key of the servers.
        self.assertFalse(objects["Service", "sc"]["spec"]["selector"].items() <= pod["metadata"]["labels"].items())
        ca = next(v["secret"] for v in pod["spec"]["volumes"] if v["name"] == "ca")
        self.assertEqual(["ca.crt"], [item["key"] for item in ca["items"]])
        kinds = [kind for kind, _ in render(at, "discovery.enabled=true,discovery.namespaces[0]=shop")]
        self.assertIn("RoleBinding", kinds)
        self.assertNotIn("ClusterRoleBinding", kinds)
        for values, problem in ("replicas=1", "tokenSecret"), ("tokenSecret=k,gateways.a.tlsSecret=c", "tokenSecret"), ("replica=1", "replica"):
            self.assertIn(problem, sh(f"! helm template {chart},gateways.a.{values}", at))

    def test_chart_generates_only_what_is_missing(self):
        at = folder()
        for values, want in {
            "": {"--ca", "--key", "--identity"},
            "certificates.issuerRef.name=ca": {"--key", "--identity"},
            "config.secrets.kms.type=transit": {"--ca", "--dropped-key", "--identity"},
            "config.secrets.kms.type=transit,config.secrets.kms.decrypt-only=true": {"--ca", "--key", "--identity"},
            "keySecret=k,federation.identitySecret=i": {"--ca"},
        }.items():
            args = render(at, values)["Job", "sc-setup"]["spec"]["template"]["spec"]["containers"][0]["args"]
            self.assertEqual(want, {a.split("=")[0] for a in args} & {"--ca", "--key", "--dropped-key", "--identity"}, values)
        self.assertFalse({"sc-setup", "sc-renew"} & {name for _, name in render(at, "tlsSecret=t")})
        spec = render(at, "certificates.issuerRef.name=ca,certificates.extraNames[0]=fd00::1")["Certificate", "sc-tls"]["spec"]
        self.assertEqual(["127.0.0.1", "fd00::1"], spec["ipAddresses"])
        self.assertIn("*.sc-nodes.mesh.svc.cluster.local", spec["dnsNames"])
        # Argo CD renders the chart again for each comparison.
        self.assertEqual(render(at, "controller.enabled=true"), render(at, "controller.enabled=true"))

    def test_chart_federation(self):
        objects = render(folder(), "federation.service.enabled=true,federation.domain=d,networkPolicy.enabled=false,"
                         "federation.service.annotations.host=$(POD).d,readReplicas.replicas=1")
        for pod in "sc-2", "sc-replica-0":
            self.assertEqual({"host": pod + ".d"}, objects["Service", pod]["metadata"]["annotations"])
            self.assertIn(pod, objects["Service", pod]["spec"]["selector"].values())

    def test_chart_hosts_the_group_on_request(self):
        command = f"helm template sc {ROOT}/deploy/helm --set image=i:1"
        self.assertNotIn("host-group", sh(command))
        self.assertIn("host-group: true", sh(command + ",federation.hostGroup=true"))

    def test_chart_keeps_its_webhook(self):
        text = sh(f"helm template sc {ROOT}/deploy/helm --set image=i:1,controller.enabled=true -s templates/controller-webhooks.yaml")
        self.assertIn("helm.sh/resource-policy: keep", text.split("kind: ValidatingWebhookConfiguration")[1])

    def test_chart_lets_only_labels_change_without_the_controller(self):
        text = sh(f"helm template sc {ROOT}/deploy/helm --set image=i:1,controller.enabled=true -s templates/controller-webhooks.yaml")
        policies = {w["name"].split(".")[0]: w["failurePolicy"] for d in yaml.safe_load_all(text) for w in d.get("webhooks", [])}
        self.assertEqual({"inject": "Fail", "verify": "Fail", "services": "Fail", "labels": "Ignore"}, policies)

    def test_chart_reads_secrets_only_on_request(self):
        for value, flag in ("enabled", None), ("gatewayAPI", "--gateway-api"), ("ingress", "--ingress"):
            objects = render(folder(), f"controller.enabled=true,controller.{value}=true")
            resources = {name for (kind, _), o in objects.items() if kind == "ClusterRole" for r in o["rules"] for name in r.get("resources", [])}
            args = objects["Deployment", "sc-controller"]["spec"]["template"]["spec"]["containers"][0]["args"]
            self.assertEqual({flag} - {None}, {"--gateway-api", "--ingress", "--custom-resources"} & set(args))
            self.assertEqual(bool(flag), "secrets" in resources, value)
            self.assertEqual(value == "gatewayAPI", "httproutes/status" in resources, value)
            self.assertEqual(value == "ingress", ("IngressClass", "supercluster") in objects, value)

    def test_chart_selects_the_engine_of_sidecars(self):
        # null is what an upgrade with --reuse-values has.
        for value, want in ("envoy", []), ("null", []), ("builtin", ["--sidecar-engine=builtin"]):
            objects = render(folder(), f"controller.enabled=true,controller.sidecar.engine={value}")
            args = objects["Deployment", "sc-controller"]["spec"]["template"]["spec"]["containers"][0]["args"]
            self.assertEqual(want, [a for a in args if "engine" in a], value)

    def test_chart_keeps_the_ingress_class(self):
        kept = render(folder(), "controller.enabled=true,controller.ingress=true")["IngressClass", "supercluster"]
        self.assertEqual("keep", kept["metadata"]["annotations"]["helm.sh/resource-policy"])

    def test_chart_keeps_the_scope_of_the_mesh(self):
        at = folder()
        installed = render(at, "controller.enabled=true")["ValidatingWebhookConfiguration", "sc-controller.mesh"]
        sh(f"cp -r {ROOT}/deploy/helm chart", at)
        path = at / "chart/templates/controller-webhooks.yaml"
        template = path.read_text()
        for label, values, refused in [
            ("enabled", "tenant=a", True), ("enabled", "clusterName=a", True), ("enabled", "injectValue=a", True),
            ("enabled", "replicas=3", False), ("other", "tenant=a", False),
        ]:
            # One object stands in for the results of both lookups.
            installed["items"] = [{"metadata": {"name": "shop", "labels": {"supercluster.io/inject": label}}}]
            path.write_text(template.replace("lookup ", f"or (fromJson `{json.dumps(installed)}`) "))
            text = sh(f"helm template sc chart --set image=i:1,controller.enabled=true,controller.{values} || true", at)
            self.assertIn("shop is in the mesh" if refused else "kind: Deployment", text, values)

    def test_chart_does_not_promote_a_shared_certificate(self):
        for values, promoted in {
            "gateways.a.tlsSecret=own": True,
            "gateways.a.tlsSecret=t": False,
            "serviceMonitor.enabled=true,serviceMonitor.tlsSecret=t": False,
        }.items():
            text = sh(f"helm template sc {ROOT}/deploy/helm --set image=i:1,tlsSecret=t,{values} -s templates/statefulset.yaml")
            self.assertEqual(promoted, "*.sc-nodes" in text, values)

    def test_chart_rejects_values_that_cannot_work(self):
        for values, problem in {
            "tlsSecret=t,certificates.issuerRef.name=ca": "cannot be used with tlsSecret",
            "certificates.issuerRef.kind=Issuer": "issuerRef.name is required",
            "controller.gatewayAPI=true": "requires controller.enabled",
            "controller.enabled=true,controller.sidecar.engine=nginx": "must be one of",
            "federation.service.enabled=true,tlsSecret=t": "requires federation.identitySecret",
            "federation.hostGroup=true,tlsSecret=t": "requires federation.identitySecret",
            "federation.service.enabled=true": "requires federation.domain",
            "federation.service.enabled=true,federation.domain=d": "requires networkPolicy.peers",
            "gateways.a.tokenSecret=k,gateways.a.engine=builtin,gateways.a.image=e": "requires the engine envoy",
        }.items():
            self.assertIn(problem, sh(f"! helm template sc {ROOT}/deploy/helm --set image=i:1,{values}"))
