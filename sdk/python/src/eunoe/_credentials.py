"""The caller's credentials. Files are reloaded while in use. If one is unusable, its last content stays in effect."""

import re
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import grpc

from . import _text_file
from ._status import bad_context
from .context import Context, Pem, Token
from .errors import EunoeError

RELOAD_SECONDS = 5
_TOKEN_BYTES_MAX = 12_288

Metadata = tuple[tuple[str, str], ...]


@dataclass(frozen=True, repr=False)
class Tls:
    ca: bytes
    cert: bytes | None
    key: bytes | None

    def for_grpc(self) -> grpc.ChannelCredentials:
        return grpc.ssl_channel_credentials(self.ca, self.key, self.cert)


class Credentials:
    def __init__(self, context: Context) -> None:
        self._context = context
        self.tls = self._read_tls()
        self._bearer = () if callable(context.token) else _bearer(context.token)
        self._read_at = time.monotonic()

    def refresh(self, age: float = RELOAD_SECONDS) -> None:
        """Reloads the files if they were last read at least `age` seconds ago."""
        if time.monotonic() - self._read_at < age:
            return
        self._read_at = time.monotonic()
        with suppress(EunoeError):
            self.tls = self._read_tls()
        if isinstance(self._context.token, Path):
            with suppress(EunoeError):
                self._bearer = _bearer(self._context.token)

    def metadata(self) -> Metadata:
        token = self._context.token
        return _bearer(token()) if callable(token) else self._bearer

    def _read_tls(self) -> Tls:
        cert, key = self._context.cert, self._context.key
        return Tls(
            _pem(self._context.ca, "CERTIFICATE", "the CA certificate"),
            None if cert is None else _pem(cert, "CERTIFICATE", "the client certificate"),
            None if key is None else _pem(key, "PRIVATE KEY", "the client key"),
        )


def _pem(source: Pem, label: str, what: str) -> bytes:
    if isinstance(source, str) and ("-----" in source or "\n" in source):
        # An error that named this "path" would quote a key.
        raise bad_context(f"{what} is a str, which is read as a path: pass PEM data as bytes")
    text = _text_file.read(Path(source) if isinstance(source, str) else source, what)
    if not re.search(rf"^-----END (?:EC |RSA )?{label}-----", text, re.MULTILINE):
        name = what if isinstance(source, bytes) else f"{what} {source}"
        raise bad_context(f"{name} contains no unencrypted {label} in PEM format")
    return text.encode()


def _bearer(source: Token | None) -> Metadata:
    if source is None:
        return ()
    text = _text_file.read(source, "the token") if isinstance(source, Path) else source
    token = text.strip() if isinstance(text, str) else ""
    if len(token) > _TOKEN_BYTES_MAX or not re.fullmatch(r"[!-~]+", token):
        raise bad_context(f"the token must be 1 to {_TOKEN_BYTES_MAX} printable ASCII characters")
    return (("authorization", f"Bearer {token}"),)
