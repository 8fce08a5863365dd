//! Several issuers, each with its own keys and grant.

use eunoe_types::Grant;

use super::*;
use crate::oidc::identity::Claim;

/// The name, the roles and the tenants of each issuer.
const SOURCES: [(&str, &str, &str); 3] = [
    ("shop", "subject agent", "acme"),
    ("staff", "dpo auditor", "acme beta"),
    ("machines", "platform operator dpo", "*"),
];

fn config(fixture: &TestIssuer, name: &str, roles: &str, tenants: &str) -> Oidc {
    let words = |text: &str| Vec::from_iter(text.split(' ').map(str::to_owned));
    Oidc {
        issuer: name.to_owned(),
        grant: Grant::parse(Some(&words(roles)), Some(&words(tenants))).unwrap(),
        is_in_oidc_table: false,
        ..fixture.issuer().inner.config.clone()
    }
}

fn load(fixtures: &[TestIssuer; 3]) -> Issuers {
    let configs = fixtures
        .iter()
        .zip(SOURCES)
        .map(|(fixture, (name, roles, tenants))| config(fixture, name, roles, tenants));
    configs.map(|config| Issuer::load(&config).unwrap()).collect()
}

fn claims(issuer: &str, role: Role, tenant: &str) -> Value {
    let mut claims = valid_claims();
    (claims["iss"], claims["role"], claims["tenant"]) = (json!(issuer), json!(role.name()), json!(tenant));
    claims
}

fn assert_only_grants_hold(issuers: &Issuers, fixtures: &[TestIssuer; 3]) {
    for (signer, (own, ..)) in fixtures.iter().zip(SOURCES) {
        for (name, roles, tenants) in SOURCES {
            for (role, tenant) in Role::ALL
                .iter()
                .flat_map(|role| ["acme", "beta", "other", "*"].map(|it| (*role, it)))
            {
                // All issuers use the same key id.
                let expected = if name != own {
                    Err(TokenError::Signature)
                } else if tenant == "*" && !matches!(role, Role::Operator | Role::Auditor) {
                    Err(TokenError::Tenant)
                } else if roles.contains(role.name()) && (tenants == "*" || tenants.contains(tenant)) {
                    Ok(role)
                } else {
                    Err(TokenError::NotGranted)
                };
                let verified = issuers.verify(&signer.token(&claims(name, role, tenant)));
                assert_eq!(
                    verified.map(|it| it.role),
                    expected,
                    "{own} as {name}: {role} of {tenant}"
                );
            }
        }
    }
}

#[test]
fn an_issuer_signs_only_for_its_own_roles_and_tenants_also_after_a_reload() {
    let mut fixtures = SOURCES.map(|_| TestIssuer::new());
    let issuers = load(&fixtures);
    assert_only_grants_hold(&issuers, &fixtures);
    let old = fixtures[0].token(&claims("shop", Role::Subject, "acme"));
    for (fixture, issuer) in fixtures.iter_mut().zip(issuers.all()) {
        fixture.ed = pair(&PKCS_ED25519);
        fixture.publish(&[ed_jwk("e", &fixture.ed)]);
        assert_eq!(issuer.reload().unwrap(), ReloadOutcome::Reloaded);
    }
    assert_only_grants_hold(&issuers, &fixtures);
    assert_eq!(issuers.verify(&old).err(), Some(TokenError::Signature));
}

#[test]
fn a_token_must_name_one_known_issuer() {
    let fixtures = SOURCES.map(|_| TestIssuer::new());
    let issuers = load(&fixtures);
    let mut claims = claims("", Role::Subject, "acme");
    for (name, expected) in [
        (json!("shop/"), TokenError::Issuer),
        (json!(["shop", "staff"]), TokenError::Malformed),
        (json!("x".repeat(2_048)), TokenError::TooLong),
        (Value::Null, TokenError::Claims),
    ] {
        claims["iss"] = name;
        assert_eq!(issuers.verify(&fixtures[0].token(&claims)).err(), Some(expected));
    }
    assert_eq!(issuers.verify("a.b.c").err(), Some(TokenError::Malformed));
}

#[test]
fn only_a_tenants_first_issuer_of_dpos_distinguishes_people() {
    let fixtures = SOURCES.map(|_| TestIssuer::new());
    let issuers = load(&fixtures);
    for (at, role, tenant, expected) in [
        (1, Role::Dpo, "acme", false),
        (2, Role::Dpo, "acme", true),
        (2, Role::Platform, "acme", true),
        (2, Role::Dpo, "other", false),
    ] {
        let token = fixtures[at].token(&claims(SOURCES[at].0, role, tenant));
        assert_eq!(
            issuers.verify(&token).unwrap().is_from_further_issuer,
            expected,
            "{at} {role} {tenant}"
        );
    }
}

