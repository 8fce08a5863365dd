"""The scenarios that Python and TypeScript must run with the same results. See README.md."""

from dataclasses import dataclass, field
from typing import Any

Json = dict[str, Any]


@dataclass(frozen=True)
class Step:
    """One operation of the client, or of the conversation object that was opened last."""

    op: str
    arguments: Json = field(default_factory=dict)
    """By their Python names. `$first` is the id in the result of the step with that `name`."""
    expect: Any = None
    """Part of the result: an expected dictionary may lack keys."""
    name: str = ""


ANNA = {"subject": "visitor/anna", "kind": "visitor"}
IDA = {"subject": "agent/ida", "kind": "agent"}
TEA = {"subject": "bot/tea", "kind": "bot"}
OPEN = Step("conversation", {"purpose": "support", "name": "help", "author": ANNA, "title": "Kites"}, name="chat")
OPEN_AS_AGENT = Step("conversation", {"purpose": "support", "id": "$chat", "author": IDA})
FIRST = Step("send", {"text": "first"}, {"seq": 1, "state": "ok", "replayed": False}, name="first")
BUTTON = {"type": "data", "content_type": "application/vnd.example.button", "base64": "cmVk"}
QUOTE = {"type": "quote", "message_id": "$first"}
FILE = {"name": "note.txt", "content_type": "text/plain", "text": "attached"}
CHOICE = {"notice": "chat", "purposes": ["marketing"], "method": "checkbox"}
PAGE_LOAD = {
    "purpose": "marketing",
    "current": True,
    "author": ANNA,
    "notice": "chat",
    "consent": ["marketing"],
    "method": "checkbox",
}

