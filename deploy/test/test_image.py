"""The image, run as the Compose file and the chart describe it. runc takes the place of Docker and of the kubelet."""

import functools
import json
import os
import re
import shlex
import unittest

import yaml

from containers import DEBIAN, DIST, ROOT, Container, bind, folder, page, sh, tmpfs, until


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


class Image(unittest.TestCase):
    def start(self, number, args, mounts, user, env=()):
        root, process = image()
        self.assertEqual(65532, process["user"]["uid"])
        return Container(self, number, root, process["args"][:1] + args, mounts, user, [*process["env"], *env])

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
        for values in "", everything:
            sh(f"helm lint --strict {chart}{values}; helm template sc {chart}{values} > sc.yaml", at)
            self.assertEqual(7, sh("kubernetes-validate --strict sc.yaml", at).count("passed for resource"))
            config = next(d for d in yaml.safe_load_all((at / "sc.yaml").read_text()) if d["kind"] == "ConfigMap")
            (at / "server.yaml").write_text(config["data"]["server.yaml"])
            sh("supercluster server config --config server.yaml", at)
        monitor = yaml.safe_load(sh(f"helm template sc {chart},serviceMonitor.enabled=true,serviceMonitor.tlsSecret=p -s templates/servicemonitor.yaml", at))
        self.assertIn(f"name: {monitor['spec']['endpoints'][0]['port']}, port: 8500", (at / "sc.yaml").read_text())
        self.assertIn({"sourceLabels": ["__meta_kubernetes_pod_name"], "targetLabel": "instance"}, monitor["spec"]["endpoints"][0]["relabelings"])
        monitor = yaml.safe_load(sh(f"helm template sc {chart},serviceMonitor.enabled=true,serviceMonitor.tokenSecret=p -s templates/servicemonitor.yaml", at))
        self.assertEqual({"name": "p", "key": "token"}, monitor["spec"]["endpoints"][0]["authorization"]["credentials"])
        self.assertNotIn("keySecret", monitor["spec"]["endpoints"][0]["tlsConfig"])
        # The budget must not count a pod that is cut off, and DNS must outlast the loss of the leader.
        self.assertNotIn("8200", sh(f"helm template sc {chart}", at))
        self.assertEqual(sh(f"helm template sc {chart},vaultAPI=true", at).count("8200"), 4)
        self.assertNotIn("port: 2379", sh(f"helm template sc {chart}", at))
        self.assertEqual(len(re.findall(r"\b2379\b", sh(f"helm template sc {chart},etcdAPI=true", at))), 4)
        self.assertIn('path: "/readyz",', sh(f"helm template sc {chart}", at))
        self.assertIn('path: "/readyz?local",', sh(f"helm template sc {chart},readiness=local", at))
        dns = next(d for d in yaml.safe_load_all((at / "sc.yaml").read_text()) if d["metadata"]["name"] == "sc-dns")
        self.assertTrue(dns["spec"]["publishNotReadyAddresses"])
        for key, value in ("readiness", "always"), ("replicas", 2), ("replica", 3), ("tlsSecret", ""), ("image", ""):
            self.assertIn(key, sh(f"! helm template sc {chart},{key}={value}", at))

    def test_chart_gateways_and_discovery(self):
        at, chart = folder(), f"sc {ROOT}/deploy/helm -n mesh --set image=i:1,tlsSecret=t"

        def render(values):
            sh(f"helm template {chart},{values} > sc.yaml", at)
            return {(d["kind"], d["metadata"]["name"]): d for d in yaml.safe_load_all((at / "sc.yaml").read_text())}

        objects = render("discovery.enabled=true,gateways.a.tokenSecret=k,gateways.a.allowPaths[0]=/srv,gateways.b.tlsSecret=c,gateways.b.replicas=0")
        self.assertEqual(len(objects), sh("kubernetes-validate --strict sc.yaml", at).count("passed for resource"))
        (at / "server.yaml").write_text(objects["ConfigMap", "sc"]["data"]["server.yaml"])
        self.assertIn("in-cluster: true", (at / "server.yaml").read_text())
        sh("supercluster server config --config server.yaml", at)
        self.assertEqual("sc", objects["StatefulSet", "sc"]["spec"]["template"]["spec"]["serviceAccountName"])
        self.assertEqual(["list", "watch"], objects["ClusterRole", "mesh:sc:discovery"]["rules"][0]["verbs"])
        self.assertEqual([2, 0], [objects["Deployment", f"sc-gateway-{name}"]["spec"]["replicas"] for name in "ab"])
        pod = objects["Deployment", "sc-gateway-a"]["spec"]["template"]
        self.assertIn("--allow-path=/srv", pod["spec"]["initContainers"][0]["args"])
        # A gateway is neither selected as a server nor given the key of the servers.
        self.assertFalse(objects["Service", "sc"]["spec"]["selector"].items() <= pod["metadata"]["labels"].items())
        ca = next(v["secret"] for v in pod["spec"]["volumes"] if v["name"] == "ca")
        self.assertEqual(["ca.crt"], [item["key"] for item in ca["items"]])
        kinds = [kind for kind, _ in render("discovery.enabled=true,discovery.namespaces[0]=shop")]
        self.assertIn("RoleBinding", kinds)
        self.assertNotIn("ClusterRoleBinding", kinds)
        for values, problem in ("replicas=1", "tokenSecret"), ("tokenSecret=k,gateways.a.tlsSecret=c", "tokenSecret"), ("replica=1", "replica"):
            self.assertIn(problem, sh(f"! helm template {chart},gateways.a.{values}", at))

    def test_chart_runs(self):
        at = folder()
        os.symlink(ROOT / "deploy", at / "deploy")
        sh(page("getting-started/install.md", "helm"), at)
        objects = {d["kind"]: d for d in yaml.safe_load_all((at / "sc.yaml").read_text())}
        spec = objects["StatefulSet"]["spec"]
        pod = spec["template"]["spec"]
        (server,), (init,) = pod["containers"], pod["initContainers"]
        user = "{runAsUser}:{runAsGroup}".format(**pod["securityContext"])
        names = [f"sc-{i}.{spec['serviceName']}.mesh.svc.cluster.local" for i in range(spec["replicas"])]
        for i in range(len(names)):
            volumes = {v["name"]: volume(v, at, objects["ConfigMap"], pod["securityContext"]["fsGroup"])
                       for v in pod["volumes"] + [c["metadata"] for c in spec["volumeClaimTemplates"]]}

            def mounts(container):
                return [hosts(names)] + [bind(volumes[m["name"]], m["mountPath"], m.get("readOnly")) for m in container["volumeMounts"]]

            Container(self, 11 + i, DEBIAN, ["sleep", "infinity"], mounts(init), user).sh(shlex.join(init["command"]))
            last = self.start(1 + i, [a.replace("$(POD)", f"sc-{i}") for a in server["args"]], mounts(server) + [bind(at / "tls", "/ops")], user,
                              [f"{e['name']}={e['value']}" for e in server["env"] if "value" in e])
        sh(f"chown -R {user} tls", at)
        operator = "supercluster --ca /ops/ca.pem --cert /ops/ops.pem --key /ops/ops.key".split()
        answers(last, operator + ["config", "put", "a", "1"])
        until(lambda: self.assertRegex(answers(last, operator + ["doctor"]), r"✓ members +3 voters.*\n✓ ports"))
        ports = {p["name"]: p["containerPort"] for p in server["ports"]}
        for probe in "startupProbe", "readinessProbe", "livenessProbe":
            get = server[probe]["httpGet"]
            sh(f"curl --noproxy '*' -fsSk '{get['scheme']}://10.0.0.1:{ports[get['port']]}{get['path']}'")


def volume(v, secrets, config_map, group):
    """Makes a volume with the owner and modes that fsGroup gives it."""
    at = folder()
    if "secret" in v:
        sh(f"cp {secrets / v['secret']['secretName']}/* .; chmod {v['secret']['defaultMode'] | 0o440:o} *", at)
    if "configMap" in v:
        for name, text in config_map["data"].items():
            (at / name).write_text(text)
    sh(f"chgrp -R {group} .; chmod 2775 .", at)
    return at
