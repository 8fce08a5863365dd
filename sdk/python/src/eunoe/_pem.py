"""Finds the certificates or the private key in a PEM file as people save it. Nothing here quotes the file.

The rules are those of `crates/types/src/pem.rs`, except that gRPC can use a `TRUSTED CERTIFICATE`.
"""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Literal

from . import _text_file
from ._status import bad_context
from .context import Pem

_START, _END = "-----BEGIN ", "-----END "
_CERTIFICATES = {"CERTIFICATE", "X509 CERTIFICATE", "TRUSTED CERTIFICATE"}
_KEYS = {"PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY", "ENCRYPTED PRIVATE KEY"}
_EXPECTED = _CERTIFICATES | _KEYS | {"EC PARAMETERS", "DH PARAMETERS"}
_OTHERS = {
    **dict.fromkeys(["PKCS7", "CMS"], "a PKCS#7 bundle; convert it with `openssl pkcs7 -print_certs`"),
    **dict.fromkeys(["CERTIFICATE REQUEST", "NEW CERTIFICATE REQUEST"], "a certificate request"),
    **dict.fromkeys(["PUBLIC KEY", "RSA PUBLIC KEY"], "a public key"),
    "OPENSSH PRIVATE KEY": "an OpenSSH key; convert it with `ssh-keygen -p -m PKCS8`",
    "X509 CRL": "a revocation list; revoke keys with `eunoe cluster revoke`",
}
_ENCRYPTED = "an encrypted private key"
# Includes the line feeds that JSON escapes.
_BLANK = re.compile(r"[ \t\n\ufeff]|\\[nr]")

# The line and the description of each content that is not used.
_Skipped = list[tuple[int, str]]


def name_of(source: Pem, what: str) -> str:
    return what if isinstance(source, bytes) else f"{what} {source}"


def read(source: Pem, wanted: Literal["CERTIFICATE", "PRIVATE KEY"], what: str) -> tuple[bytes, list[str]]:
    """Returns all certificates or the first key in strict PEM, and a warning for everything that is not used."""
    if isinstance(source, str) and ("-----" in source or "\n" in source):
        # An error that named this "path" would quote a key.
        raise bad_context(f"{what} is a str, which is read as a path: pass PEM data as bytes")
    text = _text_file.read(Path(source) if isinstance(source, str) else source, what, errors="replace")
    name, is_key = name_of(source, what), wanted == "PRIVATE KEY"
    found: list[str] = []
    skipped: _Skipped = []
    for line, label, body in _blocks(text, name, skipped):
        if label not in _EXPECTED:
            skipped.append((line, _OTHERS.get(label, "a block of an unknown type")))
        elif label not in (_KEYS if is_key else _CERTIFICATES):
            continue
        elif is_key and (label.startswith("ENCRYPTED") or "4,ENCRYPTED" in body):
            skipped.append((line, _ENCRYPTED))
        elif is_key and found:
            skipped.append((line, "a second private key"))
        elif re.fullmatch(r"[A-Za-z0-9+/=]+", digits := _BLANK.sub("", body)):
            label, lines = label.removeprefix("X509 "), "\n".join(re.findall(".{1,64}", digits))
            found.append(f"{_START}{label}-----\n{lines}\n{_END}{label}-----\n")
        else:
            raise bad_context(f"{name} is damaged: the block in line {line} is not base64")
    if not found:
        raise bad_context(f"{name} {_why_unusable(text, wanted, skipped)}")
    file = what if isinstance(source, bytes) else source
    return "".join(found).encode(), [f"part of {file} is ignored: line {line} has {it}" for line, it in skipped]


def _why_unusable(text: str, wanted: str, skipped: _Skipped) -> str:
    if any(content == _ENCRYPTED for _, content in skipped):
        return "is encrypted: remove the passphrase with `openssl pkey -in OLD -out NEW`"
    if skipped:
        return "cannot be used: line {} has {}".format(*skipped[0])
    if not text.strip():
        return "is empty"
    if text.startswith("0") and "\ufffd" in text:
        return "is binary (DER or PKCS#12): convert it to PEM with openssl"
    return f"contains no unencrypted {wanted} in PEM format"


def _blocks(text: str, name: str, skipped: _Skipped) -> Iterator[tuple[int, str, str]]:
    """Yields the line, label and body of each block. One after other text may be disabled deliberately."""
    (before, *parts), line = text.split(_START), 1
    for part in [*parts, None]:
        if _END in before:
            skipped.append((line + before.count("\n", 0, before.index(_END)), "an END line without its start"))
        if part is None:
            return
        line += before.count("\n")
        label, _, rest = part.partition("-----")
        body, end, after = rest.partition(f"{_END}{label}-----")
        if _BLANK.sub("", before.rpartition("\n")[2]):
            skipped.append((line, "a block after other text; start it on a line of its own, or delete it"))
        elif not end:
            raise bad_context(f"{name} is incomplete: the block in line {line} has no END line")
        else:
            yield line, label, body
        before = after if end else part
        line += part.count("\n") - before.count("\n")
