"""Server streams that survive node failures."""

from abc import ABC, abstractmethod
from collections.abc import AsyncIterator
from typing import Generic, Self, TypeVar

from google.protobuf.message import Message

from .. import _method, types
from .._asyncio_transport import Stream, sleep
from .._method import Method, Request, Response
from .._numbering import Numbering
from .._retry import Attempts
from .._status import interrupted
from ..errors import EunoeError
from ._calls import Calls
from ._pool import Connection

Item = TypeVar("Item")

TAIL = Method("/eunoe.chat.v1.ChatService/TailConversation", types.TailConversationResponse)
_DOWNLOAD = Method("/eunoe.chat.v1.ChatService/GetAttachment", types.GetAttachmentResponse)
_WATCH_INBOX = Method("/eunoe.desk.v1.DeskService/WatchInbox", types.WatchInboxResponse)
_WATCH_CHANGES = Method("/eunoe.desk.v1.DeskService/WatchChanges", types.WatchChangesResponse)


class _Source(Generic[Request, Response]):
    """Opens a stream with the current `request` whenever there is none."""

    def __init__(self, calls: Calls, method: Method[Response], request: Request) -> None:
        self._calls = calls.bound()
        self._method = method
        self.request = _method.completed(request, calls.tenant)
        self._connection: Connection | None = None
        self._stream: Stream[Response] | None = None
        self._attempts: Attempts | None = None
        self._avoid: str | None = None

    @property
    def is_open(self) -> bool:
        return self._stream is not None

    async def open(self) -> Stream[Response]:
        if (stream := self._stream) is None:
            self._connection = None
            timeouts = self._calls.timeouts
            shard = _method.shard_of(self.request)
            connection = await self._calls.pool.checkout(Attempts(timeouts.call), shard, self._avoid, self._calls.token)
            stream = connection.channel.stream(self._method, self.request, connection.metadata, timeouts.stream_silence)
            self._connection = connection
            self._stream = stream
        return stream

    def mark_progress(self) -> None:
        self._attempts = None

    async def recover(self, error: EunoeError) -> None:
        """Waits for the backoff after `error`, or raises if there will be no retry."""
        self.drop()
        self._avoid = self._calls.pool.report(self._connection, error)
        self._attempts = self._attempts or Attempts(self._calls.timeouts.call)
        await sleep(self._attempts.backoff(error, idempotent=_method.is_idempotent(self.request)))

    def drop(self) -> None:
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.cancel()


async def responses(calls: Calls, method: Method[Response], request: Message) -> AsyncIterator[Response]:
    """Yields the responses of a stream that cannot be resumed. It is retried until the first one arrives."""
    source = _Source(calls, method, request)
    try:
        while True:
            try:
                stream = await source.open()
                response = await stream.read()
                break
            except EunoeError as error:
                await source.recover(error)
        while response is not None:
            yield response
            response = await stream.read()
    finally:
        source.drop()


