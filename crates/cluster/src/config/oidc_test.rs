use crate::config::Config;
use crate::config::tests::GOOD;

#[test]
fn the_issuers_keys_have_one_secure_source() {
    for (keys, refused) in [
        ("jwks_url = 'https://login.example/keys'", None),
        ("jwks_url = 'http://127.0.0.1:9/keys'", None),
        ("jwks_url = 'http://login.example/keys'", Some("jwks_url")),
        ("jwks_url = 'https://a:b@login.example/keys'", Some("jwks_url")),
        (
            "jwks_url = 'https://login.example/keys'\njwks_file = '/k'",
            Some("jwks_file"),
        ),
        ("jwks_file = '/k'\njwks_ca_file = '/ca'", Some("jwks_ca_file")),
        ("", Some("jwks_file")),
    ] {
        let table = format!(
            "[identity.oidc]\nissuer = 'i'\naudience = 'a'\nroles = ['dpo']\ntenants = ['*']\n{keys}\n[tls]"
        );
        let error = Config::parse(&GOOD.replace("[tls]", &table))
            .err()
            .map(|error| error.to_string());
        let field = error
            .as_deref()
            .and_then(|error| error.strip_prefix("identity.oidc.")?.split(' ').next());
        assert_eq!((field, error.is_some()), (refused, refused.is_some()), "{keys}");
    }
}

const OVERLAP: &str = "identity.issuers[1].subject_prefix overlaps";

#[test]
fn each_further_source_of_credentials_states_its_grant() {
    let issuer = |name: &str, keys: &str| {
        format!("[[identity.issuers]]\nissuer = '{name}'\naudience = 'a'\njwks_file = '/k'\n{keys}\n")
    };
    let authority = |keys: &str| format!("[[tls.client_authorities]]\nca = '/c'\n{keys}\n");
    let all = "[identity.oidc]\nissuer = 'i'\naudience = 'a'\njwks_file = '/k'\n";
    let visitors = "roles = ['subject']\ntenants = ['shop']";
    let shared = format!("{visitors}\nshared_references = true");
    let prefixed = |name, prefix: &str| issuer(name, &format!("{visitors}\nsubject_prefix = '{prefix}'"));
    for (tables, expected) in [
        (issuer("i", visitors) + &issuer("j", visitors), OVERLAP),
        (prefixed("i", "a/") + &prefixed("j", "a/b/"), OVERLAP),
        (
            prefixed("i", "a/") + &issuer("j", "roles = ['agent']\ntenants = ['*']"),
            OVERLAP,
        ),
        (issuer("i", &shared) + &issuer("j", visitors), OVERLAP),
        (issuer("i", &shared) + &issuer("j", &shared), ""),
        (prefixed("i", "a/") + &prefixed("j", "b/"), ""),
        (
            issuer("i", visitors) + &issuer("j", "roles = ['dpo']\ntenants = ['*']"),
            "",
        ),
        (
            issuer("i", visitors) + &issuer("j", "roles = ['subject']\ntenants = ['other']"),
            "",
        ),
        (format!("{all}{visitors}"), ""),
        (all.to_owned(), "identity.oidc.roles must be set"),
        (
            format!("{all}{visitors}\n{}", issuer("i", visitors)),
            "identity.issuers[0].issuer is listed twice",
        ),
        (
            issuer("i", "roles = ['dpo']"),
            "identity.issuers[0].tenants must be set",
        ),
        (
            issuer("i", "roles = []\ntenants = ['*']"),
            "identity.issuers[0].roles must be set",
        ),
        (
            issuer("i", "roles = ['operator']\ntenants = ['shop']"),
            "identity.issuers[0].tenants must be \"*\"",
        ),
        (
            issuer("i", &format!("{visitors}\ndefault_tenant = 'other'")),
            "identity.issuers[0].default_tenant must",
        ),
        (
            issuer("i", &format!("{visitors}\nleeway_seconds = 301")),
            "identity.issuers[0].leeway_seconds is out",
        ),
        (
            issuer("i", visitors).repeat(17),
            "identity.issuers must have at most 16",
        ),
        (authority(visitors), ""),
        (
            authority("roles = ['root']\ntenants = ['*']"),
            "tls.client_authorities[0].roles must list only",
        ),
        (authority("roles = ['dpo']"), "missing field `tenants`"),
    ] {
        let outcome = match Config::parse(&format!("{GOOD}\n{tables}")) {
            Ok(_) => String::new(),
            Err(error) => error.to_string(),
        };
        assert!(
            outcome.contains(expected) && outcome.is_empty() == expected.is_empty(),
            "{tables}: {outcome}"
        );
    }
}
