"""The TLS credentials, and what gRPC does not report about them: an unusable file, and a node's alert."""

import base64
import os
import re
import socket
import ssl
import time
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import grpc

from ._files import name_of, read_pem
from ._status import bad_context
from .context import Context
from .errors import EunoeError, UnauthenticatedError

# The HTTP/2 preface with empty settings. A node may wait for it before it sends anything.
_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0"
_CA, _CERT, _KEY = "the CA certificate", "the client certificate", "the client key"
_PLAIN_KEY = re.compile(
    rb"^-----BEGIN ((?:RSA |EC )?PRIVATE KEY)-----[ \r]*\n[\w+/=\s]+^-----END \1-----", re.MULTILINE
)
_MISMATCHES = {"KEY_VALUES_MISMATCH", "KEY_TYPE_MISMATCH", "NO_CERTIFICATE_ASSIGNED"}
_UNTRUSTED = (
    "it does not chain to an authority that the node trusts; if an intermediate issued it, append that to the file"
)
_MALFORMED = "it is malformed, is an authority's, or has an unsupported extension"
_ALERTS = {
    "UNKNOWN_CA": ("CERTIFICATE_UNTRUSTED", _UNTRUSTED),
    "DECRYPT_ERROR": ("CERTIFICATE_UNTRUSTED", _UNTRUSTED),
    "ACCESS_DENIED": (
        "CERTIFICATE_IDENTITY",
        "it must have exactly one URI, spiffe://REALM/tenant/TENANT/role/ROLE, with this cluster's realm, and a "
        "role and tenant that its authority may certify",
    ),
    "UNSUPPORTED_CERTIFICATE": ("CERTIFICATE_UNUSABLE", "it lacks the extended key usage clientAuth"),
    "BAD_CERTIFICATE": ("CERTIFICATE_UNUSABLE", _MALFORMED),
    "CERTIFICATE_UNKNOWN": ("CERTIFICATE_UNUSABLE", _MALFORMED),
    "CERTIFICATE_EXPIRED": (
        "CERTIFICATE_EXPIRED",
        "it is not currently valid; compare the clocks, and check the certificates in its chain",
    ),
    "CERTIFICATE_REVOKED": ("KEY_REVOKED", "its key is revoked"),
}
_REASONS = {reason for reason, _ in _ALERTS.values()} | {"CERTIFICATE_NOT_YET_VALID", "CERTIFICATE_REQUIRED"}
# Two adjacent times in DER, each a UTCTime or a GeneralizedTime.
_VALIDITY = re.compile(rb"\x30[\x1e\x20\x22]" + rb"(?:\x17\x0d|\x18\x0f)(\d{12}|\d{14})Z" * 2)


@dataclass(frozen=True, repr=False)
class Tls:
    ca: bytes
    cert: bytes | None
    key: bytes | None

    def for_grpc(self) -> grpc.ChannelCredentials:
        return grpc.ssl_channel_credentials(self.ca, self.key, self.cert)


def read_tls(context: Context, previous: Tls | None) -> Tls:
    """Reads the credentials, and has `ssl` check new ones. With unusable ones, gRPC would only fail to connect."""
    tls = Tls(
        read_pem(context.ca, _CA),
        None if context.cert is None else read_pem(context.cert, _CERT),
        None if context.key is None else read_pem(context.key, _KEY),
    )
    if tls == previous:
        return tls
    settings = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # It never connects, and the nodes decide whether a certificate is strong enough.
    settings.set_ciphers("DEFAULT:@SECLEVEL=0")
    cert, key = name_of(context.cert, _CERT), name_of(context.key, _KEY)
    for name, pem in (name_of(context.ca, _CA), tls.ca), (cert, tls.cert):
        try:
            if pem is not None:
                _trust(settings, pem)
        except (ssl.SSLError, ValueError):
            raise bad_context(f"{name} is not a certificate in PEM, or is damaged") from None
    unusable = bad_context(f"{key} is not an unencrypted private key in PEM")
    try:
        _present(settings, tls, context)
    except ssl.SSLError as error:
        raise (bad_context(f"{key} does not match {cert}") if error.reason in _MISMATCHES else unusable) from None
    except OSError:
        # `ssl` has no file to read, so only the key's outline can be checked.
        if not _PLAIN_KEY.search(tls.key or b""):
            raise unusable from None
    return tls


