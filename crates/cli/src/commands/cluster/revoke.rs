//! `eunoe cluster revoke` and `eunoe cluster revocations`.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_text, insert_time, object, time_text};
use eunoe_cli_common::key_hash::{Leaf, TypedHash};
use eunoe_cli_common::options::{Global, date_or_time};
use eunoe_cli_common::output::{self, Output, list};
use eunoe_cli_common::{files, key_hash, reference};
use eunoe_client::Cluster;
use eunoe_client::cluster_types::{ListRevocationsResponse, Revocation, RevokeTokensRequest};
use eunoe_client::types::Timestamp;
use eunoe_views::cluster::status::OUTDATED;
use serde_json::{Map, Value, json};

const CERTIFICATE_BYTES_MAX: u64 = 1 << 20;
const FINGERPRINT: &str = "OpenSSL prints a certificate's fingerprint with colons. A fingerprint names no key, so \
                           that certificate still works; revoke it with --certificate";
const UNKNOWN_KEY: &str = "this is no node's key, and the cluster has no list of clients' keys. A wrong hash, such \
                           as a certificate's fingerprint, refuses no client; use --certificate to be sure";
const EVERY_TENANT: &str =
    "--tenant does not limit a revocation: the subject's tokens are refused in every tenant";
const ONE_TENANT: &str = "your credential is for one tenant, so the subject's tokens for other tenants, or for all of \
                          them, still work";
const NOT_EXPORTED: &str = "the revocation is not in the backups yet, so a restore would lose it. That takes seconds, \
                            unless the cluster is sealed or cannot back up; check with `eunoe cluster revocations`";
const OTHER_REALM: &str = "the certificate is not of this cluster's realm, so this cluster never accepted it; check \
                           the file and the context";
const EXPIRED: &str = "the certificate has expired; if it was renewed with another key, that key still works";

/// `eunoe cluster revoke`
#[derive(Args)]
#[command(group(ArgGroup::new("credential").required(true)))]
pub(crate) struct RevokeArgs {
    /// Certificate of a client or node (PEM or DER). Its key is refused permanently, also in any other
    /// certificate
    #[arg(long, value_name = "FILE", group = "credential")]
    certificate: Option<PathBuf>,
    /// SHA-256 of the public key to refuse permanently. This is not the certificate's fingerprint
    #[arg(long, value_name = "HEX", group = "credential", value_parser = key_hash::of_hex)]
    key_sha256: Option<TypedHash>,
    /// Refuse the tokens of this subject, in every role and in every tenant that your credential is for
    #[arg(long, value_name = "SUBJECT", group = "credential")]
    token_subject: Option<String>,
    /// Refuse only the tokens that were issued before this date or time, or have no `iat`. The default is now
    /// plus the nodes' leeway for the issuer's clock
    #[arg(long, value_name = "TIME", conflicts_with_all = ["certificate", "key_sha256"], value_parser = date_or_time)]
    issued_before: Option<Timestamp>,
    /// Longest lifetime of the issuer's tokens, after which the revocation ends. The default is the
    /// longest that the node accepts, and at least 90
    #[arg(long, value_name = "DAYS", conflicts_with_all = ["certificate", "key_sha256"])]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=3_650))]
    token_lifetime_days: Option<u32>,
}

fn leaf_in(path: &Path) -> Result<Leaf, Failure> {
    let key = key_hash::of_certificate(&files::read_at_most(path, CERTIFICATE_BYTES_MAX)?);
    key.map_err(|problem| Failure::usage(format!("cannot revoke {}: {problem}", path.display())))
}

