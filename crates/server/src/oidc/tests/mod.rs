mod grants;
mod key_sets;

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::PathBuf;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use eunoe_core::placement::Country;
use eunoe_types::{Role, TenantId, TimeMs};
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ED25519, PublicKeyData as _, SignatureAlgorithm};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::*;
use crate::tls::TenantScope;

const ISSUER: &str = "https://login.example.eu";

/// A test issuer with an EdDSA key `e`, an ES256 key `p`, and the JWKS file that lists them.
pub(crate) struct TestIssuer {
    ed: KeyPair,
    ec: KeyPair,
    dir: TempDir,
}

fn pair(algorithm: &'static SignatureAlgorithm) -> KeyPair {
    KeyPair::generate_for(algorithm).unwrap()
}

fn ed_jwk(id: &str, key: &KeyPair) -> Value {
    let x = URL_SAFE_NO_PAD.encode(key.der_bytes());
    json!({"kty": "OKP", "crv": "Ed25519", "x": x, "kid": id, "use": "sig"})
}

fn ec_jwk(id: &str, key: &KeyPair) -> Value {
    let point = key.der_bytes();
    let part = |range: std::ops::Range<usize>| URL_SAFE_NO_PAD.encode(&point[range]);
    json!({"kty": "EC", "crv": "P-256", "x": part(1..33), "y": part(33..65), "kid": id, "alg": "ES256"})
}

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()
}

pub(crate) fn valid_claims() -> Value {
    json!({
        "iss": ISSUER, "aud": ["other", "eunoe"], "exp": now() + 600, "nbf": now() - 600,
        "tenant": "acme", "role": "subject", "sub": "visitor/anna"
    })
}

fn signed(key: &EncodingKey, algorithm: Algorithm, id: Option<&str>, claims: &Value) -> String {
    let mut header = Header::new(algorithm);
    header.kid = id.map(str::to_owned);
    encode(&header, claims, key).unwrap()
}

impl TestIssuer {
    pub(crate) fn new() -> Self {
        let fixture = Self {
            ed: pair(&PKCS_ED25519),
            ec: pair(&PKCS_ECDSA_P256_SHA256),
            dir: tempfile::tempdir().unwrap(),
        };
        fixture.publish(&[ed_jwk("e", &fixture.ed), ec_jwk("p", &fixture.ec)]);
        fixture
    }

    fn publish(&self, keys: &[Value]) {
        std::fs::write(self.path(), json!({"keys": keys}).to_string()).unwrap();
    }

    fn path(&self) -> PathBuf {
        self.dir.path().join("jwks.json")
    }

    pub(crate) fn issuer(&self) -> Issuer {
        Issuer::load(&Oidc {
            issuer: ISSUER.to_owned(),
            audience: "eunoe".to_owned(),
            jwks_file: self.path(),
            jwks_url: None,
            jwks_ca_file: None,
            tenant_claim: "tenant".to_owned(),
            role_claim: "role".to_owned(),
            subject_claim: "sub".to_owned(),
            country_claim: Some("where".to_owned()),
            leeway_seconds: 30,
            token_bytes_max: 2_048,
            grant: eunoe_types::Grant::all(),
            default_tenant: None,
            subject_prefix: String::new(),
            agent_prefix: None,
            shared_references: false,
            token_days_max: 90,
            is_in_oidc_table: true,
        })
        .unwrap()
    }

    fn ed_key(&self) -> EncodingKey {
        EncodingKey::from_ed_der(&self.ed.serialize_der())
    }

    pub(crate) fn token(&self, claims: &Value) -> String {
        signed(&self.ed_key(), Algorithm::EdDSA, Some("e"), claims)
    }

    /// Verifies the valid claims with one claim replaced (or removed, if `value` is null), and returns the
    /// error.
    fn refusal(&self, claim: &str, value: Value) -> Option<TokenError> {
        let mut claims = valid_claims();
        if value.is_null() {
            claims.as_object_mut().unwrap().remove(claim);
        } else {
            claims[claim] = value;
        }
        self.issuer().verify(&self.token(&claims)).err()
    }
}

