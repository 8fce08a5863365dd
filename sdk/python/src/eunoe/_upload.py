"""The requests of one attempt at an upload."""

from collections.abc import Iterator

from . import types

_CHUNK_BYTES = 256 * 1024


class Upload:
    def __init__(self, header: types.AttachmentHeader, content: bytes) -> None:
        self._header, self._content = header, content
        self.sent = 0
        """The bytes that the transport has taken."""

    @property
    def is_incomplete(self) -> bool:
        """Whether the transport has certainly not seen the last chunk."""
        return self.sent + _CHUNK_BYTES < len(self._content)

    def __iter__(self) -> Iterator[types.PutAttachmentRequest]:
        yield types.PutAttachmentRequest(header=self._header)
        while chunk := self._content[self.sent : self.sent + _CHUNK_BYTES]:
            yield types.PutAttachmentRequest(chunk=chunk)
            self.sent += len(chunk)
