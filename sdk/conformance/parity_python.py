"""Performs the steps of parity_scenarios.py with the Python SDK."""

import base64
import inspect
from collections.abc import Iterator
from typing import Any

import eunoe
from cluster import Cluster, wait_until
from parity_scenarios import Json

PURPOSE = "support"


def participant(given: Json) -> eunoe.types.Participant:
    return {"visitor": eunoe.visitor, "agent": eunoe.agent, "bot": eunoe.bot}[given["kind"]](given["subject"])


def part(given: Json) -> eunoe.types.Part:
    if given["type"] == "quote":
        return eunoe.quote(given["message_id"])
    return eunoe.data(given["content_type"], base64.b64decode(given["base64"]))


class PythonSdk:
    """A method here adapts an operation's arguments or result. Any other operation is called by its name."""

    def __init__(self, cluster: Cluster, tenant: str) -> None:
        self._client = eunoe.Client(eunoe.Context.load(cluster.context, tenant=tenant))
        self._chat: Any = None
        self._views: list[eunoe.plain.View] = []
        self._changes = self._client.changes(purpose=PURPOSE, positions={}, history=True)

    def perform(self, op: str, arguments: Json) -> Any:
        if "author" in arguments:
            arguments = {**arguments, "author": participant(arguments["author"])}
        owner = next(it for it in (self, self._chat, self._client) if hasattr(it, op))
        member = getattr(owner, op)
        try:
            result = member(**arguments) if callable(member) else member
            return list(result) if isinstance(result, Iterator) else result
        except eunoe.EunoeError as error:
            return {"error": {"code": error.code, "reason": error.reason, "outcome": error.outcome}}

    def disconnect(self) -> None:
        self._client.close()

    def members(self) -> Json:
        options = list(inspect.signature(self._client.conversation).parameters)
        return {"conversation": [name for name in dir(self._chat) if not name.startswith("_")], "options": options}

    def conversation(self, **options: Any) -> Json:
        self._chat = self._client.conversation(**options)
        return {"id": self._chat.id}

    def send(self, text: str, parts: list[Json] | None = None, files: list[Json] | None = None, **options: Any) -> Any:
        content = [*([text] if text else []), *map(part, parts or [])]
        attached = [
            eunoe.File(name=it["name"], content_type=it["content_type"], data=it["text"].encode()) for it in files or []
        ]
        return self._chat.send(*content, files=attached, **options)

    def download(self, seq: int) -> str:
        [attachment] = self._chat.history()[seq - 1]["attachments"]
        return str(self._chat.download(attachment).decode())

    def on(self) -> eunoe.plain.View:
        self._chat.on("view", self._views.append)
        wait_until(lambda: self._views and self._views[-1]["state"] != "loading", "the view is loaded")
        return self._views[-1]

    def load_older(self) -> eunoe.plain.View:
        self._chat.load_older().result()
        return self._views[-1]

    def changes(self) -> eunoe.plain.Change:
        return next(self._changes)

    def edit(self, conversation: str, message_id: str, author: eunoe.types.Participant, text: str) -> None:
        self._client.edit(conversation, author, text, message_id=message_id, purpose=PURPOSE)

    def redact(self, conversation: str, message_id: str, reason: str) -> None:
        self._client.redact(conversation, message_id=message_id, reason=reason, purpose=PURPOSE)

    def get_message(self, conversation: str, message_id: str) -> eunoe.plain.Message:
        return eunoe.plain.message(self._client.get_message(conversation, message_id=message_id, purpose=PURPOSE))

    def withdraw_consent(self, subject: str, purpose: str) -> None:
        self._client.withdraw_consent(subject, purpose=purpose)
