"""Which servers belong to the client's own region, and the order in which a call tries them."""

from __future__ import annotations

import contextlib
import re
import socket
from collections.abc import Sequence

from ._connection import Server
from .errors import InvalidError

_NAMED = re.compile(r"\s*([a-z0-9][a-z0-9-]{0,62})=(.*)")


def may_fail_over(path: str) -> bool:
    """Whether another region may serve a call. Its server also checks the request."""
    return path.startswith(("/api/v1/config/", "/api/v1/subscribe"))


class Regions:
    """Safe for concurrent use. A race can only change the order of attempts."""

    def __init__(self, entries: Sequence[str]) -> None:
        named = [(m[1], m[2]) if (m := _NAMED.fullmatch(e)) else ("", e) for e in entries]
        if not named:
            raise InvalidError("at least one server is required")
        self.servers = [Server.parse(url) for _, url in named]
        self.away: int | None = None
        """The server of another region that gets the calls that may fail over."""
        self.anchor = 0
        """The last server of the own region that answered."""
        self._own = named[0][0]
        self._verdicts = {
            Server.parse(url): "other" for name, url in named if name not in ("", self._own)
        }
        self._resolved: dict[Server, str] = {}
        if self._verdicts and not self._own:
            raise InvalidError("if any server names its region, the first must too: REGION=URL")

    def header(self, server: Server) -> str:
        """Return what a server needs to decide whether the client belongs to its region."""
        if self._verdicts.get(server) == "own":
            return ""
        if self._own:
            return f"region {self._own}"
        if server == self.servers[0]:
            return "first" if len(self.servers) > 1 else ""
        return f"servers {self._addresses(self.servers[0])} {self._addresses(server)}"

    def _addresses(self, server: Server) -> str:
        if server not in self._resolved:
            hosts = {server.host.encode("ascii", "replace").decode()}
            with contextlib.suppress(OSError, UnicodeError):
                hosts.update(str(found[4][0]) for found in socket.getaddrinfo(server.host, None))
            self._resolved[server] = ",".join(
                f"[{host}]:{server.port}" if ":" in host else f"{host}:{server.port}"
                for host in hosts
            )
        return self._resolved[server]

    def note(self, server: Server, header: str) -> None:
        """Record the verdict in a response."""
        verdict, _, name = header.partition(" ")
        if name:
            self._verdicts[server] = verdict
            if verdict == "own" and not self._own:
                self._own = name

    def several(self) -> bool:
        """Whether a server is known to be in another region."""
        return "other" in self._verdicts.copy().values()

    def may_span(self) -> bool:
        """Whether the client's region is known, and a server can be in another one."""
        return bool(self._own) and any(self._verdicts.get(s) != "own" for s in self.servers[1:])

    def foreign(self, index: int) -> bool:
        return self._verdicts.get(self.servers[index], "own") != "own"

    def first(self, current: int, federated: bool) -> int:
        """Return the server for the first attempt of a call."""
        if federated:
            return current if (away := self.away) is None else away
        # The first server is always tried, so that it can explain a wrong region name.
        while current and self._verdicts.get(self.servers[current]) == "other":
            current = (current + 1) % len(self.servers)
        return current

    def after(self, failed: int, federated: bool) -> int:
        """Return the server after one that failed. Other regions come after all of the own."""
        count, anchor = len(self.servers), self.anchor
        if not federated:
            return self.first((failed + 1) % count, False)
        ring = sorted(
            range(count), key=lambda i: count + i if self.foreign(i) else (i - anchor) % count
        )
        return ring[(ring.index(failed) + 1) % count]
