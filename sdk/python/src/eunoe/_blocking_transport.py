"""Single attempts over `grpc`. `_asyncio_transport` has the same interface."""

import concurrent.futures
import contextvars
import functools
import math
import queue
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from time import sleep as sleep
from typing import Any, Generic, TypeVar

import grpc
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import Message

from . import _finalizers, _status
from ._channel_options import PROBE, options
from ._credentials import Metadata
from ._method import Method, Response
from ._tls import Tls, read_alert
from ._upload import Upload
from .context import Context

Item = TypeVar("Item")


def spawn(work: Callable[[], None], name: str = "eunoe-handler") -> None:
    """Like an asyncio task, the thread gets its creator's context variables, which a token function may read."""
    threading.Thread(target=contextvars.copy_context().run, args=[work], name=name, daemon=True).start()


def current_worker() -> object:
    return threading.current_thread()


Future = concurrent.futures.Future[None]


def new_future() -> Future:
    return concurrent.futures.Future()


def complete(future: Future) -> None:
    """Its owner may have cancelled it."""
    with suppress(concurrent.futures.InvalidStateError):
        future.set_result(None)


def call_back(handler: Callable[[Any], object], value: object) -> None:
    handler(value)


def close_source(source: object) -> None:
    """Closes a generator or a model's stream. Its failure to close must not hide why it was closed."""
    if (close := getattr(source, "close", None)) is not None:
        with suppress(Exception):
            close()


class Interruption:
    """Nothing can end a thread's wait, so the block must check for itself when it continues."""

    def request(self) -> None:
        pass

    def __enter__(self) -> None:
        pass

    def __exit__(self, *_: object) -> None:
        pass


class Queue(Generic[Item]):
    """An unbounded queue with one reader. `None` wakes the reader, and ends an iteration."""

    def __init__(self) -> None:
        self._items: queue.SimpleQueue[Item | None] = queue.SimpleQueue()
        self.put, self.size = self._items.put_nowait, self._items.qsize

    def get(self, timeout: float | None = None) -> Item | None:
        try:
            return self._items.get(timeout=timeout)
        except queue.Empty:
            return None

    def items(self) -> Iterator[Item]:
        while (item := self.get()) is not None:
            yield item


@contextmanager
def _typed_errors() -> Iterator[None]:
    try:
        yield
    except grpc.RpcError as error:
        call: Any = error
        raise _status.from_trailers(call.code(), call.details(), dict(call.trailing_metadata() or ())) from None
    except (grpc.FutureCancelledError, ValueError):
        # gRPC raises ValueError for a channel that another thread has closed.
        raise _status.interrupted("the call was cancelled") from None


def alert_of(address: str, tls: Tls, context: Context, timeout: float) -> str | None:
    alerts: list[str | None] = [None]
    # No timeout of a socket covers name resolution.
    thread = threading.Thread(
        target=lambda: alerts.append(read_alert(address, tls, context, timeout)), name="eunoe-alert", daemon=True
    )
    thread.start()
    thread.join(timeout)
    return alerts[-1]


class _Watchdog:
    """Cancels a call whose next response is overdue. A blocking read has no timeout of its own."""

    def __init__(self, call: Any, silence: float) -> None:
        self._call, self._silence = call, silence
        self._stopped = threading.Event()
        self.deadline = math.inf
        threading.Thread(target=self._watch, name="eunoe-watchdog", daemon=True).start()

    def _watch(self) -> None:
        while (left := self.deadline - time.monotonic()) > 0:
            if self._stopped.wait(min(left, self._silence)):
                break
        self._call.cancel()

    def stop(self) -> None:
        self._stopped.set()


class Stream(Generic[Response]):
    def __init__(self, call: Iterator[Response], silence: float, channel: grpc.Channel) -> None:
        self._call, self._silence = call, silence
        # While it lives, closing the client finds a replaced channel.
        self._channel = channel
        _finalizers.skip_at_exit(call)
        self._watchdog = _Watchdog(call, silence)
        self.cancel = weakref.finalize(self, self._watchdog.stop)

    def read(self) -> Response | None:
        self._watchdog.deadline = time.monotonic() + self._silence
        try:
            with _typed_errors():
                return next(self._call, None)
        finally:
            self._watchdog.deadline = math.inf


class Channel:
    def __init__(self, address: str, tls: Tls, context: Context) -> None:
        self._open = functools.partial(grpc.secure_channel, f"dns:///{address}", tls.for_grpc(), options(context))
        self._channel = self._open()
        self._lock = threading.Lock()
        self._is_closed = False
        # Includes replaced channels, until their last call ends.
        self._channels = weakref.WeakSet([self._channel])

    def _replace(self, failed: grpc.Channel) -> None:
        """Gives the next call a new channel, on which it waits for a new connection.

        Blocking gRPC reads its sockets only while some call waits, and otherwise every five seconds. No call waits on
        a channel that has failed to connect, so its handshakes stall, and may never end.
        """
        with self._lock:
            if self._channel is failed and not self._is_closed:
                self._channel = self._open()
                self._channels.add(self._channel)

    def probe(self, timeout: float) -> tuple[grpc.StatusCode, str]:
        channel = self._channel
        try:
            channel.unary_unary(PROBE.path, **PROBE.codec())(Empty(), timeout=timeout)
        except grpc.RpcError as error:
            call: Any = error
            if call.code() is grpc.StatusCode.UNAVAILABLE:
                self._replace(channel)
            return call.code(), call.details() or ""
        except ValueError:
            return grpc.StatusCode.CANCELLED, ""
        return grpc.StatusCode.OK, ""

    def unary(
        self, method: Method[Response], request: Message, metadata: Metadata, timeout: float
    ) -> tuple[Response, dict[str, str | bytes]]:
        channel = self._channel
        with _typed_errors():
            rpc: Any = channel.unary_unary(method.path, **method.codec())
            response, call = rpc.with_call(request, timeout=timeout, metadata=metadata)
            return response, dict(call.initial_metadata() or ())

    def stream(
        self, method: Method[Response], request: Message, metadata: Metadata, silence: float
    ) -> Stream[Response]:
        channel = self._channel
        with _typed_errors():
            rpc: Any = channel.unary_stream(method.path, **method.codec())
            return Stream(rpc(request, metadata=metadata), silence, channel)

    def duplex(
        self, method: Method[Response], requests: Queue[Item], metadata: Metadata, silence: float
    ) -> Stream[Response]:
        channel = self._channel
        with _typed_errors():
            rpc: Any = channel.stream_stream(method.path, **method.codec())
            return Stream(rpc(requests.items(), metadata=metadata), silence, channel)

    def upload(self, method: Method[Response], upload: Upload, metadata: Metadata, timeout: float) -> Response:
        """Fails if `timeout` passes without progress."""
        channel = self._channel
        with _typed_errors():
            rpc: Any = channel.stream_unary(method.path, **method.codec())
            call, sent = rpc.future(iter(upload), metadata=metadata), -1
            _finalizers.skip_at_exit(call)
            try:
                while sent < (sent := upload.sent):
                    try:
                        response: Response = call.result(timeout)
                        return response
                    except grpc.FutureTimeoutError:
                        continue
                raise _status.timed_out()
            finally:
                call.cancel()

    def close(self) -> None:
        with self._lock:
            self._is_closed = True
        for channel in list(self._channels):
            channel.close()
