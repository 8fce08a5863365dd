"""Every change of what a tenant's back end may read, so that its copy stays equal to a fresh read."""

import re
from collections.abc import AsyncIterator, MutableMapping
from typing import Literal

from .. import plain, types
from .._saved import COMPLETE, STREAM, saved
from ..errors import EunoeError, InternalError, NotFoundError
from ._base import Base
from ._streams import ChangeWatch

_CONVERSATION_ID = re.compile("[0-9a-f]{32}")
# Stands for an empty position in a saved value.
_NO_COPY = "-"
# The sequence number of the removal of a whole conversation.
_ALL = 0
_KINDS: dict[int, Literal["message", "edited", "restored"]] = {
    types.ChangeKind.CHANGE_KIND_MESSAGE: "message",
    types.ChangeKind.CHANGE_KIND_EDITED: "edited",
    types.ChangeKind.CHANGE_KIND_RESTORED: "restored",
}


def is_unknown_tenant(error: EunoeError) -> bool:
    return isinstance(error, NotFoundError) and error.from_node and error.field == "tenant"


def _removal(conversation_id: str | None = None, seq: int | None = None) -> plain.Removal:
    return plain.Removal(kind="removed", conversation_id=conversation_id, seq=seq, message=None)


def _plain(conversation_id: str, change: types.Change) -> plain.CompleteChange:
    if change.kind == types.ChangeKind.CHANGE_KIND_REMOVED:
        return _removal(conversation_id, change.seq or None)
    if change.kind not in _KINDS:
        raise InternalError("INTERNAL", "the node sent an unknown kind of change")
    message = plain.message(change.message)
    return plain.Upsert(kind=_KINDS[change.kind], conversation_id=conversation_id, seq=change.seq, message=message)


class CopyReader:
    def __init__(self, client: Base, purpose: str, positions: MutableMapping[str, str]) -> None:
        self._client = client
        self._purpose = purpose
        self._positions = positions

    async def follow(self) -> AsyncIterator[plain.CompleteChange]:
        """Continues from the saved positions until a call fails."""
        position, *unread = self._saved(STREAM, _CONVERSATION_ID.pattern).split() or [""]
        request = types.WatchChangesRequest(purpose=self._purpose, position=position, relist=True)
        try:
            async with ChangeWatch(self._client._calls, request) as watch:
                async for response in watch:
                    if response.reset:
                        yield _removal()
                        self._clear()
                        position, unread = "", []
                    unread += [it.conversation_id for it in response.conversations]
                    if unread and not position:
                        # No earlier position would report the erasure of what the caller is about to copy.
                        self._save(STREAM, response.position, *unread)
                    for conversation_id in unread:
                        async for change in self._read(conversation_id):
                            yield change
                    if unread or response.position != position:
                        self._save(STREAM, response.position)
                    position, unread = response.position, []
        except EunoeError as error:
            if is_unknown_tenant(error) and STREAM in self._positions:
                yield _removal()
                self._clear()
            raise

    async def _read(self, conversation_id: str) -> AsyncIterator[plain.CompleteChange]:
        """A node takes the copy to be exactly at its position. So the numbers of a page are saved before it is yielded,
        and after an interruption, those that the node does not send again are removed.
        """
        position, *numbers = self._saved(conversation_id, r"\d{1,19}").split() or [""]
        doubtful = set(map(int, numbers))
        if position == _NO_COPY or _ALL in doubtful:
            position = ""
        while True:
            request = types.ListChangesRequest(
                conversation_id=conversation_id, purpose=self._purpose, position=position
            )
            page = await self._client.services.desk.list_changes(request)
            sent = {it.seq for it in page.changes}
            if sent - doubtful:
                self._save(conversation_id, position or _NO_COPY, *map(str, sorted(doubtful | sent)))
            for seq in sorted(doubtful - sent):
                yield _removal(conversation_id, seq or None)
            for change in page.changes:
                yield _plain(conversation_id, change)
            if doubtful or sent or page.position != position:
                self._save(conversation_id, page.position)
            if not page.has_more:
                return
            position, doubtful = page.position, set()

    def _saved(self, key: str, unfinished: str) -> str:
        return saved(self._positions, key, rf"{COMPLETE}\S+( {unfinished})*", complete=True).removeprefix(COMPLETE)

    def _save(self, key: str, position: str, *unfinished: str) -> None:
        if position:
            self._positions[key] = COMPLETE + " ".join([position, *unfinished])
        else:
            self._positions.pop(key, None)

    def _clear(self) -> None:
        """The stream's position goes last, so that a crash repeats the removal."""
        for key in list(filter(_CONVERSATION_ID.fullmatch, self._positions)):
            del self._positions[key]
        self._positions.pop(STREAM, None)