#[test]
fn a_listed_issuer_needs_a_subject_with_its_prefix_and_may_omit_the_tenant() {
    let fixture = TestIssuer::new();
    let (name, roles, tenants) = SOURCES[1];
    let issuer = Issuer::load(&Oidc {
        subject_prefix: "staff/".to_owned(),
        default_tenant: TenantId::new("beta").ok(),
        ..config(&fixture, name, roles, tenants)
    })
    .unwrap();
    for (subject, tenant, expected) in [
        (json!("staff/7"), None, Ok("beta")),
        (json!("staff/7"), Some(json!("acme")), Ok("acme")),
        (json!("staff/7"), Some(json!(["acme"])), Err(TokenError::Tenant)),
        (json!("visitor/staff/7"), None, Err(TokenError::SubjectPrefix)),
        (Value::Null, None, Err(TokenError::Subject)),
    ] {
        let mut claims =
            json!({"iss": "staff", "aud": "eunoe", "exp": now() + 60, "role": "dpo", "sub": subject});
        claims
            .as_object_mut()
            .unwrap()
            .extend(tenant.map(|it| ("tenant".to_owned(), it)));
        let verified = issuer.verify(&fixture.token(&claims)).map(|it| it.tenant);
        assert_eq!(
            verified,
            expected.map(|it| TenantScope::Name(TenantId::new(it).unwrap())),
            "{claims}"
        );
    }
}

fn visitors_issuer(fixture: &TestIssuer, agent_prefix: Option<&str>) -> Issuer {
    let config = Oidc {
        subject_prefix: "visitor/".to_owned(),
        agent_prefix: agent_prefix.map(str::to_owned),
        country_claim: None,
        ..config(fixture, "shop", "subject", "acme")
    };
    Issuer::load(&config).unwrap()
}

#[test]
fn every_claim_has_a_limit() {
    let fixture = TestIssuer::new();
    let issuer = visitors_issuer(&fixture, Some("agent/"));
    let within = claims("shop", Role::Subject, "acme");
    let granted = issuer.verify(&fixture.token(&within)).unwrap();
    let mut next = Some(Claim::Role);
    while let Some(claim) = next {
        // Beyond its limit, a claim is refused or changes nothing. Each row names the next, so none can be skipped.
        let (name, beyond, refusal, following) = match claim {
            Claim::Role => (
                "role",
                json!("dpo"),
                Some(TokenError::NotGranted),
                Some(Claim::Tenant),
            ),
            Claim::Tenant => (
                "tenant",
                json!("beta"),
                Some(TokenError::NotGranted),
                Some(Claim::Subject),
            ),
            Claim::Subject => (
                "sub",
                json!("customer/1"),
                Some(TokenError::SubjectPrefix),
                Some(Claim::Agent),
            ),
            Claim::Agent => (
                "eunoe_agent",
                json!("customer/1"),
                Some(TokenError::AgentPrefix),
                Some(Claim::Country),
            ),
            Claim::Country => ("where", json!("de"), None, Some(Claim::IssuedAt)),
            Claim::IssuedAt => ("iat", json!(now() + 3_600), None, Some(Claim::Expiry)),
            Claim::Expiry => (
                "exp",
                json!(now() + 91 * 86_400),
                Some(TokenError::Lifetime),
                None,
            ),
        };
        let mut claims = within.clone();
        claims[name] = beyond;
        let expected = refusal.map_or_else(|| Ok(granted.clone()), Err);
        assert_eq!(issuer.verify(&fixture.token(&claims)), expected, "{claim:?}");
        next = following;
    }
}

#[test]
fn an_agent_is_granted_only_by_a_prefix() {
    let fixture = TestIssuer::new();
    for (agent_prefix, agent, expected) in [
        (Some("agent/"), "agent/7", Ok(Some("agent/7".to_owned()))),
        (None, "agent/7", Err(TokenError::AgentPrefix)),
        (None, "visitor/7", Ok(Some("visitor/7".to_owned()))),
    ] {
        let mut claims = claims("shop", Role::Subject, "acme");
        claims["eunoe_agent"] = json!(agent);
        let identity = visitors_issuer(&fixture, agent_prefix).verify(&fixture.token(&claims));
        assert_eq!(identity.map(|it| it.agent), expected, "{agent}");
    }
}

#[test]
fn a_tokens_lifetime_counts_from_its_issue() {
    let fixture = TestIssuer::new();
    for (age_days, expected) in [(80, None), (90, Some(TokenError::Lifetime))] {
        assert_eq!(fixture.refusal("iat", json!(now() - age_days * 86_400)), expected);
    }
}

#[test]
fn a_keys_thumbprint_is_that_of_rfc_8037() {
    let fixture = TestIssuer::new();
    let x = "11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo";
    fixture.publish(&[json!({"kid": "any", "x": x, "kty": "OKP", "crv": "Ed25519"})]);
    let thumbprints = fixture.issuer().thumbprints();
    assert_eq!(
        URL_SAFE_NO_PAD.encode(thumbprints.concat()),
        "kPrK_qmxVWaYVA9wwBF6Iuo3vVzz7TxHCTwXBygrS4k"
    );
}
