"""Starts a real server. As a script, it runs a command with the server's URL as last argument."""

import contextlib
import http.client
import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BINARY = os.environ.get("SUPERCLUSTER_BINARY") or str(ROOT / "bin" / "supercluster")
PATIENCE = 60


def until(condition):
    """Wait for a condition, and return its value."""
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition did not become true"
        time.sleep(0.005)
    return result


def free_ports(count):
    with contextlib.ExitStack() as stack:
        listeners = [
            stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(count)
        ]
        return [listener.getsockname()[1] for listener in listeners]


class RealServer:
    """A ``supercluster dev`` process that can be restarted with its data."""

    def __init__(self, directory):
        if not Path(BINARY).exists():
            raise RuntimeError(f"{BINARY} is missing; run `make build` or set SUPERCLUSTER_BINARY")
        names = ("http", "grpc", "dns", "admin", "federation", "probe", "raft")
        ports = dict(zip(names, free_ports(len(names)), strict=True))
        self._command = [BINARY, "dev", f"--data-dir={directory}", "--log-level=error"]
        self._command += [f"--{name}=127.0.0.1:{port}" for name, port in ports.items()]
        self._port = ports["http"]
        self.url = f"http://127.0.0.1:{self._port}"

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_exception):
        self.kill()

    def start(self):
        self._process = subprocess.Popen(self._command, stdout=subprocess.DEVNULL)
        try:
            until(self._ready)
        except BaseException:
            self.kill()
            raise

    def kill(self):
        self._process.kill()
        self._process.wait()

    def _ready(self):
        assert self._process.poll() is None, "the server has exited"
        with contextlib.suppress(OSError):
            return self.request("GET", "/readyz")[0] == 200

    def request(self, method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self._port)) as connection:
            connection.request(method, path, body and json.dumps(body))
            response = connection.getresponse()
            return response.status, response.read()

    def api(self, method, path, body=None):
        status, data = self.request(method, "/api/v1/" + path, body)
        assert status == 200, data
        return json.loads(data)

    def instances(self, namespace):
        """Return the instances of the service ``web``."""
        status, data = self.request("GET", f"/api/v1/services/web/instances?namespace={namespace}")
        assert status in (200, 404), data
        return json.loads(data).get("instances", [])

    def put_flag(self, namespace, name, variants, default, **fields):
        flag = {"name": name, "variants": variants, "default_variant": default, **fields}
        self.api("PUT", "resources", {"resource": {"flag": {"namespace": namespace, **flag}}})


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory, RealServer(directory) as server:
        sys.exit(subprocess.run([*sys.argv[1:], server.url], timeout=PATIENCE).returncode)