#[test]
fn only_a_number_in_iat_that_is_not_in_the_future_is_a_time_of_issue() {
    let fixture = TestIssuer::new();
    let mut claims = valid_claims();
    let soon = now() + 29;
    for (iat, issued) in [
        (json!(1_700_000_000), Some(1_700_000_000_000)),
        (json!(1.5), Some(1_500)),
        (json!(-1), Some(0)),
        (json!("1700000000"), None),
        (json!(soon), Some(soon * 1_000)),
        (json!(now() + 3_600), None),
        (json!(now() * 1_000), None),
        (Value::Null, None),
    ] {
        claims["iat"] = iat;
        let any_lifetime = Oidc {
            token_days_max: u32::MAX,
            ..fixture.issuer().inner.config.clone()
        };
        let identity = Issuer::load(&any_lifetime)
            .unwrap()
            .verify(&fixture.token(&claims))
            .unwrap();
        assert_eq!(identity.issued, issued.map(TimeMs));
    }
}

#[test]
fn a_token_names_tenant_role_and_person() {
    let fixture = TestIssuer::new();
    let claims = valid_claims();
    let ec = EncodingKey::from_ec_der(&fixture.ec.serialize_der());
    for token in [
        fixture.token(&claims),
        signed(&ec, Algorithm::ES256, Some("p"), &claims),
    ] {
        let identity = fixture.issuer().verify(&token).unwrap();
        assert_eq!(identity.tenant, TenantScope::Name(TenantId::new("acme").unwrap()));
        assert_eq!(identity.role, Role::Subject);
        assert_eq!(identity.subject.as_deref(), Some("visitor/anna"));
        assert_eq!(identity.country, None);
        let until = identity
            .until
            .unwrap()
            .duration_since(UNIX_EPOCH)
            .unwrap()
            .as_secs();
        assert_eq!(until, claims["exp"].as_u64().unwrap() + 30);
    }
}

#[test]
fn each_invalid_claim_is_rejected_with_its_own_error() {
    let fixture = TestIssuer::new();
    for (claim, value, expected) in [
        ("exp", json!(now() - 60), TokenError::Expired),
        ("exp", Value::Null, TokenError::Claims),
        ("exp", json!("tomorrow"), TokenError::Claims),
        ("nbf", json!(now() + 60), TokenError::NotYetValid),
        ("nbf", json!("now"), TokenError::Claims),
        ("iss", json!("https://login.example.com"), TokenError::Issuer),
        ("iss", Value::Null, TokenError::Claims),
        ("aud", json!("eunoe2"), TokenError::Audience),
        ("aud", json!(["a", "b"]), TokenError::Audience),
        ("aud", Value::Null, TokenError::Claims),
        ("role", json!("root"), TokenError::Role),
        ("role", json!(["subject", "agent"]), TokenError::Role),
        ("role", Value::Null, TokenError::Role),
        ("tenant", json!("ACME"), TokenError::Tenant),
        ("tenant", json!("*"), TokenError::Tenant),
        ("tenant", Value::Null, TokenError::Tenant),
        ("sub", json!(""), TokenError::Subject),
        ("sub", json!("x".repeat(129)), TokenError::Subject),
        ("sub", Value::Null, TokenError::Subject),
        ("where", json!("Europe"), TokenError::Country),
        ("where", json!(["de"]), TokenError::Country),
    ] {
        assert_eq!(
            fixture.refusal(claim, value.clone()),
            Some(expected),
            "{claim} {value}"
        );
    }
    // Accepted: an expiry within the leeway, and a missing optional claim.
    assert_eq!(fixture.refusal("exp", json!(now() - 5)), None);
    assert_eq!(fixture.refusal("nbf", Value::Null), None);
    assert_eq!(fixture.refusal("role", json!(["other", "subject"])), None);
}

#[test]
fn a_token_may_carry_a_country() {
    let fixture = TestIssuer::new();
    let mut claims = valid_claims();
    // This claim is not the configured country claim, so it is ignored.
    claims["country"] = json!("Deutschland");
    for code in ["ch", "CH"] {
        claims["where"] = json!(code);
        let identity = fixture.issuer().verify(&fixture.token(&claims)).unwrap();
        assert_eq!(identity.country, Country::from_lower_case("ch"));
    }
}

