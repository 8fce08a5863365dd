"""The TLS credentials, and what gRPC does not report about them: a mismatched key."""

import os
import ssl
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import grpc

from ._pem import name_of
from ._status import bad_context
from .context import Context, Pem

_MISMATCHES = {"KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED"}


@dataclass(frozen=True, repr=False)
class Tls:
    ca: bytes
    cert: bytes | None
    key: bytes | None

    def for_grpc(self) -> grpc.ChannelCredentials:
        return grpc.ssl_channel_credentials(self.ca, self.key, self.cert)


def check_key(tls: Tls, context: Context) -> None:
    """Fails if the key is known to belong to another certificate. Any other problem is left to gRPC."""
    try:
        _present(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), tls, context)
    except OSError as error:
        if getattr(error, "reason", None) in _MISMATCHES:
            key = name_of(context.key or b"", "the client key")
            raise bad_context(f"{key} does not match {_certificate_name(context)}") from None


def _certificate_name(context: Context) -> str:
    return name_of(context.cert or b"", "the client certificate")


def _present(settings: ssl.SSLContext, tls: Tls, context: Context) -> None:
    """Loads the client's certificate. `ssl` reads only files, and the key must never be written to a disk."""
    if tls.cert is None or tls.key is None:
        return
    if hasattr(os, "memfd_create"):
        with suppress(FileNotFoundError, PermissionError), open(os.memfd_create("eunoe"), "wb") as memory:
            memory.write(tls.cert + tls.key)
            memory.flush()
            settings.load_cert_chain(f"/proc/self/fd/{memory.fileno()}")
            return
    # Without a password, OpenSSL would ask for one on the terminal.
    settings.load_cert_chain(_strict_file(context.cert, tls.cert), _strict_file(context.key, tls.key), password="")


def _strict_file(source: Pem | None, pem: bytes) -> Path:
    """Returns the caller's own file, if OpenSSL finds the same content in it as the SDK."""
    if isinstance(source, str | Path) and b"\n" + pem in b"\n" + Path(source).read_bytes().replace(b"\r\n", b"\n"):
        return Path(source)
    raise FileNotFoundError
