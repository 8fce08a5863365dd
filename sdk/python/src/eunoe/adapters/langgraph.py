"""A checkpointer for LangGraph."""

import asyncio
import builtins
import itertools
import secrets
import threading
from collections import OrderedDict
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import Any, cast

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (
    BaseCheckpointSaver,
    ChannelVersions,
    Checkpoint,
    CheckpointMetadata,
    CheckpointTuple,
    get_serializable_checkpoint_metadata,
)
from langgraph.checkpoint.serde.base import SerializerProtocol

from ..errors import InvalidArgumentError
from ..sync import Client
from ._graph_records import Reader, Writer, checkpoint_key, namespace_key
from ._graph_thread import Thread
from ._threads import Threads, required

# A thread that is dropped from memory is read again at its next use.
_THREADS_MAX = 1_024


class EunoeSaver(BaseCheckpointSaver[str]):
    """Stores each thread as a conversation about the person in `config["configurable"][person_key]`.

    `person` is for a saver that serves only one.
    """

    def __init__(
        self,
        client: Client,
        *,
        purpose: str,
        person_key: str = "user_id",
        person: str | None = None,
        application: str = "langgraph",
        retention_class: str = "",
        serde: SerializerProtocol | None = None,
    ) -> None:
        super().__init__(serde=serde)
        self._threads = Threads(client, purpose, application, retention_class)
        self._person_key, self._only_person = person_key, person
        self._recent: OrderedDict[str, Thread] = OrderedDict()
        self._lock = threading.Lock()

    def _thread(self, thread_id: object) -> Thread:
        ref = self._threads.ref(thread_id)
        with self._lock:
            thread = self._recent[ref] = self._recent.get(ref) or Thread(self._threads, ref)
            self._recent.move_to_end(ref)
            if len(self._recent) > _THREADS_MAX:
                self._recent.popitem(last=False)
        return thread

    def _person(self, names: dict[str, Any]) -> str | None:
        person = self._only_person or names.get(self._person_key)
        return None if person is None else required(person, self._person_key)

    def _config(self, thread_id: object, person: str, namespace: str, checkpoint_id: str) -> RunnableConfig:
        """It names the person, so that a run can start from it."""
        names = {"thread_id": thread_id, "checkpoint_ns": namespace, "checkpoint_id": checkpoint_id}
        return {"configurable": names | {self._person_key: person}}

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return next(self.list({"configurable": {"checkpoint_ns": "", **config["configurable"]}}, limit=1), None)

    def list(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> Iterator[CheckpointTuple]:
        """Yields the checkpoints of one thread, the last stored first."""
        names = (config or {}).get("configurable", {})
        if "thread_id" not in names:
            raise InvalidArgumentError("INVALID_ARGUMENT", "name the thread to list", field="thread_id")
        thread = self._thread(names["thread_id"])
        with thread.lock:
            reader, person, index = thread.read(self.serde, self._person(names)), thread.person, thread.index
        if reader is None:
            return iter(())
        namespace, wanted = names.get("checkpoint_ns"), names.get("checkpoint_id")
        prefix = "" if namespace is None else namespace_key(namespace)
        prefix = checkpoint_key(namespace, wanted) if namespace is not None and wanted else prefix
        end = before and before["configurable"].get("checkpoint_id")

        def matches(reader: Reader) -> Iterator[CheckpointTuple]:
            for key in (key for key in reversed(reader.checkpoints) if key.startswith(prefix)):
                stored = reader.payload(reader.checkpoints[key])
                own, metadata = stored["checkpoint"]["id"], stored["metadata"]
                if wanted not in (None, own) or (end and own >= end):
                    continue
                if all(metadata.get(name) == value for name, value in (filter or {}).items()):
                    index.channels[key] = stored["channels"]
                    place = (names["thread_id"], person, stored["namespace"])
                    yield CheckpointTuple(
                        self._config(*place, own),
                        cast(Checkpoint, stored["checkpoint"] | {"channel_values": reader.values(stored["channels"])}),
                        metadata,
                        stored["parent"] and self._config(*place, stored["parent"]),
                        reader.writes(key),
                    )

        return itertools.islice(matches(reader), limit)

    def put(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        names = config["configurable"]
        person = required(self._person(names), self._person_key)
        namespace, parent_id = names.get("checkpoint_ns", ""), names.get("checkpoint_id") or None
        key = checkpoint_key(namespace, checkpoint["id"])
        parent = checkpoint_key(namespace, parent_id) if parent_id else ""
        outer = [checkpoint_key(*it) for it in metadata.get("parents", {}).items()] if namespace else None
        fields = {
            "checkpoint": {name: value for name, value in checkpoint.items() if name != "channel_values"},
            "metadata": get_serializable_checkpoint_metadata(config, metadata),
            "namespace": namespace,
            "parent": parent_id,
        }

        def add(writer: Writer) -> None:
            if not namespace and metadata.get("source") in ("input", "update"):
                writer.start_run()
            writer.add_checkpoint(key, parent, fields, checkpoint["channel_values"], new_versions)

        thread = self._thread(names["thread_id"])
        with thread.lock:
            thread.put(self.serde, person, key, parent, outer, add)
        return self._config(names["thread_id"], person, namespace, checkpoint["id"])

    def put_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        names = config["configurable"]
        key = checkpoint_key(names.get("checkpoint_ns", ""), names["checkpoint_id"])
        required(self._person(names), self._person_key)
        thread = self._thread(names["thread_id"])
        with thread.lock:
            thread.put_writes(self.serde, key, task_id, task_path, builtins.list(writes))

    def delete_thread(self, thread_id: str) -> None:
        """Erases the conversation."""
        thread = self._thread(thread_id)
        with thread.lock:
            thread.erase()

    def get_next_version(self, current: str | None, channel: None) -> str:
        """The suffix keeps the versions of forks apart."""
        return f"{int(str(current or 0).split('.')[0]) + 1:010}.{secrets.token_hex(4)}"

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return await asyncio.to_thread(self.get_tuple, config)

    async def alist(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> AsyncIterator[CheckpointTuple]:
        found = await asyncio.to_thread(self.list, config, filter=filter, before=before, limit=limit)
        while each := await asyncio.to_thread(next, found, None):
            yield each

    async def aput(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        return await asyncio.to_thread(self.put, config, checkpoint, metadata, new_versions)

    async def aput_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        await asyncio.to_thread(self.put_writes, config, writes, task_id, task_path)

    async def adelete_thread(self, thread_id: str) -> None:
        await asyncio.to_thread(self.delete_thread, thread_id)
