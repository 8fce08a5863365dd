//! The statuses of all keys of one person: their own and their linked visitors'. A decision is written to
//! each, in one command, so that the policy check needs one lookup. Nothing here reads or writes.

use eunoe_chat::gate::permit::{self, purpose_of};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::wire::stored_time;
use eunoe_core::control::WriteRecords;
use eunoe_core::record::{Expected, Written};
use eunoe_proto::record::{PurposeStatus, Status};
use eunoe_proto::rights::{PurposeDecision, PurposeState};
use eunoe_types::{Kid, TimeMs};

use crate::cases::awaited::{open_objections, open_reviews};

/// Number of starts that a status remembers for each purpose.
const STARTS_MAX: usize = 16;

/// One key of a person.
pub(super) struct Member {
    pub(super) kid: Kid,
    pub(super) status: Status,
    /// Its reference, if that is known.
    pub(super) reference: String,
    /// The status as it was read.
    pub(super) stored: Status,
    pub(super) expected: Expected,
    pub(super) written: Option<Written>,
    /// The size of the transparency log when the family was read.
    pub(super) log_size: u64,
    /// The time at which it was read.
    pub(super) now: TimeMs,
}

/// The keys of a person, and what is to be written with their statuses.
pub(super) struct Family {
    pub(super) tenant: Kid,
    /// Never empty. The first is the key that the caller named.
    pub(super) members: Vec<Member>,
    pub(super) batch: WriteRecords,
    /// Whether recipients are notified of the changes.
    pub(super) is_news_to_recipients: bool,
}

impl Member {
    pub(super) fn entry(&self, purpose: &str) -> Option<&PurposeStatus> {
        permit::entry(Some(&self.status), purpose)
    }

    pub(super) fn state(&self, purpose: &str) -> PurposeState {
        self.entry(purpose)
            .map_or(PurposeState::Unspecified, permit::state)
    }

    /// Records a decision. If it ends the purpose, the purpose key is retired.
    pub(super) fn decide(&mut self, decision: &PurposeDecision) {
        let purposes = &mut self.status.purposes;
        let later = purposes
            .iter()
            .map(|entry| entry.ended_ms.max(entry.started_ms) + 1);
        let now = later.fold(self.now.max(stored_time(decision.time)).0, u64::max);
        let at = purposes
            .iter()
            .position(|entry| purpose_of(entry) == decision.purpose);
        let at = at.unwrap_or_else(|| {
            purposes.push(PurposeStatus::default());
            purposes.len() - 1
        });
        let entry = &mut purposes[at];
        let decision = PurposeDecision {
            evidence: String::new(),
            ..decision.clone()
        };
        // A repeated decision is new to a visitor who is fenced.
        if entry.decision.as_ref() != Some(&decision) || !self.status.visitors.is_empty() {
            entry.log_size = self.log_size;
        }
        let had_ended = permit::ends(permit::state(entry));
        if !permit::ends(decision.state()) {
            if had_ended || (entry.decision.is_none() && decision.state() == PurposeState::Consented) {
                entry.started_ms = now;
            }
        } else {
            if !had_ended {
                entry.ended_log_size = self.log_size;
                entry.ended_ms = now;
            }
            entry.has_ended = true;
            entry.is_ended_by_person = decision.state() != PurposeState::Completed;
            let key = std::mem::take(&mut entry.key);
            entry.retired_keys.extend((!key.is_empty()).then_some(key));
        }
        entry.decision = Some(decision);
    }

    /// Notes a consent under this key's own reference. Only such a one is the person's [last word](super::joining).
    pub(super) fn note_own_consent(&mut self, purpose: &str, time: TimeMs) {
        let mut entries = self.status.purposes.iter_mut();
        if let Some(entry) = entries.find(|it| purpose_of(it) == purpose) {
            entry.repeated_ms = entry.repeated_ms.max(time.0);
        }
    }

    /// Sets whether a deferred erasure restricts a key that was fenced.
    pub(super) fn set_deferred(&mut self, is_deferred: bool) {
        if is_deferred && self.stored.restriction.is_some() && self.status.restriction.is_none() {
            // Recipients heard of the lift when it was made, so this restriction is news to them.
            self.stored.restriction = None;
            self.stored.erasure_deferred = false;
        }
        self.status.erasure_deferred = is_deferred;
    }

    /// Remembers a start that came with a consent to a purpose.
    pub(super) fn note_start(&mut self, purpose: &str, start: u64) {
        let mut entries = self.status.purposes.iter_mut();
        if let Some(entry) = entries.find(|it| purpose_of(it) == purpose && !it.starts.contains(&start)) {
            entry.starts.insert(0, start);
            entry.starts.truncate(STARTS_MAX);
        }
    }

    /// Returns the status to store. It has the reference only while another key of that name would be bound by it, or
    /// while a withdrawal for an e-mail address in lower case could not find it otherwise.
    pub(super) fn to_store(&self) -> Status {
        let mut status = self.status.clone();
        let binds = permit::withholds_any(&status)
            || !status.person.is_empty()
            || !status.visitors.is_empty()
            || !status.review_case_id.is_empty();
        let is_cased_address = self.reference.contains('@') && self.reference.chars().any(char::is_uppercase);
        status.keeps_address |= !self.reference.is_empty();
        status.reference = if binds || is_cased_address {
            self.reference.clone()
        } else {
            String::new()
        };
        status
    }

