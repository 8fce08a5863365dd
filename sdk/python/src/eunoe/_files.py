"""Reads the context, tokens, certificates and keys. No error quotes their content."""

from contextlib import suppress
from pathlib import Path

from ._status import bad_context

_BYTES_MAX = 1024 * 1024


def name_of(source: str | Path | bytes | None, what: str) -> str:
    return f"{what} {source}" if isinstance(source, str | Path) else what


def read_text(source: str | Path | bytes, what: str) -> str:
    """Returns the text of a file, or of its bytes. `what` describes it in errors."""
    name = name_of(source, what)
    if not isinstance(source, bytes):
        try:
            with Path(source).open("rb") as file:
                source = file.read(_BYTES_MAX + 1)
        except OSError as error:
            raise bad_context(f"cannot read {name}: {error.strerror}") from None
    if len(source) > _BYTES_MAX:
        raise bad_context(f"{name} is larger than 1 MiB")
    # UTF-16 without a byte order mark would pass for UTF-8.
    if b"\0" not in source:
        with suppress(UnicodeDecodeError):
            return source.decode("utf-8-sig")
    raise bad_context(f"{name} is binary or in another encoding: save it as UTF-8 text")


def read_pem(source: str | Path | bytes, what: str) -> bytes:
    if isinstance(source, str) and ("-----" in source or "\n" in source):
        # An error that named this "path" would quote a key.
        raise bad_context(f"{what} is a str, which is read as a path: pass PEM data as bytes")
    # `ssl` takes only ASCII, but the comments in a bundle may have other characters.
    return read_text(source, what).encode("ascii", "ignore")