SCENARIOS: dict[str, list[Step]] = {
    "opening": [
        OPEN,
        Step("id", expect="$chat"),
        Step("title", expect="Kites"),
        Step("connection", expect="stopped"),
        Step("conversation", {"purpose": "support", "current": True, "author": ANNA}, {"id": "$chat"}),
        Step("conversation", {"purpose": "support", "ref": "ticket-1", "author": ANNA}, name="ticket"),
        Step("conversation", {"purpose": "support", "ref": "ticket-1"}, {"id": "$ticket"}),
        Step("conversation", {"purpose": "support", "ref": "ticket-2"}, {"error": {"code": "NOT_FOUND"}}),
        Step("conversation", {"purpose": "support"}, {"error": {"code": "INVALID_ARGUMENT"}}),
    ],
    "parts": [
        OPEN,
        FIRST,
        Step("send", {"text": "", "parts": [BUTTON, QUOTE]}),
        Step("send", {"text": "a file", "files": [FILE], "request_id": "once"}, {"seq": 3, "replayed": False}),
        Step("send", {"text": "a file", "files": [FILE], "request_id": "once"}, {"seq": 3, "replayed": True}),
        Step(
            "history",
            expect=[
                {"text": "first", **ANNA, "parts": [{"type": "text", "text": "first"}]},
                {"parts": [BUTTON, QUOTE]},
                {"attachments": [{"name": "note.txt", "content_type": "text/plain", "size": 8}]},
            ],
        ),
        Step("download", {"seq": 3}, "attached"),
    ],
    "revisions": [
        OPEN,
        FIRST,
        Step("send", {"text": "my password"}, name="secret"),
        Step("edit", {"conversation": "$chat", "message_id": "$first", "author": ANNA, "text": "edited"}),
        Step("redact", {"conversation": "$chat", "message_id": "$secret", "reason": "sensitive"}),
        Step("get_message", {"conversation": "$chat", "message_id": "$first"}, {"text": "edited", "edits": 1}),
        Step("history", expect=[{"edits": 1}, {"state": "redacted", "redaction": {"reason": "sensitive"}}]),
    ],
    "copying": [
        OPEN,
        FIRST,
        Step("changes", expect={"kind": "message", "conversation_id": "$chat", "seq": 1, "message": {"id": "$first"}}),
        Step("edit", {"conversation": "$chat", "message_id": "$first", "author": ANNA, "text": "edited"}),
        Step("changes", expect={"kind": "edited", "seq": 1, "message": {"text": "edited"}}),
        Step("redact", {"conversation": "$chat", "message_id": "$first", "reason": "sensitive"}),
        Step("changes", expect={"kind": "removed", "seq": 1}),
        Step("erase"),
        Step("changes", expect={"kind": "removed", "conversation_id": "$chat"}),
    ],
    "threads": [
        OPEN,
        FIRST,
        OPEN_AS_AGENT,
        Step("annotate", {"message_id": "$first", "name": "vote", "value": "up"}, {"annotator_joined": True}),
        Step("send", {"text": "a note", "private": True, "parent_id": "$first"}),
        Step("roots", expect=[{"replies": 1, "annotations": [{"name": "vote", "value": "up", **IDA}]}]),
        Step("thread", {"message_id": "$first"}, [{"text": "a note", "private": True, "parent_id": "$first"}]),
        OPEN,
        Step("thread", {"message_id": "$first"}, []),
        Step("send", {"text": "second"}, {"seq": 3}),
        Step("on", expect={"messages": [{"seq": 1}, {"seq": 3}]}),
    ],
    "reading": [
        OPEN,
        OPEN_AS_AGENT,
        Step("send", {"text": "Guten Tag"}),
        OPEN,
        Step(
            "summaries",
            {"purpose": "support", "subject": ANNA["subject"], "own_only": True},
            [{"title": "Kites", "preview": "Guten Tag", "preview_author": IDA, "unread": 1}],
        ),
        Step("summaries", {"purpose": "support", "subject": IDA["subject"], "own_only": True}, []),
        Step("mark_read"),
        Step("summaries", {"purpose": "support", "subject": ANNA["subject"]}, [{"unread": 0}]),
    ],
    "following": [
        OPEN,
        FIRST,
        *[Step("send", {"text": f"message {seq}"}) for seq in range(2, 53)],
        Step("on", expect={"state": "open", "has_older": True, "messages": [{"seq": seq} for seq in range(3, 53)]}),
        Step("load_older", expect={"has_older": False, "messages": [{"seq": seq} for seq in range(1, 53)]}),
        Step("stop"),
        Step("close_conversation"),
        Step("follow", {"after_seq": 51}, [{"text": "message 52"}]),
        Step("send", {"text": "late"}, {"error": {"reason": "CONVERSATION_CLOSED", "outcome": "no_effect"}}),
    ],
    "answering": [
        OPEN,
        FIRST,
        Step("typing"),
        Step("stream_answer", {"chunks": ["Try"]}, {"error": {"code": "INVALID_ARGUMENT"}}),
        Step("conversation", {"purpose": "support", "id": "$chat", "author": TEA}),
        Step("stream_answer", {"chunks": []}, {"error": {"reason": "EMPTY_ANSWER"}}),
        Step("stream_answer", {"chunks": ["\n", " "]}, {"error": {"reason": "EMPTY_ANSWER"}}),
        Step("stream_answer", {"chunks": ["Try", " tea"], "parent_id": "$first"}, {"seq": 2, "state": "ok"}),
        Step("mark_read"),
        Step("on", expect={"messages": [{}, {"text": "Try tea", **TEA}], "drafts": [], "read_markers": [{"seq": 2}]}),
    ],
    "deferring": [
        Step("conversation", {"purpose": "support", "current": True, "defer_creation": True, "author": ANNA}),
        Step("id", expect=""),
        Step("history", expect=[]),
        Step("summaries", {"purpose": "support", "subject": ANNA["subject"]}, []),
        FIRST,
        Step("summaries", {"purpose": "support", "subject": ANNA["subject"]}, [{"preview": "first"}]),
    ],
    "consenting": [
        Step("conversation", PAGE_LOAD, name="chat"),
        Step("conversation", PAGE_LOAD, {"id": "$chat"}),
        Step("withdraw_consent", {"subject": ANNA["subject"], "purpose": "marketing"}),
        Step("conversation", PAGE_LOAD, {"error": {"reason": "PURPOSE_ENDED"}}),
        Step("consent", {**CHOICE, "subject": ANNA["subject"]}),
        Step("conversation", PAGE_LOAD),
        FIRST,
    ],
    "erasing": [
        OPEN,
        FIRST,
        Step("erase", expect={"state": "fenced"}),
        Step("summaries", {"purpose": "support", "subject": ANNA["subject"]}, []),
    ],
}

# For a tenant whose brake holds every erasure.
BRAKED = [OPEN, FIRST, Step("erase", {"urgent": True}, {"state": "fenced", "braked": True})]
