"""The client handle."""

from typing import Self

from ._changes import Changes
from ._consent import Consents
from ._open import Conversations
from ._rights import Rights


class Client(Conversations, Changes, Consents, Rights):
    """A client for one cluster, acting in one role. Share it between threads, or between the tasks of one loop."""

    async def close(self) -> None:
        """Closes the connections. Calls and streams in progress fail with the reason `CLIENT_CLOSED`."""
        self._hubs.close()
        await self._calls.pool.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
