//! `eunoe conversation reopen`, `assign`, `add`, `remove`, `update` and `mark-read`

use eunoe_cli_common::context::has_token;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::{Global, attribute_pairs};
use eunoe_client::desk_types::{
    AddParticipantRequest, AssignConversationRequest, MarkReadRequest, RemoveParticipantRequest,
    ReopenConversationRequest, UpdateConversationRequest,
};
use eunoe_client::types::{Conversation, ConversationName, Participant, ParticipantKind};
use eunoe_client::{Client, input};

use super::args::{DeskCommand, DetailChanges, NewParticipant};
use super::name_of;

/// Makes the change, and returns the conversation after it.
pub(super) async fn change(
    global: &Global,
    client: &Client,
    command: DeskCommand,
) -> Result<Conversation, Failure> {
    let purpose = global.purpose.clone();
    let changed = match command {
        DeskCommand::Reopen(which) => {
            let request = ReopenConversationRequest {
                conversation: Some(name_of(which)),
                purpose,
                ..Default::default()
            };
            client.reopen_conversation(request).await?.conversation
        }
        DeskCommand::Assign {
            which,
            assignee,
            remove_previous,
        } => {
            let agent = assignee.agent.or(assignee.to).filter(|_| !assignee.clear);
            let request = AssignConversationRequest {
                conversation: Some(name_of(which)),
                purpose,
                assignee: agent.unwrap_or_default(),
                remove_previous,
                ..Default::default()
            };
            client.assign_conversation(request).await?.conversation
        }
        DeskCommand::Add { which, person } => {
            let request = AddParticipantRequest {
                conversation: Some(name_of(which)),
                purpose,
                participant: Some(participant(person)),
                ..Default::default()
            };
            client.add_participant(request).await?.conversation
        }
        DeskCommand::Remove { which, subject } => {
            let request = RemoveParticipantRequest {
                conversation: Some(name_of(which)),
                purpose,
                subject,
                ..Default::default()
            };
            client.remove_participant(request).await?.conversation
        }
        DeskCommand::Update { which, changes } => {
            let request = update_request(name_of(which), purpose, changes)?;
            client.update_conversation(request).await?.conversation
        }
        DeskCommand::MarkRead { which, subject, seq } => {
            let name = name_of(which);
            let request = MarkReadRequest {
                subject: reader(global, client, &name, subject).await?,
                conversation: Some(name),
                purpose,
                seq: seq.unwrap_or_default(),
                ..Default::default()
            };
            client.mark_read(request).await?.conversation
        }
    };
    changed.ok_or_else(|| Failure::local("the change was made, but the response lacks the conversation"))
}

/// Returns the subject references in a command, with the names of their arguments.
pub(super) fn references(command: &DeskCommand) -> Vec<(&'static str, &String)> {
    let given = match command {
        DeskCommand::Reopen(_) | DeskCommand::Update { .. } => Vec::new(),
        DeskCommand::Assign { assignee, .. } => {
            vec![("AGENT", assignee.agent.as_ref()), ("--to", assignee.to.as_ref())]
        }
        DeskCommand::Add { person, .. } => vec![
            ("--agent", person.agent.as_ref()),
            ("--visitor", person.visitor.as_ref()),
            ("--bot", person.bot.as_ref()),
        ],
        DeskCommand::Remove { subject, .. } => vec![("SUBJECT", Some(subject))],
        DeskCommand::MarkRead { subject, .. } => vec![("SUBJECT", subject.as_ref())],
    };
    let given = given.into_iter();
    given
        .filter_map(|(name, subject)| Some((name, subject?)))
        .collect()
}

fn participant(person: NewParticipant) -> Participant {
    match (person.agent, person.visitor) {
        (Some(agent), _) => input::participant(ParticipantKind::Agent, agent),
        (None, Some(visitor)) => input::participant(ParticipantKind::Visitor, visitor),
        (None, None) => input::participant(ParticipantKind::Bot, person.bot.unwrap_or_default()),
    }
}

fn update_request(
    name: ConversationName,
    purpose: String,
    changes: DetailChanges,
) -> Result<UpdateConversationRequest, Failure> {
    let fields =
        attribute_pairs(&changes.field).map_err(|_| Failure::usage("--field: expected NAME=VALUE"))?;
    Ok(UpdateConversationRequest {
        conversation: Some(name),
        purpose,
        add_labels: changes.label,
        remove_labels: changes.unlabel,
        fields: fields.into_iter().collect(),
        ..Default::default()
    })
}

/// Returns whose read marker moves. An empty reference stands for the token's subject.
async fn reader(
    global: &Global,
    client: &Client,
    name: &ConversationName,
    given: Option<String>,
) -> Result<String, Failure> {
    if given.is_some() || has_token(global)? {
        return Ok(given.unwrap_or_default());
    }
    let conversation = client.get_conversation(name.clone(), &global.purpose).await?;
    let assignee = conversation.assignee.map(|assignee| assignee.subject);
    assignee
        .filter(|subject| !subject.is_empty())
        .ok_or_else(|| Failure::usage("the conversation has no assignee: specify the reader as SUBJECT"))
}
