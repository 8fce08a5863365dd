"""Moves the texts of a framework's item into text parts, which search, masking and the export understand."""

import copy
import json
from collections.abc import Iterator, Sequence
from typing import Any

from .. import types

Path = list[str | int]
JSON = "application/vnd.eunoe.item+json"
_KEYS = {"content", "output", "refusal", "text"}
# A message has at most 16 parts and 256 KiB. Further texts stay in the item.
_TEXTS_MAX = 15
_BYTES_MAX = 192 << 10


def fits(text: str) -> bool:
    """Returns whether a text can be a part."""
    try:
        return 0 < len(text.encode()) <= _BYTES_MAX
    except UnicodeEncodeError:
        return False


def _find(value: object, path: Path) -> Iterator[tuple[Path, str]]:
    if isinstance(value, str):
        if not path or path[-1] in _KEYS:
            yield path, value
    elif isinstance(value, dict | list):
        for key, child in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _find(child, [*path, key])


def _replaced(value: Any, path: Path, text: str) -> Any:
    if not path:
        return text
    result = copy.copy(value)
    result[path[0]] = _replaced(value[path[0]], path[1:], text)
    return result


def split(value: object) -> tuple[Any, list[Path], list[str]]:
    """Returns the value with empty texts, the places of those, and the texts."""
    paths, texts, size = [], list[str](), 0
    for path, text in _find(value, []):
        if fits(text) and len(texts) < _TEXTS_MAX and size + len(text.encode()) <= _BYTES_MAX:
            paths.append(path)
            texts.append(text)
            size += len(text.encode())
    return join(value, paths, [""] * len(paths)), paths, texts


def join(value: object, paths: Sequence[Path], texts: Sequence[str]) -> Any:
    # A rectification may have changed the number of texts.
    for path, text in zip(paths, texts, strict=False):
        value = _replaced(value, path, text)
    return value


def texts_of(message: types.Message) -> list[str]:
    return [part.text for part in message.parts if part.HasField("text")]


def dumps(item: object, *, is_compacted: bool = False) -> tuple[list[str], bytes]:
    rest, paths, texts = split(item)
    stored = {"item": rest, "texts": paths} | ({"compacted": True} if is_compacted else {})
    encoded = json.dumps(stored, ensure_ascii=False, separators=(",", ":"))
    return texts, encoded.encode(errors="surrogatepass")


def is_compacted(data: bytes) -> bool:
    return data.endswith(b',"compacted":true}')


def loads(texts: Sequence[str], data: bytes) -> Any:
    stored = json.loads(data)
    return join(stored["item"], stored["texts"], texts)