class _Resumable(ABC, Generic[Request, Response, Item]):
    """An iterator that reopens its stream on another node. A cancelled read loses nothing."""

    def __init__(self, calls: Calls, method: Method[Response], request: Request) -> None:
        self._source = _Source(calls, method, request)
        self._ended = False

    @abstractmethod
    def _accept(self, response: Response, is_first: bool) -> Item | None:
        """Advances the request past `response`, and returns what the caller gets of it."""

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Item:
        while not self._ended:
            try:
                if (item := await self._step()) is not None:
                    return item
            except EunoeError as error:
                await self._recover(error)
            except BaseException:
                self._source.drop()
                raise
        self._source.drop()
        raise StopAsyncIteration

    async def _step(self) -> Item | None:
        is_first = not self._source.is_open
        stream = await self._source.open()
        if self._ended:
            return None
        if (response := await stream.read()) is None:
            raise interrupted("the node ended the stream")
        return self._accept(response, is_first)

    async def _recover(self, error: EunoeError) -> None:
        if self._ended:
            return
        # The resumed stream is checked against the new policy.
        error.retryable |= error.reason == "POLICY_CHANGED"
        try:
            await self._source.recover(error)
        except EunoeError:
            self._ended = True
            raise

    def close(self) -> None:
        """Ends the iteration, even while another thread or task waits for the next item."""
        self._ended = True
        self._source.drop()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class Tail(_Resumable[types.TailConversationRequest, types.TailConversationResponse, types.TailConversationResponse]):
    """A conversation's events without heartbeats. Each message arrives once and in order.

    `event.WhichOneof("event")` names the event. `erased` and `withheld` may be repeated after a reconnection. The
    tail ends after `closed`.
    """

    def __init__(self, calls: Calls, request: types.TailConversationRequest) -> None:
        super().__init__(calls, TAIL, request)
        self._last_seq = request.after_seq if request.HasField("after_seq") else None
        self._numbering = Numbering()

    @property
    def position(self) -> str | None:
        """Where a later tail resumes. `None` until a response arrives, unless the tail started from one."""
        return self._source.request.position or None

    def _accept(
        self, response: types.TailConversationResponse, is_first: bool
    ) -> types.TailConversationResponse | None:
        if self._numbering.changes_with(response):
            self._last_seq = None
        event = response.WhichOneof("event")
        if event == "message":
            if self._last_seq is not None and response.message.seq <= self._last_seq:
                return None
            if self._last_seq is not None and response.message.seq > self._last_seq + 1:
                raise interrupted("the node skipped a message")
            self._last_seq = response.message.seq
        if response.position:
            self._source.request.position = response.position
        self._source.mark_progress()
        if event == "closed":
            self.close()
        return None if event in ("heartbeat", None) else response


class InboxWatch(_Resumable[types.WatchInboxRequest, types.WatchInboxResponse, types.WatchInboxResponse]):
    """An inbox's changes. A change may be repeated after a reconnection."""

    def __init__(self, calls: Calls, request: types.WatchInboxRequest) -> None:
        super().__init__(calls, _WATCH_INBOX, request)

    @property
    def position(self) -> str | None:
        """Where a later watch resumes. `None` until a response arrives, unless the watch started from one."""
        return self._source.request.position or None

    def _accept(self, response: types.WatchInboxResponse, is_first: bool) -> types.WatchInboxResponse | None:
        if response.position:
            self._source.request.position = response.position
        changes = (response.entries, response.updates, response.removed_ids, response.erased_ids, response.reload)
        is_idle = not any(changes)
        # An empty opening is not progress. Otherwise a stream that always fails next would be retried indefinitely.
        if not (is_first and is_idle):
            self._source.mark_progress()
        return None if is_idle else response


class ChangeWatch(_Resumable[types.WatchChangesRequest, types.WatchChangesResponse, types.WatchChangesResponse]):
    """The responses of `WatchChanges`, including those that only have a position."""

    def __init__(self, calls: Calls, request: types.WatchChangesRequest) -> None:
        super().__init__(calls, _WATCH_CHANGES, request)

    def _accept(self, response: types.WatchChangesResponse, is_first: bool) -> types.WatchChangesResponse:
        self._source.request.position = response.position
        if response.conversations or not is_first:
            self._source.mark_progress()
        return response


class Download(_Resumable[types.GetAttachmentRequest, types.GetAttachmentResponse, bytes]):
    """The chunks of an attachment."""

    def __init__(self, calls: Calls, request: types.GetAttachmentRequest) -> None:
        super().__init__(calls, _DOWNLOAD, request)

    def _accept(self, response: types.GetAttachmentResponse, is_first: bool) -> bytes | None:
        request, chunk = self._source.request, response.chunk
        if response.offset != request.offset or (not chunk and request.offset < response.size):
            raise interrupted("the node skipped a chunk")
        request.offset += len(chunk)
        self._source.mark_progress()
        if request.offset >= response.size:
            self.close()
        return chunk or None