def read_alert(address: str, tls: Tls, context: Context, timeout: float) -> str | None:
    """Connects to a node, and returns the name of the alert with which it refuses the handshake. It blocks."""
    host, _, port = address.rpartition(":")
    until = time.monotonic() + timeout
    try:
        settings = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        settings.minimum_version = ssl.TLSVersion.TLSv1_3
        settings.set_alpn_protocols(["h2"])
        _trust(settings, tls.ca)
        _present(settings, tls, context)
        with (
            socket.create_connection((host.strip("[]"), int(port)), timeout) as plain,
            settings.wrap_socket(plain, server_hostname=context.server_name, do_handshake_on_connect=False) as secure,
        ):
            secure.settimeout(max(0, until - time.monotonic()))
            secure.do_handshake()
            # The alert may be readable although the node has closed the connection.
            with suppress(ConnectionError, ssl.SSLEOFError):
                secure.sendall(_PREFACE)
            secure.settimeout(max(0, until - time.monotonic()))
            secure.recv(1)
    except (OSError, ValueError) as error:
        return str(getattr(error, "reason", "")).partition("_ALERT_")[2] or None
    return None


def refusal(alert: str | None, tls: Tls, context: Context) -> EunoeError | None:
    """Returns the error for an alert that concerns the client's certificate."""
    if alert == "CERTIFICATE_REQUIRED":
        message = "the node requires a client certificate, because it has no `[identity.oidc]` for tokens"
        return UnauthenticatedError(alert, message)
    if alert not in _ALERTS or tls.cert is None:
        return None
    reason, cause = (alert == "CERTIFICATE_EXPIRED" and _invalidity(tls.cert)) or _ALERTS[alert]
    return UnauthenticatedError(reason, f"the node refused {name_of(context.cert, _CERT)}: {cause}")


def is_refusal(error: EunoeError) -> bool:
    return not error.from_node and error.reason in _REASONS


def _invalidity(chain: bytes) -> tuple[str, str] | None:
    """Returns the reason and the cause if, by this machine's clock, the first certificate is not valid."""
    with suppress(ValueError):
        if validity := _VALIDITY.search(base64.b64decode(chain.partition(b"CERTIFICATE-----")[2].partition(b"-")[0])):
            start, end = (_time(digits.decode()) for digits in validity.groups())
            if datetime.now(UTC) < start:
                return "CERTIFICATE_NOT_YET_VALID", f"it is not valid before {start:%Y-%m-%dT%H:%M:%SZ}"
            if datetime.now(UTC) > end:
                return "CERTIFICATE_EXPIRED", f"it expired on {end:%Y-%m-%dT%H:%M:%SZ}"
    return None


def _time(digits: str) -> datetime:
    century = "" if len(digits) == 14 else "20" if digits < "50" else "19"
    return datetime.strptime(century + digits, "%Y%m%d%H%M%S").replace(tzinfo=UTC)


def _trust(settings: ssl.SSLContext, pem: bytes) -> None:
    # gRPC uses a `TRUSTED CERTIFICATE`, but `cadata` would skip it.
    settings.load_verify_locations(cadata=pem.decode().replace("TRUSTED CERTIFICATE", "CERTIFICATE"))


def _present(settings: ssl.SSLContext, tls: Tls, context: Context) -> None:
    """Loads the client's certificate. `ssl` reads only files, and the key must never be written to a disk."""
    if tls.cert is None or tls.key is None:
        return
    # Without a password, OpenSSL would ask for one on the terminal.
    if hasattr(os, "memfd_create"):
        with suppress(FileNotFoundError, PermissionError), ExitStack() as files:
            settings.load_cert_chain(_in_memory(tls.cert, files), _in_memory(tls.key, files), password="")
            return
    if not isinstance(context.cert, str | Path) or not isinstance(context.key, str | Path):
        raise FileNotFoundError
    settings.load_cert_chain(context.cert, context.key, password="")


def _in_memory(content: bytes, files: ExitStack) -> str:
    """Returns the path of a file that exists until `files` is closed."""
    file = files.enter_context(os.fdopen(os.memfd_create("eunoe"), "wb"))
    file.write(content)
    file.flush()
    return f"/proc/self/fd/{file.fileno()}"
