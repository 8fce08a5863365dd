"""A checkpointer for LangGraph."""

import asyncio
import builtins
import itertools
import secrets
import threading
import warnings
from collections import OrderedDict
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextvars import ContextVar
from types import SimpleNamespace
from typing import Any, cast
from weakref import WeakValueDictionary

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (
    BaseCheckpointSaver,
    ChannelVersions,
    Checkpoint,
    CheckpointMetadata,
    CheckpointTuple,
    DeltaChannelHistory,
    get_serializable_checkpoint_metadata,
)
from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.checkpoint.serde.jsonplus import JsonPlusSerializer

from ..errors import FailedPreconditionError, InvalidArgumentError
from ..sync import Client
from ._graph_reader import Reader
from ._graph_records import checkpoint_key, namespace_key
from ._graph_run import Run, Writes
from ._graph_values import Codec
from ._threads import Threads, digest, erased, required

# LangGraph passes the configuration of a run's first read to its later calls, and to its subgraphs. It removes keys
# with this prefix from what it streams.
_RUN_KEY, _RUNTIME_KEY = "__pregel_eunoe_run", "__pregel_runtime"
# Subgraphs get another configuration if the thread's id is no string.
_LAST_RUN = ContextVar[Run | None]("eunoe_run", default=None)
# The number of checkpoints whose writes may wait for them outside of a run.
_WAITING_MAX = 1_024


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
        self._locks = WeakValueDictionary[str, Any]()
        self._waiting = OrderedDict[tuple[str, str], builtins.list[Writes]]()
        self._lock = threading.Lock()
        if serde is not None and not isinstance(serde, JsonPlusSerializer):
            problem = "texts do not pass through serde, so it does not encrypt them; the cluster does"
            warnings.warn(problem, stacklevel=2)

    def _new_run(self, thread_id: object) -> Run:
        ref = self._threads.ref(thread_id)
        with self._lock:
            return Run(self._threads, Codec(self.serde), ref, self._locks.setdefault(ref, threading.Lock()))

    def _current_run(self, names: dict[str, Any]) -> Run | None:
        is_subgraph = _RUNTIME_KEY in names and names.get("checkpoint_ns")
        run: Run | None = names.get(_RUN_KEY) or (_LAST_RUN.get() if is_subgraph else None)
        is_same = run and run.threads is self._threads and run.ref == self._threads.ref(names["thread_id"])
        return run if is_same else None

    def _start_run(self, names: dict[str, Any]) -> None:
        if _RUNTIME_KEY in names and "thread_id" in names:
            names[_RUN_KEY] = self._current_run(names) or self._new_run(names["thread_id"])
            _LAST_RUN.set(names[_RUN_KEY])

    def _open(self, names: dict[str, Any]) -> Run:
        """A run creates its conversation at its start, so that an erasure from then on reaches it."""
        if "thread_id" not in names:
            raise InvalidArgumentError("INVALID_ARGUMENT", "name the thread to list", field="thread_id")
        run = (current := self._current_run(names)) or self._new_run(names["thread_id"])
        run.open(self._person(names), creates=current is not None)
        return run

    def _person(self, names: dict[str, Any]) -> str | None:
        person = self._only_person or names.get(self._person_key)
        return None if person is None else required(person, self._person_key)

    def _config(self, thread_id: object, person: str, namespace: str, checkpoint_id: str) -> RunnableConfig:
        """It names the person, so that a run can start from it."""
        names = {"thread_id": thread_id, "checkpoint_ns": namespace, "checkpoint_id": checkpoint_id}
        return {"configurable": names | {self._person_key: person}}

    def _tuple(self, run: Run, reader: Reader, thread_id: object, key: str, stored: Any) -> CheckpointTuple:
        values, writes = run.state(reader, key, stored)
        place = (thread_id, run.person, stored["namespace"])
        return CheckpointTuple(
            self._config(*place, stored["checkpoint"]["id"]),
            cast(Checkpoint, stored["checkpoint"] | {"channel_values": values}),
            stored["metadata"],
            stored["parent"] and self._config(*place, stored["parent"]),
            writes,
        )

    def _find(self, run: Run, reader: Reader, config: RunnableConfig) -> CheckpointTuple | None:
        names = config["configurable"]
        namespace, wanted = names.get("checkpoint_ns", ""), names.get("checkpoint_id")
        since: int | None = 0
        # The namespace of a subgraph has its task's id, unless the subgraph keeps its state between calls.
        is_of_task = all(":" in it or it.isdigit() for it in namespace.split("|"))
        if is_of_task and not wanted and _RUN_KEY in names and (root := names.get("checkpoint_map", {}).get("")):
            since = run.since(namespace, checkpoint_key("", root))
        if since is None or not run.conversation:
            return None
        key = next(reader.keys(checkpoint_key(namespace, wanted) if wanted else namespace_key(namespace), since), None)
        return None if key is None else self._tuple(run, reader, names["thread_id"], key, reader.checkpoint(key))

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        self._start_run(config["configurable"])
        run = self._open(config["configurable"])
        return self._find(run, run.reader(), config)

    def get_delta_channel_history(
        self, *, config: RunnableConfig, channels: Sequence[str]
    ) -> Mapping[str, DeltaChannelHistory]:
        """Like LangGraph's own, but all ancestors share one pass through the thread."""
        reader = (run := self._open(config["configurable"])).reader()
        ancestors: Any = SimpleNamespace(get_tuple=lambda it: self._find(run, reader, it))
        return BaseCheckpointSaver.get_delta_channel_history(ancestors, config=config, channels=channels)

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
        run = self._open(names)
        namespace, wanted = names.get("checkpoint_ns"), names.get("checkpoint_id")
        prefix = "" if namespace is None else namespace_key(namespace)
        prefix = checkpoint_key(namespace, wanted) if namespace is not None and wanted else prefix
        end = before and before["configurable"].get("checkpoint_id")

        def matches(reader: Reader) -> Iterator[CheckpointTuple]:
            for key in reader.keys(prefix):
                stored = reader.checkpoint(key)
                own, metadata = stored["checkpoint"]["id"], stored["metadata"]
                if wanted not in (None, own) or (end and own >= end):
                    continue
                if all(metadata.get(name) == value for name, value in (filter or {}).items()):
                    yield self._tuple(run, reader, names["thread_id"], key, stored)

        return itertools.islice(matches(run.reader()), limit if run.conversation else 0)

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
        if (run := self._current_run(names)) is None:
            run = self._new_run(names["thread_id"])
            with self._lock:
                waiting = self._waiting.pop((run.ref, key), [])
            # Outside of a run, a late write is recognised by its parent.
            if not run.open(person, creates=not parent) or (parent and not run.load(parent)):
                raise erased()
            for writes in waiting:
                run.put_writes(key, writes)
        run.open(person, creates=True)
        fields = {
            "checkpoint": {name: value for name, value in checkpoint.items() if name != "channel_values"},
            "metadata": get_serializable_checkpoint_metadata(config, metadata),
            "namespace": namespace,
            "parent": parent_id,
        }
        run.put(key, parent, fields, checkpoint["channel_values"], new_versions)
        return self._config(names["thread_id"], person, namespace, checkpoint["id"])

    def put_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        names = config["configurable"]
        key = checkpoint_key(names.get("checkpoint_ns", ""), names["checkpoint_id"])
        required(self._person(names), self._person_key)
        run, task = self._open(names), (task_id, task_path, builtins.list(writes))
        if run is self._current_run(names) or (run.conversation and run.load(key)):
            run.put_writes(key, task)
            return
        with self._lock:
            self._waiting.setdefault((run.ref, key), []).append(task)
            if len(self._waiting) > _WAITING_MAX:
                self._waiting.popitem(last=False)

    def delete_thread(self, thread_id: str) -> None:
        """Erases the conversation."""
        self._threads.erase(self._threads.ref(thread_id))

    def prune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        """`keep_latest` redacts what the last checkpoint of each namespace does not need. `delete` erases."""
        if strategy not in ("keep_latest", "delete"):
            raise InvalidArgumentError("INVALID_ARGUMENT", "expected keep_latest or delete", field="strategy")
        for thread_id in thread_ids:
            if strategy == "delete":
                self.delete_thread(thread_id)
            elif (run := self._new_run(thread_id)).open(None):
                run.prune()

    def get_next_version(self, current: str | None, channel: None) -> str:
        """The suffix keeps the versions of forks apart."""
        if isinstance(current, int | float):
            # A copied thread keeps the kind of its versions, because LangGraph compares them.
            return cast(str, current + 1)
        return f"{int(str(current or 0).split('.')[0]) + 1:010}.{secrets.token_hex(4)}"

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        self._start_run(config["configurable"])
        return await asyncio.to_thread(self.get_tuple, config)

    async def aget_delta_channel_history(
        self, *, config: RunnableConfig, channels: Sequence[str]
    ) -> Mapping[str, DeltaChannelHistory]:
        return await asyncio.to_thread(self.get_delta_channel_history, config=config, channels=channels)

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

    async def aprune(self, thread_ids: Sequence[str], *, strategy: str = "keep_latest") -> None:
        await asyncio.to_thread(self.prune, thread_ids, strategy=strategy)

    def copy_from(self, source: BaseCheckpointSaver[Any], people: Mapping[str, str]) -> dict[str, int]:
        """Copies the threads in `people`, which maps their ids to their people, with all checkpoints and writes.

        Returns how many checkpoints it stored for each. A repeated call continues, and stores nothing for a thread
        that has been erased, pruned or continued here.
        """
        return {thread: self._copy(source, thread, required(person, "people")) for thread, person in people.items()}

    def _copy(self, source: BaseCheckpointSaver[Any], thread_id: str, person: str) -> int:
        listed = (it.config["configurable"] for it in source.list({"configurable": {"thread_id": thread_id}}))
        places = sorted((it["checkpoint_id"], it["checkpoint_ns"]) for it in listed)
        if not places:
            return 0
        run = self._new_run(thread_id)
        try:
            run.open(person, creates=True, origin=digest(run.ref, *places[0]))
        except FailedPreconditionError as error:
            if error.reason == "ORIGIN_ERASED":
                return 0
            raise
        stored = [*run.reader().keys("")][::-1]
        if stored != [checkpoint_key(namespace, own) for own, namespace in places[: len(stored)]]:
            return 0
        run.start = 0
        versions: dict[str, ChannelVersions] = {}
        for own, namespace in places[len(stored) :]:
            if (found := source.get_tuple(self._config(thread_id, person, namespace, own))) is None:
                continue
            key, parent_id = checkpoint_key(namespace, own), None
            if found.parent_config:
                parent_id = found.parent_config["configurable"]["checkpoint_id"]
                run.load(checkpoint_key(namespace, parent_id))
            # The paths keep the order of the tasks.
            tasks: dict[str, builtins.list[tuple[str, Any]]] = {}
            for task, channel, value in found.pending_writes or []:
                tasks.setdefault(task, []).append((channel, value))
            for at, (task, writes) in enumerate(tasks.items()):
                run.put_writes(key, (task, f"{at:010}", writes))
            old = versions.get(checkpoint_key(namespace, str(parent_id)), {})
            new = versions[key] = found.checkpoint["channel_versions"]
            config = self._config(thread_id, person, namespace, parent_id or "")
            config["configurable"][_RUN_KEY] = run
            changed = {name: version for name, version in new.items() if old.get(name) != version}
            self.put(config, found.checkpoint, found.metadata, changed)
        return len(versions)
