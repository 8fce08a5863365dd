"""Finds the messages and texts in any LangGraph value.

It reads a value as LangGraph serializes it: MessagePack, with an extension for each object. So it needs to know no
class, and what it puts together again is what any other saver would return.
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import ormsgpack
from langchain_core.messages import BaseMessage
from langgraph.checkpoint.serde import jsonplus
from langgraph.checkpoint.serde.base import SerializerProtocol
from langgraph.checkpoint.serde.encrypted import EncryptedSerializer

# Stands for what has expired or was redacted.
GONE: Any = object()
_ROLES = {"human": "user", "user": "user", "system": "system", "developer": "system", "tool": "tool"}
_ROLES |= {"ai": "assistant", "assistant": "assistant"}
_ID_KEYS = {"id", "call_id", "tool_call_id", "__openai_role__"}
# In a message, a content block or a tool's call.
_STRUCTURE_KEYS = _ID_KEYS | {"type", "role", "status", "mime_type", "detail"}
_MEDIA_KEYS = {"base64", "data", "signature", "encrypted_content"}
# A run of 13 digits may be a card number.
_IDENTIFIER = re.compile(r"(?![\d.-]{13,}$)[\w.:/+@-]{1,128}", re.ASCII)
_MEDIA = re.compile(r"data:[\w.+/-]*;base64,")
_INLINE_BYTES_MAX = 256
# At most 192 KiB.
_PIECE_CHARACTERS = 48 << 10
_PIECE_END = re.compile(r".*[^\w .\xa0\u2009-\u202f-]|.*[^\W\d]{2}[ .](?=[^\W\d]{3})", re.DOTALL)
_MODELS = (jsonplus.EXT_PYDANTIC_V1, jsonplus.EXT_PYDANTIC_V2)
_PACKING = ormsgpack.OPT_NON_STR_KEYS | ormsgpack.OPT_PASSTHROUGH_DATACLASS
_DEFAULT_SERDE = jsonplus.JsonPlusSerializer()


@dataclass(slots=True, repr=False)
class Ext:
    """A serialized object."""

    code: int
    data: bytes


@dataclass(slots=True, repr=False)
class Opened:
    """An object whose fields have been searched."""

    code: int
    body: Any


@dataclass(slots=True, repr=False)
class Opaque:
    """What the serializer stores in another format, such as a pickle."""

    encoding: str
    data: bytes


@dataclass(slots=True, repr=False)
class Text:
    """A text, or a binary value or media if `is_blob`. `place` is its record and part."""

    value: str | bytes
    is_blob: bool = False
    place: tuple[int, int] = (0, 0)


@dataclass(slots=True, repr=False)
class Pieces:
    """A text that is too long for one record."""

    texts: list[Text]


@dataclass(slots=True, repr=False)
class Message:
    """`seq` is its record."""

    data: bytes
    role: str
    id: str | None
    seq: int = 0


def pack(tree: Any, other: Callable[[Any], ormsgpack.Ext] | None = None) -> bytes:
    """`other` converts what a search has found."""

    def default(node: Any) -> ormsgpack.Ext:
        if type(node) is Ext:
            return ormsgpack.Ext(node.code, node.data)
        if type(node) is Opened:
            return ormsgpack.Ext(node.code, pack(node.body, other))
        if other is None:
            raise TypeError
        return other(node)

    return ormsgpack.packb(tree, default=default, option=_PACKING)


def unpack(data: bytes, extension: Callable[[int, bytes], Any] = Ext) -> Any:
    return ormsgpack.unpackb(data, ext_hook=extension, option=ormsgpack.OPT_NON_STR_KEYS)


class Codec:
    """Converts between values and MessagePack. `serde` also encodes the data of each record."""

    def __init__(self, serde: SerializerProtocol) -> None:
        self.serde = serde
        self._plain = serde.serde if isinstance(serde, EncryptedSerializer) else serde
        self._packer = self._plain if self._plain.dumps_typed([])[0] == "msgpack" else _DEFAULT_SERDE

    def dump(self, value: Any) -> bytes | Opaque:
        is_common = isinstance(value, BaseMessage | str)
        encoding, data = (self._packer if is_common else self._plain).dumps_typed(value)
        return data if encoding == "msgpack" else Opaque(encoding, data)

    def tree(self, value: Any) -> Any:
        data = self.dump(value)
        return unpack(data) if isinstance(data, bytes) else data

    def load(self, tree: Any, *, has_opaque: bool) -> Any:
        if not has_opaque or type(tree) not in (list, dict, Opaque):
            return self._packer.loads_typed(("msgpack", pack(tree)))
        if type(tree) is list:
            return [self.load(child, has_opaque=True) for child in tree]
        if type(tree) is dict:
            return {key: self.load(child, has_opaque=True) for key, child in tree.items()}
        return self._plain.loads_typed((tree.encoding, tree.data))


def _fields(node: Any) -> dict[Any, Any] | None:
    """Returns the fields of a message: an object, a dictionary, or a pair of a role and content."""
    if type(node) is Ext and node.code in _MODELS:
        node = unpack(node.data)[2]
    if type(node) is list and len(node) == 2 and type(node[0]) is str and type(node[1]) in (str, list):
        return {"role": node[0], "content": node[1]} if node[0] in _ROLES else None
    if type(node) is not dict or "content" not in node:
        return None
    kind = node.get("type")
    return node if type(node.get("role")) is str or "additional_kwargs" in node or str(kind) in _ROLES else None


def _role(fields: dict[Any, Any]) -> str:
    return _ROLES.get(str(fields.get("role") or fields.get("type")), "assistant")


def _pieces(text: str) -> Iterator[str]:
    """Cuts where no number can be, if there is such a place."""
    while len(text) > _PIECE_CHARACTERS:
        end = _PIECE_END.match(text, _PIECE_CHARACTERS // 2, _PIECE_CHARACTERS)
        yield text[: (cut := end.end() if end else _PIECE_CHARACTERS)]
        text = text[cut:]
    yield text


class Search:
    """Replaces the messages and texts of one value with `Message` and `Text`, and lists them in `found`."""

    def __init__(self, codec: Codec) -> None:
        self._codec, self._is_in_message = codec, False
        self.found: list[Message | Text] = []

    def value(self, value: Any, name: object) -> Any:
        """Searches a value of the channel or key `name`."""
        if isinstance(value, BaseMessage) and isinstance(data := self._codec.dump(value), bytes):
            return self._add(Message(data, _role(value.__dict__), value.id))
        if type(value) is list and value and isinstance(value[-1], BaseMessage):
            # This spares unpacking each message that is already stored.
            return [self.value(child, name) for child in value]
        if value is None or type(value) is bytes:
            return self._node(value, name)
        tree = self._codec.tree(value)
        if type(tree) is Opaque and type(value) is list:
            return [self.value(child, name) for child in value]
        if type(tree) is Opaque and type(value) is dict and all(type(key) is str for key in value):
            return {key: self.value(child, key) for key, child in value.items()}
        return self._node(tree, name)

    def message(self, message: Message) -> Any:
        """Searches a message for texts."""
        self._is_in_message, tree = True, unpack(message.data)
        is_pair = type(tree) is list
        return [tree[0], self._node(tree[1], None)] if is_pair else self._node(tree, None)

    def _add(self, leaf: Any) -> Any:
        self.found.append(leaf)
        return leaf

    def _node(self, node: Any, name: object, *, has_identifiers: bool = False) -> Any:
        if not self._is_in_message:
            # `add_messages` takes a string as a message of the user.
            is_draft = type(node) is str and name == "messages"
            if (fields := {"role": "user"} if is_draft else _fields(node)) is not None:
                given = fields.get("id")
                return self._add(Message(pack(node), _role(fields), given if type(given) is str else None))
        if type(node) is str:
            return node if not node or (has_identifiers and _IDENTIFIER.fullmatch(node)) else self._text(node, name)
        if type(node) is bytes and len(node) > _INLINE_BYTES_MAX:
            return self._add(Text(node, is_blob=True))
        if type(node) is list:
            return [self._node(child, name, has_identifiers=has_identifiers) for child in node]
        if type(node) is dict:
            return self._dictionary(node, has_identifiers=has_identifiers)
        return self._object(node, name) if type(node) is Ext else node

    def _text(self, text: str, name: object) -> Text | Pieces:
        is_media = len(text) > _INLINE_BYTES_MAX and (_MEDIA.match(text) or (name in _MEDIA_KEYS and " " not in text))
        if is_media or len(text) <= _PIECE_CHARACTERS:
            self.found.append(whole := Text(text, is_blob=bool(is_media)))
            return whole
        return Pieces([self._add(Text(piece)) for piece in _pieces(text)])

    def _dictionary(self, node: dict[Any, Any], *, has_identifiers: bool) -> dict[Any, Any]:
        keys = _STRUCTURE_KEYS if "type" in node or "role" in node else _ID_KEYS
        if "args" in node or "arguments" in node or ("content" in node and keys is _STRUCTURE_KEYS):
            keys = keys | {"name", "response_metadata"}
        return {
            key: self._node(child, key, has_identifiers=has_identifiers or key in keys) for key, child in node.items()
        }

    def _object(self, node: Ext, name: object) -> Ext | Opened:
        """Searches the fields of a model or dataclass, the items of a set, and the argument of a `Send`."""
        if node.code == jsonplus.EXT_DELTA_SNAPSHOT:
            return Opened(node.code, self._node(unpack(node.data), name))
        if node.code > jsonplus.EXT_PYDANTIC_V2:
            return node
        body = unpack(node.data)
        if node.code == jsonplus.EXT_CONSTRUCTOR_POS_ARGS and body[1] == "Send":
            body[2][1] = self._node(body[2][1], None)
        elif node.code in (*_MODELS, jsonplus.EXT_CONSTRUCTOR_KW_ARGS) or (
            node.code == jsonplus.EXT_CONSTRUCTOR_SINGLE_ARG and body[0] in ("builtins", "collections")
        ):
            body[2] = self._node(body[2], name)
        else:
            return node
        return Opened(node.code, body)


def _calls(fields: dict[Any, Any]) -> set[str]:
    return {str(call.get("id")) for call in fields.get("tool_calls") or [] if type(call) is dict}


def accepted(messages: list[Any], tree: Callable[[Any], Any]) -> list[Any]:
    """Returns what a model accepts of a list with gaps: it starts with the user, and each tool call has a result."""
    kept = [it for it in messages if it is not GONE]
    if len(kept) == len(messages):
        return kept
    pairs = [(it, _fields(tree(it)) or {"role": "user"}) for it in kept]
    if messages[0] is GONE:
        pairs = pairs[next((at for at, (_, it) in enumerate(pairs) if _role(it) == "user"), len(pairs)) :]
    results = {str(it.get("tool_call_id")) for _, it in pairs}
    # The results of the last message may be yet to come.
    pairs = [(message, it) for message, it in pairs if _calls(it) <= results or message is messages[-1]]
    made = set().union(*(_calls(it) for _, it in pairs))
    return [message for message, it in pairs if not it.get("tool_call_id") or str(it["tool_call_id"]) in made]
