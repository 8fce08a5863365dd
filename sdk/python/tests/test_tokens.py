import sys
from dataclasses import replace

import jwt
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa

import eunoe
from eunoe import errors

ISSUER = {"key_id": "k1", "issuer": "https://issuer.example", "audience": "chat", "tenant": "acme"}


def pem(key):
    encoding, form = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8
    return key.private_bytes(encoding, form, serialization.NoEncryption())


def test_the_nodes_accept_a_token_for_its_person_only(cluster, context, chat, connect, monkeypatch):
    monkeypatch.setenv("EUNOE_CONTEXT", str(cluster.context))
    signer = eunoe.TokenSigner.dev(tenant=context.tenant)
    own, other = (
        connect(replace(context, cert=None, key=None, token=signer.sign("subject", subject)))
        for subject in ("visitor/1", "visitor/2")
    )
    assert own.get_conversation(chat, purpose="support").id == chat
    with pytest.raises(errors.NotFoundError):
        other.get_conversation(chat, purpose="support")


@pytest.mark.parametrize(
    ("algorithm", "generate"),
    [
        ("ES256", lambda: ec.generate_private_key(ec.SECP256R1())),
        ("ES384", lambda: ec.generate_private_key(ec.SECP384R1())),
        ("RS256", lambda: rsa.generate_private_key(65_537, 2_048)),
        ("EdDSA", ed25519.Ed25519PrivateKey.generate),
    ],
)
def test_the_key_selects_the_algorithm(algorithm, generate):
    key = generate()
    token = eunoe.TokenSigner(key=pem(key), **ISSUER).sign("subject", "visitor/1", agent="agent/1", ttl=3_600)
    claims = jwt.decode(token, key.public_key(), [algorithm], audience="chat", issuer=ISSUER["issuer"])
    assert jwt.get_unverified_header(token)["kid"] == "k1"
    assert claims["exp"] - claims["iat"] == 3_600
    assert [claims[it] for it in ("tenant", "role", "sub", "eunoe_agent")] == [
        "acme",
        "subject",
        "visitor/1",
        "agent/1",
    ]


def test_bad_input_is_named_without_the_key():
    for key in (b"secret", "-----BEGIN secret", pem(ec.generate_private_key(ec.SECP521R1()))):
        with pytest.raises(errors.InvalidArgumentError, match="the issuer's key") as raised:
            eunoe.TokenSigner(key=key, **ISSUER)
        assert "secret" not in str(raised.value)
    signer = eunoe.TokenSigner(key=pem(ed25519.Ed25519PrivateKey.generate()), **ISSUER)
    with pytest.raises(errors.InvalidArgumentError, match="needs a subject"):
        signer.sign("agent")
    with pytest.raises(errors.InvalidArgumentError, match="ttl"):
        signer.sign("platform", ttl=0)


def test_a_missing_extra_is_named(monkeypatch):
    monkeypatch.setitem(sys.modules, "jwt", None)
    with pytest.raises(ImportError, match=r"eunoe\[tokens\]"):
        eunoe.TokenSigner(key=b"", **ISSUER)
