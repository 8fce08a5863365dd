//! `eunoe policy …`: manages the processing policy.

pub(crate) mod file;
mod init;
mod removals;
mod restore;
#[cfg(test)]
mod round_trip_test;
mod table;

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use clap::{Subcommand, ValueEnum};
use eunoe_cli_common::context::{tenant_client, tenant_client_as};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::spelling;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_client::types::{
    GetProcessingPolicyRequest, GetProcessingPolicyResponse, ProcessingPolicy, PutProcessingPolicyRequest,
    PutReferenceRuleRequest, ReferenceRule,
};
use eunoe_client::{Client, ClientError};
use eunoe_types::{Role, text_file};
use eunoe_views::page::wording::counted;
use eunoe_views::policy as show;
use serde_json::json;

use self::removals::Removal;

/// A policy has at most 256 KiB. Comments, escapes and UTF-16 make its file larger.
const FILE_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// `eunoe policy …`
#[derive(Subcommand)]
pub(crate) enum PolicyCommand {
    /// Write a commented policy to start from, with masking and expiry on. It needs no cluster
    Init(init::InitArgs),
    /// Replace the whole policy with a TOML file (role dpo). From the first policy on, the cluster rejects
    /// undeclared purposes
    Apply {
        /// TOML file with the tables controller, purpose, notice, recipient, expiry and tokens
        file: PathBuf,
        /// Apply only if this is the latest version of the policy; 0 if there is no policy yet
        #[arg(long, value_name = "VERSION")]
        after: Option<u32>,
        /// Keep the consents to purposes that change, and record this reason. With an unchanged file, end the pause
        /// that the latest version caused
        #[arg(long, value_name = "REASON", value_parser = clap::builder::NonEmptyStringValueParser::new())]
        keep_consents: Option<String>,
    },
    /// Print the policy as a file that can be applied again
    Show {
        /// The version to print. Defaults to the current one
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
        version: Option<u32>,
    },
    /// List all versions of the policy, oldest first
    History,
    /// Treat several spellings of a subject reference as one person (role dpo). This cannot be undone
    References {
        /// Which spellings are the same person
        #[arg(value_enum)]
        rule: Rule,
    },
    /// Unblock the tenant after a restore, once the lost withdrawals, restrictions and holds are repeated
    /// (role dpo)
    ConfirmRestore(restore::ConfirmArgs),
    /// Wait until no restore can undo the erasures, withdrawals and other decisions made so far
    AwaitBackup,
}

/// Which spellings of a subject reference are the same person.
#[derive(Clone, Copy, ValueEnum)]
pub(crate) enum Rule {
    /// Ignore Unicode normalization, invisible characters and white space at either end
    Canonical,
    /// Like canonical, and also ignore case
    CaseFolded,
}

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: PolicyCommand) -> Result<(), Failure> {
    match command {
        PolicyCommand::Init(arguments) => init::run(global, &arguments),
        PolicyCommand::Apply {
            file,
            after,
            keep_consents,
        } => apply(global, &file, after, keep_consents).await,
        PolicyCommand::Show { version } => {
            let stored = get(&tenant_client(global).await?, version.unwrap_or_default()).await?;
            output::result(global.output, &show::stored_json(&stored).into(), || {
                show::stored_toml(&stored)
            })
        }
        PolicyCommand::History => history(global).await,
        PolicyCommand::References { rule } => references(global, rule).await,
        PolicyCommand::ConfirmRestore(args) => restore::confirm(global, args).await,
        PolicyCommand::AwaitBackup => restore::await_backup(global).await,
    }
}

async fn apply(
    global: &Global,
    path: &Path,
    after: Option<u32>,
    keep_consents: Option<String>,
) -> Result<(), Failure> {
    let text = read(path)?;
    let policy = file::parse(&text).map_err(|problem| Failure::Key {
        file: path.display().to_string(),
        line: file::line_at(&text, problem.offset),
        key: problem.key,
        problem: problem.message,
    })?;
    let request = PutProcessingPolicyRequest {
        policy: Some(policy),
        after_version: after,
        keep_consents_reason: keep_consents.unwrap_or_default(),
        ..Default::default()
    };
    let client = tenant_client_as(global, Role::Dpo).await?;
    let put = client.put_processing_policy(request).await;
    let put = put.map_err(|error| rejection(path, &text, error))?;
    let policy = put.policy.unwrap_or_default();
    let placeholders = policy
        .controller
        .as_ref()
        .map(|it| it.placeholders())
        .unwrap_or_default();
    if !placeholders.is_empty() {
        let warning = format!(
            "[controller] still has placeholders, which people see in notices, exports and letters; replace: {}",
            placeholders.join(", ")
        );
        output::warn(global.output, &warning);
    }
    let removed = match put.changed {
        true => removed_by(&client, global, &policy).await,
        false => Vec::new(),
    };
    let mut json = show::summary_json(&policy);
    json.insert("removed".to_owned(), removed.iter().map(Removal::json).collect());
    json.insert("changed".to_owned(), put.changed.into());
    json.insert("paused_consents".to_owned(), put.paused_consents.into());
    output::result(global.output, &json.into(), || {
        let unchanged = if put.changed { "" } else { "  (unchanged)" };
        let summary = format!("{}{unchanged}", show::summary_text(&policy));
        let removed = removed.iter().map(|it| output::printable(&it.text())).collect();
        [vec![summary], removed, consequences(&policy, put.paused_consents)]
            .concat()
            .join("\n")
    })
}

