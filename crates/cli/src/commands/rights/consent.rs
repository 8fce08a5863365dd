//! `eunoe consent …`: records, withdraws and lists consents.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::short;
use eunoe_cli_common::options::{Global, seconds};
use eunoe_cli_common::output::{self, Output};
use eunoe_client::Client;
use eunoe_client::types::{
    Cleanup, ConsentMethod, PurposeDecision, RecordConsentRequest, WithdrawConsentRequest,
};
use serde_json::{Value, json};

use super::client_for;
use super::show::{decision_json, decision_text, ending_json, ending_text};
use crate::commands::erasure;
use crate::commands::erasure::args::Wait;

/// `eunoe consent …`
#[derive(Subcommand)]
pub(crate) enum ConsentCommand {
    /// Record a person's consent to the purpose given by --purpose. Run `eunoe notice shown` first
    Give(GiveArgs),
    /// Withdraw the consent to the purpose given by --purpose, and erase the key of its messages
    Withdraw(WithdrawArgs),
    /// List a person's current decisions and their history. With --purpose, only for that purpose
    List {
        /// The tenant's reference for the person
        subject: String,
    },
    /// Import consents and withdrawals from another system, with their original times (role dpo)
    Import(eunoe_import::consents::ConsentImportArgs),
}

/// `eunoe consent give`
#[derive(Args)]
pub(crate) struct GiveArgs {
    /// The tenant's reference for the person
    subject: String,
    /// The notice that the person was shown
    #[arg(long, value_name = "NAME")]
    notice: String,
    /// The notice's version. Defaults to the newest one that the person was shown
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    notice_version: Option<u32>,
    /// How the person consented
    #[arg(long, value_enum)]
    method: Method,
    /// The choice was selected before the person acted. This is not consent, and the cluster rejects it
    #[arg(long)]
    pre_ticked: bool,
    /// The front end's own evidence, such as a form's id
    #[arg(long, value_name = "TEXT")]
    evidence: Option<String>,
}

/// The affirmative act by which a person consented.
#[derive(Clone, Copy, ValueEnum)]
enum Method {
    /// The person ticked a box
    Checkbox,
    /// The person changed a setting
    Setting,
    /// The person wrote a statement in the chat
    Statement,
    /// The person pressed a button
    Button,
    /// The person submitted a form
    Form,
}

/// `eunoe consent withdraw`
#[derive(Args)]
pub(crate) struct WithdrawArgs {
    /// The tenant's reference for the person
    subject: String,
    /// Destroy the key as soon as possible instead of at the next scheduled re-key
    #[arg(long)]
    urgent: bool,
    /// Wait until the erasures of the purpose's keys reach this state
    #[arg(long, value_enum, value_name = "STATE")]
    wait: Option<Wait>,
    /// Maximum number of seconds to wait for each erasure. It continues after a timeout
    #[arg(long, value_name = "SECONDS", default_value = "900", value_parser = seconds)]
    timeout: Duration,
}

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: ConsentCommand) -> Result<(), Failure> {
    match command {
        ConsentCommand::Give(arguments) => give(global, arguments).await,
        ConsentCommand::Withdraw(arguments) => withdraw(global, arguments).await,
        ConsentCommand::List { subject } => list(global, subject).await,
        ConsentCommand::Import(arguments) => eunoe_import::consents::run(global, arguments).await,
    }
}

async fn give(global: &Global, arguments: GiveArgs) -> Result<(), Failure> {
    let purpose = global.explicit_purpose()?;
    let client = client_for(global, &arguments.subject).await?;
    let method = match arguments.method {
        Method::Checkbox => ConsentMethod::Checkbox,
        Method::Setting => ConsentMethod::Setting,
        Method::Statement => ConsentMethod::Statement,
        Method::Button => ConsentMethod::Button,
        Method::Form => ConsentMethod::Form,
    };
    let request = RecordConsentRequest {
        subject: arguments.subject,
        purpose,
        notice: arguments.notice,
        notice_version: arguments.notice_version.unwrap_or_default(),
        method: method.into(),
        preselected: arguments.pre_ticked,
        evidence: arguments.evidence.unwrap_or_default(),
        ..Default::default()
    };
    let decision = client.record_consent(request).await?.decision.unwrap_or_default();
    output::result(global.output, &decision_json(&decision).into(), || {
        decision_text(&decision)
    })
}

