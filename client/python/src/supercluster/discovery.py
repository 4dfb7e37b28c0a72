"""The endpoints of a service, in the order of its failover plan."""

from __future__ import annotations

import itertools
import random
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from ._decode import Decoder
from .errors import UnavailableError


@dataclass(frozen=True, slots=True)
class Endpoint:
    """An address at which an instance accepts connections."""

    instance: str = ""
    address: str = ""
    port: int = 0
    weight: int = 0
    share: float = 0.0
    """The fraction of the traffic of its priority that the endpoint should receive."""
    priority: int = 0
    """Endpoints with a higher number are used only if those with a lower one fail."""
    health: str = ""
    region: str = ""
    zone: str = ""

    def __str__(self) -> str:
        """Return ``ADDRESS:PORT``, with brackets around an IPv6 address."""
        host = f"[{self.address}]" if ":" in self.address else self.address
        return f"{host}:{self.port}"


@dataclass(frozen=True, slots=True)
class Service:
    """The endpoints of a service at one moment."""

    name: str = ""
    endpoints: tuple[Endpoint, ...] = ()
    """All endpoints, sorted by priority."""
    protocol: str = ""
    last_known: bool = False
    """True if no instance is healthy, and these are the last endpoints that were."""
    preferred: tuple[Endpoint, ...] = field(init=False, repr=False, compare=False)
    """The endpoints with the lowest priority."""
    _bounds: list[float] = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        lowest = min((endpoint.priority for endpoint in self.endpoints), default=0)
        preferred = tuple(endpoint for endpoint in self.endpoints if endpoint.priority == lowest)
        bounds = list(itertools.accumulate(endpoint.share for endpoint in preferred))
        object.__setattr__(self, "preferred", preferred)
        object.__setattr__(self, "_bounds", bounds)

    def pick(self) -> Endpoint:
        """Choose a preferred endpoint in proportion to its share, or raise UnavailableError."""
        if not self.preferred:
            raise UnavailableError(
                f"the service {self.name} has no endpoints",
                hint="check the names of the service and the port, and the health of its instances",
            )
        if self._bounds[-1] <= 0:
            return random.choice(self.preferred)
        return random.choices(self.preferred, cum_weights=self._bounds)[0]

    def candidates(self) -> Iterator[Endpoint]:
        """Yield a pick, and then the other endpoints by priority, to try until one connects."""
        first = self.pick()
        yield first
        others = [endpoint for endpoint in self.endpoints if endpoint is not first]
        yield from sorted(others, key=lambda endpoint: (endpoint.priority, random.random()))


_decode_endpoints = Decoder(tuple[Endpoint, ...])


def service_decoder(name: str) -> Decoder:
    def decode(body: dict[str, Any]) -> Service:
        endpoints = _decode_endpoints.convert(body.get("endpoints") or [])
        return Service(name, endpoints, body.get("protocol", ""), bool(body.get("last_known")))

    return Decoder(decode=decode)
