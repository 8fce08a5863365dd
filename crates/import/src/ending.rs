//! The calls that follow a conversation's messages: links, labels, fields, assignment, removals and closing.

use eunoe_client::desk_types::{
    AssignConversationRequest, RemoveParticipantRequest, UpdateConversationRequest,
};
use eunoe_client::types::{Conversation, GetSubjectRequest, LinkSubjectRequest, Participant, Timestamp};
use eunoe_client::{Client, ClientError, ErrorCode, input};

use crate::chat::{Chat, Desk};

/// The field and the text of a warning.
pub(super) type Warning = (&'static str, &'static str);

const NOT_LINKED: Warning = (
    "links",
    "has a link that the cluster refused, so erasing the person misses that visitor; it needs a permitted purpose with linking",
);
const DETAILS_LEFT_OUT: Warning = (
    "detail_purposes",
    "has labels, fields or a title that may be left out; they need a permitted purpose that has never ended for the person",
);
const CLOSED_NOW: Warning = (
    "closed_at",
    "is closed as of now, because its own time would erase it soon and the tenant's budget of erasures is spent",
);
const UNKNOWN_PERSON: Warning = (
    "links",
    "is already stored and links to an unknown person, who may have been erased; otherwise run `eunoe subject link`",
);

/// Returns a call's response, or `None` if the tenant's rules or records have refused it.
fn accepted<T>(result: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match result {
        Err(error) if matches!(error.code, ErrorCode::FailedPrecondition | ErrorCode::NotFound) => Ok(None),
        result => result.map(Some),
    }
}

async fn link(
    client: &Client,
    visitor: String,
    person: String,
    is_repeated: bool,
) -> Result<Option<Warning>, ClientError> {
    let known = GetSubjectRequest {
        subject: person.clone(),
        ..Default::default()
    };
    if is_repeated && accepted(client.get_subject(known).await)?.is_none() {
        return Ok(Some(UNKNOWN_PERSON));
    }
    let request = LinkSubjectRequest {
        visitor,
        person,
        ..Default::default()
    };
    let linked = accepted(client.link_subject(request).await)?;
    Ok(linked.is_none().then_some(NOT_LINKED))
}

/// What is left to do once all turns are stored.
pub(super) struct Ending {
    pub(super) conversation_id: String,
    pub(super) purpose: String,
    pub(super) desk: Desk,
    pub(super) links: Vec<(String, String)>,
    /// Whether an earlier import created the conversation. A link then creates no person, who may be erased since.
    pub(super) is_repeated: bool,
    pub(super) is_closing: bool,
    pub(super) close_time: Option<Timestamp>,
}

impl Ending {
    /// Makes the calls, and returns whether it closed the conversation, and its warnings.
    pub(super) async fn send(self, client: &Client) -> Result<(bool, Vec<Warning>), ClientError> {
        let name = input::by_id(self.conversation_id);
        let desk = self.desk;
        let mut warnings = Vec::new();
        for (visitor, person) in self.links {
            warnings.extend(link(client, visitor, person, self.is_repeated).await?);
        }
        if !desk.labels.is_empty() || !desk.fields.is_empty() {
            let request = UpdateConversationRequest {
                conversation: Some(name.clone()),
                purpose: self.purpose.clone(),
                add_labels: desk.labels,
                fields: desk.fields,
                only_if_unset: true,
                ..Default::default()
            };
            client.update_conversation(request).await?;
        }
        for details in desk.by_purpose {
            let request = UpdateConversationRequest {
                conversation: Some(name.clone()),
                purpose: details.purpose.clone(),
                add_labels: details.labels,
                fields: details.fields,
                title: details.title,
                only_if_unset: true,
                per_purpose: true,
                ..Default::default()
            };
            let stored = accepted(client.update_conversation(request).await)?.and_then(|it| it.conversation);
            let is_stored =
                stored.is_some_and(|it| it.detail_purposes.iter().any(|it| it.purpose == details.purpose));
            warnings.extend((!is_stored).then_some(DETAILS_LEFT_OUT));
        }
        if let Some(assignee) = desk.assignee {
            let request = AssignConversationRequest {
                conversation: Some(name.clone()),
                purpose: self.purpose.clone(),
                assignee,
                ..Default::default()
            };
            client.assign_conversation(request).await?;
        }
        for subject in desk.former {
            let request = RemoveParticipantRequest {
                conversation: Some(name.clone()),
                purpose: self.purpose.clone(),
                subject,
                ..Default::default()
            };
            client.remove_participant(request).await?;
        }
        if self.is_closing {
            match client
                .close_conversation_at(name.clone(), &self.purpose, self.close_time)
                .await
            {
                Err(error) if error.reason == "BUDGET_SPENT" => {
                    client.close_conversation(name, &self.purpose).await?;
                    warnings.push(CLOSED_NOW);
                }
                closed => drop(closed?),
            }
        }
        Ok((self.is_closing, warnings))
    }
}

