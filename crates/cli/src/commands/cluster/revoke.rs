//! `eunoe cluster revoke` and `eunoe cluster revocations`.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_text, insert_time, object, time_text};
use eunoe_cli_common::options::{Global, date_or_time};
use eunoe_cli_common::output::{self, Output, list};
use eunoe_cli_common::{files, key_hash, reference};
use eunoe_client::Cluster;
use eunoe_client::cluster_types::{ListRevocationsResponse, Revocation, RevokeTokensRequest};
use eunoe_client::types::Timestamp;
use eunoe_views::cluster::status::OUTDATED;
use serde_json::{Map, Value, json};

const CERTIFICATE_BYTES_MAX: u64 = 1 << 20;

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
    key_sha256: Option<[u8; 32]>,
    /// Refuse the tokens of this subject, in every tenant and role
    #[arg(long, value_name = "SUBJECT", group = "credential")]
    token_subject: Option<String>,
    /// Refuse only the tokens that were issued before this date or time, or have no `iat`. The default is now
    /// plus the nodes' leeway for the issuer's clock
    #[arg(long, value_name = "TIME", conflicts_with_all = ["certificate", "key_sha256"], value_parser = date_or_time)]
    issued_before: Option<Timestamp>,
    /// Longest lifetime of the issuer's tokens, after which the revocation ends. The default is 90
    #[arg(long, value_name = "DAYS", conflicts_with_all = ["certificate", "key_sha256"])]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=3_650))]
    token_lifetime_days: Option<u32>,
}

fn key_in(path: &Path) -> Result<[u8; 32], Failure> {
    let key = key_hash::of_certificate(&files::read_at_most(path, CERTIFICATE_BYTES_MAX)?);
    key.map_err(|problem| Failure::usage(format!("cannot revoke {}: {problem}", path.display())))
}

pub(super) async fn run(global: &Global, cluster: &Cluster<'_>, args: RevokeArgs) -> Result<(), Failure> {
    let key = args.certificate.as_deref().map(key_in).transpose()?;
    let (revocation, unconfirmed) = match key.or(args.key_sha256) {
        Some(key) => {
            let response = cluster.revoke_key(key).await?;
            (response.revocation, response.unconfirmed_nodes)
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
            (response.revocation, response.unconfirmed_nodes)
        }
    };
    let revocation = revocation.unwrap_or_default();
    let mut json = revocation_json(&revocation);
    json.insert("unconfirmed_nodes".to_owned(), json!(unconfirmed));
    output::result(global.output, &Value::Object(json), || {
        format!("revoked: {}", describe(&revocation))
    })?;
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

pub(super) async fn list_all(global: &Global, cluster: &Cluster<'_>) -> Result<(), Failure> {
    let all = cluster.revocations().await?;
    let json = json!({
        "revocations": Vec::from_iter(all.revocations.iter().map(revocation_json)),
        "awaits_export": all.awaits_export,
        "file_keys_sha256": all.file_keys_sha256,
        "outdated": all.outdated,
    });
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
            outdated: false,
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
}
