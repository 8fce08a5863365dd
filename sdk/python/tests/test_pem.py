"""Certificates and keys as people save them."""

import os
import ssl
import subprocess
import warnings
from dataclasses import replace

import pytest

import eunoe
from eunoe import _credentials, errors

SAVED = {
    "joined": lambda text: text.replace("-----\n-----", "----------").encode(),
    "indented": lambda text: f"  {text}".replace("\n", "\n  ").encode(),
    "spaces": lambda text: text.replace("\n", " ").encode(),
    "escaped": lambda text: text.replace("\n", "\\n").encode(),
    "marks": lambda text: text.replace("\n-----BEGIN", "\ufeff-----BEGIN").encode("utf-8-sig"),
    "windows": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "comments": lambda text: f"subject=K\xf6ln\n{text}# end".encode("latin-1"),
}


def block(label, body="QUJD"):
    return f"-----BEGIN {label}-----\n{body}\n-----END {label}-----\n"


def create(client):
    return client.create_conversation(eunoe.visitor("visitor/1"), purposes=["support"])


@pytest.mark.filterwarnings("error::UserWarning")
@pytest.mark.parametrize("saved", SAVED)
def test_every_block_is_found_however_the_file_was_saved(context, tmp_path, saved):
    ca, both = tmp_path / "ca.pem", tmp_path / "both.pem"
    ca.write_bytes(SAVED[saved](context.cert.read_text() + context.ca.read_text()))
    both.write_bytes(SAVED[saved](context.cert.read_text() + context.ca.read_text() + context.key.read_text()))
    with eunoe.Client(replace(context, ca=ca, cert=both, key=both)) as client:
        assert create(client).id


def test_an_authority_with_trust_settings_is_used(context):
    command = ["openssl", "x509", "-in", context.ca, "-addtrust", "serverAuth"]
    with eunoe.Client(replace(context, ca=context.cert.read_bytes() + subprocess.check_output(command))) as client:
        assert create(client).id


def test_an_unusable_file_is_refused_with_its_cause(context, tmp_path):
    cert, key, file = context.cert.read_text(), context.key.read_text(), tmp_path / "file"
    digits = key.split("\n")[1]
    for setting, content, cause in [
        ("ca", " \n", "is empty"),
        ("ca", ssl.PEM_cert_to_DER_cert(cert), "is binary"),
        ("cert", block("X509 CRL") + cert[:99], "is incomplete: the block in line 4"),
        ("cert", cert[:99] + cert, "is incomplete: the block in line 1"),
        ("cert", block("PKCS7"), "cannot be used: line 1 has a PKCS#7 bundle"),
        ("cert", key, "contains no unencrypted CERTIFICATE"),
        ("key", key[:99], "is incomplete"),
        ("key", block("PRIVATE KEY", f"{digits}…"), "is damaged"),
        ("key", block("ENCRYPTED PRIVATE KEY", digits), "is encrypted"),
        ("key", block("EC PRIVATE KEY", f"Proc-Type: 4,ENCRYPTED\nDEK-Info: DES,00\n\n{digits}"), "is encrypted"),
        ("key", context.key.with_name("dpo.key").read_text(), f"does not match the client certificate {context.cert}"),
    ]:
        file.write_bytes(content if isinstance(content, bytes) else content.encode())
        with pytest.raises(errors.InvalidArgumentError, match="^BAD_CONTEXT: ") as raised:
            eunoe.Client(replace(context, **{setting: file}))
        assert f"{file} {cause}" in str(raised.value)
        assert digits not in str(raised.value)


def test_a_mismatched_key_is_found_without_files_in_memory(context, monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    with pytest.raises(errors.InvalidArgumentError, match="does not match"):
        eunoe.Client(replace(context, key=context.key.with_name("dpo.key")))
    with eunoe.Client(replace(context, key=context.key.read_bytes())) as client:
        assert create(client).id


def test_ignored_contents_give_one_warning_each(context, tmp_path):
    file, other = tmp_path / "both.pem", block("PRIVATE KEY")
    ignored = f"{block('X509 CRL')}{block('secret')}# {other}{other[1:]}"
    used = context.cert.read_text() + context.key.read_text()
    file.write_text(ignored + used + other)
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        _credentials.Credentials(replace(context, cert=file, key=file)).refresh(age=0)
    assert [str(warning.message).split(";")[0] for warning in caught] == [
        f"part of {file} is ignored: line {line} has {content}"
        for line, content in [
            (1, "a revocation list"),
            (4, "a block of an unknown type"),
            (7, "a block after other text"),
            (12, "an END line without its start"),
            (13 + len(used.splitlines()), "a second private key"),
        ]
    ]
