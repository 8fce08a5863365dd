//! Decides which content is the exported person's data, and which is another person's (GDPR Art. 15(4)).

use eunoe_core::data::{ParticipantKind, ParticipantRow, Profile};
use eunoe_types::Kid;

/// What an export includes of a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Share {
    /// Its content.
    Content,
    /// A placeholder that is counted: the part concerns the person, but also another.
    Omitted,
    /// A placeholder, because the part concerns the person only as its author on duty.
    Metadata,
    /// Nothing.
    Unrelated,
}

/// The author of a message.
#[derive(Clone, Copy)]
pub(super) struct Author<'a> {
    pub(super) row: &'a ParticipantRow,
    /// Whether all of the message is encrypted under their key, other than as the conversation's principal.
    pub(super) is_owner: bool,
    /// Whether another owner of the message is restricted, or has ended its purpose.
    pub(super) is_blocked: bool,
}

/// The person's place in one conversation.
pub(super) struct Scope<'a> {
    /// The person's keys.
    pub(super) own: &'a [Kid],
    pub(super) profile: Profile,
    /// Whether the whole conversation is about the person.
    pub(super) is_whole: bool,
    /// Whether only what the person provided is exported.
    pub(super) is_portable: bool,
}

impl Scope<'_> {
    /// Returns whether a conversation is about one of these keys: the principal's, or the first visitor's if
    /// the principal is staff.
    pub(super) fn is_about(own: &[Kid], profile: Profile, participants: &[ParticipantRow]) -> bool {
        let visitor = participants
            .iter()
            .find(|row| row.kind == ParticipantKind::Visitor);
        profile == Profile::Support && visitor.is_some_and(|row| own.contains(&row.kid))
    }

    /// Classifies a part. `about` has, for each person whom it names, whether that is the exported person.
    pub(super) fn share(
        &self,
        Author {
            row: author,
            is_owner,
            is_blocked,
        }: Author<'_>,
        about: &[bool],
    ) -> Share {
        let is_author = self.own.contains(&author.kid);
        let writes_for_self = author.kind == ParticipantKind::Visitor || self.profile == Profile::Peer;
        let is_provided = is_author && (writes_for_self || is_owner);
        let is_named = about.contains(&true);
        let concerns_person = match self.is_portable {
            true => is_provided,
            false => is_provided || is_named || self.is_whole,
        };
        let is_of_another_visitor = writes_for_self && !is_author && !is_named;
        let is_of_blocking_person = is_blocked && !is_author && (is_owner || !about.is_empty());
        // Art. 15(4) protects nobody from what the requester wrote.
        let is_own_words = is_provided && !is_blocked;
        let is_of_third_person = is_of_blocking_person || (about.contains(&false) && !is_own_words);
        match concerns_person {
            true if is_of_third_person || is_of_another_visitor => Share::Omitted,
            true => Share::Content,
            false if is_author && !self.is_portable => Share::Metadata,
            false => Share::Unrelated,
        }
    }
}

#[cfg(test)]
mod tests {
    use ParticipantKind::{Agent, Visitor};

    use super::*;

    const OWN: Kid = Kid([1; 16]);
    const OTHER: Kid = Kid([2; 16]);

    fn share(is_whole: bool, is_portable: bool, kid: Kid, kind: ParticipantKind, about: &[bool]) -> Share {
        let scope = Scope {
            own: &[OWN],
            profile: Profile::Support,
            is_whole,
            is_portable,
        };
        let sealed = Vec::new();
        let row = &ParticipantRow { kid, kind, sealed };
        scope.share(
            Author {
                row,
                is_owner: false,
                is_blocked: false,
            },
            about,
        )
    }

    #[test]
    fn an_own_conversation_has_the_replies_but_no_third_person() {
        assert_eq!(share(true, false, OWN, Visitor, &[]), Share::Content);
        assert_eq!(share(true, false, OWN, Visitor, &[false]), Share::Content);
        assert_eq!(share(true, true, OWN, Visitor, &[false]), Share::Content);
        assert_eq!(share(true, false, OTHER, Agent, &[]), Share::Content);
        assert_eq!(share(true, false, OTHER, Agent, &[false]), Share::Omitted);
        assert_eq!(share(true, false, OTHER, Visitor, &[]), Share::Omitted);
        assert_eq!(share(true, true, OTHER, Agent, &[true]), Share::Unrelated);
    }

    #[test]
    fn another_conversation_has_only_what_concerns_the_person() {
        assert_eq!(share(false, false, OTHER, Visitor, &[true]), Share::Content);
        assert_eq!(
            share(false, false, OTHER, Visitor, &[true, false]),
            Share::Omitted
        );
        assert_eq!(share(false, false, OTHER, Visitor, &[]), Share::Unrelated);
        assert_eq!(share(false, false, OWN, Agent, &[]), Share::Metadata);
        assert_eq!(share(false, true, OWN, Visitor, &[]), Share::Content);
    }
}
