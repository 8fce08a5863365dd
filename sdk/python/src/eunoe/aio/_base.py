"""What the parts of the client share."""

import copy
from typing import TypeVar

from ..context import Context
from ._calls import Calls
from ._hub import Hubs
from ._services import Services


class Base:
    def __init__(self, context: Context) -> None:
        """Loads the certificates and the token. The first call connects."""
        self._calls = Calls(context)
        self._hubs = Hubs(self._calls)
        self.services = Services(self._calls)
        """The RPCs of every service, with retries and typed errors. Empty tenants and request ids are filled in."""


_Client = TypeVar("_Client", bound=Base)


def as_one_person(client: _Client) -> _Client:
    """Returns a client on the same connections, whose calls all act as the person whom their first token names."""
    if (calls := client._calls.bound()) is client._calls:
        return client
    bound = copy.copy(client)
    bound._calls = calls
    bound.services = Services(calls)
    return bound
