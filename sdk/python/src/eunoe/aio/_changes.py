"""The changes of a tenant, for a back end. The stream names conversations, and their messages are then read."""

import logging
import random
from collections.abc import AsyncIterator, MutableMapping
from typing import Literal, overload

from .. import _arguments, plain, types
from .._asyncio_transport import sleep
from .._saved import STREAM, saved
from ..errors import EunoeError, InvalidArgumentError, NotFoundError
from ._base import Base, as_one_person
from ._copy import CopyReader, is_unknown_tenant
from ._streams import HeadWatch

# Takes the place of the stream's position until the first response for a new tenant is handled.
_BEGINNING = "beginning"
# How far the clock that dates a message may be behind that of the first start.
_SKEW_MS = 60_000
# Small, because an erasure does not reach the messages that wait here.
_PAGE_SIZE = 20
# The reasons for which one conversation may not be read, although others may.
_WITHHELD = ("RESTRICTED", "PURPOSE_ENDED", "CONSENT_REQUIRED", "ERASED")


class Changes(Base):
    @overload
    def changes(
        self,
        *,
        purpose: str,
        positions: MutableMapping[str, str],
        annotations: bool = False,
        complete: Literal[False] = False,
    ) -> AsyncIterator[plain.Change]: ...

    @overload
    def changes(
        self, *, purpose: str, positions: MutableMapping[str, str], annotations: bool = False, complete: Literal[True]
    ) -> AsyncIterator[plain.CompleteChange]: ...

    @overload
    def changes(
        self, *, purpose: str, positions: MutableMapping[str, str], annotations: bool = False, complete: bool
    ) -> AsyncIterator[plain.Change | plain.CompleteChange]: ...

    async def changes(
        self, *, purpose: str, positions: MutableMapping[str, str], annotations: bool = False, complete: bool = False
    ) -> AsyncIterator[plain.Change | plain.CompleteChange]:
        """Yields each new message of the tenant at least once. It counts as handled when you ask for the next.

        `positions` gets ids and numbers, and no content. If it is empty, the changes start with the iteration, and
        may include messages of the minute before. Temporary failures are retried without a deadline, and a tenant
        that does not exist yet is waited for.

        Set `complete` if you keep a copy. The changes then start with all existing messages, and include edits,
        removals and what is readable again. Each mode needs its own `positions`.

        Messages that are annotations are left out, unless `annotations` is set.
        """
        if not purpose:
            raise InvalidArgumentError("INVALID_ARGUMENT", "changes need a purpose", field="purpose")
        client = as_one_person(self)
        has_waited = False
        while True:
            changes: AsyncIterator[plain.Change | plain.CompleteChange]
            if complete:
                changes = CopyReader(client, purpose, positions).follow()
            else:
                changes = client._new_messages(purpose, positions, is_new_tenant=has_waited)
            try:
                async for change in changes:
                    if annotations or change["message"] is None or change["message"]["annotation"] is None:
                        yield change
            except EunoeError as error:
                if is_unknown_tenant(error) and STREAM not in positions:
                    if not has_waited:
                        logging.getLogger("eunoe").warning("the tenant does not exist; changes() waits for it")
                    has_waited = True
                elif not self._calls.is_temporary(error):
                    raise
            await sleep(random.uniform(0.5, 1))

    async def _new_messages(
        self, purpose: str, positions: MutableMapping[str, str], *, is_new_tenant: bool
    ) -> AsyncIterator[plain.Change]:
        last = saved(positions, STREAM, r"\d{1,14} \S+")
        start = last or (f"0 {_BEGINNING}" if is_new_tenant else "")
        since, _, position = start.partition(" ")
        request = types.WatchInboxRequest(filter=types.InboxFilter(purpose=purpose), heads_only=True)
        if position == _BEGINNING:
            request.from_beginning = True
        else:
            request.position = position
        async with HeadWatch(self._calls, request) as watch:
            async for response in watch:
                if start and not last:
                    positions[STREAM] = last = start
                since = since or str(response.time.ToMilliseconds() - _SKEW_MS)
                for head in response.heads:
                    async for change in self._unhandled(head, purpose, positions, int(since)):
                        yield change
                for erased in response.erased_ids:
                    positions.pop(erased, None)
                if (reached := f"{since} {response.position}") != last:
                    positions[STREAM] = last = reached

    async def _unhandled(
        self, head: types.Head, purpose: str, positions: MutableMapping[str, str], since_ms: int
    ) -> AsyncIterator[plain.Change]:
        """Stops at the head, so that a busy conversation does not delay the others without end."""
        conversation_id = head.conversation_id
        request = types.ListMessagesRequest(
            conversation=_arguments.conversation_name(conversation_id), purpose=purpose, page_size=_PAGE_SIZE
        )
        if last := saved(positions, conversation_id, r"\d{1,19}"):
            if int(last) >= head.head_seq:
                return
            request.from_seq = int(last) + 1
        elif since_ms:
            request.from_time.FromMilliseconds(since_ms)
        try:
            async for page in self.services.chat.list_messages_pages(request):
                for message in map(plain.message, page.messages):
                    seq = str(message["seq"])
                    if message["state"] not in ("erased", "withheld"):
                        yield plain.Change(
                            kind="message", conversation_id=conversation_id, seq=message["seq"], message=message
                        )
                    positions[conversation_id] = seq
                    if int(seq) >= head.head_seq:
                        return
        except EunoeError as error:
            if not (error.from_node and (isinstance(error, NotFoundError) or error.reason in _WITHHELD)):
                raise
