"""Chooses the order in which to try the nodes: round-robin, the known leader first, and failed nodes last."""

import itertools
import math
import time
from collections.abc import Sequence

_PENALTY_SECONDS = 1.0
# For this long after a penalty, hints to the node are ignored. Other nodes may reach it when this client cannot.
_IGNORE_HINTS_SECONDS = 10.0


class Routing:
    def __init__(self, addresses: Sequence[str]) -> None:
        self._addresses = list(addresses)
        self._turns = itertools.count()
        self._penalised_until = dict.fromkeys(addresses, -math.inf)
        self._leaders: dict[int, str] = {}

    def order(self, shard: int | None, avoid: str | None, is_steady: bool) -> list[str]:
        """With `is_steady`, the nodes take no turns, so the calls for one shard go to the same one."""
        turn = shard if is_steady and shard is not None else next(self._turns)
        now, first = time.monotonic(), turn % len(self._addresses)
        leader = self.leader_of(shard)

        def rank(address: str) -> tuple[bool, bool, bool]:
            until = self._penalised_until[address]
            is_hinted = address == leader and self.follows_hints_to(address)
            return address == avoid, now < until, not is_hinted

        return sorted(self._addresses[first:] + self._addresses[:first], key=rank)

    def leader_of(self, shard: int | None) -> str | None:
        """Returns the last known leader of a shard, if it is an endpoint."""
        leader = None if shard is None else self._leaders.get(shard)
        return leader if leader in self._addresses else None

    def follows_hints_to(self, address: str) -> bool:
        """Returns false for an endpoint that has failed recently."""
        return time.monotonic() >= self._penalised_until[address] + _IGNORE_HINTS_SECONDS

    def penalise(self, address: str, extra_seconds: float = 0) -> None:
        self._penalised_until[address] = time.monotonic() + _PENALTY_SECONDS + extra_seconds

    def learn(self, shard: int, leader: str) -> None:
        """Records a hint. It only ranks the endpoints, so any other address has no effect."""
        self._leaders[shard] = leader
