"""Context files, certificates and tokens."""

import shutil
import time
from dataclasses import replace
from functools import partial

import pytest

import eunoe
from cluster import wait_until
from eunoe import errors, types
from proxy import Proxy

BRIEF = eunoe.Timeouts(call=3)


def create(client):
    return client.create_conversation(eunoe.visitor("visitor/1"), purposes=["support"])


def test_files_that_windows_saved_are_read(cluster, context, tmp_path):
    (tmp_path / "tls").mkdir()
    texts = {name: (cluster.directory / name).read_text() for name in ("context.toml", "tls/ca.pem")}
    texts |= {f"tls/{path.name}": path.read_text() for path in (context.cert, context.key)}
    texts["context.toml"] = 'token_file = "token"\n' + texts["context.toml"]
    texts["token"] = cluster.token(context.tenant, "platform") + "\n"
    for name, text in texts.items():
        (tmp_path / name).write_text(text, "utf-8-sig", newline="\r\n")
    for role in (None, "platform"):
        saved = eunoe.Context.load(tmp_path / "context.toml", tenant=context.tenant, role=role)
        assert (saved.cert is None) == (role is None)
        with eunoe.Client(saved) as client:
            assert create(client).id


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be", "latin-1"])
def test_a_file_in_another_encoding_is_refused(context, tmp_path, encoding):
    file = tmp_path / "saved"
    file.write_text("# secret K\xf6ln\n" if encoding == "latin-1" else "secret", encoding)
    for read in [
        lambda: eunoe.Context.load(file),
        lambda: eunoe.TokenSigner(key=file, key_id="k", issuer="i", audience="a", tenant="t"),
        *(partial(eunoe.Client, replace(context, **{it: file})) for it in ("ca", "cert", "key", "token")),
    ]:
        with pytest.raises(errors.InvalidArgumentError, match="^BAD_CONTEXT: .*save it as UTF-8") as raised:
            read()
        assert str(file) in str(raised.value)
        assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    "text, cause",
    [
        ("endpoints = [", "context.toml: "),
        ('endpoints = ["a:1"]\nca = "ca.pem"', "no certificate for role 'platform'"),
        ('endpoints = "a:1"\nca = "ca.pem"\ntoken_file = "t"', "'endpoints' is missing or is not a list"),
        ('endpoints = []\nca = "ca.pem"\ntoken_file = "t"', "needs a list of endpoints"),
        ('endpoints = ["unix:/run/x"]\nca = "ca.pem"\ntoken_file = "t"', "is not host:port"),
        ('endpoints = ["a:65536"]\nca = "ca.pem"\ntoken_file = "t"', "is not host:port"),
        ('endpoints = ["a:1"]\nca = "ca.pem"\ntoken_file = "t"', "cannot read the CA certificate"),
        ('endpoints = ["a:1"]\nca = "context.toml"\ntoken_file = "t"', "is not a certificate in PEM"),
        ("#" * 2**21, "larger than 1 MiB"),
    ],
    ids=range(9),
)
def test_a_bad_context_file_names_the_cause(tmp_path, text, cause):
    (tmp_path / "context.toml").write_text(text)
    with pytest.raises(errors.InvalidArgumentError, match=f"^BAD_CONTEXT: .*{cause}"):
        eunoe.Client(eunoe.Context.load(tmp_path / "context.toml"))


def test_the_http_url_is_ignored(tmp_path):
    file, text = tmp_path / "context.toml", 'endpoints = ["a:1"]\nca = "ca.pem"\ntoken_file = "t"'
    file.write_text(text)
    without = eunoe.Context.load(file)
    file.write_text(f'http_url = "https://localhost:2"\n{text}')
    assert eunoe.Context.load(file) == without