/// Returns what a version has removed. It is stored already, so a failed lookup must not fail the command.
async fn removed_by(client: &Client, global: &Global, policy: &ProcessingPolicy) -> Vec<Removal> {
    let previous = policy.version.saturating_sub(1);
    if previous == 0 {
        return Vec::new();
    }
    match get(client, previous).await {
        Ok(stored) => removals::between(&stored.policy.unwrap_or_default(), policy),
        Err(_) => {
            let warning = format!(
                "cannot list what this version removes; compare it with `eunoe policy show --version {previous}`"
            );
            output::warn(global.output, &warning);
            Vec::new()
        }
    }
}

/// Returns what a DPO must know after applying a policy.
fn consequences(policy: &ProcessingPolicy, paused: u64) -> Vec<String> {
    let mut lines = Vec::new();
    if paused > 0 {
        lines.push(format!("consents paused until they are given again: {paused}"));
        lines.push("If the change does not alter what people agreed to, apply this file again with --keep-consents REASON, before any other change.".to_owned());
    }
    if !policy.keep_consents_reason.is_empty() {
        lines.push("Consents that were paused before the latest change stay paused.".to_owned());
    }
    let expiry = policy.expiry.unwrap_or_default();
    for (days, effect) in [
        (expiry.idle_days, "a conversation without a new message is closed"),
        (
            expiry.visitor_days,
            "a person without a conversation or other activity is erased",
        ),
        (expiry.case_days, "a closed case is deleted"),
    ] {
        lines.extend((days > 0).then(|| format!("After {}, {effect}.", counted(days.into(), "day", "days"))));
    }
    lines.extend(
        policy
            .expiry
            .map(|_| "A new or shorter period takes effect one day after it was applied.".to_owned()),
    );
    lines
}

fn read(path: &Path) -> Result<String, Failure> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| Failure::file("read", path, &error))? as u64 > FILE_BYTES_MAX {
        return Err(Failure::file(
            "read",
            path,
            &"a policy file must not exceed 4 MiB",
        ));
    }
    text_file::decode(&bytes).map_err(|error| Failure::file("read", path, &error))
}

/// Reports a rejected field of the policy at its line and key.
fn rejection(path: &Path, text: &str, error: ClientError) -> Failure {
    let place = error.field.as_deref().and_then(|field| file::locate(text, field));
    match place {
        Some((line, key)) => Failure::Key {
            file: path.display().to_string(),
            line,
            key,
            problem: format!("{} ({})", error.message(), error.reason),
        },
        None => Failure::Client {
            prefix: format!("{}: ", path.display()),
            error,
        },
    }
}

async fn get(client: &Client, version: u32) -> Result<GetProcessingPolicyResponse, Failure> {
    let request = GetProcessingPolicyRequest {
        version,
        ..Default::default()
    };
    Ok(client.get_processing_policy(request).await?)
}

async fn history(global: &Global) -> Result<(), Failure> {
    let client = tenant_client(global).await?;
    let latest = get(&client, 0).await?.policy.unwrap_or_default().version;
    for version in 1..=latest {
        let policy = get(&client, version).await?.policy.unwrap_or_default();
        output::result(global.output, &show::summary_json(&policy).into(), || {
            show::summary_text(&policy)
        })?;
    }
    Ok(())
}

async fn references(global: &Global, rule: Rule) -> Result<(), Failure> {
    let rule = match rule {
        Rule::Canonical => ReferenceRule::Canonical,
        Rule::CaseFolded => ReferenceRule::CaseFolded,
    };
    let request = PutReferenceRuleRequest {
        rule: rule.into(),
        ..Default::default()
    };
    let client = tenant_client_as(global, Role::Dpo).await?;
    let rule = show::reference_rule(client.put_reference_rule(request).await?.rule());
    output::result(global.output, &json!({"references": rule}), || {
        format!("references: {}", spelling(rule))
    })
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::Expiry;

    use super::*;

    #[test]
    fn applying_a_policy_states_what_it_erases_and_what_stays_paused() {
        let mut policy = ProcessingPolicy::default();
        assert!(consequences(&policy, 0).is_empty());
        assert!(consequences(&policy, 2)[0].ends_with("given again: 2"));
        policy.keep_consents_reason = "spelling".into();
        policy.expiry = Some(Expiry {
            visitor_days: 1,
            ..Expiry::default()
        });
        let lines = consequences(&policy, 0);
        assert!(
            lines[0].ends_with("stay paused.") && lines[2].contains("takes effect"),
            "{lines:?}"
        );
        assert_eq!(
            lines[1],
            "After 1 day, a person without a conversation or other activity is erased."
        );
    }
}
