"""Replaces a view after a reset, which does not name the content that may no longer be shown."""

import time

from .._asyncio_transport import Queue, spawn
from ..errors import EunoeError
from ._calls import Calls
from ._timeline import Page, Timeline

# How long the view may keep its old messages.
_STALE_SECONDS = 1.0


class Reload:
    """A read in a thread or task of its own, so that the one that calls the handlers can stop waiting for it."""

    def __init__(self, timeline: Timeline, calls: Calls) -> None:
        self._timeline = timeline
        self._calls = calls
        self._until = time.monotonic() + _STALE_SECONDS
        self._results: Queue[Page | EunoeError] = Queue()
        timeline.read_again()
        spawn(self._read, "eunoe-reload")

    async def _read(self) -> None:
        try:
            self._results.put(await self._timeline.newest())
        except EunoeError as error:
            self._results.put(error)

    async def finish(self) -> None:
        """Replaces the view in one step, or else leaves it `loading` and behind. Raises a permanent failure."""
        result = await self._results.get(max(0, self._until - time.monotonic()))
        if isinstance(result, Page):
            self._timeline.replace(result)
            return
        self._timeline.drop("loading")
        if result is not None and not self._calls.is_temporary(result):
            raise result
