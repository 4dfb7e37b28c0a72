"""Assembles the parts of a client. Client and AsyncClient are two interfaces to a Session."""

from __future__ import annotations

import ssl
import time
from collections.abc import Callable, Sequence
from typing import Any
from urllib.parse import urlencode

from . import _process
from ._callbacks import Callbacks, log_error
from ._credentials import TLS, FilePath, token_source
from ._decode import Decoder
from ._lock_watch import Holder, LockWatch, holders, lock_path
from ._subscriptions import Subscriptions
from ._target import Selector, Target
from ._transport import Transport, check_timeout
from ._views import MISSING, EntryView, PrefixView, View
from .discovery import Service, service_decoder
from .entries import Entries
from .errors import ClosedError, NotFoundError, SuperClusterError
from .flags import Flags, decode_definition
from .handle import Handle
from .keys import Keys
from .layers import LayeredHandle, LayersView
from .lease import Leases
from .registration import InstanceOptions, Registration
from .secret import Secrets
from .secret_handle import SecretHandle

ServiceKey = tuple[str, str, str, str]
"""The name, port, tag and zone of a lookup."""


class Session:
    """Safe for concurrent use. Its methods block."""

    def __init__(
        self,
        transport: Transport,
        callbacks: Callbacks,
        scope: dict[str, str],
        cache_file: FilePath | None,
    ) -> None:
        self.callbacks = callbacks
        self.subscriptions = Subscriptions(transport, callbacks, scope, cache_file)
        self.entries = Entries(transport, scope)
        self.secrets = Secrets(transport, scope)
        self.keys = Keys(transport, scope)
        self.leases = Leases(transport, scope, callbacks)
        self.lookups: dict[ServiceKey, Handle[Service]] = {}
        self.flag_sets: dict[str, Flags] = {}
        self._transport = transport
        self._scope = scope
        transport.namespace = f"{scope['tenant']}/{scope['namespace']}"
        self._registrations: set[Registration] = set()
        # Handles and heartbeats outlive the Client object, and still need the fork and exit hooks.
        callbacks.owner = self
        _process.track(self)

    def watch(self, selector: Selector, view: View, timeout: float | None) -> Handle[Any]:
        owner = self.subscriptions
        return owner.open(selector, lambda target: Handle(owner, target, view), timeout)

    def watch_entry(
        self, name: str, decoder: Decoder, default: Any, timeout: float | None
    ) -> Handle[Any]:
        selector = Selector("config", (name,), raw=decoder.raw)
        return self.watch(selector, EntryView(name, decoder, default), timeout)

    def watch_prefix(self, prefix: str, decoder: Decoder, timeout: float | None) -> Handle[Any]:
        selector = Selector("config", prefix=prefix, raw=decoder.raw)
        return self.watch(selector, PrefixView(f"the prefix {prefix!r}", decoder), timeout)

    def watch_layers(self, view: LayersView, timeout: float | None) -> LayeredHandle[Any]:
        owner, selector = self.subscriptions, view.selector()
        if not selector.names:
            return LayeredHandle(owner, Target(selector), view)
        return owner.open(selector, lambda target: LayeredHandle(owner, target, view), timeout)

    def watch_secret(self, name: str, optional: bool, timeout: float | None) -> SecretHandle:
        timeout = self._transport.timeout if timeout is None else check_timeout(timeout)
        deadline, owner = time.monotonic() + timeout, self.subscriptions
        handle = owner.open(
            Selector("secret", (name,)),
            lambda target: SecretHandle(owner, target, self.secrets, optional),
            timeout,
        )
        try:
            handle._load(max(deadline - time.monotonic(), 0.01))
        except BaseException:
            handle.close()
            raise
        return handle

    def watch_service(self, key: ServiceKey, timeout: float | None) -> Handle[Service]:
        name, port, tag, zone = key
        selector = Selector("service", (name,), port=port, tag=tag, zone=zone)
        return self.watch(selector, EntryView(name, service_decoder(name)), timeout)

    def lookup(self, key: ServiceKey, timeout: float | None) -> Handle[Service]:
        return self.lookups.setdefault(key, self.watch_service(key, timeout))

    def flags(self, prefix: str, timeout: float | None) -> Flags:
        view = PrefixView("the flags", decode_definition)
        flags = Flags(self.watch(Selector("flag", prefix=prefix), view, timeout))
        return self.flag_sets.setdefault(prefix, flags)

    def get(self, name: str, decoder: Decoder, default: Any, timeout: float | None) -> Any:
        try:
            entry = self.entries.get_value(name, decoder.raw, timeout)
        except NotFoundError:
            if default is MISSING:
                raise
            return default
        return decoder(entry)

    def register(
        self, service: str, address: str, port: int, options: InstanceOptions
    ) -> Registration:
        if self.subscriptions.closed:
            raise ClosedError("the client is closed")
        report, active = self.callbacks.report, self._registrations
        return Registration(
            self._transport, self._scope, report, active, service, address, port, options
        )

    def leader(self, name: str, timeout: float | None) -> Holder | None:
        path = f"{lock_path('locks', name)}?{urlencode(self._scope)}"
        found = self._transport.call(
            "GET", path, None, lambda connection: holders(connection.read()), timeout=timeout
        )
        return found[0] if found else None

    def watch_lock(self, name: str) -> LockWatch:
        return LockWatch(self._transport, self._scope, name)

    def close(self, timeout: float | None = None) -> None:
        """Close everything, and then raise the first error of a revocation or deregistration."""
        if self.subscriptions.closed:
            return
        deadline = time.monotonic() + (timeout or self._transport.timeout)
        errors = []
        try:
            self.leases.closed = True
            self.subscriptions.close()
            for lease in self.leases.active.copy():
                try:
                    lease.revoke(timeout=max(deadline - time.monotonic(), 0.05))
                except SuperClusterError as error:
                    error.message = f"cannot revoke lease {lease.id:x}: {error.message}"
                    errors.append(error)
            for registration in self._registrations.copy():
                try:
                    registration.close(timeout=max(deadline - time.monotonic(), 0.05))
                except SuperClusterError as error:
                    error.message = f"cannot deregister {registration.service}: {error.message}"
                    errors.append(error)
        finally:
            self._transport.close()
        if errors:
            raise errors[0]

    def close_at_exit(self, timeout: float) -> None:
        try:
            self.close(timeout)
        except SuperClusterError as error:
            log_error(error)

    def after_fork(self) -> None:
        self.callbacks.after_fork()
        self._transport.after_fork()
        self._registrations.clear()
        self.leases.active.clear()
        if self.subscriptions.closed:
            self._transport.close()
        else:
            self.subscriptions.after_fork()


