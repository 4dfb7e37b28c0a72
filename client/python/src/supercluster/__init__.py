"""The SuperCluster client: configuration, secrets, feature flags and service addresses in memory.

>>> limits = Client("http://127.0.0.1:8500").watch("shop/limits")
>>> limits.get()
{'max': 5}
"""

from ._lock_watch import Holder
from .async_client import AsyncClient
from .client import Client
from .discovery import Endpoint, Service
from .entries import Fence, StoredEntry
from .errors import (
    BusyError,
    CacheError,
    CallbackError,
    CanceledError,
    ClosedError,
    ConflictError,
    DeadlineError,
    DecodeError,
    DeniedError,
    ExistsError,
    InvalidError,
    LostError,
    NotFoundError,
    OutcomeUnknownError,
    SealedError,
    SuperClusterError,
    TooLargeError,
    UnauthenticatedError,
    UnavailableError,
    UnsupportedError,
)
from .flags import Evaluation, Flags
from .handle import Handle, Status
from .keys import KeyValue
from .layers import LayeredHandle
from .lease import Lease
from .lock import Leadership, Lock
from .registration import Registration
from .secret import Secret
from .secret_handle import SecretHandle

__all__ = [
    "AsyncClient",
    "BusyError",
    "CacheError",
    "CallbackError",
    "CanceledError",
    "Client",
    "ClosedError",
    "ConflictError",
    "DeadlineError",
    "DecodeError",
    "DeniedError",
    "Endpoint",
    "Evaluation",
    "ExistsError",
    "Fence",
    "Flags",
    "Handle",
    "Holder",
    "InvalidError",
    "KeyValue",
    "LayeredHandle",
    "Leadership",
    "Lease",
    "Lock",
    "LostError",
    "NotFoundError",
    "OutcomeUnknownError",
    "Registration",
    "SealedError",
    "Secret",
    "SecretHandle",
    "Service",
    "Status",
    "StoredEntry",
    "SuperClusterError",
    "TooLargeError",
    "UnauthenticatedError",
    "UnavailableError",
    "UnsupportedError",
]
