"""Single attempts over `grpc.aio`. `_blocking_transport` has the same interface."""

import asyncio
import inspect
import weakref
from asyncio import sleep as sleep
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Generic, TypeVar

import grpc
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message

from . import _status
from ._channel_options import PROBE, options
from ._credentials import Metadata
from ._method import Method, Response
from ._tls import Tls, read_alert
from ._upload import Upload
from .context import Context
from .errors import EunoeError

Item = TypeVar("Item")

# The event loop holds only weak references to its tasks.
_TASKS: set[asyncio.Task[None]] = set()


def spawn(work: Callable[[], Coroutine[Any, Any, None]], name: str = "eunoe-handler") -> None:
    task = asyncio.get_running_loop().create_task(work(), name=name)
    _TASKS.add(task)
    task.add_done_callback(_TASKS.discard)


def current_worker() -> object:
    return asyncio.current_task()


Future = asyncio.Future[None]


def new_future() -> Future:
    return asyncio.get_running_loop().create_future()


def complete(future: Future) -> None:
    """Its owner may have cancelled it."""
    with suppress(asyncio.InvalidStateError):
        future.set_result(None)


async def call_back(handler: Callable[[Any], object], value: object) -> None:
    if inspect.isawaitable(result := handler(value)):
        await result


async def close_source(source: object) -> None:
    """Closes a generator or a model's stream. Its failure to close must not hide why it was closed."""
    if (close := getattr(source, "aclose", None) or getattr(source, "close", None)) is not None:
        with suppress(Exception):
            if inspect.isawaitable(result := close()):
                await result


class Interruption:
    """A block that another task can end, without an exception, while it waits."""

    def __init__(self) -> None:
        self._timeout = asyncio.timeout(None)
        self._is_running = False

    def request(self) -> None:
        if self._is_running:
            self._timeout.reschedule(0)

    async def __aenter__(self) -> None:
        await self._timeout.__aenter__()
        self._is_running = True

    async def __aexit__(self, *failure: Any) -> bool:
        self._is_running = False
        try:
            await self._timeout.__aexit__(*failure)
        except TimeoutError:
            return True
        return False


class Queue(Generic[Item]):
    """An unbounded queue with one reader. `None` wakes the reader, and ends an iteration."""

    def __init__(self) -> None:
        self._items: asyncio.Queue[Item | None] = asyncio.Queue()
        self.put, self.size = self._items.put_nowait, self._items.qsize

    async def get(self, timeout: float | None = None) -> Item | None:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                return await self._items.get()
        return None

    async def items(self) -> AsyncIterator[Item]:
        while (item := await self.get()) is not None:
            yield item


@contextmanager
def _typed_errors() -> Iterator[None]:
    task = asyncio.current_task()
    cancellations = task.cancelling() if task else 0
    try:
        yield
    except grpc.aio.AioRpcError as error:
        raise _status.from_trailers(
            error.code(), error.details(), dict(tuple(error.trailing_metadata() or ()))
        ) from None
    except TimeoutError:
        raise _status.timed_out() from None
    except (asyncio.CancelledError, grpc.aio.UsageError):
        # gRPC raises CancelledError too if only the call was cancelled, or its channel was closed.
        if task and task.cancelling() > cancellations:
            raise
        raise _status.interrupted("the call was cancelled") from None


def _cancel(call: Any) -> None:
    # The event loop may be closed before an abandoned stream is collected.
    with suppress(RuntimeError):
        call.cancel()


async def alert_of(address: str, tls: Tls, context: Context, timeout: float) -> str | None:
    with suppress(TimeoutError):
        return await asyncio.wait_for(asyncio.to_thread(read_alert, address, tls, context, timeout), timeout)
    return None


class Stream(Generic[Response]):
    def __init__(self, call: Any, silence: float) -> None:
        self._call, self._silence = call, silence
        self.cancel = weakref.finalize(self, _cancel, call)

    async def read(self) -> Response | None:
        with _typed_errors():
            async with asyncio.timeout(self._silence):
                response = await self._call.read()
        return response if isinstance(response, Message) else None  # type: ignore[return-value]


class Channel:
    def __init__(self, address: str, tls: Tls, context: Context) -> None:
        self._channel = grpc.aio.secure_channel(f"dns:///{address}", tls.for_grpc(), options(context))
        # Some releases of gRPC leave the calls of a closed channel running.
        self._calls: weakref.WeakSet[Any] = weakref.WeakSet()

    def _tracked(self, call: Any) -> Any:
        self._calls.add(call)
        return call

    async def probe(self, timeout: float) -> tuple[grpc.StatusCode, str]:
        with suppress(EunoeError), _typed_errors():
            try:
                await self._tracked(self._channel.unary_unary(PROBE.path, **PROBE.codec())(Empty(), timeout=timeout))
            except grpc.aio.AioRpcError as error:
                return error.code(), error.details() or ""
            return grpc.StatusCode.OK, ""
        return grpc.StatusCode.CANCELLED, ""

    async def unary(
        self, method: Method[Response], request: Message, metadata: Metadata, timeout: float
    ) -> tuple[Response, dict[str, str | bytes]]:
        with _typed_errors():
            rpc: Any = self._channel.unary_unary(method.path, **method.codec())
            call = self._tracked(rpc(request, timeout=timeout, metadata=metadata))
            return await call, dict(tuple(await call.initial_metadata()))

    def stream(
        self, method: Method[Response], request: Message, metadata: Metadata, silence: float
    ) -> Stream[Response]:
        with _typed_errors():
            rpc: Any = self._channel.unary_stream(method.path, **method.codec())
            return Stream(self._tracked(rpc(request, metadata=metadata)), silence)

    def duplex(
        self, method: Method[Response], requests: Queue[Item], metadata: Metadata, silence: float
    ) -> Stream[Response]:
        with _typed_errors():
            rpc: Any = self._channel.stream_stream(method.path, **method.codec())
            return Stream(self._tracked(rpc(requests.items(), metadata=metadata)), silence)

    async def upload(self, method: Method[Response], upload: Upload, metadata: Metadata, timeout: float) -> Response:
        """Fails if `timeout` passes without progress."""
        with _typed_errors():
            rpc: Any = self._channel.stream_unary(method.path, **method.codec())
            call, sent = self._tracked(rpc(iter(upload), metadata=metadata)), -1
            result: asyncio.Future[Response] = asyncio.ensure_future(call)
            try:
                while sent < (sent := upload.sent):
                    await asyncio.wait([result], timeout=timeout)
                    if result.done():
                        return result.result()
                raise _status.timed_out()
            finally:
                result.cancel()
                call.cancel()

    async def close(self) -> None:
        for call in list(self._calls):
            call.cancel()
        await self._channel.close(None)
