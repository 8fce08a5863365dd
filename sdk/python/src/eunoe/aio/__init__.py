"""The client. `eunoe.aio` is written by hand, and the build derives `eunoe.sync` from it."""

from ._client import Client
from ._conversation import Conversation
from ._streams import InboxWatch, Tail

__all__ = ["Client", "Conversation", "InboxWatch", "Tail"]
