//! `eunoe subject|conversation|tenant erase`: requests an erasure, waits for the requested state and prints
//! the result.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::ValueEnum as _;
use eunoe_cli_common::encoding::{hex, random};
use eunoe_cli_common::evidence::unproved;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::json::insert_time;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, Output, counted, list, printable};
use eunoe_client::erasure_types::{Erasure, ErasureReason, ErasureState, RequestErasureRequest, Target};
use eunoe_client::{Client, Erasures, Waited};
use eunoe_evidence::Ticket;
use eunoe_types::Role;
use eunoe_views::erasure::{erasure_text, insert_redacted, status};
use serde_json::{Map, Value};

use super::args::{EraseConversation, EraseOptions, Reason, Wait};
use crate::commands::coverage;

/// Erases a person.
pub(super) async fn subject(
    global: &Global,
    client: &Client,
    subject: String,
    options: EraseOptions,
) -> Result<(), Failure> {
    let reason = options.reason.unwrap_or(Reason::SubjectRequest);
    let target_state = options.wait.unwrap_or(Wait::Fenced).state();
    run(
        global,
        client,
        Target::Subject(subject),
        reason,
        target_state,
        &options,
    )
    .await
}

/// Erases a conversation.
pub(crate) async fn conversation(
    global: &Global,
    client: &Client,
    arguments: EraseConversation,
) -> Result<(), Failure> {
    let EraseConversation { which, options } = arguments;
    let target = match (which.id, which.r#ref) {
        (Some(id), _) => Target::ConversationId(id),
        (None, reference) => Target::ConversationExternalRef(reference.unwrap_or_default()),
    };
    let reason = options.reason.unwrap_or(Reason::SubjectRequest);
    let target_state = options.wait.unwrap_or(Wait::Fenced).state();
    run(global, client, target, reason, target_state, &options).await
}

/// Erases the tenant. The first requester is shown the command for the second person, and waits only if
/// `--wait` was given.
pub(crate) async fn tenant(global: &Global, client: &Client, options: EraseOptions) -> Result<(), Failure> {
    let reason = options.reason.unwrap_or(Reason::ContractEnded);
    let target_state = options.wait.map_or(ErasureState::Requested, Wait::state);
    run(
        global,
        client,
        Target::WholeTenant(true),
        reason,
        target_state,
        &options,
    )
    .await
}

async fn run(
    global: &Global,
    client: &Client,
    target: Target,
    reason: Reason,
    target_state: ErasureState,
    options: &EraseOptions,
) -> Result<(), Failure> {
    let nonce = options.nonce.as_deref().map(nonce).transpose()?;
    let request = RequestErasureRequest {
        target: Some(target.clone()),
        nonce: nonce.map(Vec::from).unwrap_or_default().into(),
        request_id: options.request_id.clone(),
        reason: ErasureReason::from(reason).into(),
        urgent: options.urgent,
        hold_seconds: options.hold,
        case_id: options.case.clone().unwrap_or_default(),
        include_conversations_of_others: options.include_conversations_of_others,
        accept_deferral: true,
        ..Default::default()
    };
    if let Some(path) = options.ticket.as_deref().filter(|path| path.exists()) {
        let message = format!("{} already exists: a ticket is never overwritten", path.display());
        return Err(Failure::local(message));
    }
    let requested = client.erasures().request(request).await?;
    let saved = save_ticket(
        options.ticket.as_deref(),
        requested.ticket.as_deref(),
        client.tenant(),
        &target,
        &requested.erasure.id,
    );
    let linked = options
        .ticket
        .as_deref()
        .map(|path| save_linked(path, &requested.linked_tickets));
    let mut saved = saved.and(linked.unwrap_or(Ok(())));
    if let (Some(path), Some(ticket)) = (&options.ticket, &requested.ticket_after_cancellation) {
        saved = saved.and(save_later_ticket(global, path, ticket));
    }
    if let Some(deferral) = requested.deferral {
        return saved.and(Err(deferral.into()));
    }
    let erasures = client
        .erasures()
        .with_ticket(requested.ticket.unwrap_or_default());
    let mut result = EraseResult {
        erasure: requested.erasure,
        request_id: requested.request_id,
        is_person: matches!(target, Target::Subject(_)),
        conversations: requested.conversations,
        shared: requested.shared_conversations,
        recipients: requested.recipients,
        next: confirmation_command(global, client.tenant(), options),
    };
    result.warn(global.output);
    let done = match saved {
        Ok(()) if result.erasure.state() < target_state => {
            result.announce(global.output, target_state);
            wait(&erasures, &mut result.erasure, target_state, options.timeout).await
        }
        // Do not wait if the ticket is missing or wrong.
        saved => saved,
    };
    // Print the result even after a failure, because the user needs the id to follow the erasure.
    result.print(global.output)?;
    done
}

