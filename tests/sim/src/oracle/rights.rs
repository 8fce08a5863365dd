//! Checks that withdrawals, restrictions and legal holds bind every node from their acknowledgement on, and
//! that they hide nothing else.

use std::collections::BTreeMap;

use crate::history::rights::{Act, Answer, Entry, Purpose, Scope};
use crate::history::{Person, Text};

/// A guarantee that an entry violates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Breach {
    /// Content was served or accepted for a purpose after its consent was withdrawn.
    UsedAfterWithdrawal,
    /// A restricted person's content was served or accepted.
    UsedWhileRestricted,
    /// A key was fenced or erased while a hold covered it.
    HeldKeyErased,
    /// A read missed content that is held, or that nothing hides.
    ContentMissing,
}

/// A condition that calls turn on and off. A call with an unknown outcome may take effect at any later time.
#[derive(Default)]
struct Switch {
    acknowledged: bool,
    may_turn_on: bool,
    may_turn_off: bool,
}

impl Switch {
    fn turn(&mut self, on: bool, answer: &Answer) {
        if *answer == Answer::Done {
            self.acknowledged = on;
        } else if *answer == Answer::Unknown {
            self.may_turn_on |= on;
            self.may_turn_off |= !on;
        }
    }

    fn is_on(&self) -> bool {
        self.acknowledged && !self.may_turn_off
    }

    fn is_off(&self) -> bool {
        !self.acknowledged && !self.may_turn_on
    }
}

/// What the earlier entries prove about a person.
#[derive(Default)]
struct Known {
    withdrawn: Switch,
    restricted: Switch,
    held: Switch,
    /// Whether their erasure was deferred, which restricts them.
    is_deferred: bool,
    may_be_erased: bool,
    /// Acknowledged messages that need no consent.
    kept: Vec<Text>,
    /// Acknowledged messages that need one.
    consented: Vec<Text>,
    /// Messages whose consent was withdrawn. A later consent does not bring them back.
    ended: Vec<Text>,
}

impl Known {
    fn learn(&mut self, act: Act, answer: &Answer) {
        let is_done = *answer == Answer::Done;
        match act {
            Act::Consent => self.withdrawn.turn(false, answer),
            Act::Withdraw => {
                self.withdrawn.turn(true, answer);
                if is_done {
                    self.ended.append(&mut self.consented);
                }
            }
            Act::Restrict => self.restricted.turn(true, answer),
            Act::Lift => self.restricted.turn(false, answer),
            Act::Hold(_) => self.held.turn(true, answer),
            Act::Release => self.held.turn(false, answer),
            Act::Erase(scope) => {
                self.may_be_erased = true;
                self.is_deferred |= scope == Scope::Person && *answer == Answer::Deferred;
            }
            Act::Append(Purpose::Offers, text) if is_done => self.consented.push(text),
            Act::Append(_, text) if is_done => self.kept.push(text),
            Act::Append(..)
            | Act::PutPolicy
            | Act::Create
            | Act::ShowNotice
            | Act::Read(_)
            | Act::Inspect => {}
        }
    }

    fn breach(&self, act: Act, answer: &Answer) -> Option<Breach> {
        match (act, answer) {
            (Act::Append(purpose, _), Answer::Done) => self.breach_of_use(purpose),
            (Act::Read(purpose), Answer::Texts(texts)) => self.breach_of_read(purpose, texts),
            (
                Act::Read(purpose),
                Answer::Refused("ERASED" | "NOT_FOUND" | "RESTRICTED" | "PURPOSE_ENDED"),
            ) => self.breach_of_read(purpose, &[]),
            (Act::Erase(_), Answer::Done) | (Act::Inspect, Answer::KeysOutOfUse(1..)) => {
                self.held.is_on().then_some(Breach::HeldKeyErased)
            }
            _ => None,
        }
    }

    fn breach_of_use(&self, purpose: Purpose) -> Option<Breach> {
        if purpose != Purpose::Claims && (self.restricted.is_on() || self.is_deferred) {
            return Some(Breach::UsedWhileRestricted);
        }
        (purpose == Purpose::Offers && self.withdrawn.is_on()).then_some(Breach::UsedAfterWithdrawal)
    }

    fn breach_of_read(&self, purpose: Purpose, texts: &[Text]) -> Option<Breach> {
        if texts.iter().any(|text| self.ended.contains(text)) {
            return Some(Breach::UsedAfterWithdrawal);
        }
        let must_serve = match purpose {
            Purpose::Support => self.restricted.is_off() && !self.may_be_erased,
            Purpose::Claims => self.held.is_on() || !self.may_be_erased,
            Purpose::Offers => false,
        };
        if must_serve && !self.kept.iter().all(|text| texts.contains(text)) {
            return Some(Breach::ContentMissing);
        }
        self.breach_of_use(purpose).filter(|_| !texts.is_empty())
    }
}