/// Takes what the file sets, for the people who still take part in the stored conversation. Its creation listed
/// all of them, so any other was left out, erased or removed. A repeated import keeps the assignee, labels and
/// fields that the stored conversation has.
pub(super) fn take_desk(chat: &mut Chat, stored: &Conversation) -> Desk {
    let mut desk = std::mem::take(&mut chat.desk);
    let is_kept = |subject: &String| {
        let has = |people: &[Participant]| people.iter().any(|who| who.subject == *subject);
        // Under a reference rule, the stored spelling may differ from the file's.
        has(&chat.participants) && (has(&stored.participants) || !has_missing_participant(stored))
    };
    let assignee = stored.assignee.as_ref().map(|who| &who.subject);
    desk.former
        .retain(|subject| is_kept(subject) && assignee != Some(subject));
    let mut removed = Vec::from_iter(stored.lost_removals.iter().map(|who| who.subject.clone()));
    desk.assignee = desk
        .assignee
        .filter(|subject| is_kept(subject) && assignee.is_none() && !removed.contains(subject));
    removed.retain(|subject| !subject.is_empty() && !desk.former.contains(subject));
    desk.former.extend(removed);
    if !stored.labels.is_empty() || !stored.fields.is_empty() {
        desk.labels.clear();
        desk.fields.clear();
    }
    desk
}

/// Whether anyone has been removed from a conversation, or is erased or withheld in it.
fn has_missing_participant(stored: &Conversation) -> bool {
    !stored.former_participants.is_empty() || stored.participants.iter().any(|who| who.subject.is_empty())
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::ParticipantKind;

    use super::*;
    use crate::place::Place;

    #[test]
    fn a_person_who_was_left_out_is_not_assigned_and_later_changes_are_kept() {
        let agent = |subject: &str| input::participant(ParticipantKind::Agent, subject);
        let take = |assignee: &str, stored: &Conversation| {
            let mut chat = Chat::new(Place::line(1), "t".to_owned());
            chat.participants.push(agent("a"));
            chat.desk.assignee = Some(assignee.to_owned());
            chat.desk.labels.push("vip".to_owned());
            let desk = take_desk(&mut chat, stored);
            (desk.assignee.is_some(), desk.labels.len())
        };
        assert_eq!(take("a", &Conversation::default()), (true, 1));
        assert_eq!(take("erased", &Conversation::default()), (false, 1));
        for (participants, expected) in [(vec![agent("")], false), (vec![agent(""), agent("a")], true)] {
            let stored = Conversation {
                participants,
                ..Default::default()
            };
            assert_eq!(take("a", &stored), (expected, 1));
        }
        let changed = Conversation {
            assignee: Some(agent("b")),
            labels: vec!["done".to_owned()],
            ..Default::default()
        };
        assert_eq!(take("a", &changed), (false, 0));
    }
}
