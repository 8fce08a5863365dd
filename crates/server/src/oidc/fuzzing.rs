//! Fuzz targets for key sets, tokens and claims. Claims are fuzzed without a signature, because a fuzzer
//! cannot produce a valid one.

use std::path::PathBuf;
use std::time::Instant;

use eunoe_cluster::config::Oidc;
use eunoe_types::fuzzing::{Reader, text};

use super::{Issuer, Issuers, keys};
use crate::tls::TenantScope;

/// The Ed25519 key from RFC 8037, appendix A.
const KEYS: &str =
    r#"{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"e","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;

/// Parsers for input from an issuer, or from a caller that claims to have it from one.
pub(crate) const READERS: &[Reader] = &[
    ("key set", |json| keys::parse(json).is_ok()),
    ("token", |bytes| {
        // With two, the token's `iss` is read before its signature is checked.
        text(bytes).is_ok_and(|token| Issuers::from_iter([issuer(), issuer()]).verify(token).is_ok())
    }),
    ("claims", |json| {
        let claims = serde_json::from_slice(json);
        claims.is_ok_and(|claims| {
            super::identity::of_claims(&issuer().inner.config, &claims).is_ok_and(|caller| {
                let all_tenants = caller.tenant == TenantScope::Any;
                assert!(
                    !all_tenants
                        || matches!(
                            caller.role,
                            eunoe_types::Role::Operator | eunoe_types::Role::Auditor
                        ),
                    "a token that can read content covers all tenants"
                );
                true
            })
        })
    }),
];

fn issuer() -> Issuer {
    let claim = str::to_owned;
    let config = Oidc {
        issuer: claim("https://login.example.eu"),
        audience: claim("eunoe"),
        jwks_file: PathBuf::new(),
        jwks_url: None,
        jwks_ca_file: None,
        tenant_claim: claim("tenant"),
        role_claim: claim("role"),
        subject_claim: claim("sub"),
        country_claim: Some(claim("country")),
        leeway_seconds: 60,
        token_bytes_max: 4_096,
        grant: eunoe_types::Grant::all(),
        default_tenant: None,
        subject_prefix: String::new(),
        agent_prefix: None,
        shared_references: false,
        token_days_max: u32::MAX,
        is_in_oidc_table: true,
    };
    let keys = keys::parse(KEYS.as_bytes()).unwrap_or_default();
    Issuer::of(config, keys, None, Instant::now())
}
