"""Every new message of a tenant, for a back end. The stream names conversations, and their messages are then read."""

import random
import re
from collections.abc import AsyncIterator, MutableMapping

from .. import _arguments, plain, types
from .._asyncio_transport import sleep
from ..errors import EunoeError, InvalidArgumentError, NotFoundError
from ._base import Base, as_one_person
from ._streams import HeadWatch

# The key of the stream's position. The others are the ids of conversations.
_STREAM = "stream"
# How far the clock that dates a message may be behind that of the first start.
_SKEW_MS = 60_000
# Small, because an erasure does not reach the messages that wait here.
_PAGE_SIZE = 20
# The reasons for which one conversation may not be read, although others may.
_WITHHELD = ("RESTRICTED", "PURPOSE_ENDED", "CONSENT_REQUIRED", "ERASED")


def _saved(positions: MutableMapping[str, str], key: str, pattern: str) -> str:
    value = positions.get(key)
    if value is not None and not re.fullmatch(pattern, value := value.strip(), re.ASCII):
        raise InvalidArgumentError("INVALID_ARGUMENT", "a saved position is damaged", field="positions")
    return value or ""


class Changes(Base):
    async def changes(
        self, *, purpose: str, positions: MutableMapping[str, str], annotations: bool = False
    ) -> AsyncIterator[plain.Change]:
        """Yields each new message of the tenant at least once. It counts as handled when you ask for the next.

        `positions` gets ids and numbers, and no content. If it is empty, the changes start with the iteration, and
        may include messages of the minute before. Temporary failures are retried without a deadline.

        Messages that are annotations are left out, unless `annotations` is set.
        """
        if not purpose:
            raise InvalidArgumentError("INVALID_ARGUMENT", "changes need a purpose", field="purpose")
        client = as_one_person(self)
        while True:
            saved = _saved(positions, _STREAM, r"\d{1,14} \S+")
            since, _, position = saved.partition(" ")
            selection = types.InboxFilter(purpose=purpose)
            request = types.WatchInboxRequest(filter=selection, position=position, heads_only=True)
            try:
                async with HeadWatch(client._calls, request) as watch:
                    async for response in watch:
                        since = since or str(response.time.ToMilliseconds() - _SKEW_MS)
                        for head in response.heads:
                            async for change in client._unhandled(head, purpose, positions, int(since)):
                                if annotations or change["message"]["annotation"] is None:
                                    yield change
                        for erased in response.erased_ids:
                            positions.pop(erased, None)
                        if (reached := f"{since} {response.position}") != saved:
                            positions[_STREAM] = saved = reached
            except EunoeError as error:
                if not self._calls.is_temporary(error):
                    raise
            await sleep(random.uniform(0.5, 1))

    async def _unhandled(
        self, head: types.Head, purpose: str, positions: MutableMapping[str, str], since_ms: int
    ) -> AsyncIterator[plain.Change]:
        """Stops at the head, so that a busy conversation does not delay the others without end."""
        conversation_id = head.conversation_id
        request = types.ListMessagesRequest(
            conversation=_arguments.conversation_name(conversation_id), purpose=purpose, page_size=_PAGE_SIZE
        )
        if last := _saved(positions, conversation_id, r"\d{1,19}"):
            if int(last) >= head.head_seq:
                return
            request.from_seq = int(last) + 1
        else:
            request.from_time.FromMilliseconds(since_ms)
        try:
            async for page in self.services.chat.list_messages_pages(request):
                for message in map(plain.message, page.messages):
                    seq = str(message["seq"])
                    if message["state"] not in ("erased", "withheld"):
                        yield plain.Change(conversation_id=conversation_id, message=message)
                    positions[conversation_id] = seq
                    if int(seq) >= head.head_seq:
                        return
        except EunoeError as error:
            if not (error.from_node and (isinstance(error, NotFoundError) or error.reason in _WITHHELD)):
                raise
