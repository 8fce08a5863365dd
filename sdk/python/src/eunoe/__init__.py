"""The Python SDK for Eunoe. `Client` blocks, and `AsyncClient` has the same methods for asyncio.

Every call that has a request id keeps it across retries, so it takes effect at most once. Message content never
appears in an error, or in the `repr` or `str` of a message.
"""

from . import _opaque, errors, plain, types
from .aio import Client as AsyncClient
from .content import File, agent, attachment, bot, by_ref, data, message, quote, text_of, visitor
from .context import Context, Timeouts
from .errors import EunoeError, Outcome
from .positions import file_positions
from .sync import Client
from .tokens import TokenSigner

__all__ = [
    "AsyncClient",
    "Client",
    "Context",
    "EunoeError",
    "File",
    "Outcome",
    "Timeouts",
    "TokenSigner",
    "agent",
    "attachment",
    "bot",
    "by_ref",
    "data",
    "errors",
    "file_positions",
    "message",
    "plain",
    "quote",
    "text_of",
    "types",
    "visitor",
]

_opaque.hide_fields()