pub(super) async fn run(global: &Global, cluster: &Cluster<'_>, args: RevokeArgs) -> Result<(), Failure> {
    let leaf = args.certificate.as_deref().map(leaf_in).transpose()?;
    let key = leaf.as_ref().map(|leaf| leaf.key);
    let (revocation, unconfirmed, tenant) = match key.or(args.key_sha256.map(|hash| hash.key)) {
        Some(key) => {
            let response = cluster.revoke_key(key).await?;
            (response.revocation, response.unconfirmed_nodes, String::new())
        }
        None => {
            let subject = args.token_subject.unwrap_or_default();
            reference::warn(global.output, [("--token-subject", &subject)]);
            let request = RevokeTokensRequest {
                subject,
                issued_before_time: args.issued_before,
                lifetime_days: args.token_lifetime_days.unwrap_or_default(),
            };
            let response = cluster.revoke_tokens(request).await?;
            (response.revocation, response.unconfirmed_nodes, response.tenant)
        }
    };
    let revocation = revocation.unwrap_or_default();
    let mut json = revocation_json(&revocation);
    json.insert("unconfirmed_nodes".to_owned(), json!(unconfirmed));
    insert_text(&mut json, "tenant", &tenant);
    let identity = leaf.as_ref().and_then(|leaf| leaf.identity.as_deref());
    insert_text(&mut json, "identity", identity.unwrap_or_default());
    output::result(global.output, &Value::Object(json), || {
        let holder = match identity {
            Some(identity) => format!(" ({})", output::printable(identity)),
            None if !tenant.is_empty() => {
                format!(", in every role of the tenant {}", output::printable(&tenant))
            }
            None if revocation.key_sha256.is_empty() => ", in every tenant and role".to_owned(),
            None => String::new(),
        };
        format!("revoked: {}{holder}", describe(&revocation))
    })?;
    let doubt = match (&leaf, args.key_sha256) {
        _ if revocation.node_id.is_some() => None,
        // The revocation has taken effect, so a failure to get the realm does not fail the command.
        (Some(leaf), _) => doubt_about(leaf, cluster.status().await.ok().map(|status| status.realm)),
        (None, Some(hash)) if hash.has_colons => Some(FINGERPRINT),
        (None, Some(_)) => Some(UNKNOWN_KEY),
        (None, None) if !tenant.is_empty() => Some(ONE_TENANT),
        (None, None) => global.tenant.as_ref().map(|_| EVERY_TENANT),
    };
    let awaits_export = cluster.revocations().await.is_ok_and(|all| all.awaits_export);
    for warning in doubt.into_iter().chain(awaits_export.then_some(NOT_EXPORTED)) {
        output::warn(global.output, warning);
    }
    if !unconfirmed.is_empty() {
        let warning = format!(
            "these nodes did not confirm, and accept the credential until they catch up: {}. Run the command \
             again to check",
            list(&unconfirmed)
        );
        output::warn(global.output, &warning);
    }
    if let (Some(id), Output::Text) = (revocation.node_id, global.output) {
        output::note(&format!(
            "next: if the machine of node {id} is compromised, run `eunoe cluster remove {id} --lost`; \
             otherwise give it a new key with `eunoe cluster change-key`. Then run `eunoe cluster rotate-root`"
        ));
    }
    Ok(())
}

/// Returns why revoking a certificate's key may not have the intended effect.
fn doubt_about(leaf: &Leaf, realm: Option<String>) -> Option<&'static str> {
    let prefix = realm.map_or_else(String::new, |realm| format!("spiffe://{realm}/"));
    match leaf
        .identity
        .as_ref()
        .is_some_and(|identity| identity.starts_with(&prefix))
    {
        true => leaf.has_expired.then_some(EXPIRED),
        false => Some(OTHER_REALM),
    }
}

pub(super) async fn list_all(global: &Global, cluster: &Cluster<'_>) -> Result<(), Failure> {
    let all = cluster.revocations().await?;
    let json = json!({
        "revocations": Vec::from_iter(all.revocations.iter().map(revocation_json)),
        "awaits_export": all.awaits_export,
        "file_keys_sha256": all.file_keys_sha256,
        "file_error": Some(&all.file_error).filter(|error| !error.is_empty()),
        "outdated": all.outdated,
    });
    if !all.file_error.is_empty() {
        let error = &all.file_error;
        output::warn(
            global.output,
            &format!("{error}; the node still uses the keys that it read before"),
        );
    }
    if all.outdated {
        output::warn(global.output, OUTDATED);
    }
    output::result(global.output, &json, || table(&all))
}

fn revocation_json(revocation: &Revocation) -> Map<String, Value> {
    let kind = if revocation.key_sha256.is_empty() {
        "tokens"
    } else {
        "key"
    };
    let mut json = object([("kind", json!(kind))]);
    insert_time(&mut json, "revoked_at_ms", revocation.revoke_time.as_ref());
    insert_text(&mut json, "key_sha256", &revocation.key_sha256);
    json.extend(revocation.node_id.map(|id| ("node_id".to_owned(), json!(id))));
    insert_text(&mut json, "subject_id", &revocation.subject_id);
    insert_time(
        &mut json,
        "issued_before_ms",
        revocation.issued_before_time.as_ref(),
    );
    insert_time(&mut json, "ends_at_ms", revocation.end_time.as_ref());
    json
}

