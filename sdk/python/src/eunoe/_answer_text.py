"""The text of an answer that arrives in chunks."""

import codecs

from ._arguments import invalid

_DRAFT_BYTES_MAX = 32 * 1024
# No message has more, so an endless source fails instead of filling the memory.
_BYTES_MAX = 256 * 1024


class AnswerText:
    def __init__(self) -> None:
        # A model's JSON may split a surrogate pair between two chunks. This joins the halves, and replaces a lone one.
        self._pairs = codecs.getincrementaldecoder("utf-16-le")("replace")
        self._pieces: list[str] = []
        self._size = 0
        self.draft = ""
        """The longest prefix that fits in a draft."""

    def add(self, chunk: str) -> None:
        if not isinstance(chunk, str):
            raise invalid("chunks", f"expected strings, not a value of the type {type(chunk).__name__}")
        if not (piece := self._pairs.decode(chunk.encode("utf-16-le", "surrogatepass"))):
            return
        encoded = piece.encode()
        if self._size < _DRAFT_BYTES_MAX:
            self.draft += encoded[: _DRAFT_BYTES_MAX - self._size].decode(errors="ignore")
        self._size += len(encoded)
        if self._size > _BYTES_MAX:
            raise invalid("chunks", "an answer has at most 256 KiB")
        self._pieces.append(piece)

    def finish(self) -> str:
        """Returns the whole text."""
        return "".join(self._pieces) + self._pairs.decode(b"", final=True)