def test_an_unknown_key_is_refused(tmp_path):
    file = tmp_path / "context.toml"
    tables = ['endpoints = ["a:1"]\nca = "ca"\n', '[roles.platform]\ncert = "c"\nkey = "k"\n', "[[nodes]]\nid = 1\n"]
    file.write_text("".join(tables))
    eunoe.Context.load(file)
    file.write_text("".join(f'{table}later = "secret"\n' for table in tables))
    with pytest.raises(errors.InvalidArgumentError) as raised:
        eunoe.Context.load(file)
    assert str(raised.value) == f"BAD_CONTEXT: {file}: unknown key 'later', 'roles.platform.later', 'nodes.0.later'"


def test_a_misspelt_key_is_named_instead_of_the_missing_one(tmp_path):
    (tmp_path / "context.toml").write_text('endpoint = "a:1"\nca = "ca.pem"\ntoken_file = "t"')
    with pytest.raises(errors.InvalidArgumentError, match=r"^BAD_CONTEXT: .*unknown key 'endpoint'"):
        eunoe.Context.load(tmp_path / "context.toml")


def test_secrets_stay_out_of_errors_and_reprs(context, client):
    key = context.key.read_text()
    for settings, secret in [({"key": key}, key.split("\n")[1]), ({"token": "secret\ntoken"}, "secret")]:
        with pytest.raises(errors.InvalidArgumentError) as raised:
            eunoe.Client(replace(context, **settings))
        assert secret not in f"{raised.value} {raised.value!r} {replace(context, **settings)!r}"
    conversation = create(client)
    assert conversation.participants[0].subject == "visitor/1"
    assert "visitor/1" not in f"{conversation} {conversation!r} {conversation.participants} {[conversation]}"


def test_a_tls_failure_has_no_effect(context, connect):
    for settings, cause in [
        ({"server_name": "other.example"}, "not for the server name"),
        ({"ca": context.cert.with_name("dpo.pem")}, "the CA does not verify"),
    ]:
        with pytest.raises(errors.UnavailableError, match=f"^CONNECT_FAILED: .*{cause}") as raised:
            create(connect(replace(context, timeouts=BRIEF, **settings)))
        assert raised.value.outcome is eunoe.Outcome.NO_EFFECT


def test_a_rejected_token_is_read_again(cluster, context, tmp_path, connect):
    file = tmp_path / "token"
    file.write_text("no.longer.valid")
    from_file = connect(replace(context, cert=None, key=None, token=file))
    with pytest.raises(errors.UnauthenticatedError):
        create(from_file)
    file.write_text(cluster.token(context.tenant, "platform"))
    assert create(from_file).id
    tokens = [file.read_text(), file.read_text(), "no.longer.valid"]
    assert create(connect(replace(context, cert=None, key=None, token=tokens.pop))).id


def test_a_replaced_certificate_is_used_once_its_key_matches(context, tmp_path):
    cert, key = tmp_path / "cert", tmp_path / "key"
    shutil.copy(context.cert, cert)
    shutil.copy(context.key, key)

    def is_refused():
        try:
            return not create(client).id
        except errors.PermissionDeniedError:
            return True

    with eunoe.Client(replace(context, endpoints=context.endpoints[:1], cert=cert, key=key)) as client:
        assert not is_refused()
        shutil.copy(context.cert.with_name("dpo.pem"), cert)
        time.sleep(5.5)
        assert not is_refused()
        shutil.copy(context.key.with_name("dpo.key"), key)
        wait_until(is_refused, "the client acts as the dpo")


def test_a_call_without_a_request_id_is_not_repeated_after_a_lost_response(cluster):
    with Proxy(cluster.endpoints[1]) as proxy:
        operator = eunoe.Context.load(cluster.context, role="operator", timeouts=eunoe.Timeouts(attempt=3, call=600))
        with eunoe.Client(replace(operator, endpoints=[proxy.address])) as client:
            group = client.services.cluster.get_status(types.GetStatusRequest()).groups[0]
            proxy.lose("response")
            with pytest.raises(errors.DeadlineExceededError) as raised:
                client.services.cluster.transfer_leader(types.TransferLeaderRequest(group=0, to_node_id=group.leader))
    assert (raised.value.outcome, raised.value.retryable) == (eunoe.Outcome.UNKNOWN, False)
