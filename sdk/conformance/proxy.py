"""A TCP proxy on loopback that loses, holds and cuts the traffic between a client and one node."""

import socket
import threading
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Literal, Self

Direction = Literal["request", "response"]


@dataclass
class _Link:
    sockets: tuple[socket.socket, socket.socket]
    losing: set[Direction] = field(default_factory=set)

    def cut(self) -> None:
        for side in self.sockets:
            with suppress(OSError):
                side.shutdown(socket.SHUT_RDWR)


class Proxy:
    def __init__(self, target: str, *, refusing: bool = False) -> None:
        host, port = target.rsplit(":", 1)
        self._target = host, int(port)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._links: list[_Link] = []
        self._cut_at: dict[Direction, int] = {}
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self.refusing = refusing
        """Whether new connections are closed before the TLS handshake."""
        self.forwarded: dict[Direction, int] = {"request": 0, "response": 0}
        self.lost_bytes = 0
        self.cuts = 0
        threading.Thread(target=self._accept, daemon=True).start()

    def lose(self, direction: Direction) -> None:
        """Discards one direction of the open connections. Later connections work."""
        for link in list(self._links):
            link.losing.add(direction)

    def cut(self) -> None:
        links, self._links = self._links, []
        self.cuts += bool(links)
        for link in links:
            link.cut()

    def cut_after(self, direction: Direction, size: int) -> None:
        """Cuts the connections once, after `size` more bytes."""
        self._cut_at[direction] = self.forwarded[direction] + size

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=(self._listener.accept()[0],), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with client, suppress(OSError):
            if self.refusing:
                return
            with socket.create_connection(self._target) as node:
                link = _Link((client, node))
                for side in link.sockets:
                    side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                self._links.append(link)
                responses = threading.Thread(target=self._copy, args=(link, node, client, "response"), daemon=True)
                responses.start()
                self._copy(link, client, node, "request")
                responses.join()

    def _copy(self, link: _Link, source: socket.socket, sink: socket.socket, direction: Direction) -> None:
        with suppress(OSError):
            while data := source.recv(65_536):
                if direction in link.losing:
                    self.lost_bytes += len(data)
                    continue
                sink.sendall(data)
                self.forwarded[direction] += len(data)
                if direction in self._cut_at and self.forwarded[direction] >= self._cut_at[direction]:
                    del self._cut_at[direction]
                    self.cut()
        link.cut()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self.cut()
