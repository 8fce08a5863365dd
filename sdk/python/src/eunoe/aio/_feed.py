"""The handlers of a conversation object. One thread or task calls them all, so they get events in order.

Their subscription starts now, and earlier messages are read in pages. An event that occurs during a read waits in the
subscription, and is applied after the page.
"""

import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from .. import errors, plain, types
from .._asyncio_transport import Future, call_back, complete, current_worker, new_future, spawn
from .._person import PERSON_CHANGED
from .._target import Target
from ..errors import EunoeError
from ._chat import Chat
from ._reload import Reload
from ._subscription import Subscription
from ._timeline import Timeline

# The handlers of these end when the conversation is closed.
_UNTIL_CLOSED = ("message", "annotation", "change", "reset", "typing", "closed")
_SUBSCRIBING = (*_UNTIL_CLOSED, "view")
# The handlers of these get the earlier messages first.
_READING = ("message", "annotation")
EVENTS = (*_SUBSCRIBING, "connection", "error")
_UNREADABLE = (errors.NotFoundError, errors.PermissionDeniedError, errors.FailedPreconditionError)
# These can end. A restriction is lifted, and a visitor does not find a conversation until its erasure is cancelled.
_REVERSIBLE = (errors.NotFoundError, errors.FailedPreconditionError)
_RECHECK_SECONDS = 15.0
_PAGE_SIZE = 1_000
_RETRY_SECONDS = 1.0


@dataclass(eq=False, repr=False)
class _Listener:
    event: str
    handler: Callable[[Any], object]
    next_seq: int = 1
    """0 after the sequence numbers have changed, until that of `last_public_id` is read."""
    last_public_id: str = ""
    is_behind: bool = True
    shown: plain.View | None = None


async def _raise(error: Exception) -> None:
    raise error


def _may_end(refusal: EunoeError) -> bool:
    return refusal.from_node and isinstance(refusal, _REVERSIBLE)