    /// Whether a purpose has ended since the status was read.
    pub(super) fn needs_cleanup(&self) -> bool {
        // The person's own end also removes what their restriction has kept from a completion.
        let last_end = |entry: &PurposeStatus| {
            let end = (entry.ended_log_size, permit::is_ended_by_person(entry));
            (permit::ends(permit::state(entry)), end)
        };
        self.status.purposes.iter().any(|entry| {
            let (was_ended, before) = permit::entry(Some(&self.stored), purpose_of(entry))
                .map(last_end)
                .unwrap_or_default();
            let (is_ended, after) = last_end(entry);
            (is_ended && !was_ended) || after != before
        })
    }
}

impl Family {
    /// The key that the caller named.
    pub(super) fn first(&self) -> &Member {
        &self.members[0]
    }

    /// Gives the current key of a person its reference.
    pub(super) fn name(&mut self, subject: &Subject) {
        for member in self
            .members
            .iter_mut()
            .filter(|it| Some(it.kid) == subject.current_key() && !subject.reference.is_empty())
        {
            member.reference.clone_from(&subject.reference);
            // The next commit then stores the address of someone whom an earlier release left unnamed.
            member.status.keeps_address |= !member.status.purposes.is_empty();
        }
    }

    /// The key of the known person: the first one's, unless that is a linked visitor.
    pub(super) fn person(&self) -> Kid {
        let person = self
            .members
            .iter()
            .find(|it| self.first().status.person[..] == it.kid.0);
        person.unwrap_or(self.first()).kid
    }

    /// Returns the decision that all members have for a purpose, if they agree on its state.
    pub(super) fn decision(&self, purpose: &str) -> Option<PurposeDecision> {
        let state = |member: &Member| member.entry(purpose).map(permit::state);
        let agree = self
            .members
            .iter()
            .all(|member| state(member) == state(self.first()));
        self.first().entry(purpose).filter(|_| agree)?.decision.clone()
    }

    /// Returns each member's decision for a purpose.
    pub(super) fn decisions<'a>(&'a self, purpose: &'a str) -> impl Iterator<Item = &'a PurposeDecision> {
        self.members
            .iter()
            .filter_map(|member| member.entry(purpose)?.decision.as_ref())
    }

    /// Records a decision for all members. An objection does not replace another one whose case is open.
    pub(super) fn decide(&mut self, decision: &PurposeDecision) {
        for member in &mut self.members {
            if [member.state(&decision.purpose), decision.state()] != [PurposeState::Objected; 2] {
                member.decide(decision);
            }
        }
        if decision.state() == PurposeState::Consented {
            self.members[0].note_own_consent(&decision.purpose, stored_time(decision.time));
        }
    }

    /// Gives the first member's decision the purpose key that was created for it.
    pub(super) fn set_purpose_key(&mut self, purpose: &str, key: Kid) {
        let mut entries = self.members[0].status.purposes.iter_mut();
        if let Some(entry) = entries.find(|it| purpose_of(it) == purpose) {
            entry.key = key.0.to_vec().into();
        }
    }

    /// Notes that a person has ended a purpose again, so that no earlier consent is taken for their
    /// [last word](super::joining).
    pub(super) fn note_repeated_end(&mut self, purpose: &str, time: TimeMs) {
        for entry in self.statuses().flat_map(|status| &mut status.purposes) {
            if purpose_of(entry) == purpose && permit::ends(permit::state(entry)) {
                entry.repeated_ms = entry.repeated_ms.max(time.0);
            }
        }
    }

    /// Gives every member the open objections and reviews of all others. A status has one slot for each, so a case would
    /// otherwise stop blocking when the key that has it is erased.
    pub(super) fn share_open_cases(&mut self) {
        let statuses = || self.members.iter().map(|member| &member.status);
        let objections = Vec::from_iter(statuses().flat_map(open_objections).cloned());
        let reviews = Vec::from_iter(statuses().flat_map(open_reviews).cloned());
        for status in self.statuses() {
            for objection in &objections {
                if open_objections(status).all(|known| known.case_id != objection.case_id) {
                    status.linked_objections.push(objection.clone());
                }
            }
            for review in &reviews {
                if open_reviews(status).all(|known| known != review) {
                    status.linked_review_case_ids.push(review.clone());
                }
            }
        }
    }

    /// Whether a status has changed since it was read.
    pub(super) fn is_changed(&self) -> bool {
        self.members.iter().any(|member| member.status != member.stored)
    }

    pub(super) fn statuses(&mut self) -> impl Iterator<Item = &mut Status> {
        self.members.iter_mut().map(|member| &mut member.status)
    }

    pub(super) fn kids(&self) -> Vec<Kid> {
        self.members.iter().map(|member| member.kid).collect()
    }
}

/// Ranks a person's own decisions by how much they prevent. A link does not share the controller's decisions.
pub(super) fn strictness(decision: &PurposeDecision) -> Option<u8> {
    match decision.state() {
        PurposeState::Withdrawn | PurposeState::ObjectionUpheld => Some(3),
        PurposeState::Objected => Some(2),
        PurposeState::Consented => Some(1),
        PurposeState::Completed | PurposeState::Active | PurposeState::Unspecified => None,
    }
}

/// Names the purpose key for a change of a status. A retry finds the same key, and a later grant, which reads
/// another version, does not.
pub(super) fn grant_name(status: Expected, purpose: &str) -> Vec<u8> {
    let version = match status {
        Expected::Version(version) => version,
        Expected::Any | Expected::Absent => 0,
    };
    [&version.to_be_bytes(), purpose.as_bytes()].concat()
}
