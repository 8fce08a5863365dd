"""The caller's credentials. Files are reloaded while in use. If one is unusable, its last content stays in effect."""

import re
import time
from contextlib import suppress
from pathlib import Path

from ._files import read_text
from ._status import bad_context
from ._tls import read_tls
from .context import Context, Token
from .errors import EunoeError, UnauthenticatedError

RELOAD_SECONDS = 5
_TOKEN_BYTES_MAX = 12_288

Metadata = tuple[tuple[str, str], ...]


class Credentials:
    def __init__(self, context: Context) -> None:
        self._context = context
        self.tls = read_tls(context, None)
        self._bearer = () if callable(context.token) else _bearer(context.token)
        self._read_at = time.monotonic()

    def refresh(self, age: float = RELOAD_SECONDS) -> None:
        """Reloads the files if they were last read at least `age` seconds ago."""
        if time.monotonic() - self._read_at < age:
            return
        self._read_at = time.monotonic()
        with suppress(EunoeError):
            self.tls = read_tls(self._context, self.tls)
        if isinstance(self._context.token, Path):
            with suppress(EunoeError):
                self._bearer = _bearer(self._context.token)

    def metadata(self) -> Metadata:
        token = self._context.token
        if not callable(token):
            return self._bearer
        try:
            text = token()
        except Exception as cause:
            raise UnauthenticatedError("TOKEN_UNAVAILABLE", "the token function failed", retryable=True) from cause
        try:
            return _bearer("" if text is None else text)
        except EunoeError as error:
            # The function may have returned a gateway's error page.
            error.retryable = True
            raise


def _bearer(source: Token | None) -> Metadata:
    if source is None:
        return ()
    text = read_text(source, "the token") if isinstance(source, Path) else source
    token = text.strip() if isinstance(text, str) else ""
    if len(token) > _TOKEN_BYTES_MAX or not re.fullmatch(r"[!-~]+", token):
        raise bad_context(f"the token must be 1 to {_TOKEN_BYTES_MAX} printable ASCII characters")
    return (("authorization", f"Bearer {token}"),)
