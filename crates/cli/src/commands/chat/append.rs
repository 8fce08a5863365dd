//! `eunoe append` and `eunoe annotate`

use eunoe_cli_common::context::tenant_client;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::{ConversationSelector, Global};
use eunoe_cli_common::{output, reference};
use eunoe_client::types::{Ack, ContentState, Conversation, Participant, ParticipantKind};
use eunoe_client::{Client, input};
use serde_json::json;

use super::args::{AnnotateArgs, AppendArgs, AuthorRole};
use super::revise::find;
use super::show::content_state;
use super::{kind_of, name_of};

/// Returns the author's role, and warns of a doubtful reference.
fn author_kind(
    global: &Global,
    from: Option<AuthorRole>,
    author: Option<&String>,
    is_private: bool,
) -> Result<ParticipantKind, Failure> {
    reference::warn(global.output, author.map(|author| ("--author", author)));
    let kind = kind_of(from.unwrap_or(AuthorRole::Agent));
    if is_private && kind == ParticipantKind::Visitor {
        return Err(Failure::usage(
            "--private: only an agent or a bot can write a private note",
        ));
    }
    Ok(kind)
}

/// Appends the message and prints its sequence number and id.
pub(crate) async fn run(global: &Global, arguments: AppendArgs) -> Result<(), Failure> {
    let kind = author_kind(
        global,
        arguments.from,
        arguments.author.as_ref(),
        arguments.private,
    )?;
    let client = tenant_client(global).await?;
    let (conversation_id, author) = resolve(&client, global, arguments.which, kind, arguments.author).await?;
    let purpose = &global.purpose;
    let text = arguments.text;

    let mut message = match (arguments.event, arguments.reply_to, arguments.react) {
        (Some(event), _, _) => input::event(conversation_id, author, purpose, event, text),
        (None, Some(id), Some(emoji)) => input::reaction(conversation_id, author, purpose, id, emoji),
        (None, Some(id), None) => {
            input::reply(conversation_id, author, purpose, id, text.unwrap_or_default())
        }
        (None, None, _) => input::text_message(conversation_id, author, purpose, text.unwrap_or_default()),
    };
    message.private = arguments.private;
    message.time = arguments.time;
    message.request_id = arguments.request_id;
    message.parent_message_id = arguments.parent.unwrap_or_default();
    let ack = client.append(message).await?;

    print(global, &ack)
}

/// Stores the annotation and prints its sequence number and id.
pub(crate) async fn annotate(global: &Global, arguments: AnnotateArgs) -> Result<(), Failure> {
    let kind = author_kind(
        global,
        arguments.from,
        arguments.author.as_ref(),
        arguments.private,
    )?;
    let client = tenant_client(global).await?;
    let (conversation_id, author) = resolve(&client, global, arguments.which, kind, arguments.author).await?;
    let parent = match arguments.message.message_id {
        Some(id) => id,
        None => {
            find(
                &client,
                global,
                &input::by_id(&conversation_id),
                &arguments.message,
            )
            .await?
            .id
        }
    };
    let content = (arguments.name, arguments.value.unwrap_or_default());
    let mut message = input::annotation(conversation_id, author, &global.purpose, parent, content);
    message.private = arguments.private;
    message.request_id = arguments.request_id;
    let ack = client.append(message).await?;
    if ack.annotator_joined {
        let warning = "the author was no participant, and can now read the conversation; to end that, run \
                       `eunoe conversation remove`";
        output::warn(global.output, warning);
    }
    print(global, &ack)
}

fn print(global: &Global, ack: &Ack) -> Result<(), Failure> {
    let mut json = json!({
        "seq": ack.seq,
        "message_id": ack.message_id,
        "replayed": ack.replayed,
        "state": content_state(ack.state()),
        "position": ack.position,
        "masked": ack.masked,
    });
    if ack.annotator_joined {
        json["annotator_joined"] = true.into();
    }
    output::result(global.output, &json, || {
        let replayed = if ack.replayed { "  (already appended)" } else { "" };
        let is_withheld = ack.state() == ContentState::Withheld;
        let withheld = if is_withheld { "  [WITHHELD]" } else { "" };
        format!(
            "{}  {}{replayed}{withheld}{}",
            ack.seq,
            ack.message_id,
            masked_note(ack.masked)
        )
    })
}

/// What the line for a stored message adds if the cluster has masked numbers in it.
pub(super) fn masked_note(count: u32) -> String {
    match count {
        0 => String::new(),
        count => format!("  (card numbers and IBANs masked: {count})"),
    }
}

/// Returns the conversation's id and the author, looking up whichever was not given.
pub(super) async fn resolve(
    client: &Client,
    global: &Global,
    which: ConversationSelector,
    kind: ParticipantKind,
    author: Option<String>,
) -> Result<(String, Participant), Failure> {
    if let (Some(id), Some(author)) = (&which.id, &author) {
        return Ok((id.clone(), input::participant(kind, author)));
    }
    let conversation = client.get_conversation(name_of(which), &global.purpose).await?;
    let author = match author {
        Some(author) => author,
        None => first_of_kind(&conversation, kind)?,
    };
    Ok((conversation.id, input::participant(kind, author)))
}

/// Returns the default author. One who is withheld is not skipped, because the message would then be stored in another
/// person's name.
fn first_of_kind(conversation: &Conversation, kind: ParticipantKind) -> Result<String, Failure> {
    let mut participants = conversation.assignee.iter().chain(&conversation.participants);
    let is_withheld = |participant: &Participant| participant.state() == ContentState::Withheld;
    match participants.find(|it| it.kind() == kind && (is_withheld(it) || !it.subject.is_empty())) {
        Some(participant) if is_withheld(participant) => Err(Failure::usage(
            "the default author's data is withheld, for example by a restriction: specify the author with --author",
        )),
        Some(participant) => Ok(participant.subject.clone()),
        None => Err(Failure::usage(
            "the conversation has no participant with that role: specify the author with --author",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_author_is_the_first_readable_participant_of_the_role() {
        let participant = input::participant;
        let conversation = Conversation {
            participants: vec![
                participant(ParticipantKind::Visitor, "visitor/1"),
                participant(ParticipantKind::Agent, ""),
                participant(ParticipantKind::Agent, "agent/2"),
            ],
            ..Default::default()
        };
        assert_eq!(
            first_of_kind(&conversation, ParticipantKind::Agent).unwrap(),
            "agent/2"
        );
        let error = first_of_kind(&conversation, ParticipantKind::Bot).unwrap_err();
        assert_eq!(error.exit_code(), 2);
        let assigned = Conversation {
            assignee: Some(participant(ParticipantKind::Agent, "agent/3")),
            ..conversation
        };
        assert_eq!(
            first_of_kind(&assigned, ParticipantKind::Agent).unwrap(),
            "agent/3"
        );
        assert_eq!(
            first_of_kind(&assigned, ParticipantKind::Visitor).unwrap(),
            "visitor/1"
        );
    }

    #[test]
    fn a_withheld_author_is_not_replaced_by_another() {
        let withheld = Participant {
            state: ContentState::Withheld.into(),
            ..input::participant(ParticipantKind::Agent, "")
        };
        let other = input::participant(ParticipantKind::Agent, "agent/2");
        for (assignee, participants) in [
            (Some(withheld.clone()), vec![other.clone(), withheld.clone()]),
            (None, vec![withheld, other]),
        ] {
            let conversation = Conversation {
                assignee,
                participants,
                ..Default::default()
            };
            let error = first_of_kind(&conversation, ParticipantKind::Agent).unwrap_err();
            assert_eq!(error.exit_code(), 2);
        }
    }
}