class BaseClient:
    """The constructor of both clients."""

    _in_loop = False

    def __init__(
        self,
        servers: str | Sequence[str] = "http://127.0.0.1:8500",
        *,
        tenant: str = "default",
        namespace: str = "default",
        token: str | Callable[[], str] | None = None,
        token_file: FilePath | None = None,
        ca_file: FilePath | None = None,
        cert_file: FilePath | None = None,
        key_file: FilePath | None = None,
        ssl_context: ssl.SSLContext | None = None,
        cache_file: FilePath | None = None,
        timeout: float = 10.0,
        on_error: Callable[[SuperClusterError], object] | None = None,
    ) -> None:
        """Create a client. It connects when it is first used.

        Args:
            servers: The URLs of the HTTP API, as a list or separated by commas. The region of
                the first is the client's own. Only federated records and lookups fail over to
                other regions. ``REGION=URL`` names the region of a server.
            tenant: The tenant of all calls.
            namespace: The namespace of all calls.
            token: A token, or a function that returns the current one for each request.
            token_file: A file with the token, which is read for each request.
            ca_file: The CA certificates that verify the servers. Default: those of the system.
            cert_file: A client certificate.
            key_file: Its private key, unless ``cert_file`` contains it.
            ssl_context: Replaces ``ca_file``, ``cert_file`` and ``key_file``.
            cache_file: Stores the watched values, so that the program can start without a server.
            timeout: The seconds for which a call or the first load of a handle is retried.
            on_error: Receives background errors. Default: the logger ``supercluster``.
        """
        tls = TLS(ssl_context, ca_file, cert_file, key_file)
        self._session = Session(
            Transport(servers, token_source(token, token_file), tls, timeout),
            Callbacks(on_error, self._in_loop),
            {"tenant": tenant or "default", "namespace": namespace or "default"},
            cache_file,
        )
