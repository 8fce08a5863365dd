"""Connection settings: the cluster's endpoints and the caller's identity."""

import math
import os
import re
import tomllib
from collections.abc import Callable, Sequence
from dataclasses import astuple, dataclass, field
from pathlib import Path
from typing import Any, Self, TypeVar

from ._files import read_text
from ._status import bad_context

Pem = str | Path | bytes
"""The path of a PEM file, which is reloaded while the client is in use, or the PEM data as bytes."""

Token = str | Path | Callable[[], str]
"""A JWT, the `Path` of a file that contains one, or a function that returns the current one without blocking."""

_Value = TypeVar("_Value")
_ADDRESS = re.compile(r"(?:[A-Za-z0-9_.-]+|\[[0-9A-Fa-f:.]+\]):([0-9]{1,5})")
_TIMEOUT_MAX = 365 * 86_400


@dataclass(frozen=True, kw_only=True)
class Timeouts:
    """The client's timeouts, in seconds."""

    connect: float = 5
    """For connecting to one node."""
    attempt: float = 10
    """For one attempt of a call, or one chunk of an upload."""
    call: float = 30
    """For a whole call, including its retries. For a stream, the longest time of failures without progress."""
    stream_silence: float = 30
    """For a stream's next response, after which it resumes on another node. Heartbeats count."""

    def __post_init__(self) -> None:
        if not all(math.isfinite(seconds) and 0 < seconds <= _TIMEOUT_MAX for seconds in astuple(self)):
            raise bad_context("a timeout must be a positive number of seconds, and at most a year")


@dataclass(frozen=True, kw_only=True)
class Context:
    """The settings of a client. It needs `cert` and `key`, a `token`, or both."""

    endpoints: Sequence[str]
    """The `host:port` addresses of the nodes. The client contacts no other address."""
    ca: Pem = field(repr=False)
    """The CA certificates that verify the nodes."""
    tenant: str = ""
    """The tenant (data controller) on whose behalf calls are made. Operators and auditors need none."""
    cert: Pem | None = field(default=None, repr=False)
    key: Pem | None = field(default=None, repr=False)
    token: Token | None = field(default=None, repr=False)
    server_name: str = "localhost"
    """The name that every node's certificate must contain."""
    timeouts: Timeouts = Timeouts()

    def __post_init__(self) -> None:
        if isinstance(self.endpoints, str) or not self.endpoints:
            raise bad_context("the context needs a list of endpoints")
        object.__setattr__(self, "endpoints", tuple(_address(endpoint) for endpoint in self.endpoints))
        if (self.cert is None) != (self.key is None):
            raise bad_context("a client certificate needs both cert and key")
        if self.cert is None and self.token is None:
            raise bad_context("the context has neither a client certificate nor a token")
        if not re.fullmatch(r"[A-Za-z0-9_.:-]{1,253}", self.server_name):
            raise bad_context("the server name is neither a host name nor an IP address")

    @classmethod
    def load(
        cls,
        path: str | Path | None = None,
        *,
        tenant: str = "",
        role: str | None = None,
        token: Token | None = None,
        timeouts: Timeouts | None = None,
    ) -> Self:
        """Reads a context file, as the `eunoe` command does.

        `path` defaults to `$EUNOE_CONTEXT`, and then to `.eunoe/context.toml`. `role` selects a certificate and
        defaults to `platform`. With a token, no certificate is presented unless `role` is given.
        """
        file = context_file(path)
        try:
            table = tomllib.loads(read_text(file, "the context"))
        except tomllib.TOMLDecodeError as error:
            raise bad_context(f"{file}: {error}") from None
        if unknown := _unknown_keys(table):
            raise bad_context(f"{file}: unknown key {', '.join(map(repr, unknown))}")

        def get(within: dict[str, Any], name: str, kind: type[_Value]) -> _Value:
            if isinstance(value := within.get(name), kind):
                return value
            raise bad_context(f"{file}: {name!r} is missing or is not a {kind.__name__}")

        if token is None and "token_file" in table:
            token = file.parent / get(table, "token_file", str)
        cert = key = None
        if token is None or role is not None:
            roles, role = get({"roles": {}, **table}, "roles", dict), role or "platform"
            if role not in roles:
                raise bad_context(f"{file} has no certificate for role {role!r}")
            cert, key = (file.parent / get(get(roles, role, dict), name, str) for name in ("cert", "key"))
        return cls(
            endpoints=get(table, "endpoints", list),
            ca=file.parent / get(table, "ca", str),
            tenant=tenant,
            cert=cert,
            key=key,
            token=token,
            server_name=get({"server_name": "localhost", **table}, "server_name", str),
            timeouts=timeouts or Timeouts(),
        )


def context_file(path: str | Path | None) -> Path:
    return Path(path or os.environ.get("EUNOE_CONTEXT") or ".eunoe/context.toml").absolute()


def _unknown_keys(table: dict[str, Any]) -> list[str]:
    """Without a misspelt `token_file`, the client would act with the platform's certificate."""

    def within(prefix: str, value: object, *known: str) -> list[str]:
        return [prefix + key for key in value if key not in known] if isinstance(value, dict) else []

    found = within("", table, "endpoints", "ca", "server_name", "token_file", "roles", "nodes", "http_url")
    if isinstance(roles := table.get("roles"), dict):
        for role, identity in roles.items():
            found += within(f"roles.{role}.", identity, "cert", "key")
    if isinstance(nodes := table.get("nodes"), list):
        for index, node in enumerate(nodes):
            found += within(f"nodes.{index}.", node, "id", "endpoint")
    return found


def _address(endpoint: object) -> str:
    address = str(endpoint).removeprefix("https://").rstrip("/")
    if not (match := _ADDRESS.fullmatch(address)) or not 0 < int(match[1]) < 65_536:
        raise bad_context(f"{endpoint!r} is not host:port")
    return address
