"""Signs the tokens of visitors, agents and back ends. It needs the extra `eunoe[tokens]`."""

import time
from pathlib import Path
from typing import Self

from ._files import name_of, read_pem
from ._status import bad_context
from .context import Pem, context_file
from .errors import InvalidArgumentError

_CURVES = {"secp256r1": "ES256", "secp384r1": "ES384"}


class TokenSigner:
    """An issuer for one tenant. Its key can sign a token for any role, so keep it on the server."""

    def __init__(self, *, key: Pem, key_id: str, issuer: str, audience: str, tenant: str) -> None:
        """`key` is an unencrypted private key. Its type selects the algorithm: ES256, ES384, RS256 or EdDSA."""
        try:
            import jwt
            from cryptography.exceptions import UnsupportedAlgorithm
            from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
            from cryptography.hazmat.primitives.serialization import load_pem_private_key
        except ImportError:
            raise ImportError("signing tokens needs PyJWT and cryptography: pip install 'eunoe[tokens]'") from None
        if isinstance(key, str) and "-----BEGIN" in key:
            # As a path, the key would appear in the error.
            key = key.encode()
        pem = read_pem(key, "the issuer's key")
        try:
            private = load_pem_private_key(pem, None)
        except (TypeError, ValueError, UnsupportedAlgorithm):
            name = name_of(key, "the issuer's key")
            raise bad_context(f"{name} is not an unencrypted private key in PEM") from None
        if isinstance(private, ec.EllipticCurvePrivateKey) and private.curve.name in _CURVES:
            self._algorithm = _CURVES[private.curve.name]
        elif isinstance(private, rsa.RSAPrivateKey):
            self._algorithm = "RS256"
        elif isinstance(private, ed25519.Ed25519PrivateKey):
            self._algorithm = "EdDSA"
        else:
            raise bad_context("the issuer's key must be a P-256, P-384, RSA or Ed25519 key")
        self._encode, self._key, self._key_id = jwt.encode, private, key_id
        self._claims = {"iss": issuer, "aud": audience, "tenant": tenant}

    @classmethod
    def dev(cls, path: str | Path | None = None, *, tenant: str) -> Self:
        """The issuer that the nodes of `eunoe dev` trust. `path` is that of `Context.load`."""
        key = context_file(path).parent / "oidc/issuer.pem"
        return cls(key=key, key_id="dev-1", issuer="https://issuer.eunoe.invalid", audience="eunoe", tenant=tenant)

    def sign(self, role: str, subject: str | None = None, *, agent: str | None = None, ttl: int = 600) -> str:
        """Returns a token that is valid for `ttl` seconds. `agent` takes part in the conversations that it creates."""
        if role in ("subject", "agent") and not subject:
            raise InvalidArgumentError("INVALID_ARGUMENT", "this role needs a subject", field="subject")
        if ttl <= 0:
            raise InvalidArgumentError("INVALID_ARGUMENT", "expected a positive number of seconds", field="ttl")
        now = int(time.time())
        claims = {**self._claims, "role": role, "sub": subject, "eunoe_agent": agent, "iat": now, "exp": now + ttl}
        present = {name: value for name, value in claims.items() if value is not None}
        return self._encode(present, self._key, self._algorithm, {"kid": self._key_id})
