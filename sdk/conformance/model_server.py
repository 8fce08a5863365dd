"""A model's endpoint on loopback. It streams one answer in the format of OpenAI's chat completions."""

import json
import threading
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any


def _event(choices: list[dict[str, Any]]) -> bytes:
    chunk = {"id": "1", "object": "chat.completion.chunk", "created": 0, "model": "test", "choices": choices}
    return f"data: {json.dumps(chunk)}\n\n".encode()


@contextmanager
def running_model(texts: Iterable[str], requests: list[Any]) -> Iterator[str]:
    """Yields the base URL, and adds the body of each request to `requests`."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            requests.append(json.loads(self.rfile.read(int(self.headers["content-length"]))))
            self.send_response(200)
            self.send_header("content-type", "text/event-stream")
            self.end_headers()
            self.wfile.write(_event([{"index": 0, "delta": {"role": "assistant"}}]))
            for text in texts:
                self.wfile.write(_event([{"index": 0, "delta": {"content": text}}]))
            self.wfile.write(_event([{"index": 0, "delta": {}, "finish_reason": "stop"}]))
            # The chunk that reports the usage has no choice.
            self.wfile.write(_event([]) + b"data: [DONE]\n\n")

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/v1"
        finally:
            server.shutdown()
