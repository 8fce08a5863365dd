"""The Python SDK's driver. Usage: python_driver.py sync|async

Both clients have the same methods, so the operations are written once. `Adapter` runs the blocking client's calls
in threads.
"""

import asyncio
import json
import os
import sys
import traceback
from collections.abc import AsyncIterator, Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace as Command
from typing import Any

import eunoe
from eunoe import types

PURPOSE = "support"

Json = dict[str, Any]


class Adapter:
    def __init__(self, blocking: bool) -> None:
        self.blocking = blocking

    async def call(self, method: Callable[..., Any], *arguments: object, **options: object) -> Any:
        if self.blocking:
            return await asyncio.to_thread(method, *arguments, **options)
        return await method(*arguments, **options)

    async def each(self, items: Any) -> AsyncIterator[Any]:
        while (item := await self.call(next if self.blocking else anext, items, None)) is not None:
            yield item


def message(stored: types.Message) -> Json:
    state = types.ContentState.Name(stored.state).removeprefix("CONTENT_STATE_")
    return {"seq": stored.seq, "text": eunoe.text_of(stored), "private": stored.private, "state": state}


class Operations:
    """One method for each `op` except `connect`."""

    def __init__(self, client: eunoe.Client | eunoe.AsyncClient, adapter: Adapter, emit: Callable[[Json], None]):
        self.client, self.call, self.each, self.emit = client, adapter.call, adapter.each, emit

    async def create(self, it: Command) -> Json:
        request = types.CreateConversationRequest(
            profile=types.Profile.PROFILE_SUPPORT,
            external_ref=it.external_ref,
            participants=[eunoe.visitor(it.visitor)],
            purposes=[PURPOSE],
        )
        response = await self.call(self.client.services.chat.create_conversation, request)
        return {"conversation_id": response.conversation.id, "created": response.created}

    async def append(self, it: Command) -> Json:
        author, parts = {"VISITOR": eunoe.visitor, "AGENT": eunoe.agent}[it.kind](it.author), [it.text]
        if hasattr(it, "attachment_id"):
            parts.append(eunoe.attachment(it.attachment_id, "file.bin", "application/octet-stream"))
        options = {"purpose": PURPOSE, "private": it.private, "request_id": getattr(it, "request_id", "")}
        ack = await self.call(self.client.append, it.conversation_id, author, *parts, **options)
        return {"seq": ack.seq, "replayed": ack.replayed, "position": ack.position}

    async def close(self, it: Command) -> None:
        await self.call(self.client.close_conversation, it.conversation_id, purpose=PURPOSE)

    async def list(self, it: Command) -> None:
        pages = self.client.messages(it.conversation_id, purpose=PURPOSE, page_size=it.page_size, backward=it.backward)
        async for stored in self.each(pages):
            self.emit(message(stored))

    async def tail(self, it: Command) -> None:
        start = {name: getattr(it, name, None) for name in ("after_seq", "position")}
        tail = await self.call(self.client.tail, it.conversation_id, purpose=PURPOSE, **start)
        async for event in self.each(tail):
            name = event.WhichOneof("event")
            content = getattr(event, name)
            details = {"message": message(content)} if isinstance(content, types.Message) else {}
            self.emit({"event": name, "position": tail.position, **details})

    async def upload(self, it: Command) -> Json:
        arguments = it.conversation_id, eunoe.visitor(it.author), Path(it.path).read_bytes()
        return {"attachment_id": await self.call(self.client.upload, *arguments, purpose=PURPOSE)}

    async def download(self, it: Command) -> None:
        chunks = self.client.download(it.conversation_id, it.attachment_id, purpose=PURPOSE)
        Path(it.path).write_bytes(b"".join([chunk async for chunk in self.each(chunks)]))

    async def inbox(self, it: Command) -> None:
        async for entry in self.each(self.client.inbox(types.InboxFilter(purpose=PURPOSE), page_size=it.page_size)):
            self.emit({"conversation_id": entry.conversation.id, "preview": entry.preview})

    async def search(self, it: Command) -> None:
        async for hit in self.each(self.client.search(it.query, purpose=PURPOSE, page_size=it.page_size)):
            self.emit(message(hit.message))

    async def export(self, it: Command) -> None:
        async for item in self.each(self.client.export_subject(it.subject)):
            if item.HasField("message"):
                self.emit(message(item.message))

    async def erase(self, it: Command) -> Json:
        response = await self.call(self.client.erase_subject, it.subject, urgent=True)
        state = types.ErasureState.Name(response.erasure.state).removeprefix("ERASURE_STATE_")
        return {"erasure_id": response.erasure.id, "state": state, "ticket": response.ticket}

    async def receipt(self, it: Command) -> Json:
        await self.call(self.client.wait_for_erasure, it.erasure_id, ticket=it.ticket, timeout=120)
        return {"receipt": (await self.call(self.client.receipt, it.erasure_id, ticket=it.ticket)).receipt}


async def respond(it: Command, clients: dict[str, eunoe.Client | eunoe.AsyncClient], adapter: Adapter) -> None:
    def reply(**line: object) -> None:
        print(json.dumps({"id": it.id, **line}), flush=True)

    try:
        if it.op == "connect":
            names = ("endpoints", "server_name", "tenant", "ca", "cert", "key", "token")
            settings = {name: getattr(it, name) for name in names if hasattr(it, name)}
            context = eunoe.Context(**settings, timeouts=eunoe.Timeouts(call=it.call_timeout_ms / 1_000))
            clients[it.client] = eunoe.Client(context) if adapter.blocking else eunoe.AsyncClient(context)
            reply(ok={})
        else:
            operations = Operations(clients[it.client], adapter, lambda item: reply(item=item))
            reply(ok=await getattr(operations, it.op)(it) or {})
    except eunoe.EunoeError as error:
        reply(error={"code": error.code, "reason": error.reason, "outcome": error.outcome, "field": error.field})
    except BaseException:
        traceback.print_exc()
        os._exit(1)


async def main(adapter: Adapter) -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(64))
    clients: dict[str, eunoe.Client | eunoe.AsyncClient] = {}
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.buffer.readline):
            tasks.create_task(respond(Command(**json.loads(line)), clients, adapter))
        # A thread that is blocked in a call would prevent a normal exit.
        os._exit(0)


if __name__ == "__main__":
    asyncio.run(main(Adapter(blocking={"sync": True, "async": False}[sys.argv[1]])))