async fn withdraw(global: &Global, arguments: WithdrawArgs) -> Result<(), Failure> {
    let purpose = global.explicit_purpose()?;
    let client = client_for(global, &arguments.subject).await?;
    let request = WithdrawConsentRequest {
        subject: arguments.subject,
        purpose,
        urgent: arguments.urgent,
        ..Default::default()
    };
    let withdrawn = client.withdraw_consent(request).await?;
    let decision = withdrawn.decision.unwrap_or_default();
    let cleanup = withdrawn.cleanup.unwrap_or_default();
    let mut json = ending_json(&decision, &cleanup);
    let mut text = ending_text(&decision, &cleanup);
    let waited = match arguments.wait {
        Some(target) => wait(global, &client, &cleanup, target, arguments.timeout).await,
        None => Ok(None),
    };
    if let Ok(Some(status)) = &waited {
        json.insert("status".to_owned(), Value::from(*status));
        text.push_str(&format!("\nevery listed erasure has reached {status}"));
    }
    // Print the result even after a failure, because the user needs the ids to follow the erasures.
    output::result(global.output, &json.into(), || text)?;
    waited.map(|_| ())
}

/// Waits until every key erasure has reached `target`. Returns that state's name, or `None` if the withdrawal
/// erased no key.
async fn wait(
    global: &Global,
    client: &Client,
    cleanup: &Cleanup,
    target: Wait,
    timeout: Duration,
) -> Result<Option<&'static str>, Failure> {
    let status = short(target.state().as_str_name(), "ERASURE_STATE_");
    let note = |line: &str| {
        if global.output == Output::Text {
            output::note(line);
        }
    };
    if cleanup.key_erasure_ids.is_empty() {
        if cleanup.pending {
            return Err(Failure::local(
                "the consent is withdrawn, but no key erasure has started, for example because of a legal \
                 hold; `eunoe erasure list` shows it once it has",
            ));
        }
        note("this call erased no key, so there is nothing to wait for");
        return Ok(None);
    }
    let erasures = client.erasures();
    for id in &cleanup.key_erasure_ids {
        note(&format!("waiting until erasure {id} is {status}"));
        let mut current = erasures.get(id).await?;
        erasure::wait(&erasures, &mut current, target.state(), timeout).await?;
    }
    Ok(Some(status))
}

async fn list(global: &Global, subject: String) -> Result<(), Failure> {
    let mut pages = client_for(global, &subject).await?.consent_pages(&subject, 0);
    let mut decisions = Vec::new();
    let mut history = Vec::new();
    while let Some(page) = pages.next_page().await? {
        if history.is_empty() {
            decisions = page.decisions;
        }
        history.extend(page.history);
    }
    if !global.purposes.is_empty() {
        decisions.retain(|decision| decision.purpose == global.purpose);
        history.retain(|decision| decision.purpose == global.purpose);
    }
    let json = json!({
        "decisions": Vec::from_iter(decisions.iter().map(decision_json)),
        "history": Vec::from_iter(history.iter().map(decision_json)),
    });
    output::result(global.output, &json, || {
        format!("current:{}\nhistory:{}", indented(&decisions), indented(&history))
    })
}

fn indented(decisions: &[PurposeDecision]) -> String {
    if decisions.is_empty() {
        return " none".to_owned();
    }
    let lines = decisions.iter().map(decision_text);
    lines.fold(String::new(), |text, line| text + "\n  " + &line)
}
