"""The keys of an identity provider, and tokens that they sign."""

import base64
import json
import time

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, padding, rsa, utils

from .logins import ALICE


def url64(data):
    return (
        base64.urlsafe_b64encode(data if isinstance(data, bytes) else json.dumps(data).encode()).rstrip(b"=").decode()
    )


def number(n):
    return url64(n.to_bytes((n.bit_length() + 7) // 8, "big"))


class Keys:
    def __init__(self):
        self.rsa = rsa.generate_private_key(65537, 2048)
        self.ec = ec.generate_private_key(ec.SECP256R1())
        r, e = self.rsa.public_key().public_numbers(), self.ec.public_key().public_numbers()
        self.jwks = {
            "keys": [
                {"kty": "RSA", "kid": "r", "use": "sig", "n": number(r.n), "e": number(r.e)},
                {
                    "kty": "EC",
                    "kid": "e",
                    "crv": "P-256",
                    "x": url64(e.x.to_bytes(32, "big")),
                    "y": url64(e.y.to_bytes(32, "big")),
                },
                {"kty": "oct", "kid": "o", "k": "c2VjcmV0"},
            ]
        }

    def token(self, algorithm="RS256", kid="r", **claims):
        now = int(time.time())
        claims = {"iss": "https://idp.example", "aud": ["other", "mail"], "exp": now + 600, "email": ALICE, **claims}
        text = url64({"alg": algorithm, "kid": kid, "typ": "JWT"}) + "." + url64(claims)
        if algorithm == "ES256":
            r, s = utils.decode_dss_signature(self.ec.sign(text.encode(), ec.ECDSA(hashes.SHA256())))
            signature = r.to_bytes(32, "big") + s.to_bytes(32, "big")
        else:
            signature = self.rsa.sign(text.encode(), padding.PKCS1v15(), hashes.SHA256())
        return text + "." + url64(signature)
