"""Keeps content and subject references out of logs and tracebacks. Protobuf would print every field."""

import sys

from google.protobuf.message import Message


def _describe(message: Message) -> str:
    return f"<{message.DESCRIPTOR.full_name}>"


def hide_fields() -> None:
    for name, module in list(sys.modules.items()):
        if name.startswith("eunoe.") and name.endswith("_pb2"):
            for message in module.DESCRIPTOR.message_types_by_name:
                kind = getattr(module, message)
                kind.__repr__ = kind.__str__ = _describe
