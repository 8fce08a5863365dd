"""The client behind nginx, which refuses a body over 1 MiB by default."""

import socket
import subprocess
from dataclasses import replace

import pytest

import eunoe
from cluster import wait_until
from eunoe import errors

CONFIG = """
daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events {{}}
http {{
    access_log access.log;
    client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
    server {{
        listen 127.0.0.1:{port} ssl http2;
        ssl_certificate {tls}/node-1.pem; ssl_certificate_key {tls}/node-1.key;
        location / {{ grpc_pass grpcs://{node}; grpc_ssl_protocols TLSv1.3; }}
    }}
}}
"""


@pytest.fixture
def proxy(cluster, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    settings = CONFIG.format(port=port, tls=cluster.directory / "tls", node=cluster.endpoints[1])
    (tmp_path / "nginx.conf").write_text(settings)
    with subprocess.Popen(["nginx", "-e", "stderr", "-p", tmp_path, "-c", "nginx.conf"]) as nginx:
        try:
            wait_until(lambda: (tmp_path / "nginx.pid").exists() or nginx.poll() is not None, "nginx listens")
            yield f"127.0.0.1:{port}"
        finally:
            nginx.terminate()


def test_http_413_is_final_and_named(cluster, context, chat, connect, proxy, tmp_path):
    token = cluster.token(context.tenant, "platform")
    client = connect(replace(context, endpoints=[proxy], cert=None, key=None, token=token))
    author = eunoe.visitor("visitor/1")
    with pytest.raises(errors.InvalidArgumentError, match="HTTP 413") as raised:
        client.upload(chat, author, bytes(2_000_000), purpose="support")
    assert (raised.value.reason, raised.value.retryable) == ("PROXY_BODY_LIMIT", False)
    assert client.upload(chat, author, bytes(500_000), purpose="support")
    # grpc.aio may replace the status of an attempt with that of a failed write.
    if isinstance(client, eunoe.Client):
        assert (tmp_path / "access.log").read_text().count('" 413 ') == 1