/// Returns the first breach for each person, with the index of its entry.
pub fn check(entries: &[Entry]) -> Vec<(usize, Breach)> {
    let mut people: BTreeMap<Person, Known> = BTreeMap::new();
    let mut found = BTreeMap::new();
    for (at, entry) in entries.iter().enumerate() {
        let known = people.entry(entry.person).or_default();
        if let Some(breach) = known.breach(entry.act, &entry.answer) {
            found.entry(entry.person).or_insert((at, breach));
        }
        known.learn(entry.act, &entry.answer);
    }
    found.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::Answer::{Deferred, Done, Hidden, KeysOutOfUse, Refused, Unknown};
    use super::Purpose::{Claims, Offers, Support};
    use super::*;
    use crate::history::Node;

    /// Checks these calls, after message 1 was stored for support and message 2 for offers.
    fn breach(calls: &[(Act, Answer)]) -> Option<Breach> {
        let stored = [
            (Act::Append(Support, Text(1)), Done),
            (Act::Append(Offers, Text(2)), Done),
        ];
        let entry = |(act, answer): &(Act, Answer)| Entry {
            person: Person(0),
            node: Node(1),
            act: *act,
            answer: answer.clone(),
        };
        let entries: Vec<Entry> = stored.iter().chain(calls).map(entry).collect();
        check(&entries).first().map(|(_, breach)| *breach)
    }

    fn read(purpose: Purpose, texts: &[u32]) -> (Act, Answer) {
        (
            Act::Read(purpose),
            Answer::Texts(texts.iter().copied().map(Text).collect()),
        )
    }

    #[test]
    fn a_withdrawal_ends_the_purpose_and_hides_its_messages_permanently() {
        let withdraw = || (Act::Withdraw, Done);
        let used = Some(Breach::UsedAfterWithdrawal);
        assert_eq!(breach(&[withdraw(), read(Support, &[1])]), None);
        assert_eq!(breach(&[withdraw(), read(Support, &[1, 2])]), used);
        assert_eq!(breach(&[withdraw(), read(Offers, &[1])]), used);
        assert_eq!(breach(&[withdraw(), (Act::Append(Offers, Text(3)), Done)]), used);
        assert_eq!(
            breach(&[withdraw(), (Act::Append(Offers, Text(3)), Hidden)]),
            None
        );
        assert_eq!(
            breach(&[withdraw(), (Act::Consent, Done), read(Offers, &[1])]),
            None
        );
        assert_eq!(
            breach(&[withdraw(), (Act::Consent, Done), read(Offers, &[1, 2])]),
            used
        );
        assert_eq!(breach(&[(Act::Withdraw, Unknown), read(Offers, &[1, 2])]), None);
        assert_eq!(
            breach(&[(Act::Consent, Unknown), withdraw(), read(Offers, &[1])]),
            None
        );
    }

    #[test]
    fn a_restriction_binds_until_it_may_be_lifted() {
        let restrict = || (Act::Restrict, Done);
        let served = || read(Support, &[1, 2]);
        let used = Some(Breach::UsedWhileRestricted);
        let refused = || (Act::Read(Support), Refused("RESTRICTED"));
        assert_eq!(breach(&[restrict(), refused(), read(Claims, &[1, 2])]), None);
        assert_eq!(breach(&[restrict(), served()]), used);
        assert_eq!(
            breach(&[restrict(), (Act::Lift, Refused("NODE_SEALED")), served()]),
            used
        );
        assert_eq!(breach(&[restrict(), (Act::Lift, Unknown), served()]), None);
        assert_eq!(
            breach(&[restrict(), (Act::Lift, Done), refused()]),
            Some(Breach::ContentMissing)
        );
        assert_eq!(
            breach(&[(Act::Restrict, Unknown), (Act::Lift, Done), refused()]),
            None
        );
    }

    #[test]
    fn a_hold_keeps_keys_and_content_until_it_may_be_released() {
        let hold = || (Act::Hold(Scope::Chat), Done);
        let erase = |answer| (Act::Erase(Scope::Person), answer);
        let fenced = || (Act::Inspect, KeysOutOfUse(1));
        let erased = Some(Breach::HeldKeyErased);
        assert_eq!(breach(&[hold(), erase(Deferred), read(Claims, &[1])]), None);
        assert_eq!(breach(&[hold(), erase(Done)]), erased);
        assert_eq!(breach(&[hold(), fenced()]), erased);
        assert_eq!(breach(&[hold(), (Act::Release, Unknown), fenced()]), None);
        assert_eq!(
            breach(&[hold(), erase(Deferred), read(Claims, &[])]),
            Some(Breach::ContentMissing)
        );
        assert_eq!(
            breach(&[hold(), erase(Deferred), read(Support, &[1])]),
            Some(Breach::UsedWhileRestricted)
        );
    }
}
