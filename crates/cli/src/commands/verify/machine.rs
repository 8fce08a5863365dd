//! `eunoe verify machine`: verifies a hosting provider's statement about a machine's location, issued in
//! response to a fresh nonce.
//!
//! Only documents that contain such a nonce are accepted, because any other document can be replayed from
//! anywhere. AWS identity documents have no nonce, and Azure attestations name no location.

use std::path::PathBuf;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::Args;
use eunoe_cli_common::evidence::unproved;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, printable};
use jsonwebtoken::jwk::JwkSet;
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header};
use serde::Deserialize;
use serde_json::json;

/// The issuer of Google Cloud's instance identity tokens.
const ISSUER: &str = "https://accounts.google.com";
/// A shorter nonce could be guessed, or could have been used before.
const NONCE_CHARS_MIN: usize = 16;
/// An older token was not issued for this challenge.
const AGE_MAX: Duration = Duration::from_mins(10);

/// `eunoe verify machine`
#[derive(Args)]
pub(crate) struct MachineArgs {
    /// Identity token that the machine obtained from Google Cloud's metadata server (`format=full`), with the
    /// nonce as its audience
    token: PathBuf,
    /// The provider's public keys as a JSON Web Key Set. Google publishes them at
    /// www.googleapis.com/oauth2/v3/certs
    #[arg(long, value_name = "FILE")]
    keys: PathBuf,
    /// The nonce that you gave the machine: at least 16 random characters, new each time
    #[arg(long, value_name = "TEXT")]
    nonce: String,
    /// Provider region in which the machine must be located, for example europe-west3
    #[arg(long, value_name = "REGION")]
    region: String,
}

#[derive(Deserialize)]
struct Claims {
    iat: u64,
    google: Google,
}

#[derive(Deserialize)]
struct Google {
    compute_engine: Machine,
}

/// A machine, as its provider identifies it.
#[derive(Debug, Deserialize, PartialEq, Eq)]
struct Machine {
    zone: String,
    instance_id: String,
    project_id: String,
}

/// Verifies a token and prints the machine that it identifies.
pub(crate) fn verify(global: &Global, args: &MachineArgs) -> Result<(), Failure> {
    let token = files::read(&args.token)?;
    let keys = files::read(&args.keys)?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let machine = verify_token(token.trim(), &keys, &args.nonce, &args.region, now);
    let machine = machine.map_err(|problem| unproved("machine", &problem))?;
    let result = json!({
        "valid": true,
        "provider": "gcp",
        "zone": machine.zone,
        "instance": machine.instance_id,
        "project": machine.project_id,
    });
    output::result(global.output, &result, || {
        let [zone, instance, project] =
            [&machine.zone, &machine.instance_id, &machine.project_id].map(|text| printable(text));
        format!("valid: the provider attests that machine {instance} of project {project} runs in {zone}")
    })
}

/// Returns the machine that a token identifies, if the token matches the nonce and the machine is in the
/// region.
fn verify_token(
    token: &str,
    keys: &str,
    nonce: &str,
    region: &str,
    now: Duration,
) -> Result<Machine, &'static str> {
    if nonce.len() < NONCE_CHARS_MIN {
        return Err("the nonce is shorter than 16 characters and could be guessed");
    }
    let header = decode_header(token);
    let header =
        header.map_err(|_| "the file is not a signed token: a document without a nonce could be replayed")?;
    if !matches!(header.alg, Algorithm::RS256 | Algorithm::ES256) {
        return Err("the token does not use the provider's signature algorithm");
    }
    let keys: JwkSet = serde_json::from_str(keys).map_err(|_| "the keys are not a JSON Web Key Set")?;
    let key = header.kid.as_deref().and_then(|id| keys.find(id));
    let key = key.and_then(|key| DecodingKey::from_jwk(key).ok());
    let key = key.ok_or("the token is not signed by any of these keys")?;
    let mut validation = Validation::new(header.alg);
    validation.set_required_spec_claims(&["exp", "iss", "aud"]);
    validation.set_issuer(&[ISSUER]);
    validation.set_audience(&[nonce]);
    let claims = decode::<Claims>(token, &key, &validation);
    let claims = claims.map_err(|_| {
        "the token is expired, is from another issuer, is for another nonce, names no machine, or was \
         modified after signing"
    })?;
    let Claims { iat, google } = claims.claims;
    if now.as_secs().abs_diff(iat) > AGE_MAX.as_secs() {
        return Err("the token was not issued recently");
    }
    let machine = google.compute_engine;
    let zone = machine.zone.strip_prefix(region);
    match zone.and_then(|zone| zone.strip_prefix('-')) {
        Some(letter) if letter.len() == 1 => Ok(machine),
        Some(_) | None => Err("the machine is in another region"),
    }
}