class Feed:
    def __init__(self, client: Chat, target: Target, subject: str) -> None:
        """`subject` is the author's. It is empty if the token names them."""
        self._client = client
        self._target = target
        self._subject = subject
        # It guards the listeners, `_older`, `_is_refused` and whether the worker runs. The rest belongs to the worker.
        self._lock = threading.RLock()
        self._listeners: list[_Listener] = []
        # The calls of `load_older` that wait for the next page.
        self._older: list[Future] = []
        self._worker: object = None
        self._subscription: Subscription | None = None
        self._has_newcomer = False
        # Whether only views are left, which are gone and wait for a refusal to end.
        self._is_refused = False
        self._state: plain.ConnectionState = "stopped"
        self._timeline: Timeline | None = None

    @property
    def connection(self) -> plain.ConnectionState:
        if self._is_refused or not (self._of(*_SUBSCRIBING) and self._target.id):
            return "stopped"
        return "connecting" if self._state == "stopped" else self._state

    def on(self, event: str, handler: Callable[[Any], object]) -> Callable[[], None]:
        listener = _Listener(event, handler)
        with self._lock:
            self._listeners = [*self._listeners, listener]
            if event in _SUBSCRIBING:
                self._has_newcomer = True
                self._is_refused = False
                if self._subscription is None:
                    self._subscription = self.subscribe()
                    spawn(self._run)
                self._wake()
        return lambda: self._remove([listener])

    def load_older(self) -> Future:
        with self._lock:
            if not self._of("view"):
                raise errors.InvalidArgumentError("INVALID_ARGUMENT", "load_older needs a handler of the event view")
            self._older.append(loaded := new_future())
            self._wake()
        if not self._target.id:
            complete(loaded)
        elif current_worker() is self._worker:
            # The page is read after the calling handler has returned, so that handler must not wait for it.
            complete(loaded)
        return loaded

    def _take_older(self) -> list[Future]:
        with self._lock:
            waiting = self._older
            self._older = []
            return waiting

    def refresh(self) -> None:
        """Makes the view of a closed conversation show a change without waiting for the poll."""
        if (subscription := self._subscription) is not None:
            subscription.refresh()

    def close(self) -> None:
        self._remove(self._listeners)

    def _of(self, *events: str) -> list[_Listener]:
        return [it for it in self._listeners if it.event in events]

    def _remove(self, listeners: list[_Listener]) -> None:
        with self._lock:
            self._listeners = [it for it in self._listeners if it not in listeners]
            self._wake()

    def _wake(self) -> None:
        if (subscription := self._subscription) is not None:
            subscription.wake()

    def subscribe(self, after_seq: int | None = None) -> Subscription:
        """Returns the events after a message, or from now."""
        return Subscription(self._client._hubs, self._client._calls, self._target, after_seq)

    async def _run(self) -> None:
        self._worker = current_worker()
        while (subscription := self._subscription) is not None:
            try:
                await self._wait_out_refusal(subscription)
                await self._follow(subscription)
            except EunoeError as error:
                await self._fail(error)
            finally:
                subscription.close()
                if not self._is_refused:
                    self._timeline = None
            await self._report_state("stopped", None)
            with self._lock:
                if not self._of(*_SUBSCRIBING):
                    self._subscription = None
                    self._timeline = None
                    self._end_older()
                    return
                self._subscription = self.subscribe()

    async def _wait_out_refusal(self, subscription: Subscription) -> None:
        """Returns when the conversation is readable again, has a new handler, or has no view."""
        check_at = time.monotonic() + _RECHECK_SECONDS
        while self._is_refused and self._of("view"):
            for loaded in self._take_older():
                complete(loaded)
            if (left := check_at - time.monotonic()) > 0:
                await subscription.idle(left)
            elif await self._is_readable():
                break
            else:
                check_at = time.monotonic() + _RECHECK_SECONDS
        self._is_refused = False

    async def _is_readable(self) -> bool:
        try:
            found = await self._client.get_conversation(self._target.name, purpose=self._target.purpose)
        except EunoeError as error:
            if _may_end(error) or self._client._calls.is_temporary(error):
                return False
            raise
        return found.content_state == types.ContentState.CONTENT_STATE_OK

    async def _follow(self, subscription: Subscription) -> None:
        # A page that is read after the first event leaves no gap.
        has_started = False
        is_closing = False
        read_at = 0.0
        while self._of(*_SUBSCRIBING):
            await self._report_state(subscription.state, subscription.failure)
            await self._show()
            ending = self._of(*_UNTIL_CLOSED)
            if is_closing and not any(it.event in _READING and it.is_behind for it in ending):
                is_closing = False
                for listener in ending:
                    if listener.event == "closed":
                        await self._call(listener, None)
                self._remove(ending)
                continue
            if self._has_newcomer:
                self._has_newcomer = False
                subscription.hurry()
            # Only a view shows them, and each draft costs the node a decryption and an entry in the ledger.
            subscription.ask_for_notices(self._timeline is not None)
            event = await subscription.next(self._time_left(read_at if has_started and self._is_behind() else math.inf))
            if subscription.is_voided and self._timeline is not None:
                self._timeline.notices.clear()
            if event is not None:
                await self._report_state(subscription.state, None)
                has_started = True
                is_closing = event.HasField("closed") or (is_closing and not event.HasField("message"))
                if subscription.is_renumbered:
                    self._renumber()
                if self._timeline is not None:
                    self._note(self._timeline, subscription, event)
                await self._apply(event)
                await self._show()
            if has_started and subscription.state == "connected" and time.monotonic() >= read_at:
                read_at = 0 if await self._read() else time.monotonic() + _RETRY_SECONDS
            elif subscription.state != "connected":
                read_at = time.monotonic() + _RETRY_SECONDS / 10

    def _time_left(self, until: float) -> float | None:
        if self._timeline is not None:
            until = min(until, self._timeline.notices.next_expiry)
        return None if until == math.inf else max(0, until - time.monotonic())

    def _note(self, timeline: Timeline, subscription: Subscription, event: types.TailConversationResponse) -> None:
        """Applies the events that are best effort to the view."""
        timeline.may_lack_markers |= subscription.is_resumed
        if event.HasField("draft"):
            timeline.add_draft(event.draft)
        elif event.HasField("read_marker"):
            timeline.add_marker(event.read_marker)
        elif event.HasField("typing") and event.typing.participant.subject != (self._subject or subscription.subject):
            timeline.add_typing(event.typing)

    def _renumber(self) -> None:
        for reader in self._of(*_READING):
            reader.next_seq = 0 if reader.last_public_id else 1
            reader.is_behind = True

    def _is_behind(self) -> bool:
        if self._timeline is not None and (self._timeline.is_behind or self._timeline.needs_state or self._older):
            return True
        return any(it.is_behind for it in self._of(*_READING))

    async def _read(self) -> bool:
        """Reads a page for each handler that lacks one. Returns false after a temporary failure."""
        try:
            if self._timeline is not None:
                await self._read_view(self._timeline)
            for reader in self._of(*_READING):
                if reader.is_behind:
                    await self._catch_up(reader)
        except EunoeError as error:
            if not self._client._calls.is_temporary(error):
                raise
            await self._report_temporary(error)
            return False
        return True

    async def _read_view(self, timeline: Timeline) -> None:
        if timeline.is_behind:
            timeline.replace(await timeline.newest())
            await self._show()
        elif timeline.needs_state:
            await timeline.read_state()
            await self._show()
        elif self._older:
            await timeline.read_older()
            # A handler may ask for the next page.
            served = self._take_older()
            await self._show()
            for loaded in served:
                complete(loaded)

    def _end_older(self) -> None:
        """Without a view, no page will come."""
        with self._lock:
            for loaded in [] if self._of("view") else self._take_older():
                complete(loaded)

    async def _catch_up(self, reader: _Listener) -> None:
        name = self._target.name
        if not reader.next_seq:
            last = await self._client.get_message(name, message_id=reader.last_public_id, purpose=self._target.purpose)
            reader.next_seq = last.seq + 1
        request = types.ListMessagesRequest(
            conversation=name, purpose=self._target.purpose, from_seq=reader.next_seq, page_size=_PAGE_SIZE
        )
        page = await self._client.services.chat.list_messages(request)
        reader.is_behind = bool(page.next_page_token)
        for message in page.messages:
            await self._advance(reader, message)

    async def _advance(self, reader: _Listener, stored: types.Message) -> None:
        reader.next_seq = stored.seq + 1
        if not stored.private:
            reader.last_public_id = stored.id
        # The event `message` has no annotations, so that a bot does not answer a rating.
        if stored.HasField("annotation") == (reader.event == "annotation"):
            await self._call(reader, plain.message(stored))

    async def _apply(self, event: types.TailConversationResponse) -> None:
        kind = event.WhichOneof("event")
        if kind == "message":
            await self._add(event.message)
        elif kind in ("edited", "redacted"):
            await self._change(event.edited if kind == "edited" else event.redacted)
        elif kind in ("erased", "withheld"):
            await self._reset(plain.Reset(cause="erased" if kind == "erased" else "withheld"))
        elif kind == "typing":
            who = plain.participant(event.typing.participant)
            await self._emit("typing", plain.Typing(participant=who, active=event.typing.active))
        elif kind == "closed" and self._timeline is not None:
            self._timeline.close()
        elif kind == "heartbeat" and self._timeline is not None:
            # No event reports a reopening, but each check of a closed conversation starts with this one.
            self._timeline.may_be_reopened = self._timeline.view["state"] == "closed"

    async def _add(self, stored: types.Message) -> None:
        readers = self._of(*_READING)
        # A node reports no change of a message that it has yet to send, but a page may have had it before the change.
        is_changed = bool(stored.edits) or stored.HasField("redaction")
        if is_changed and any(it.next_seq > stored.seq for it in readers):
            await self._emit("change", plain.message(stored))
        if self._timeline is not None:
            if is_changed:
                self._timeline.change(plain.message(stored))
            self._timeline.add(plain.message(stored))
        for reader in readers:
            if stored.seq == reader.next_seq:
                await self._advance(reader, stored)
            elif stored.seq > reader.next_seq:
                reader.is_behind = True

    async def _change(self, stored: types.Message) -> None:
        if self._timeline is not None:
            self._timeline.change(plain.message(stored))
        await self._emit("change", plain.message(stored))

    async def _reset(self, reset: plain.Reset) -> None:
        reload = None
        if self._timeline is not None:
            if reset["cause"] == "gone":
                self._timeline.drop("gone")
            else:
                reload = Reload(self._timeline, self._client._calls)
                self._timeline.notices.clear()
                await self._show()
        await self._emit("reset", reset)
        if reload is not None:
            await reload.finish()

    async def _show(self) -> None:
        if not (viewers := self._of("view")):
            self._timeline = None
            self._end_older()
            return
        self._timeline = self._timeline or Timeline(self._client, self._target)
        view = self._timeline.current()
        for viewer in viewers:
            if viewer.shown is not view:
                viewer.shown = view
                await self._call(viewer, viewer.shown)

    async def _fail(self, error: EunoeError) -> None:
        stopped = self._of(*_SUBSCRIBING)
        if self._timeline is not None:
            self._timeline.notices.clear()
        is_unreadable = error.from_node and isinstance(error, _UNREADABLE)
        if is_unreadable or error.reason == PERSON_CHANGED or error is self._target.refusal:
            if self._timeline is None:
                await self._show()
            await self._reset(plain.Reset(cause="gone"))
        await self._show()
        with self._lock:
            self._remove([it for it in stopped if it.event != "view" or not _may_end(error)])
            # A handler that was added meanwhile gets an attempt of its own.
            self._is_refused = _may_end(error) and all(it in stopped for it in self._of(*_SUBSCRIBING))
        if error.reason != "CLIENT_CLOSED" or self._of("error"):
            await self._report(error)

    async def _report_state(self, state: plain.ConnectionState, failure: EunoeError | None) -> None:
        if state != self._state:
            self._state = state
            await self._emit("connection", state)
            if state == "offline" and failure is not None:
                await self._report_temporary(failure)

    async def _report_temporary(self, error: EunoeError) -> None:
        error.retryable = True
        await self._emit("error", error)

    async def _report(self, error: Exception) -> None:
        if self._of("error"):
            await self._emit("error", error)
        else:
            spawn(lambda: _raise(error))

    async def _emit(self, event: str, value: object) -> None:
        for listener in self._of(event):
            await self._call(listener, value)

    async def _call(self, listener: _Listener, value: object) -> None:
        if listener not in self._listeners:
            return
        try:
            await call_back(listener.handler, value)
        except Exception as error:
            self._remove([listener])
            await self._report(error)
