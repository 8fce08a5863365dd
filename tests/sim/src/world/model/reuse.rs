//! What a cancellation makes of the two people who have had one reference: what they would have without the erasure.

use super::expected::{Model, State};
use super::ops::Purpose;
use super::people::Id;

impl Model {
    /// Makes a reinstated person one with those who have got their reference meanwhile.
    pub(super) fn join_reused(&mut self, old: Id) {
        let who = self.people[old].who;
        for new in self.named(who) {
            if !self.is_in_use(new) || self.root(new) == self.root(old) {
                continue;
            }
            let is_visitor = |id: Id| self.people[self.root(id)].who != who;
            let [own, other] = if is_visitor(new) { [new, old] } else { [old, new] };
            let person = is_visitor(own).then_some(self.root(own));
            if person.is_some() {
                let is_unlinked = self.family(other).iter().all(|id| self.people[*id].who == who);
                assert!(is_unlinked, "the reference {who} is linked to two people");
                for id in self.family(other) {
                    self.people[id].is_visitor = true;
                }
            } else {
                for purpose in Purpose::ALL {
                    self.take_later_starts([old, new], purpose);
                    self.share_completion([old, new], purpose);
                }
            }
            let other = self.root(other);
            self.people[other].owner = person.filter(|_| own == new).or(Some(own));
            if own == new {
                self.people[new].owner = Some(old);
            }
            self.share_decisions(own);
        }
    }

    /// A start under the reference replaces the earlier ends in both families.
    fn take_later_starts(&mut self, both: [Id; 2], purpose: Purpose) {
        let members = both.map(|id| self.family(id)).concat();
        let named = members
            .iter()
            .filter(|id| self.is_in_use(**id) && !self.people[**id].is_visitor);
        for start in Vec::from_iter(named.map(|id| self.word(*id, purpose).as_own())) {
            for &id in &members {
                let word = &mut self.people[id].purposes[purpose as usize];
                if start.replaces(*word) {
                    word.take_over(start);
                }
            }
        }
    }

    /// A completion binds the other keys of the reference, and the visitors who were linked when it was made.
    fn share_completion(&mut self, [old, new]: [Id; 2], purpose: Purpose) {
        let mut bound = match [old, new].map(|id| self.state(id, purpose)) {
            [State::Completed, _] => Vec::new(),
            [_, State::Completed] => self.family(old),
            _ => return,
        };
        bound.extend(
            self.family(new)
                .into_iter()
                .filter(|id| !self.people[*id].is_visitor),
        );
        bound.retain(|id| !self.is_stopped(*id, purpose));
        self.end_for(&bound, old, purpose, State::Completed);
    }
}
