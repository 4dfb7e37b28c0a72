"""Runs commands of the documents, and containers under runc on the network that run.sh makes."""

import json
import os
import re
import subprocess
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DIST, WORK = Path(os.environ["DIST"]), Path(os.environ["WORK"])


def sh(script, cwd=None, inside=(), **env):
    """Gives the output of a script, which must succeed. The user's contexts and settings are out of its reach."""
    clean = {k: v for k, v in os.environ.items() if not k.startswith("SUPERCLUSTER_")}
    if cwd:
        clean["XDG_CONFIG_HOME"] = f"{cwd}/.config"
    done = subprocess.run([*inside, "bash", "-euo", "pipefail", "-c", script], cwd=cwd, env=clean | env, text=True, timeout=600,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode == 0, f"{script}\nended with {done.returncode}:\n{done.stdout}"
    return done.stdout.strip()


def until(attempt):
    deadline = time.monotonic() + 90
    while True:
        try:
            return attempt()
        except AssertionError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.3)


def page(name, kind):
    """Gives the commands in a document's blocks of a kind."""
    blocks = re.findall(rf"^```sh {kind}\n(.*?)^```", (ROOT / "docs" / name).read_text(), re.M | re.S)
    assert blocks, f"{name} has no block `sh {kind}`"
    return "".join(blocks)


def folder():
    path = Path(tempfile.mkdtemp(dir=WORK))
    path.chmod(0o755)
    return path


def bind(source, target, read_only=False):
    return {"type": "bind", "source": str(source), "destination": target, "options": ["bind", "ro" if read_only else "rw"]}


def tmpfs(target, mode="1777"):
    return {"type": "tmpfs", "source": "tmpfs", "destination": target, "options": [f"mode={mode}"]}


class Container:
    """Has the address 10.0.0.NUMBER and ends with its test. Its root is read-only unless it boots a system."""

    def __init__(self, test, number, root, args, mounts, user="0:0", env=(), system=False):
        self.dir = folder()
        self.name = "supercluster-test-" + self.dir.name
        sh(f"""runc spec; mkdir rootfs upper work
            mount -t overlay overlay -o lowerdir={root},upperdir=upper,workdir=work rootfs
            ip netns add {self.name}
            ip link add host{number} type veth peer name eth0 address 02:00:00:00:01:{number:02x} netns {self.name}
            ip link set host{number} master lan up
            ip -n {self.name} address add 10.0.0.{number}/24 dev eth0
            ip -n {self.name} link set eth0 up; ip -n {self.name} link set lo up""", self.dir)
        test.addCleanup(sh, f"ip link delete host{number}; runc delete --force {self.name}")
        spec = json.loads((self.dir / "config.json").read_text())
        names = "CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE SETGID SETPCAP SETUID SYS_ADMIN SYS_CHROOT AUDIT_WRITE"
        capabilities = ["CAP_" + name for name in names.split() if system]
        spec["process"].update(terminal=False, args=args, rlimits=[], user=dict(zip(("uid", "gid"), map(int, user.split(":")))),
                               capabilities=dict.fromkeys(("bounding", "effective", "permitted"), capabilities))
        spec["process"]["env"] += env
        spec["root"]["readonly"] = not system
        spec["linux"]["namespaces"] = [{"type": t} for t in ("pid", "ipc", "uts", "mount", "cgroup")]
        spec["linux"]["namespaces"].append({"type": "network", "path": "/run/netns/" + self.name})
        for mount in spec["mounts"]:
            if system and mount["type"] == "cgroup":  # the container's own subtree
                mount["options"].remove("ro")
        spec["mounts"] += mounts
        (self.dir / "config.json").write_text(json.dumps(spec))
        sh(f"runc run --detach {self.name} >log 2>&1 || {{ cat log; exit 1; }}", self.dir)

    def sh(self, script, cwd="/"):
        return sh(script, inside=["runc", "exec", "--cwd", cwd, self.name])

    def until(self, script):
        return until(lambda: self.sh(f"{script} || {{ journalctl -n 30; exit 1; }}"))


DEBIAN = ROOT / ".tools/deploy/debian"


def boot(test, number, *mounts):
    """Starts Debian with systemd as process 1 and the release in /dist."""
    machine = Container(test, number, DEBIAN, ["/lib/systemd/systemd", "--unit=basic.target"],
                        [tmpfs("/run", "755"), tmpfs("/tmp"), bind(DIST, "/dist", True), *mounts], env=["container=runc"], system=True)
    machine.until("systemctl is-active basic.target")
    machine.sh("mount --make-rshared /")  # as on a machine; systemd leaves it to whoever starts a container
    return machine