#[cfg(test)]
mod tests {
    use jsonwebtoken::jwk::Jwk;
    use jsonwebtoken::{EncodingKey, Header, encode};
    use rcgen::KeyPair;
    use serde_json::Value;

    use super::*;

    const NONCE: &str = "xQ3vN8fKc2LpW7mZ";
    const REGION: &str = "europe-west3";

    /// Creates a mock provider's signing key and its published key set.
    fn provider() -> (EncodingKey, String) {
        let key = EncodingKey::from_ec_der(
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
                .unwrap()
                .serialized_der(),
        );
        let mut public = Jwk::from_encoding_key(&key, Algorithm::ES256).unwrap();
        public.common.key_id = Some("k".to_owned());
        let keys = serde_json::to_string(&JwkSet { keys: vec![public] }).unwrap();
        (key, keys)
    }

    fn signed(key: &EncodingKey, claims: &Value) -> String {
        let mut header = Header::new(Algorithm::ES256);
        header.kid = Some("k".to_owned());
        encode(&header, claims, key).unwrap()
    }

    #[test]
    fn r2_only_a_fresh_token_for_the_nonce_and_region_is_accepted() {
        let (key, keys) = provider();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let seconds = now.as_secs();
        let good = json!({
            "iss": ISSUER, "aud": NONCE, "iat": seconds, "exp": seconds + 3_600,
            "google": {"compute_engine": {
                "zone": "europe-west3-a", "instance_id": "42", "project_id": "eunoe", "instance_name": "one",
            }},
        });
        let check = |token: &str| verify_token(token, &keys, NONCE, REGION, now);
        let machine = check(&signed(&key, &good)).unwrap();
        assert_eq!((&*machine.zone, &*machine.instance_id), ("europe-west3-a", "42"));

        for (claim, value) in [
            // Wrong nonce, wrong issuer, expired, or replayed before it expires.
            ("aud", json!("xQ3vN8fKc2LpW7mY")),
            ("iss", json!("https://accounts.example.com")),
            ("exp", json!(seconds - 600)),
            ("iat", json!(seconds - 1_200)),
            ("google", json!({})),
        ] {
            let mut other = good.clone();
            other[claim] = value;
            assert!(check(&signed(&key, &other)).is_err(), "{claim}");
        }
        for zone in [
            "us-east4-a",
            "europe-west30-a",
            "europe-west3",
            "europe-west3-a-b",
        ] {
            let mut other = good.clone();
            other["google"]["compute_engine"]["zone"] = json!(zone);
            let refused = check(&signed(&key, &other));
            assert_eq!(refused, Err("the machine is in another region"), "{zone}");
        }
        let (untrusted_key, _) = provider();
        assert!(check(&signed(&untrusted_key, &good)).is_err());
        let short = verify_token(&signed(&key, &good), &keys, "short", REGION, now);
        assert!(short.is_err());
        // An AWS identity document and an Azure attestation. Neither binds a nonce to a location.
        for document in [
            r#"{"region":"eu-central-1","instanceId":"i-1","pendingTime":"2026-01-01T00:00:00Z"}"#,
            r#"{"nonce":"1","vmId":"2","sku":"3"}"#,
        ] {
            assert!(check(document).is_err());
        }
    }
}
