"""Certificates that real nodes refuse in the handshake, and outages, which must not be taken for that."""

import os
import re
import subprocess
from dataclasses import replace

import pytest

import eunoe
from cluster import wait_until
from eunoe import errors
from proxy import Proxy

# A call that used up this budget would never end.
ENDLESS = eunoe.Timeouts(connect=30, call=86_400)
AUTHORITY = "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\npolicy=any\n[any]\n"


def create(client):
    return client.create_conversation(eunoe.visitor("visitor/1"), purposes=["support"])


@pytest.fixture
def issue(context, tmp_path):
    """Returns a function that issues a certificate for a new key, and returns a context with both."""

    def openssl(command):
        return subprocess.run(["openssl", *command.split()], cwd=tmp_path, check=True, capture_output=True).stdout

    own_realm = re.search(r"spiffe://(\w+)", openssl(f"x509 -in {context.cert} -noout -text").decode())[1]

    def issued(name, *, by=context.ca, realm=own_realm, usage="clientAuth", dates="-days 1", is_authority=False):
        leaf = f"subjectAltName=URI:spiffe://{realm}/tenant/*/role/platform\nextendedKeyUsage={usage}"
        (tmp_path / "extensions").write_text("basicConstraints=critical,CA:TRUE" if is_authority else leaf)
        (tmp_path / "config").write_text(AUTHORITY)
        (tmp_path / "index").write_text("")
        openssl(f"req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout {name}.key -subj /CN={name} -out csr")
        signer = f"-cert {by} -keyfile {by.with_suffix('.key')} -md sha256 -preserveDN"
        openssl(f"ca -batch -notext -config config {signer} -extfile extensions {dates} -in csr -out {name}.pem")
        return replace(context, cert=tmp_path / f"{name}.pem", key=tmp_path / f"{name}.key", timeouts=ENDLESS)

    return issued


def assert_refused(call, context, reason):
    with pytest.raises(errors.UnauthenticatedError) as raised:
        call()
    error = raised.value
    assert (error.reason, error.outcome, error.retryable) == (reason, eunoe.Outcome.NO_EFFECT, False)
    assert error.message.startswith(f"the node refused the client certificate {context.cert}: ")


@pytest.mark.parametrize(
    "settings, reason",
    [
        ({"realm": "0" * 32}, "CERTIFICATE_IDENTITY"),
        ({"usage": "serverAuth"}, "CERTIFICATE_UNUSABLE"),
        ({"dates": "-startdate 20010101000000Z -enddate 20020101000000Z"}, "CERTIFICATE_EXPIRED"),
        ({"dates": "-startdate 20900101000000Z -enddate 20910101000000Z"}, "CERTIFICATE_NOT_YET_VALID"),
    ],
)
def test_a_refused_certificate_is_reported_with_its_reason(issue, connect, settings, reason):
    refused = issue("own", **settings)
    assert_refused(lambda: create(connect(refused)), refused, reason)


def test_a_missing_intermediate_fails_calls_and_tails_until_it_is_appended(issue, connect, chat):
    intermediate = issue("intermediate", is_authority=True).cert
    own = issue("own", by=intermediate)
    client = connect(own)
    assert_refused(lambda: create(client), own, "CERTIFICATE_UNTRUSTED")
    assert_refused(lambda: next(client.tail(chat, purpose="support", after_seq=0)), own, "CERTIFICATE_UNTRUSTED")
    own.cert.write_text(own.cert.read_text() + intermediate.read_text())
    assert create(client).id


def test_a_revoked_key_is_reported(cluster, issue, connect):
    own = issue("own")
    earlier = connect(own)
    assert create(earlier).id
    cluster.run("cluster", "revoke", "--certificate", own.cert)

    def is_refused_by(endpoint):
        try:
            return not create(connect(replace(own, endpoints=[endpoint]))).id
        except errors.UnauthenticatedError as error:
            return not error.from_node

    wait_until(lambda: all(map(is_refused_by, own.endpoints)), "every node refuses the handshake")
    assert_refused(lambda: create(connect(own)), own, "KEY_REVOKED")
    with pytest.raises(errors.UnauthenticatedError, match="^KEY_REVOKED"):
        create(earlier)


def test_a_refusal_is_found_despite_a_failed_node_and_without_files_in_memory(issue, connect, monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    own = issue("own", realm="0" * 32)
    with Proxy(own.endpoints[0], refusing=True) as failed:
        client = connect(replace(own, endpoints=[failed.address, own.endpoints[1]]))
        assert_refused(lambda: create(client), own, "CERTIFICATE_IDENTITY")


def test_an_outage_is_not_taken_for_a_refusal(context, connect):
    with Proxy(context.endpoints[0], refusing=True) as failed:
        client = connect(replace(context, endpoints=[failed.address], timeouts=eunoe.Timeouts(call=3)))
        with pytest.raises(errors.UnavailableError, match="^CONNECT_FAILED") as raised:
            create(client)
    assert (raised.value.outcome, raised.value.retryable) == (eunoe.Outcome.NO_EFFECT, True)
