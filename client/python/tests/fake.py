"""An HTTP server whose responses a test scripts, for failures that are hard to cause for real."""

import contextlib
import json
import queue
import socket
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from servers import PATIENCE


def entry(name, value, revision=1):
    return {"name": name, "revision": str(revision), "format": "json", "value": json.dumps(value)}


def message(revision, *entries, target=0, replace=False, **fields):
    update = {"target": target, "replace": replace, "revision": str(revision), "entries": entries}
    updates = [update] if entries or replace else []
    return {"updates": updates, "revision": str(revision), "epoch": "e1", **fields}


class Exchange(BaseHTTPRequestHandler):
    """One request. A stream stays open until the test ends it or the client leaves."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_arguments):
        pass

    def handle(self):
        with contextlib.suppress(OSError):
            super().handle()

    def serve(self):
        self.data = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.body = json.loads(self.data) if self.data.startswith(b"{") else None
        self.server.requests.append((self.path, self.headers, self.body))
        self.server.respond(self)

    do_GET = do_POST = do_PUT = do_DELETE = serve

    def reply(self, body, status=200, **headers):
        data = json.dumps(body).encode() + b"\n"
        self.send_response(status)
        for name, value in {"Content-Length": len(data), **headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(data)

    def send(self, *lines):
        for line in lines:
            data = line if isinstance(line, bytes) else json.dumps(line).encode() + b"\n"
            self.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))

    def drop(self):
        self.close_connection = True
        self.connection.shutdown(socket.SHUT_RDWR)

    def hang(self):
        self.close_connection = True
        self.rfile.read(1)


class Fake(ThreadingHTTPServer):
    """By default, it serves ``once`` requests from ``values``, and passes streams to the test."""

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Exchange)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.server_port}"
        self.values = {"a": 1}
        self.requests = []
        self.respond = self.subscribe
        self._streams = queue.Queue()
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def subscribe(self, exchange):
        if exchange.body.get("once"):
            names = exchange.body["targets"][0].get("names", self.values)
            entries = [entry(name, self.values[name]) for name in names if name in self.values]
            exchange.reply(message(1, *entries, replace=True))
            return
        exchange.send_response(200)
        exchange.send_header("Transfer-Encoding", "chunked")
        exchange.end_headers()
        self._streams.put(exchange)
        exchange.hang()

    def stream(self):
        return self._streams.get(timeout=PATIENCE)

    def reject(self, kind, status, text="rejected"):
        self.respond = lambda exchange: exchange.reply({"kind": kind, "message": text}, status)

    def stop(self):
        self.shutdown()
        self.server_close()