/// Reads the requester's nonce from `path`, or generates one and saves it before the request is sent.
fn nonce(path: &Path) -> Result<[u8; 32], Failure> {
    if path.exists() {
        return files::read_secret(path);
    }
    let nonce = random()?;
    files::write(path, &(hex(&nonce) + "\n"), Access::Private)?;
    Ok(nonce)
}

/// Saves the ticket before anything else happens, because the cluster returns it only while the key exists. A
/// wrong ticket is saved too, as evidence of the cluster's response.
fn save_ticket(
    file: Option<&Path>,
    ticket: Option<&str>,
    tenant: &str,
    target: &Target,
    erasure: &str,
) -> Result<(), Failure> {
    match (file, ticket) {
        (None, _) => Ok(()),
        (Some(path), Some(ticket)) => {
            files::write(path, ticket, Access::Private)?;
            check_ticket(ticket, tenant, target, erasure)
        }
        (Some(_), None) => Err(Failure::local(
            "the erasure is recorded, but there is no ticket: its key is already gone, or the \
             conversation was identified by --id",
        )),
    }
}

/// Saves the ticket for the erasure that a request becomes if the erasure of its tenant is cancelled.
fn save_later_ticket(global: &Global, path: &Path, ticket: &str) -> Result<(), Failure> {
    let path = path.with_added_extension("if-cancelled");
    files::write(&path, ticket, Access::Private)?;
    let warning = format!(
        "the whole tenant is being erased; if that is cancelled, this request starts as its own erasure, whose \
         ticket is in {}",
        path.display()
    );
    output::warn(global.output, &warning);
    Ok(())
}

/// Saves the tickets of linked visitors under the person's file name with a number, and overwrites no file.
fn save_linked(path: &Path, tickets: &[String]) -> Result<(), Failure> {
    let numbered = |number: u64| {
        let mut name = path.as_os_str().to_owned();
        name.push(format!(".{number}"));
        PathBuf::from(name)
    };
    let mut files = tickets
        .iter()
        .zip((1..).map(numbered).filter(|path| !path.exists()));
    files.try_for_each(|(ticket, path)| files::write(&path, ticket, Access::Private))
}

/// Checks that a ticket belongs to this tenant, target and erasure. Another person's ticket would be just as
/// genuine, but would open the receipt for their erasure. Whether the ticket opens a commitment can be
/// checked only with the receipt, which contains the realm.
fn check_ticket(ticket: &str, tenant: &str, target: &Target, erasure: &str) -> Result<(), Failure> {
    let ticket = Ticket::parse(ticket.as_bytes()).map_err(|error| unproved("ticket", &error))?;
    let reference = ticket.reference();
    let is_of_target = match target {
        Target::Subject(subject) => reference == subject.as_bytes(),
        // The cluster prefixes a conversation's name with a zero byte.
        Target::ConversationExternalRef(name) => reference.strip_prefix(b"\0") == Some(name.as_bytes()),
        Target::WholeTenant(_) => reference.is_empty(),
        // A request by server-assigned id has no name to compare.
        Target::ConversationId(_) => true,
    };
    let checks = [
        ("erasure", hex(ticket.request()) == erasure),
        ("tenant", ticket.tenant() == tenant),
        ("person or conversation", is_of_target),
    ];
    match checks.into_iter().find(|(_, is_same)| !is_same) {
        Some((what, _)) => {
            let problem =
                format!("the ticket was saved, but belongs to a different {what} than the one requested");
            Err(unproved("ticket", &problem))
        }
        None => Ok(()),
    }
}

/// Waits for `target_state`, and updates `erasure`.
pub(crate) async fn wait(
    erasures: &Erasures<'_>,
    erasure: &mut Erasure,
    target_state: ErasureState,
    timeout: Duration,
) -> Result<(), Failure> {
    match erasures.wait_for(&erasure.id, target_state, timeout).await? {
        Waited::Reached(reached) => {
            *erasure = reached;
            Ok(())
        }
        Waited::Cancelled(cancelled) => {
            *erasure = cancelled;
            Err(Failure::local(format!(
                "the erasure was cancelled before it was {}",
                status(target_state)
            )))
        }
        Waited::TimeOver(last) => {
            if let Some(last) = last {
                *erasure = last;
            }
            Err(Failure::local(timeout_message(erasure, target_state)))
        }
    }
}

fn timeout_message(erasure: &Erasure, target_state: ErasureState) -> String {
    let missing = match erasure.missing_nodes.as_slice() {
        [] => String::new(),
        nodes => format!(", missing nodes {}", list(nodes)),
    };
    format!(
        "timed out while the erasure is {}, not {}{missing}; follow it with `eunoe erasure watch {}`",
        status(erasure.state()),
        status(target_state),
        erasure.id
    )
}

