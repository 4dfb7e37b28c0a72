"""Tokens and TLS settings. Both are read again for new connections, so they can be rotated."""

from __future__ import annotations

import codecs
import os
import re
import ssl
from collections.abc import Callable
from pathlib import Path

from .errors import InvalidError, UnauthenticatedError

FilePath = str | os.PathLike[str]

_MAX_TOKEN = 32 << 10


def _checked(token: object, origin: str) -> str:
    if not isinstance(token, str) or not token.strip():
        raise InvalidError(f"{origin} is empty or is not a string")
    if len(token) > _MAX_TOKEN or not re.fullmatch(r"[!-~]+", token.strip()):
        raise InvalidError(f"{origin} must be one word of ASCII, of at most 32 KiB")
    return token.strip()


def _read_token(path: Path) -> str:
    try:
        with path.open("rb") as file:
            data = file.read(_MAX_TOKEN + 1)
    except OSError as error:
        raise InvalidError(f"cannot read the token file {path}: {error.strerror}") from None
    encoding = "utf-16" if data[:2] in (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE) else "utf-8-sig"
    return _checked(data.decode(encoding, "replace"), f"the token in {path}")


def _call(function: Callable[[], str]) -> str:
    try:
        token = function()
    except Exception as error:
        raise UnauthenticatedError(f"the token function raised {type(error).__name__}") from error
    return _checked(token, "the result of the token function")


def token_source(
    token: str | Callable[[], str] | None, token_file: FilePath | None
) -> Callable[[], str] | None:
    """Return a function that returns the current token, or None if there is no token."""
    if token is not None and token_file is not None:
        raise InvalidError("token and token_file cannot be combined")
    if token_file is not None:
        path = Path(token_file).absolute()
        return lambda: _read_token(path)
    if token is None:
        return None
    if callable(token):
        return lambda: _call(token)
    fixed = _checked(token, "the token")
    return lambda: fixed


class TLS:
    """Provides the SSL context, and builds a new one when one of its files has changed."""

    def __init__(
        self,
        context: ssl.SSLContext | None,
        ca_file: FilePath | None,
        cert_file: FilePath | None,
        key_file: FilePath | None,
    ) -> None:
        self._files = [
            None if path is None else Path(path).absolute()
            for path in (ca_file, cert_file, key_file)
        ]
        if context and any(self._files):
            raise InvalidError("ssl_context cannot be combined with ca_file, cert_file or key_file")
        if key_file is not None and cert_file is None:
            raise InvalidError("key_file requires cert_file")
        self.configured = bool(context) or any(self._files)
        self._context = context
        self._versions: list[tuple[int, int]] = []

    def context(self) -> ssl.SSLContext:
        try:
            stats = [path.stat() for path in self._files if path]
            versions = [(stat.st_ino, stat.st_mtime_ns) for stat in stats]
            if self._context is None or versions != self._versions:
                self._context, self._versions = self._load(), versions
        except (OSError, ValueError) as error:
            # While the files are being replaced, the previous ones remain in use.
            if self._context is None:
                names = ", ".join(str(path) for path in self._files if path)
                raise InvalidError(f"cannot load the TLS files {names}: {error}") from error
        return self._context

    def _load(self) -> ssl.SSLContext:
        ca_file, cert_file, key_file = self._files
        context = ssl.create_default_context(cafile=ca_file)
        if cert_file:
            # Without a password, OpenSSL would ask for one on the terminal.
            context.load_cert_chain(cert_file, key_file, password="")
        return context
