"""Upgrades, reloads and log rotation of supercluster-proxy@NAME under a real systemd."""

import os
import shutil
import unittest

from containers import ROOT, bind, boot, folder, sh, until
from traffic import HOST, PROXY, Load, WebSocket, backend

DEB = "dpkg -i /dist/*_$(dpkg --print-architecture).deb"
RPM = "rpm --nodeps %s /dist/*.$(uname -m).rpm"  # on Debian, rpm's database does not know that useradd is installed
EDGE, FILE = "supercluster-proxy@edge", "/etc/supercluster-proxy/edge/lb.yaml"
UPGRADED = "was upgraded without closing its ports"
RELEASE = "7979c4296"  # 0.5.0, whose binary is $RELEASED


class Proxies(unittest.TestCase):
    def install(self, command, *mounts):
        self.machine, self.backend = boot(self, 1, *mounts), backend(self)
        self.sh = self.machine.sh
        self.sh(command)

    def documents(self, name, port):
        return f"""{{kind: gateway, name: {name}, listeners: [{{name: web, port: {port}}}]}}
---
{{kind: instance, service: web, address: {HOST}, port: {self.backend}}}
---
{{kind: route, name: site, hosts: ["*"], service: web}}
"""

    def write(self, path, text):
        self.sh(f"mkdir -p $(dirname {path}); cat > {path}.new <<'EOF'\n{text}\nEOF\nmv {path}.new {path}")

    def start(self, name="edge", port=80, env=""):
        self.write(f"/etc/supercluster-proxy/{name}/lb.yaml", self.documents(name, port))
        self.write(f"/etc/supercluster-proxy/{name}.env", env)
        self.sh(f"systemctl daemon-reload; systemctl start supercluster-proxy@{name} || {{ journalctl -n 30; exit 1; }}")

    def show(self, name, unit=EDGE):
        return self.sh(f"systemctl show {unit} --value -p {name}")

    def upgrades(self, command, *units):
        before = {unit: self.show("MainPID", unit) for unit in units or [EDGE]}
        said = self.sh(command)
        for unit, pid in before.items():
            self.assertIn(f"{unit}.service {UPGRADED}", said)
            self.assertNotIn(self.show("MainPID", unit), (pid, "0"))
            self.assertEqual("running 0", self.show("SubState", unit) + " " + self.show("NRestarts", unit))

    def rejects(self, reason):
        self.sh(f"! systemctl reload {EDGE}")
        self.assertRegex(self.show("StatusText"), f"^not reloaded: .*{reason}")
        self.machine.until(f"journalctl -u {EDGE} | grep 'error: not reloaded: .*{reason}'")
        self.assertEqual("running", self.show("SubState"))

    def test_upgrade_deb(self):
        self.install(DEB)
        self.write(f"/etc/systemd/system/{EDGE}.service.d/watchdog.conf", "[Service]\nWatchdogSec=20")
        self.start(env="PROXY_OPTS=--file edge --gateway edge --admin 127.0.0.1:9901 --status-listen 127.0.0.1:15021")
        # A drop-in with its own commands, which the variables do not describe.
        self.write("/etc/systemd/system/supercluster-proxy@other.service.d/mine.conf", """[Service]
ExecStart=
ExecStart=/usr/bin/supercluster proxy run mine -f other --listen 0.0.0.0:82
ExecReload=
ExecReload=/bin/sh -c 'kill -HUP $$MAINPID'""")
        self.start("other", 81, "PROXY_UPGRADE_DRAIN_TIMEOUT=1s")
        sockets, brief = [], WebSocket(self, 82)
        with Load("two upgrades of the deb", 80, 82):
            for _ in range(2):
                sockets.append(WebSocket(self))
                self.upgrades(DEB, EDGE, "supercluster-proxy@other")
            for _ in range(2):  # the old processes outlast --drain-timeout, and the new one feeds the watchdog
                fed = self.show("WatchdogTimestampMonotonic")
                until(lambda: self.assertNotEqual(fed, self.show("WatchdogTimestampMonotonic")))
        self.assertTrue(all(s.works() for s in sockets))
        until(lambda: self.assertFalse(brief.works()))
        self.sh("curl -fsS http://127.0.0.1:9901/ready http://127.0.0.1:15021/ready")
        self.assertEqual("2", self.show("NFileDescriptorStore"))
        self.assertNotIn("zz-upgrade", self.show("DropInPaths", "supercluster-proxy@other"))
        self.assertNotRegex(self.sh("journalctl"), "not our child|reception only permitted")
        status = self.sh(f"cat /proc/{self.show('MainPID')}/status")
        self.assertRegex(status, r"(?s)CapEff:\s0+400\n.*NoNewPrivs:\s1\nSeccomp:\s2")
        self.sh(f"systemctl stop {EDGE}")
        self.assertEqual("success", self.show("Result"))
        self.assertFalse(any(s.works() for s in sockets))
        # systemd notices the end of a process that has taken over.
        self.sh(f"kill -KILL {self.show('MainPID', 'supercluster-proxy@other')}")
        until(lambda: self.assertEqual("1", self.show("NRestarts", "supercluster-proxy@other")))

    def test_upgrade_rpm(self):
        self.install(RPM % "-U")
        self.start()
        socket = WebSocket(self)
        with Load("two upgrades of the rpm"):
            for _ in range(2):
                self.upgrades(RPM % "--reinstall")  # runs the scripts of an upgrade
        self.assertTrue(socket.works())
        self.sh("rpm -e supercluster")
        self.assertFalse(socket.works())

    def test_upgrade_with_servers(self):
        self.install(DEB)
        self.write("/root/lb.yaml", self.documents("edge", 80))
        self.sh("systemd-run --unit=region -p RuntimeDirectory=region -E HOME=/run/region supercluster dev")
        self.machine.until("supercluster apply -f /root/lb.yaml")
        self.start(env="PROXY_OPTS=--gateway edge --data-dir /var/lib/supercluster-proxy/edge\nSUPERCLUSTER_SERVER=127.0.0.1:8502")
        socket = WebSocket(self)
        with Load("two upgrades with servers"):
            self.upgrades(DEB)
            self.sh(f"systemctl reload {EDGE}; systemctl stop region")
            self.upgrades(DEB)
        self.assertTrue(socket.works())

    def test_sidecar_unit(self):
        self.install(DEB)
        self.sh("systemd-run --unit=region -p RuntimeDirectory=region -E HOME=/run/region supercluster dev")
        self.machine.until(f"supercluster service register web --id web-1 --address {PROXY} --port {self.backend} --sidecar-port 80")
        settings = (ROOT / "docs/operations/proxy-unit.md").read_text().split("```ini\n")[1].split("```")[0]
        run = f"proxy run web-1 --engine builtin --service web --instance web-1 --app-address {HOST} --drain-timeout 30s"
        self.write("/etc/systemd/system/sidecar.service", f"{settings}ExecStart=/usr/bin/supercluster {run}")
        self.sh("systemctl daemon-reload; systemctl start sidecar || { journalctl -n 30; exit 1; }")
        with Load("a restart and an upgrade of a sidecar"):
            self.sh("systemctl restart sidecar")
            pid, socket = self.show("MainPID", "sidecar"), WebSocket(self)
            self.sh(f"{DEB}; systemctl reload sidecar")
            self.assertNotIn(self.show("MainPID", "sidecar"), (pid, "0"))
        self.assertTrue(socket.works())

    def test_upgrade_fails(self):
        self.install(DEB)
        self.write("/etc/supercluster-proxy/rules.conf", 'SecRule ARGS "@streq attack" "id:1,deny"')
        self.start(env="PROXY_OPTS=--file edge --gateway edge --rules own=rules.conf\nPROXY_RELOAD_TIMEOUT=20s")
        pid, socket = self.show("MainPID"), WebSocket(self)
        with Load("failed upgrades"):
            self.sh("cd /etc/supercluster-proxy; mv rules.conf good.conf; echo Wrong > rules.conf")
            self.assertRegex(self.sh(DEB), "(?s)was not upgraded, and keeps serving.*cannot load rule set")
            self.sh("cd /etc/supercluster-proxy; mv good.conf rules.conf; mv /usr/bin/supercluster /usr/bin/good")
            for fault, said in ("kill -SEGV $$", "has failed to start"), ("exec sleep 1000", "was not ready within"):
                self.write("/usr/bin/supercluster", f'#!/bin/sh\n[ "$2" != run ] || {fault}\nexec good "$@"')
                self.sh(f"chmod +x /usr/bin/supercluster; ! systemctl reload {EDGE}")
                self.machine.until(f"journalctl -u {EDGE} -n 4 | grep '{said}'")
                self.assertEqual(pid, self.show("MainPID"))
            self.assertNotIn("sleep 1000", self.sh(f"systemctl status --lines=0 {EDGE}"))
            self.sh(f"mv /usr/bin/good /usr/bin/supercluster; systemctl reload {EDGE}")
            self.assertNotEqual(pid, self.show("MainPID"))
        self.assertTrue(socket.works())

    @unittest.skipUnless(os.path.exists(os.environ["RELEASED"]), "this clone lacks the commit of release 0.5.0")
    def test_upgrade_from_release(self):
        old = folder()
        shutil.copy(os.environ["RELEASED"], old / "supercluster")
        sh(f"git -C {ROOT} archive {RELEASE}:deploy/package | tar -x", old)
        self.install("""dpkg-deb -R /dist/*_$(dpkg --print-architecture).deb /root/old; cd /root/old
            cp /old/supercluster usr/bin; cp /old/*.service usr/lib/systemd/system; cp /old/postinstall.sh DEBIAN/postinst
            DEBIAN/preinst; chgrp supercluster-proxy etc/supercluster-proxy
            sed -i 's/^Version: .*/Version: 0.5.0-0/' DEBIAN/control; dpkg-deb -Znone -b /root/old
            dpkg -i /root/old.deb""", bind(old, "/old", True))
        self.start()
        self.write("/etc/systemd/system/supercluster-proxy@other.service.d/mine.conf", "[Service]\nNotifyAccess=all")
        self.start("other", 81)
        WebSocket(self), WebSocket(self, 81)
        with Load("upgrade from 0.5.0, downgrade and upgrade", 80, 81):
            for package in DEB, "dpkg -i /root/old.deb", DEB:
                self.upgrades(package, EDGE, "supercluster-proxy@other")

    def test_reload(self):
        self.install(DEB)
        files = {"rules.conf": 'SecRule ARGS "@streq attack" "id:1,deny"', "secrets.yaml": f"session_keys: [{'A' * 43}=]"}
        for name, text in files.items():
            self.write(f"/etc/supercluster-proxy/{name}", text)
        self.start(env="PROXY_OPTS=--file edge --gateway edge --rules own=rules.conf --secrets secrets.yaml")
        self.start("other", 81)
        good, pid = self.documents("edge", 80), self.show("MainPID")
        for body in "first", "second":  # no retry
            self.write(FILE, good + f'---\n{{kind: route, name: a, hosts: ["*"], prefix: /a, answer: {{status: 200, body: {body}}}}}')
            self.assertEqual(body, self.sh(f"systemctl reload {EDGE}; curl -fsS http://127.0.0.1/a"))
        self.write(FILE, good + "wrong")
        self.rejects("lb.yaml:")
        self.write(FILE, good.replace("port: 80}", "port: 80}, {name: taken, port: 81}"))  # --check accepts this
        self.rejects("cannot listen")
        self.write(FILE, good)
        for name, flag in ("rules.conf", "--rules"), ("secrets.yaml", "--secrets"):
            self.write(f"/etc/supercluster-proxy/{name}", "wrong")
            self.rejects(flag)
            self.write(f"/etc/supercluster-proxy/{name}", files[name])
        self.sh(f"systemctl reload {EDGE}")
        self.assertEqual(("reloaded", pid), (self.show("StatusText"), self.show("MainPID")))

    def test_rejected_edit(self):
        self.install(DEB)
        self.start()
        self.sh(f"echo wrong >> {FILE}")
        with Load("upgrade after a rejected edit"):
            self.assertRegex(self.sh(DEB), "(?s)was upgraded, but does not serve its current files.*lb.yaml:")
        self.assertEqual("backend", self.sh(f"systemctl restart {EDGE}; curl -fsS http://127.0.0.1/"))
        self.assertIn("lb.yaml:", self.show("StatusText"))

    def test_short_flags(self):
        self.install(DEB)
        self.write("/etc/supercluster-proxy/site/lb.yaml",
                   f"{{kind: route, name: shop, hosts: [shop.example], to: ['{HOST}:{self.backend}']}}")
        # No CA responds there.
        self.write("/etc/supercluster-proxy/site.env",
                   "PROXY_OPTS=--file site --acme ops@example.org --acme-directory https://127.0.0.1:1/")
        self.write(FILE, self.documents("another", 81))
        self.write("/etc/supercluster-proxy/edge.env", "PROXY_OPTS=--file edge")
        self.sh(f"systemctl start {EDGE} supercluster-proxy@site || {{ journalctl -n 30; exit 1; }}")
        self.upgrades(DEB, EDGE, "supercluster-proxy@site")
        self.assertIn("https://shop.example/", self.sh("curl -sSi -H Host:shop.example http://127.0.0.1/"))
        self.assertEqual("backend", self.sh("curl -fsS http://127.0.0.1:81/"))

    def test_logrotate(self):
        self.install(DEB)
        log, rotate = "/var/log/supercluster-proxy/access.log", "logrotate --force /etc/logrotate.d/supercluster-proxy"
        self.sh(rotate)
        self.start()
        telemetry = f"{{kind: telemetry, name: log, target: {{kind: gateway, name: edge}}, access_log: {{to: {log}}}}}"
        self.write(FILE, self.documents("edge", 80) + "---\n" + telemetry)
        self.sh(f"systemctl reload {EDGE} || {{ journalctl -n 30; exit 1; }}")
        socket = WebSocket(self)
        self.upgrades(DEB)
        self.machine.until(f"curl -fsS http://127.0.0.1/before && grep /before {log}")
        self.sh(rotate)
        self.machine.until(f"curl -fsS http://127.0.0.1/after && grep /after {log}")
        self.assertTrue(socket.works())
        socket.socket.close()  # the old process logs this request
        self.machine.until(f"grep /ws {log}")
        self.sh(f"{rotate}; zgrep /before {log}.2.gz")
        self.assertEqual("running 0", self.show("SubState") + " " + self.show("NRestarts"))
