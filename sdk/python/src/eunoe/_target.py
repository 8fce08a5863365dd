"""What the parts of a conversation object read."""

from dataclasses import dataclass

from . import types
from .errors import EunoeError


@dataclass
class Target:
    id: str
    """Empty until a deferred conversation is created."""
    purpose: str
    visitor: str
    """The author's reference, if they are a visitor. The nodes then serve what that visitor's token would get."""
    refusal: EunoeError | None = None
    """Why a deferred conversation will never be created."""

    @property
    def name(self) -> types.ConversationName:
        return types.ConversationName(id=self.id, as_visitor=self.visitor)
