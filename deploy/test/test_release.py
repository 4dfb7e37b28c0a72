"""The files of a release, an installation from source, dashboards and reference configurations."""

import json
import re
import unittest

import yaml
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator

from containers import DIST, ROOT, WORK, folder, page, sh


class Release(unittest.TestCase):
    def test_same_bytes_in_another_folder(self):
        at = folder()
        sh(f"""umask 077; git clone -q {ROOT} {at}; git -C {ROOT} diff --binary HEAD | git -C {at} apply --index --allow-empty
            ln -s {ROOT}/.tools {at}; make -C {at} release""", DIST=str(at / "dist"))
        self.assertEqual((DIST / "SHA256SUMS").read_text(), (at / "dist/SHA256SUMS").read_text())

    def test_version_names_the_commit(self):
        self.assertIn("commit " + sh("git rev-parse HEAD", ROOT), sh("supercluster version"))

    def test_artifacts_have_the_version(self):
        version = sh("tools/version.sh", ROOT).strip()
        self.assertEqual(version, json.loads(sh("supercluster version -o json"))["version"])
        self.assertEqual(version, yaml.safe_load(sh("helm show chart *.tgz", DIST))["appVersion"])
        self.assertIn(f'"org.opencontainers.image.version":"{version}"', sh("grep -ao '.org.opencontainers.image.version[^,]*' *.oci.tar", DIST))
        self.assertTrue(sh("dpkg-deb --field *.deb Version", DIST).startswith(re.search(r"[0-9.]+", version)[0]))

    def test_sbom_lists_what_is_linked(self):
        sbom = json.loads(next(DIST.glob("*.cdx.json")).read_text())
        self.assertIsNone(JsonStrictValidator(SchemaVersion.V1_6).validate_str(json.dumps(sbom)))
        linked = re.findall(r"\tdep\t(\S+)", sh(f"go version -m {WORK}/bin/supercluster"))
        self.assertEqual(["stdlib", *linked], [c["name"] for c in sbom["components"]])
        self.assertIn(sbom["metadata"]["component"]["hashes"][0]["content"], sh(f"sha256sum {WORK}/bin/supercluster"))

    def test_go_install(self):
        at = folder()
        # With the compiler settings of the release, nothing is compiled a second time. buildvcs=auto is Go's default.
        sh(f"git clone -q {ROOT} {at}/clone; cd {at}/clone\n" + page("getting-started/install.md", "source") + f"rm -rf {at}/clone",
           GOBIN=str(at), CGO_ENABLED="0", GOFLAGS="-trimpath -buildvcs=auto -ldflags=-w")
        out = sh("""PATH=$PWD:$PATH; supercluster dev > log 2>&1 & trap 'kill %1; wait' EXIT
            until grep '^ready in' log; do kill -0 %1; sleep 0.1; done\n""" + page("getting-started/install.md", "try"), at)
        self.assertIn("commit " + sh("git rev-parse HEAD", ROOT), out)
        self.assertIn("9001", out)

    def test_dashboards_name_our_metrics(self):
        # TestMetrics keeps that page equal to what a server registers.
        known = {"process_resident_memory_bytes", "process_cpu_seconds_total", "process_open_fds"}
        for name, kind in re.findall(r"^\| `(\w+)` \| (\w+)", (ROOT / "docs/metrics.md").read_text(), re.M):
            known |= {name + "_bucket", name + "_count", name + "_sum"} if kind == "histogram" else {name}
        rules = []
        for path in (ROOT / "deploy/grafana").glob("*.json"):
            self.assertEqual(set(), set(re.findall(r"supercluster_\w+", path.read_text())) - known, path)
            for query in (t["expr"] for panel in json.loads(path.read_text())["panels"] for t in panel["targets"]):
                names = set(re.findall(r'(\w+)\{job="\$job"', query))
                self.assertTrue(names and names <= known, query)
                rules.append({"record": f"query{len(rules)}", "expr": query.replace("$__rate_interval", "1m")})
        self.assertGreater(len(rules), 30)
        at = folder()
        (at / "rules.yaml").write_text(yaml.safe_dump({"groups": [{"name": "dashboards", "rules": rules}]}))
        sh("promtool check rules rules.yaml", at)

    def test_configurations_of_three_regions(self):
        # Those of one node and of three run in test_packages.py.
        for i, region in enumerate(("eu", "us", "ap"), 1):
            out = sh(f"""supercluster tls ca --out . >log; supercluster tls issue n1 --host 10.{i}.0.1 --out . >log
                supercluster region init --name {region} --out identity >log; umask 077; head -c 32 /dev/urandom | base64 > secrets.key
                sed s,/etc/supercluster/,,g {ROOT}/deploy/config/three-regions/{region}.yaml > server.yaml
                supercluster server validate --config server.yaml""", folder())
            self.assertIn(f"region {region} is valid", out)
