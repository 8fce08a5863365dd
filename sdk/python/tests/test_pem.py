"""Usable and unusable certificate and key files."""

import os
import ssl
import subprocess
from dataclasses import replace

import pytest

import eunoe
from eunoe import errors

NO_CERTIFICATE, NO_KEY = "is not a certificate in PEM", "is not an unencrypted private key in PEM"
DAMAGED = {
    "empty": lambda _: "",
    "blank": lambda _: " \n",
    "cut off": lambda text: text[:99],
    "not base64": lambda text: text.replace("\nM", "\n!", 1),
    "indented": lambda text: f"  {text}".replace("\n", "\n  "),
    "one line": lambda text: text.replace("\n", " "),
    "escaped": lambda text: text.replace("\n", "\\n"),
}


@pytest.fixture(params=["with files in memory", "without"])
def any_system(request, monkeypatch):
    if request.param == "without":
        monkeypatch.delattr(os, "memfd_create", raising=False)


def assert_refused(context, setting, file, content, cause):
    file.write_bytes(content if isinstance(content, bytes) else content.encode())
    with pytest.raises(errors.InvalidArgumentError, match="^BAD_CONTEXT: ") as raised:
        eunoe.Client(replace(context, **{setting: file}))
    assert f"{file} {cause}" in str(raised.value)
    assert context.key.read_text().split("\n")[1] not in str(raised.value)


def openssl(*arguments):
    return subprocess.check_output(["openssl", *arguments])


def create(client):
    return client.create_conversation(eunoe.visitor("visitor/1"), purposes=["support"])


@pytest.mark.usefixtures("any_system")
@pytest.mark.parametrize("comment", ["", "# K\xf6ln\n"])
def test_concatenated_files_with_marks_and_crlf_are_used(context, tmp_path, comment):
    def saved(name, *parts):
        texts = ((comment + part.read_text()).replace("\n", "\r\n") for part in parts)
        (tmp_path / name).write_bytes(b"".join(text.encode("utf-8-sig") for text in texts))
        return tmp_path / name

    ca, both = saved("ca.pem", context.cert, context.ca), saved("both.pem", context.key, context.cert, context.ca)
    with eunoe.Client(replace(context, ca=ca, cert=both, key=both)) as client:
        assert create(client).id


def test_an_authority_with_trust_settings_is_used(context):
    trusted = openssl("x509", "-in", context.ca, "-addtrust", "serverAuth")
    for ca in (trusted, context.cert.read_bytes() + trusted):
        with eunoe.Client(replace(context, ca=ca)) as client:
            assert create(client).id


@pytest.mark.usefixtures("any_system")
@pytest.mark.parametrize("damage", DAMAGED)
def test_a_damaged_file_is_refused(context, tmp_path, damage):
    for setting, cause in [("ca", NO_CERTIFICATE), ("cert", NO_CERTIFICATE), ("key", NO_KEY)]:
        content = DAMAGED[damage](getattr(context, setting).read_text())
        assert_refused(context, setting, tmp_path / "file", content, cause)
        with pytest.raises(errors.InvalidArgumentError, match=cause):
            eunoe.Client(replace(context, **{setting: content.encode()}))


@pytest.mark.usefixtures("any_system")
def test_an_unusable_file_is_refused_with_its_cause(context, tmp_path):
    cert, key = context.cert.read_text(), context.key.read_text()
    encrypt = ["-in", context.key, "-aes128", "-passout", "pass:secret"]
    for setting, content, cause in [
        ("ca", ssl.PEM_cert_to_DER_cert(cert), "is binary"),
        ("ca", cert + cert[:99], NO_CERTIFICATE),
        ("cert", cert[:99] + cert, NO_CERTIFICATE),
        ("cert", cert.strip() + cert, NO_CERTIFICATE),
        ("cert", ssl.DER_cert_to_PEM_cert(b"not a certificate"), NO_CERTIFICATE),
        ("cert", openssl("crl2pkcs7", "-nocrl", "-certfile", context.cert), NO_CERTIFICATE),
        ("cert", key, NO_CERTIFICATE),
        ("key", cert, NO_KEY),
        ("key", openssl("pkey", "-in", context.key, "-outform", "DER"), "is binary"),
        ("key", openssl("pkey", *encrypt), NO_KEY),
        ("key", openssl("pkey", "-traditional", *encrypt), NO_KEY),
        ("key", context.key.with_name("dpo.key").read_text(), f"does not match the client certificate {context.cert}"),
    ]:
        assert_refused(context, setting, tmp_path / "file", content, cause)


def test_a_mismatched_key_is_found_without_files_in_memory(context, monkeypatch):
    monkeypatch.delattr(os, "memfd_create", raising=False)
    with pytest.raises(errors.InvalidArgumentError, match="does not match"):
        eunoe.Client(replace(context, key=context.key.with_name("dpo.key")))
    with eunoe.Client(replace(context, key=context.key.read_bytes())) as client:
        assert create(client).id
