"""An OpenFeature provider that evaluates flags in process. Extra: ``openfeature``."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

from openfeature.evaluation_context import EvaluationContext
from openfeature.event import ProviderEventDetails
from openfeature.exception import ErrorCode, GeneralError
from openfeature.flag_evaluation import FlagResolutionDetails, Reason
from openfeature.provider import AbstractProvider, Metadata

from ._background import Thread
from ._transport import backoff
from .client import Client
from .errors import ClosedError, SuperClusterError
from .flags import Flags

_MESSAGES = {
    "FLAG_NOT_FOUND": "the flag {} does not exist",
    "TYPE_MISMATCH": "the flag {} has another type",
    "PROVIDER_NOT_READY": "the flag {} has not been loaded yet",
}


def _failure(name: str, default: Any, code: str) -> FlagResolutionDetails[Any]:
    return FlagResolutionDetails(
        default, ErrorCode(code), _MESSAGES[code].format(name), Reason.ERROR
    )


class SuperClusterProvider(AbstractProvider):
    """Serves the flags of a Client, or those that ``await AsyncClient.flags()`` returned.

    ``prefix`` limits a Client to the flags whose names start with it.
    If the flags cannot be loaded at first, the provider keeps trying, and becomes ready later.
    Shutting it down does not close the client.
    """

    def __init__(self, source: Client | Flags, *, prefix: str = "") -> None:
        if not isinstance(source, Client | Flags):
            raise TypeError("the source must be a Client, or the result of flags()")
        if prefix and isinstance(source, Flags):
            raise TypeError("prefix= requires a Client; pass the prefix to flags() instead")
        super().__init__()
        self._prefix = prefix
        self._source = source
        self._flags: Flags | None = None
        self._stops: list[Callable[[], None]] = []
        self._stopped = threading.Event()
        self._retry: Thread | None = None

    def get_metadata(self) -> Metadata:
        return Metadata(name="SuperCluster")

    def initialize(self, evaluation_context: EvaluationContext) -> None:
        self.shutdown()
        stopped = self._stopped = threading.Event()
        try:
            self._load(stopped)
        except SuperClusterError as error:
            self._start_retries()
            raise GeneralError(str(error)) from error

    def shutdown(self) -> None:
        self._stopped.set()
        self._retry = None
        while self._stops:
            self._stops.pop()()

    def _load(self, stopped: threading.Event) -> None:
        source = self._source
        flags = source.flags(prefix=self._prefix) if isinstance(source, Client) else source
        if not stopped.is_set():
            self._stops = [
                flags.on_change(self._changed),
                flags.on_connection_change(self._connected),
            ]
            self._flags = flags

    def _start_retries(self) -> None:
        stopped = self._stopped
        retry = Thread("flags", lambda: self._keep_loading(stopped))
        retry.start()
        self._retry = retry

    def _keep_loading(self, stopped: threading.Event) -> None:
        rounds = 1
        while not stopped.wait(0.1 + backoff(rounds)):
            try:
                self._load(stopped)
            except ClosedError:
                stopped.set()
            except SuperClusterError:
                rounds += 1
            else:
                self.emit_provider_ready(ProviderEventDetails())
                return

    def _changed(self, names: list[str]) -> None:
        self.emit_provider_configuration_changed(ProviderEventDetails(flags_changed=names))

    def _connected(self, connected: bool) -> None:
        if connected:
            self.emit_provider_ready(ProviderEventDetails())
        else:
            message = "the connection is lost; the last known flags are served"
            self.emit_provider_stale(ProviderEventDetails(message=message))

    def _resolve(
        self, name: str, kind: Any, default: Any, context: EvaluationContext | None
    ) -> FlagResolutionDetails[Any]:
        """Evaluate a flag as the type of ``kind``, since the default of a float can be 1."""
        if self._flags is None:
            if self._retry and not self._retry.is_alive() and not self._stopped.is_set():
                self._start_retries()  # This is a forked child.
            return _failure(name, default, "PROVIDER_NOT_READY")
        attributes = dict(context.attributes) if context else {}
        if context and context.targeting_key is not None:
            attributes["targetingKey"] = context.targeting_key
        result = self._flags.details(name, kind, attributes)
        if result.error_code:
            return _failure(name, default, result.error_code)
        return FlagResolutionDetails(
            result.value,
            reason=Reason(result.reason),
            variant=result.variant,
            flag_metadata={"rule": result.rule} if result.rule else {},
        )

    def resolve_boolean_details(
        self,
        flag_key: str,
        default_value: bool,
        evaluation_context: EvaluationContext | None = None,
    ) -> FlagResolutionDetails[bool]:
        return self._resolve(flag_key, False, default_value, evaluation_context)

    def resolve_string_details(
        self, flag_key: str, default_value: str, evaluation_context: EvaluationContext | None = None
    ) -> FlagResolutionDetails[str]:
        return self._resolve(flag_key, "", default_value, evaluation_context)

    def resolve_integer_details(
        self, flag_key: str, default_value: int, evaluation_context: EvaluationContext | None = None
    ) -> FlagResolutionDetails[int]:
        return self._resolve(flag_key, 0, default_value, evaluation_context)

    def resolve_float_details(
        self,
        flag_key: str,
        default_value: float,
        evaluation_context: EvaluationContext | None = None,
    ) -> FlagResolutionDetails[float]:
        return self._resolve(flag_key, 0.0, default_value, evaluation_context)

    def resolve_object_details(
        self, flag_key: str, default_value: Any, evaluation_context: EvaluationContext | None = None
    ) -> FlagResolutionDetails[Any]:
        return self._resolve(flag_key, {}, default_value, evaluation_context)