fn describe(revocation: &Revocation) -> String {
    match (revocation.key_sha256.as_str(), revocation.node_id) {
        ("", _) => format!(
            "tokens of subject {} issued before {}, until {}",
            revocation.subject_id,
            time_text(revocation.issued_before_time.as_ref()),
            time_text(revocation.end_time.as_ref())
        ),
        (key, Some(id)) => format!("key {key} of node {id}"),
        (key, None) => format!("key {key}"),
    }
}

fn table(all: &ListRevocationsResponse) -> String {
    let row = |since: &str, what: &str| format!("{since:<26}{what}");
    let mut lines = vec![row("REVOKED", "CREDENTIAL")];
    for revocation in &all.revocations {
        lines.push(row(
            &time_text(revocation.revoke_time.as_ref()),
            &describe(revocation),
        ));
    }
    for key in &all.file_keys_sha256 {
        lines.push(row("in this node's file", &format!("key {key}")));
    }
    if lines.len() == 1 {
        return "nothing is revoked".to_owned();
    }
    if all.awaits_export {
        lines.push("the latest revocation is not in the backups yet".to_owned());
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::args::Arguments;

    #[test]
    fn exactly_one_credential_is_named() {
        let hash = "ab".repeat(32);
        let parses = |arguments: &[&str]| {
            Arguments::try_parse_from(["eunoe", "cluster", "revoke"].iter().chain(arguments)).is_ok()
        };
        assert!(parses(&["--key-sha256", &hash]));
        assert!(parses(&["--token-subject", "a", "--issued-before", "2027-01-31"]));
        assert!(!parses(&[]));
        assert!(!parses(&["--key-sha256", &hash, "--certificate", "a.pem"]));
        assert!(!parses(&[
            "--certificate",
            "a.pem",
            "--issued-before",
            "2027-01-31"
        ]));
    }

    #[test]
    fn the_table_has_a_line_for_each_revocation() {
        let day = |day: i64| {
            Some(Timestamp {
                seconds: day * 86_400,
                nanos: 0,
            })
        };
        let key = Revocation {
            revoke_time: day(1),
            key_sha256: "ab".to_owned(),
            node_id: Some(2),
            ..Revocation::default()
        };
        let tokens = Revocation {
            revoke_time: day(2),
            subject_id: "cd".to_owned(),
            issued_before_time: day(2),
            end_time: day(3),
            ..Revocation::default()
        };
        let all = ListRevocationsResponse {
            revocations: vec![key, tokens],
            awaits_export: true,
            file_keys_sha256: vec!["ef".to_owned()],
            ..ListRevocationsResponse::default()
        };
        let expected = [
            "REVOKED                   CREDENTIAL",
            "1970-01-02T00:00:00Z      key ab of node 2",
            "1970-01-03T00:00:00Z      tokens of subject cd issued before 1970-01-03T00:00:00Z, until \
             1970-01-04T00:00:00Z",
            "in this node's file       key ef",
            "the latest revocation is not in the backups yet",
        ];
        assert_eq!(table(&all), expected.join("\n"));
        assert_eq!(table(&ListRevocationsResponse::default()), "nothing is revoked");
    }

    #[test]
    fn a_certificate_of_another_realm_or_an_expired_one_gets_a_warning() {
        for (identity, has_expired, expected) in [
            (Some("spiffe://ab/tenant/a/role/dpo"), false, None),
            (Some("spiffe://ab/tenant/a/role/dpo"), true, Some(EXPIRED)),
            (Some("spiffe://abc/tenant/a/role/dpo"), false, Some(OTHER_REALM)),
            (None, false, Some(OTHER_REALM)),
        ] {
            let leaf = Leaf {
                key: [0; 32],
                identity: identity.map(str::to_owned),
                has_expired,
            };
            assert_eq!(doubt_about(&leaf, Some("ab".to_owned())), expected);
        }
    }
}
