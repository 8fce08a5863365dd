"""The Python SDK for Eunoe. `Client` blocks, and `AsyncClient` has the same methods for asyncio.

Every call that has a request id keeps it across retries, so it takes effect at most once. Message content never
appears in an error, or in the `repr` or `str` of a message.
"""

from . import _opaque, errors, plain, types
from .aio import Client as AsyncClient
from .content import agent, attachment, bot, by_ref, message, quote, text_of, visitor
from .context import Context, Timeouts
from .errors import EunoeError, Outcome
from .sync import Client
from .tokens import TokenSigner

__all__ = [
    "AsyncClient",
    "Client",
    "Context",
    "EunoeError",
    "Outcome",
    "Timeouts",
    "TokenSigner",
    "agent",
    "attachment",
    "bot",
    "by_ref",
    "errors",
    "message",
    "plain",
    "quote",
    "text_of",
    "types",
    "visitor",
]

_opaque.hide_fields()