/// Builds the second person's command, except for the request id at its end.
fn confirmation_command(global: &Global, tenant: &str, options: &EraseOptions) -> String {
    // One of the two people must be a dpo.
    let role = match global.role {
        None | Some(Role::Dpo) => Role::Platform,
        Some(_) => Role::Dpo,
    };
    let mut command = format!("eunoe tenant erase --tenant {tenant} --role {}", role.name());
    if let Some(reason) = options.reason.and_then(|reason| reason.to_possible_value()) {
        command.push_str(&format!(" --reason {}", reason.get_name()));
    }
    if options.urgent {
        command.push_str(" --urgent");
    }
    if options.hold > 0 {
        command.push_str(&format!(" --hold {}", options.hold));
    }
    command.push_str(" --request-id");
    command
}

/// The result that the command prints.
struct EraseResult {
    erasure: Erasure,
    request_id: String,
    next: String,
    is_person: bool,
    /// The number of a person's conversations, if it is known.
    conversations: Option<u64>,
    /// How many of them have another visitor.
    shared: u64,
    /// The recipients of an erased tenant.
    recipients: Vec<String>,
}

impl EraseResult {
    /// Warns about what was found, while the erasure can still be cancelled.
    fn warn(&self, output: Output) {
        coverage::warn_if_none(output, self.conversations);
        if !self.recipients.is_empty() {
            let names = printable(&self.recipients.join(", "));
            output::warn(
                output,
                &format!("the tenant's outboxes end with it; notify its recipients yourself: {names}"),
            );
        }
        if self.shared > 0 {
            let shared = counted(self.shared, "conversation");
            output::warn(
                output,
                &format!("this also erases the messages of other visitors in {shared}"),
            );
        }
    }

    /// Reports the pending state before waiting. In JSON mode it reports only what the second person needs in
    /// the meantime.
    fn announce(&self, output: Output, target_state: ErasureState) {
        if output == Output::Text || self.waits_for_second() {
            output::note(&self.text());
        }
        if output == Output::Text {
            output::note(&format!("waiting until the erasure is {}", status(target_state)));
        }
    }

    fn print(&self, output: Output) -> Result<(), Failure> {
        output::result(output, &self.json().into(), || self.text())
    }

    fn waits_for_second(&self) -> bool {
        self.erasure.state() == ErasureState::Requested
    }

    fn json(&self) -> Map<String, Value> {
        let mut object = Map::new();
        object.insert("request".to_owned(), self.erasure.id.clone().into());
        object.insert("status".to_owned(), status(self.erasure.state()).into());
        insert_time(&mut object, "fenced_at_ms", self.erasure.fence_time.as_ref());
        if self.erasure.braked {
            object.insert("braked".to_owned(), true.into());
            insert_time(
                &mut object,
                "hold_ends_at_ms",
                self.erasure.hold_end_time.as_ref(),
            );
        }
        insert_redacted(&mut object, &self.erasure);
        if let Some(conversations) = self.conversations {
            object.insert("conversations".to_owned(), conversations.into());
            object.insert("shared_conversations".to_owned(), self.shared.into());
        }
        if !self.recipients.is_empty() {
            object.insert("recipients".to_owned(), self.recipients.clone().into());
        }
        if self.waits_for_second() {
            object.insert("request_id".to_owned(), self.request_id.clone().into());
        }
        object
    }

    fn text(&self) -> String {
        let line = erasure_text(&self.erasure);
        if self.is_person {
            return format!("{line}\n{}", coverage::text(self.conversations));
        }
        if !self.waits_for_second() {
            return line;
        }
        let next = &self.next;
        let request_id = printable(&self.request_id);
        format!("{line}\na second person must confirm with: {next} '{request_id}'")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e0e";

    fn ticket(tenant: &str, reference: &[u8]) -> String {
        let ticket = Ticket::new([0x0e; 16], [1; 32], tenant, reference, [2; 16], [3; 32]);
        ticket.unwrap().to_string()
    }

    #[test]
    fn a_ticket_for_another_target_is_saved_but_rejected() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("ticket");
        let person = Target::Subject("visitor/7".to_owned());
        let conversation = Target::ConversationExternalRef("t-1".to_owned());
        let tenant = Target::WholeTenant(true);
        for (target, id, received, code) in [
            (&person, ID, ticket("acme", b"visitor/7"), None),
            (&person, ID, ticket("acme", b"visitor/70"), Some(3)),
            (&person, ID, ticket("other", b"visitor/7"), Some(3)),
            (&person, "0f", ticket("acme", b"visitor/7"), Some(3)),
            (&person, ID, "no ticket".to_owned(), Some(3)),
            (&conversation, ID, ticket("acme", b"\0t-1"), None),
            (&conversation, ID, ticket("acme", b"t-1"), Some(3)),
            (&tenant, ID, ticket("acme", b""), None),
            (&tenant, ID, ticket("acme", b"visitor/7"), Some(3)),
        ] {
            let saved = save_ticket(Some(&file), Some(&received), "acme", target, id);
            assert_eq!(saved.err().map(|failure| failure.exit_code()), code, "{received}");
            assert_eq!(files::read(&file).unwrap(), received);
        }
    }
}
