"""One LangGraph thread in this process, which decides whether a write belongs to the conversation that exists now."""

import threading
from collections.abc import Callable, Iterable
from typing import Any

from langgraph.checkpoint.serde.base import SerializerProtocol

from ..errors import AbortedError, FailedPreconditionError
from ._graph_records import Index, Reader, Writer
from ._threads import Threads, erased

# How often a write is repeated after other processes have written first.
_ATTEMPTS = 32


class Thread:
    """Hold `lock` during each call."""

    def __init__(self, threads: Threads, ref: str) -> None:
        self.lock = threading.Lock()
        self._threads, self._ref = threads, ref
        self._conversation, self.person = "", ""
        self.index = Index()
        self._is_loaded = False
        self._dead: set[str] = set()
        """The checkpoints of erased conversations, and their refused children."""
        self._waiting: dict[str, list[Any]] = {}
        """Writes that came before their checkpoint. They are stored with it, or not at all."""

    def forget(self) -> None:
        """Notes that the conversation is erased."""
        self._dead |= self.index.checkpoints
        self._conversation, self.person, self.index, self._waiting = "", "", Index(), {}

    def erase(self) -> None:
        self._threads.erase(self._ref)
        self.forget()

    def read(self, serde: SerializerProtocol, person: str | None) -> Reader | None:
        """Reads everything again, because it may have expired, or been changed or restricted."""
        if self._conversation:
            self._check(person)
            if (reader := Reader(self._threads, serde, self._conversation, self.index)).stored:
                return reader
        found = self._threads.find(self._ref)
        if self._conversation and (found is None or found.id != self._conversation):
            self.forget()
        if found is not None:
            self._conversation, self.person = found.id, found.participants[0].subject
            self._check(person)
        self._is_loaded = False
        result = Reader(self._threads, serde, found.id, self.index) if found else None
        self._is_loaded = True
        return result

    def _check(self, person: str | None) -> None:
        if person not in (None, self.person):
            # The cluster refuses another person, and accepts another spelling that the tenant's rule allows.
            self._threads.create(self._ref, str(person))

    def put(
        self,
        serde: SerializerProtocol,
        person: str,
        key: str,
        parent: str,
        outer: Iterable[str] | None,
        add: Callable[[Writer], None],
    ) -> None:
        """Stores a checkpoint. `outer` are the checkpoints of the graphs around a subgraph, and None for the root."""
        if not self._is_loaded or (parent and parent not in self.index.checkpoints):
            self.read(serde, person)
        is_orphan = bool(parent) and parent not in self.index.checkpoints
        # A subgraph may be the first to write to a new thread, but only the root starts one again.
        is_late = outer is not None and (not self._dead.isdisjoint(outer) or (self._dead and not self._conversation))
        if is_orphan or is_late:
            self._dead.add(key)
            self._waiting.pop(key, None)
            raise erased()
        if not self._conversation:
            created = self._threads.create(self._ref, person)
            self._conversation, self.person = created.id, created.participants[0].subject
        self._check(person)

        def add_all(writer: Writer) -> None:
            add(writer)
            for writes in self._waiting.get(key, []):
                writer.add_writes(key, *writes)

        try:
            self._write(serde, add_all)
        finally:
            self._waiting.pop(key, None)

    def put_writes(self, serde: SerializerProtocol, key: str, *writes: Any) -> None:
        if not self._is_loaded:
            self.read(serde, None)
        if key in self._dead:
            raise erased()
        if key in self.index.checkpoints:
            self._write(serde, lambda writer: writer.add_writes(key, *writes))
        else:
            self._waiting.setdefault(key, []).append(writes)

    def _write(self, serde: SerializerProtocol, add: Callable[[Writer], None]) -> None:
        for attempt in range(1, _ATTEMPTS + 1):
            writer = Writer(self._threads, serde, self.person, self.index)
            add(writer)
            try:
                return writer.store(self._conversation)
            except AbortedError as error:
                if error.reason != "HEAD_DIFFERS" or attempt == _ATTEMPTS:
                    raise
            except FailedPreconditionError as error:
                if error.reason == "ERASED":
                    self.forget()
                raise
            Reader(self._threads, serde, self._conversation, self.index)
