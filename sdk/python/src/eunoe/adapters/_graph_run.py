"""One run's view of a LangGraph thread. It stays with its conversation, so it brings nothing back after an erasure."""

import threading
from collections.abc import Callable, Collection, Iterable, Sequence
from typing import Any

from langgraph.checkpoint.base import PendingWrite

from .. import types
from ..errors import AbortedError, FailedPreconditionError
from . import _graph_records as records
from ._graph_places import Known
from ._graph_reader import Reader
from ._graph_values import Codec
from ._graph_writer import Writer
from ._threads import OK, Threads, content_type_of, erased

# How often a write is repeated after other runs have written first.
_ATTEMPTS = 32
# A task, its path and its writes.
Writes = tuple[str, str, Sequence[tuple[str, Any]]]


class Run:
    """A call outside of a graph's run has one of its own. `lock` is shared by the thread's runs in this process."""

    def __init__(self, threads: Threads, codec: Codec, ref: str, lock: "threading.Lock") -> None:
        self.threads, self.ref, self._codec, self._lock = threads, ref, codec, lock
        self.conversation, self.person = "", ""
        self._head, self._known = 0, Known()
        self.start = 0
        """The last record before this run."""
        self._channels: dict[str, dict[str, int]] = {}
        """The position of each channel's value, for the checkpoints that it has read or stored."""
        self._starts: dict[str, int] = {}
        """The `start` of the runs that stored the checkpoints which it has read."""
        self._waiting: dict[str, list[Writes]] = {}
        """Writes that came before their checkpoint. They are stored with it, or not at all."""
        self._is_erased = False

    def open(self, person: str | None, *, creates: bool = False, origin: str = "") -> bool:
        """Returns whether the thread has a conversation. Fails if that is about someone else."""
        if not self.conversation:
            found = self.threads.find(self.ref)
            if found is None and creates and person is not None:
                found = self.threads.create(self.ref, person, origin)
            if found is None:
                return False
            self.conversation, self.person = found.id, found.participants[0].subject
            self._head = self.start = found.head_seq
            if person not in (None, self.person):
                # The cluster refuses another person, and accepts another spelling that the tenant's rule allows.
                self.threads.create(self.ref, str(person))
        return True

    def reader(self) -> Reader:
        return Reader(self.threads, self._codec, self.conversation, self._known)

    def since(self, namespace: str, root: str) -> int | None:
        """Returns a position that the checkpoints of a task's subgraph follow, or None if it has none."""
        if root in self._starts:
            return self._starts[root]
        prefix = records.namespace_key(namespace)
        return 0 if any(key.startswith(prefix) for key in list(self._channels)) else None

    def state(self, reader: Reader, key: str, checkpoint: Any) -> tuple[dict[str, Any], list[PendingWrite]]:
        with self._lock:
            state = reader.state(key, checkpoint)
            # The values of release 0.2.0 are stored again, or each turn would read the whole thread.
            self._channels[key] = {} if reader.is_legacy(key) else checkpoint["channels"]
            self._starts[key] = checkpoint.get("start", 0)
            return state

    def load(self, key: str) -> bool:
        """Returns whether a checkpoint is stored, and learns where its texts are."""
        if key not in self._channels and next((reader := self.reader()).keys(key), None):
            self.state(reader, key, reader.checkpoint(key))
        return key in self._channels

    def put(
        self, key: str, parent: str, fields: dict[str, Any], values: dict[str, Any], changed: Collection[str]
    ) -> None:
        def add(writer: Writer) -> None:
            writer.add_checkpoint(key, fields | {"start": self.start}, values, changed, self._channels.get(parent, {}))
            for writes in self._waiting.get(key, []):
                writer.add_writes(key, *writes)

        with self._lock:
            try:
                self._write(add)
            finally:
                self._waiting.pop(key, None)

    def put_writes(self, key: str, writes: Writes) -> None:
        with self._lock:
            if key in self._channels or self._is_erased:
                self._write(lambda writer: writer.add_writes(key, *writes))
            else:
                self._waiting.setdefault(key, []).append(writes)

    def _write(self, add: Callable[[Writer], None]) -> None:
        for attempt in range(1, _ATTEMPTS + 1):
            if self._is_erased:
                raise erased()
            before = self._head
            add(writer := Writer(self.threads, self._codec, self.person, before, self._known))
            try:
                for batch in self.threads.batches(self.conversation, writer.records):
                    self._head = self.threads.store(batch, self._head)
            except AbortedError as error:
                if error.reason != "HEAD_DIFFERS" or attempt == _ATTEMPTS:
                    raise
                if self._head > before:
                    # The remaining records have wrong positions now. Their next form refers to the stored ones.
                    self._known.adopt(writer.known, before, self._head)
                self._catch_up()
                continue
            except FailedPreconditionError as error:
                self._is_erased = error.reason == "ERASED"
                raise
            self._known.replace(writer.known)
            self._channels |= writer.channels
            return

    def _catch_up(self) -> None:
        """Passes the records of other runs, and forgets those that have been pruned."""
        for message in self.threads.messages(self.conversation, from_seq=self._head + 1, annotations=True):
            self._head = message.seq
            if message.state == OK and records.kind_and_key(content_type_of(message))[0] == "pruned":
                self._known.keep(set(self.reader().payload(message)["records"]))
                self._channels = {key: {} for key in self._channels}

    def prune(self) -> None:
        """Keeps the last checkpoint of each namespace. One record hides the others, and then they are redacted."""
        removed: list[int] = []

        def add(writer: Writer) -> None:
            reader = self.reader()
            kept = _needed_checkpoints(reader)
            used = reader.used()
            removed[:] = [seq for seq, it in reader.stored.items() if self._is_own(it) and seq not in used]
            if removed:
                writer.add("pruned", "", {"checkpoints": kept, "records": sorted(used)})

        with self._lock:
            self._write(add)
        for seq in sorted(removed):
            self.threads.redact(self.conversation, seq)

    def _is_own(self, message: types.Message) -> bool:
        """Returns whether a record is readable, and not a message of another program."""
        return message.state == OK and (
            message.author.subject == self.person or self.threads.is_application(message.author)
        )


def _needed_checkpoints(reader: Reader) -> list[str]:
    """Also returns the ancestors whose writes make up a `DeltaChannel`, back to its last snapshot."""
    keys = dict.fromkeys(reader.keys(""))
    last: Iterable[str] = {key[:16]: key for key in reversed(keys)}.values()
    kept = []
    for key in last:
        stored = reader.checkpoint(key)
        deltas = stored["metadata"].get("counters_since_delta_snapshot") or {}
        missing, ancestor = deltas.keys() & stored["checkpoint"]["channel_versions"].keys(), key
        while True:
            kept.append(ancestor)
            reader.state(ancestor, stored)
            missing -= stored["channels"].keys()
            ancestor = records.checkpoint_key(stored["namespace"], stored["parent"])
            if not missing or ancestor not in keys:
                break
            stored = reader.checkpoint(ancestor)
    return kept
