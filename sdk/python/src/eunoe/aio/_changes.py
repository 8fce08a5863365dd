"""The changes of a tenant, for a back end. The stream names conversations, and their changes are then read."""

import logging
import random
import re
from collections.abc import AsyncIterator, MutableMapping
from typing import Literal

from .. import plain, types
from .._arguments import invalid
from .._asyncio_transport import sleep
from ..errors import EunoeError, InternalError, NotFoundError
from ._base import Base, as_one_person
from ._streams import ChangeWatch

# The key of the stream's position. The others are the ids of conversations.
_STREAM = "stream"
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


class Changes(Base):
    async def changes(
        self, *, purpose: str, positions: MutableMapping[str, str], annotations: bool = False, history: bool = False
    ) -> AsyncIterator[plain.Change]:
        """Yields each new, edited, removed and restored message of the tenant at least once.

        A change counts as handled when you ask for the next. `positions` gets ids and numbers, and no content. If it
        is empty, the changes start with the iteration and may include messages of the minute before, or with `history`
        they start with all existing messages. Temporary failures are retried without a deadline, and a tenant that does
        not exist yet is waited for.

        Messages that are annotations are left out, unless `annotations` is set.
        """
        if not purpose:
            raise invalid("purpose", "changes need a purpose")
        reader = _Reader(as_one_person(self), purpose, positions)
        has_waited = False
        while True:
            try:
                async for change in reader.follow(from_now=not (history or has_waited)):
                    if annotations or change["message"] is None or change["message"]["annotation"] is None:
                        yield change
            except EunoeError as error:
                if isinstance(error, NotFoundError) and error.from_node and error.field == "tenant":
                    if _STREAM in positions:
                        yield _removal()
                        reader.restart("")
                    if not has_waited:
                        logging.getLogger("eunoe").warning("the tenant does not exist; changes() waits for it")
                    has_waited = True
                elif not self._calls.is_temporary(error):
                    raise
            await sleep(random.uniform(0.5, 1))


def _removal(conversation_id: str | None = None, seq: int = _ALL) -> plain.Removal:
    return plain.Removal(kind="removed", conversation_id=conversation_id, seq=seq or None, message=None)


def _plain(conversation_id: str, change: types.Change) -> plain.Change:
    if change.kind == types.ChangeKind.CHANGE_KIND_REMOVED:
        return _removal(conversation_id, change.seq)
    if change.kind not in _KINDS:
        raise InternalError("INTERNAL", "the node sent an unknown kind of change")
    message = plain.message(change.message)
    return plain.Upsert(kind=_KINDS[change.kind], conversation_id=conversation_id, seq=change.seq, message=message)


def _after_emptying(page: types.ListChangesResponse, head_seq: int) -> str:
    """The caller may have emptied a copy that the node takes to be whole again, as after a cancelled erasure.

    Returns the last sequence number that was handled, from which the node restores it, or where to look for that next.
    """
    new = [it.seq for it in page.changes if it.kind == types.ChangeKind.CHANGE_KIND_MESSAGE]
    if page.has_more and not new:
        return page.position
    return str((new[0] - 1 if new else head_seq) or "")


class _Reader:
    """Each saved value is a position, followed by what was being handled after it."""

    def __init__(self, client: Base, purpose: str, positions: MutableMapping[str, str]) -> None:
        self._client = client
        self._purpose = purpose
        self._positions = positions
        # How far a conversation was read beyond the head that the stream named. The stream names it again, so a busy
        # one can wait until then, and does not delay the others.
        self._ahead: dict[str, int] = {}

    async def follow(self, *, from_now: bool) -> AsyncIterator[plain.Change]:
        """Continues from the saved positions until a call fails."""
        # 0.4.0 saved the milliseconds from which it wanted messages, and a position of WatchInbox.
        old = re.fullmatch(r"([0-9]{1,14}) \S+\s*", self._positions.get(_STREAM, ""))
        position, *unread = [""] if old else self._saved(_STREAM, _CONVERSATION_ID.pattern)
        request = types.WatchChangesRequest(
            purpose=self._purpose, position=old[1] if old else position, relist=True, from_now=from_now
        )
        async with ChangeWatch(self._client._calls, request) as watch:
            async for response in watch:
                named = {it.conversation_id: it.head_seq for it in response.conversations}
                if response.reset:
                    yield _removal()
                    self.restart(response.position, *named)
                    unread = []
                elif named and not position:
                    # No earlier position would report the erasure of what the caller is about to copy.
                    self._save(_STREAM, response.position, *named)
                heads = dict.fromkeys(unread, 0) | named
                for conversation_id, head_seq in heads.items():
                    listing = types.ListChangesRequest(
                        conversation_id=conversation_id,
                        purpose=self._purpose,
                        since_time=response.since_time if response.HasField("since_time") else None,
                        handled_time=response.handled_time if response.HasField("handled_time") else None,
                    )
                    async for change in self._read(listing, head_seq):
                        yield change
                if heads or response.position != position:
                    self._save(_STREAM, response.position)
                position, unread = response.position, []

    async def _read(self, request: types.ListChangesRequest, head_seq: int) -> AsyncIterator[plain.Change]:
        """A node takes the copy to be exactly at its position. So the numbers of a page are saved before it is yielded,
        and after an interruption, those that the node does not send again are removed.
        """
        conversation_id = request.conversation_id
        if 0 < head_seq < self._ahead.get(conversation_id, 0):
            return
        self._ahead.pop(conversation_id, None)
        position, *numbers = self._saved(conversation_id, r"\d{1,19}")
        request.position = "" if position == _NO_COPY else position
        doubtful = set(map(int, numbers))
        while True:
            page = await self._client.services.desk.list_changes(request)
            sent = {it.seq for it in page.changes}
            if _ALL in doubtful - sent and request.position and not request.position.isdigit():
                request.position = _after_emptying(page, head_seq)
                continue
            if sent - doubtful:
                self._save(conversation_id, request.position or _NO_COPY, *map(str, sorted(doubtful | sent)))
            for seq in sorted(doubtful - sent):
                yield _removal(conversation_id, seq)
            for change in page.changes:
                yield _plain(conversation_id, change)
            if doubtful or sent or page.position != request.position:
                self._save(conversation_id, page.position)
            if 0 < head_seq < max(sent, default=0):
                self._ahead[conversation_id] = max(sent)
                return
            if not page.has_more:
                return
            request.position, doubtful = page.position, set()

    def _saved(self, key: str, unfinished: str) -> list[str]:
        if (value := self._positions.get(key)) is None:
            return [""]
        # 0.4.0 saved this prefix.
        value = value.strip().removeprefix("complete ")
        if not re.fullmatch(rf"\S+( {unfinished})*", value, re.ASCII):
            raise invalid("positions", "a saved position is damaged")
        return value.split()

    def _save(self, key: str, position: str, *unfinished: str) -> None:
        if position:
            self._positions[key] = " ".join([position, *unfinished])
        else:
            self._positions.pop(key, None)

    def restart(self, position: str, *unread: str) -> None:
        """Forgets all conversations. The stream's position changes last, so that a crash repeats the removal."""
        self._ahead.clear()
        for key in list(filter(_CONVERSATION_ID.fullmatch, self._positions)):
            del self._positions[key]
        self._save(_STREAM, position, *unread)
