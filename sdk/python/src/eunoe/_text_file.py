"""Reads a text file as editors and shells save it: with byte order marks, in UTF-16, or with CRLF."""

from pathlib import Path

from ._status import bad_context

_BYTES_MAX = 1024 * 1024


def read(source: Path | bytes, what: str, *, errors: str = "strict") -> str:
    """Returns the text of a file, or of its bytes. `what` names it in an error. `errors` is that of `decode`."""
    if isinstance(source, Path):
        what = f"{what} {source}"
        try:
            with source.open("rb") as file:
                source = file.read(_BYTES_MAX + 1)
        except OSError as error:
            raise bad_context(f"cannot read {what}: {error.strerror}") from None
    if len(source) > _BYTES_MAX:
        raise bad_context(f"{what} is larger than 1 MiB")
    # These files start with an ASCII character, so in UTF-16 one of the first two bytes is zero.
    if source.startswith(b"\xff\xfe") or source[1:2] == b"\0":
        encoding = "utf-16-le"
    elif source.startswith((b"\xfe\xff", b"\0")):
        encoding = "utf-16-be"
    else:
        encoding = "utf-8"
    try:
        text = source.decode(encoding, errors)
    except UnicodeDecodeError:
        raise bad_context(f"{what} is neither UTF-8 nor UTF-16") from None
    # Concatenated files, such as a certificate chain, have a mark at the start of each part.
    lines = text.replace("\r\n", "\n").replace("\r", "\n").split("\n")
    return "\n".join(line.lstrip("\ufeff") for line in lines)