#[test]
fn an_operator_is_for_all_tenants_and_needs_no_person() {
    let fixture = TestIssuer::new();
    let claims = json!({"iss": ISSUER, "aud": "eunoe", "exp": now() + 60, "tenant": "*", "role": "operator"});
    let identity = fixture.issuer().verify(&fixture.token(&claims)).unwrap();
    assert_eq!(
        (identity.tenant, identity.role, identity.subject),
        (TenantScope::Any, Role::Operator, None)
    );
}

#[test]
fn only_the_issuers_keys_sign_and_only_with_their_algorithm() {
    let fixture = TestIssuer::new();
    let issuer = fixture.issuer();
    let claims = valid_claims();
    let foreign = EncodingKey::from_ed_der(&pair(&PKCS_ED25519).serialize_der());
    let ec = EncodingKey::from_ec_der(&fixture.ec.serialize_der());
    // A verifier that accepted the public key as a MAC secret would let anyone sign tokens.
    let mac = EncodingKey::from_secret(fixture.ed.der_bytes()).unwrap();
    for (key, algorithm, id, expected) in [
        (&foreign, Algorithm::EdDSA, "e", TokenError::Signature),
        (&fixture.ed_key(), Algorithm::EdDSA, "x", TokenError::UnknownKey),
        (&ec, Algorithm::ES256, "e", TokenError::Algorithm),
        (&mac, Algorithm::HS256, "e", TokenError::Algorithm),
    ] {
        let token = signed(key, algorithm, Some(id), &claims);
        assert_eq!(issuer.verify(&token).err(), Some(expected), "{algorithm:?} {id}");
    }
    // The claims of one token with the signature of another.
    let good = fixture.token(&claims);
    let mut other = claims;
    other["role"] = json!("platform");
    let other = fixture.token(&other);
    let good: Vec<_> = good.split('.').collect();
    let other: Vec<_> = other.split('.').collect();
    let mixed = [good[0], other[1], good[2]].join(".");
    assert_eq!(issuer.verify(&mixed).err(), Some(TokenError::Signature));
}

#[test]
fn input_that_is_not_a_token_is_malformed() {
    let fixture = TestIssuer::new();
    let issuer = fixture.issuer();
    let claims = valid_claims();
    let good = fixture.token(&claims);
    let part = |text: &str| URL_SAFE_NO_PAD.encode(text);
    let body = good.split('.').nth(1).unwrap();
    let none = format!("{}.{body}.", part(r#"{"alg":"none","kid":"e"}"#));
    let mut critical = Header::new(Algorithm::EdDSA);
    critical.kid = Some("e".to_owned());
    critical.crit = Some(vec!["b64".to_owned()]);
    let critical = encode(&critical, &claims, &fixture.ed_key()).unwrap();
    let mut huge = claims.clone();
    huge["more"] = json!("x".repeat(2_048));
    assert_eq!(
        issuer.verify(&fixture.token(&huge)).err(),
        Some(TokenError::TooLong)
    );
    let nameless = signed(&fixture.ed_key(), Algorithm::EdDSA, None, &claims);
    assert_eq!(issuer.verify(&nameless).err(), Some(TokenError::NoKeyId));
    for token in [
        String::new(),
        "a.b.c".to_owned(),
        good.replace('.', ""),
        format!("{good}.{good}"),
        none,
        critical,
    ] {
        assert_eq!(
            issuer.verify(&token).err(),
            Some(TokenError::Malformed),
            "{token}"
        );
    }
}

#[test]
fn a_subject_of_any_form_is_read_or_refused_for_every_role() {
    let fixture = TestIssuer::new();
    let mut claims = valid_claims();
    for role in ["platform", "operator", "agent"] {
        for (subject, expected) in [
            (json!(42), Some("42")),
            (json!(u64::MAX), Some("18446744073709551615")),
            (json!(42.0), None),
            (json!(["42"]), None),
            (json!({"id": "42"}), None),
            (json!(true), None),
        ] {
            (claims["role"], claims["sub"]) = (json!(role), subject);
            let read = fixture.issuer().verify(&fixture.token(&claims)).ok();
            assert_eq!(
                read.map(|caller| caller.subject),
                expected.map(|text| Some(text.to_owned())),
                "{claims}"
            );
        }
    }
}
