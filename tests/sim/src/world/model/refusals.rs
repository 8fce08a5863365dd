//! Predicts whether a call is refused, and with which reason.

use super::erasures::Stage;
use super::expected::{Model, State};
use super::ops::{By, Chat, Op, Outcome, Purpose, Step, Who};
use super::people::Id;

/// The reason for which a call is refused, if it is.
pub(super) type Verdict = Result<(), &'static str>;

fn refuse_if(condition: bool, reason: &'static str) -> Verdict {
    if condition { Err(reason) } else { Ok(()) }
}

impl Model {
    /// Returns the verdict on a call about what `id` names. Where the model does not describe it, it is `actual`.
    pub(super) fn verdict(&self, (by, op): Step, id: &str, actual: Verdict) -> Verdict {
        let person = |who| self.current(who).ok_or("NOT_FOUND");
        let is_stored = |who| refuse_if(self.named(who).is_empty(), "NOT_FOUND");
        match op {
            Op::Write(chat) => self.may_write(person(chat.who)?, chat),
            Op::Consent(who) => self.may_consent(person(who)?),
            Op::Start(who, request) => {
                let id = person(who)?;
                refuse_if(self.is_restricted(id), "RESTRICTED")?;
                match self.people[id].starts.contains(&request) {
                    true => self.may_own(id, Purpose::Offers),
                    false => self.may_consent(id),
                }
            }
            Op::ImportConsent(who) | Op::Withdraw(who) | Op::Restrict(who) | Op::Erase(who, _) => {
                is_stored(who)
            }
            Op::Object(who, Purpose::Support) if by == By::Person => {
                let is_stopped = |id| {
                    self.family(id)
                        .into_iter()
                        .all(|it| !self.is_in_use(it) || self.is_stopped(it, Purpose::Support))
                };
                is_stored(who).and(refuse_if(
                    !person(who).is_ok_and(is_stopped),
                    "NO_RIGHT_TO_OBJECT",
                ))
            }
            Op::Object(who, _) => is_stored(who),
            Op::Review(who) | Op::Complete(who, _) | Op::Lift(who) => person(who).map(drop),
            Op::Resume(who, purpose) => self.may_resume(person(who)?, purpose, by),
            Op::Link {
                visitor,
                person: known,
            } => self.may_link(person(visitor)?, person(known)?, known),
            Op::Hold(who) => {
                let is_lost = |id| self.is_lost(id);
                is_stored(who).and(refuse_if(self.named(who).into_iter().all(is_lost), "ERASED"))
            }
            Op::Close(_, Outcome::Refused) => self.may_overrule(id, actual),
            Op::Cancel(_) => self.may_cancel(id),
            Op::Close(..) | Op::Release(_) | Op::Widen | Op::Repeat | Op::Pull | Op::Days | Op::Move => {
                Ok(())
            }
        }
    }

    fn may_mention(&self, id: Id, purpose: Purpose) -> Verdict {
        refuse_if(self.is_restricted(id), "RESTRICTED")
            .and(refuse_if(self.is_stopped(id, purpose), "PURPOSE_ENDED"))
    }

    fn may_own(&self, id: Id, purpose: Purpose) -> Verdict {
        self.may_mention(id, purpose)
            .and(refuse_if(!self.permits_owner(id, purpose), "CONSENT_REQUIRED"))
    }

    fn may_write(&self, id: Id, chat: Chat) -> Verdict {
        // A creation without any permitted purpose gets the refusal for the first.
        if chat.lists_all
            && chat.opener.is_none()
            && !Purpose::ALL.iter().any(|it| self.permits_owner(id, *it))
        {
            return self.may_own(id, Purpose::ALL[0]);
        }
        self.may_own(id, chat.purpose)?;
        chat.about
            .and_then(|who| self.current(who))
            .map_or(Ok(()), |id| self.may_mention(id, chat.purpose))
    }

    fn may_consent(&self, id: Id) -> Verdict {
        refuse_if(
            self.people[id].is_visitor && self.has_ended(id, Purpose::Offers),
            "ALREADY_LINKED",
        )
    }

    fn may_resume(&self, id: Id, purpose: Purpose, by: By) -> Verdict {
        refuse_if(purpose == Purpose::Offers, "CONSENT_REQUIRED")?;
        let states = self.states(id, purpose);
        let may_resume = match states.contains(&State::Refused) {
            true => by == By::Dpo && !self.people[id].is_visitor,
            false => states.contains(&State::Completed) || states.contains(&State::Resumed),
        };
        refuse_if(
            !may_resume || self.open_objections(id, purpose) > 0,
            "NOT_COMPLETED",
        )
    }

    fn may_link(&self, visitor: Id, person: Id, who: Who) -> Verdict {
        if self.people[self.root(visitor)].who != who {
            refuse_if(
                self.family(visitor).iter().any(|id| self.people[*id].is_visitor),
                "ALREADY_LINKED",
            )?;
            refuse_if(
                self.have_other_links(self.people[visitor].who, who),
                "ALREADY_LINKED",
            )?;
            refuse_if(
                self.is_restricted(visitor) || self.is_restricted(person),
                "RESTRICTED",
            )?;
        }
        refuse_if(self.people[person].is_visitor, "ALREADY_LINKED")
    }

    /// Whether a fenced person with one of these references has links that a cancellation could not join with a new one.
    fn have_other_links(&self, visitor: Who, person: Who) -> bool {
        let fenced = |who| self.named(who).into_iter().filter(|id| !self.is_in_use(*id));
        let who = |id: Id| self.people[id].who;
        let is_other = |id: Id| who(id) != visitor && who(self.root(id)) != person;
        fenced(person).any(|id| who(self.root(id)) != person)
            || fenced(visitor).flat_map(|id| self.family(id)).any(is_other)
    }

    /// An upheld objection binds while a status names its case, and a link, an erasure or a new start can end that.
    fn may_overrule(&self, id: &str, actual: Verdict) -> Verdict {
        let upheld = self
            .cases
            .iter()
            .find(|it| it.id == id && !it.is_pending)
            .and_then(|it| it.purpose);
        let may_be_replaced = (self.has_unknown_ends || self.has_resumed) && actual.is_ok();
        refuse_if(
            upheld.is_some_and(|purpose| purpose == Purpose::Offers || !may_be_replaced),
            "OBJECTION_BINDING",
        )
    }

    fn may_cancel(&self, id: &str) -> Verdict {
        let erasure = self.erasure(id).ok_or("NOT_FOUND")?;
        refuse_if(erasure.stage == Stage::Destroyed, "TOO_LATE")?;
        let is_joined = erasure.is_joined && !(erasure.is_deferred() && erasure.needs_decision);
        refuse_if(is_joined || self.is_superseded(erasure), "ASKED_AGAIN")
    }
}
