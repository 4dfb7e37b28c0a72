import contextlib
import os
import socket
import ssl
import subprocess
import sys
import textwrap
import uuid
from pathlib import Path

import pytest
from fake import Fake
from servers import PATIENCE, RealServer

from supercluster import Client, SuperClusterError


@pytest.fixture(scope="session")
def server(tmp_path_factory):
    with RealServer(tmp_path_factory.mktemp("server")) as running:
        yield running


@pytest.fixture
def namespace(server):
    name = "n" + uuid.uuid4().hex
    server.api("POST", "tenants/default/namespaces", {"namespace": {"name": name}})
    return name


@pytest.fixture
def errors():
    """What the error hooks of the clients have received."""
    return []


@pytest.fixture
def connect(errors):
    clients = []

    def connect(servers, **options):
        clients.append(
            Client(servers, **{"on_error": errors.append, "timeout": PATIENCE, **options})
        )
        return clients[-1]

    yield connect
    for client in clients:
        with contextlib.suppress(SuperClusterError):
            client.close()


@pytest.fixture
def client(connect, server, namespace):
    return connect(server.url, namespace=namespace)


@pytest.fixture
def new_fake():
    with contextlib.ExitStack() as stack:

        def new_fake(tls=None):
            fake = Fake(tls)
            stack.callback(fake.stop)
            return fake

        yield new_fake


@pytest.fixture
def fake(new_fake):
    return new_fake()


@pytest.fixture
def dead_port():
    """A port that refuses connections, and that no other program can take."""
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield reserved.getsockname()[1]


@pytest.fixture
def dead(dead_port):
    return f"http://127.0.0.1:{dead_port}"


@pytest.fixture(scope="session")
def certificate(tmp_path_factory):
    """The files of a self-signed certificate for 127.0.0.1 and the name ``web``."""
    directory = tmp_path_factory.mktemp("tls")
    command = (
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 "
        "-subj /CN=test -addext subjectAltName=IP:127.0.0.1,DNS:web -out cert.pem -keyout key.pem"
    )
    subprocess.run(command.split(), cwd=directory, check=True, capture_output=True)
    return directory / "cert.pem", directory / "key.pem"


@pytest.fixture
def tls(certificate):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*certificate)
    return context


@pytest.fixture
def run_program(server, namespace):
    """Run a program in which ``client`` is defined, and return the words of its output."""
    tests = Path(__file__).parent
    prelude = f"""
        import os, sys, threading
        from servers import until
        from supercluster import Client
        URL, NAMESPACE = {server.url!r}, {namespace!r}
        client = Client(URL, namespace=NAMESPACE, timeout={PATIENCE})
    """

    def run(source, first=""):
        program = first + textwrap.dedent(prelude) + textwrap.dedent(source)
        result = subprocess.run(
            [sys.executable, "-W", "ignore::DeprecationWarning", "-c", program],
            env={**os.environ, "PYTHONPATH": f"{tests}{os.pathsep}{tests.parent / 'src'}"},
            capture_output=True,
            text=True,
            timeout=2 * PATIENCE,
        )
        assert (result.returncode, result.stderr) == (0, "")
        return result.stdout.split()

    return run
