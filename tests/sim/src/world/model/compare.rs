//! Compares reads, exports, lookups, cases and the recipient's notifications with the model.

use std::collections::BTreeSet;

use eunoe_cluster::api_error::ApiResult;
use eunoe_proto::accountability::NotificationKind as Kind;
use eunoe_proto::rights::PurposeState;
use futures::future::join_all;

use super::calls::{caller, name, reference};
use super::expected::State;
use super::ops::{By, Purpose, Who};
use super::sequence::{Sequence, Violation, ensure, verdict_of};
use super::waiting::Queued;

/// What a recipient knows, by handle.
#[derive(Clone, Default)]
pub(super) struct Recipient {
    /// With the purpose.
    stopped: BTreeSet<(String, String)>,
    restricted: BTreeSet<String>,
    erased: BTreeSet<String>,
}

impl Sequence {
    /// Reads every message for every purpose that its conversation lists, as the platform or as its person.
    pub(super) async fn compare_reads(&mut self, by: By) -> Result<(), Violation> {
        let by = if by == By::Dpo { By::Platform } else { by };
        let mut reads = Vec::new();
        for (at, message) in self.model.messages.iter().enumerate() {
            let listed = Purpose::ALL
                .into_iter()
                .filter(|it| message.chat.lists_all || *it == message.chat.purpose);
            reads.extend(
                listed.map(|purpose| (at, message.name.clone(), purpose, caller(by, message.chat.who))),
            );
        }
        let requests = reads.clone();
        let served = self.call(move |calls| async move {
            let reads = requests
                .iter()
                .map(|(_, name, purpose, by)| Box::pin(calls.read(name, *purpose, by)));
            join_all(reads)
                .await
                .into_iter()
                .map(verdict_of)
                .collect::<ApiResult<Vec<_>>>()
        });
        for ((at, _, purpose, _), served) in reads.into_iter().zip(served.await?) {
            let message = &self.model.messages[at];
            let actual = served.unwrap_or_default();
            let mut expected = self.model.serves(message, purpose, actual);
            expected.label &= by != By::Person;
            ensure!(
                actual == expected,
                "a read for {purpose:?} returned {actual:?}, and not {expected:?}: {:?}",
                message.chat
            );
        }
        Ok(())
    }

    /// An export has the messages that are only the person's, and none that is only another's or is erased.
    pub(super) async fn compare_export(&mut self, who: Who) -> Result<(), Violation> {
        let export = self.call(move |calls| async move {
            loop {
                match calls.export(who).await {
                    // A cleanup was running.
                    Err(error) if error.reason == "ERASED_MEANWHILE" => {}
                    result => return verdict_of(result),
                }
            }
        });
        let texts = export.await?.unwrap_or_default();
        let model = &self.model;
        let own = model.owned(&model.named(who));
        for message in &model.messages {
            let people = Vec::from_iter(message.about.into_iter().chain([message.person]));
            let may =
                people.iter().all(|id| model.is_in_use(*id)) && people.iter().any(|id| own.contains(id));
            let must = may
                && people.iter().all(|id| own.contains(id))
                && !message.has_ended
                && !message.may_be_removed;
            let has = texts.contains(&message.name);
            ensure!(
                must <= has && has <= may,
                "in the export of {who}: {has}: {:?}",
                message.chat
            );
        }
        Ok(())
    }

    /// An address finds a visitor's person, unless they are fenced.
    pub(super) async fn compare_lookups(&mut self, who: Who) -> Result<(), Violation> {
        for id in self.model.named(who) {
            let found = self
                .call(move |calls| async move { calls.find(id).await })
                .await?;
            let model = &self.model;
            let expected = Vec::from_iter(
                model
                    .is_in_use(id)
                    .then(|| reference(model.people[model.root(id)].who)),
            );

            ensure!(
                found == expected,
                "a lookup found {found:?}, and not {expected:?}"
            );
        }
        Ok(())
    }

    pub(super) async fn compare_cases(&mut self) -> Result<(), Violation> {
        let open = BTreeSet::from_iter(self.call(|calls| async move { calls.open_cases().await }).await?);
        let expected = BTreeSet::from_iter(self.model.cases.iter().map(|it| it.id.clone()));
        ensure!(
            open == expected,
            "the open cases are {open:?}, and not {expected:?}"
        );
        Ok(())
    }

    /// The open cases of the people whom a new erasure covers list it.
    pub(super) async fn compare_steps(&mut self, who: Who, erasure: &str) -> Result<(), Violation> {
        let model = &self.model;
        let covered = self.model.owned(&self.model.named(who));
        let mut seen = BTreeSet::new();
        let cases = model
            .cases
            .iter()
            .filter(|it| seen.insert(&it.id))
            .filter(|it| covered.contains(&it.person) && model.is_in_use(it.person));
        for case in Vec::from_iter(cases.map(|it| it.id.clone())) {
            let steps = self
                .call(move |calls| async move { calls.steps(case).await })
                .await?;
            ensure!(
                steps.iter().any(|step| step.erasure_id == erasure),
                "an open case lacks the erasure of {who}"
            );
        }
        Ok(())
    }

    /// A consent that is in force under a person's own reference has its evidence.
    pub(super) async fn compare_evidence(&mut self, who: Who) -> Result<(), Violation> {
        let own = self
            .model
            .current(who)
            .filter(|id| !self.model.people[*id].is_visitor);
        if own.is_some_and(|id| self.model.state(id, Purpose::Offers) == State::Consented) {
            let listed = self
                .call(move |calls| async move { calls.consents(who).await })
                .await?;
            let mut consents = listed
                .decisions
                .iter()
                .filter(|it| it.state() == PurposeState::Consented);
            ensure!(
                consents.any(|it| listed.history.contains(it)),
                "the consent of {who} is in force without evidence"
            );
        }
        Ok(())
    }

    /// After a pull, the recipient knows of everything that must stop, and of no erasure that may be cancelled.
    pub(super) async fn compare_outbox(&mut self) -> Result<(), Violation> {
        for item in self.call(|calls| async move { calls.pull().await }).await? {
            for handle in item.linked_handles.iter().chain([&item.handle]) {
                let knows = &mut self.recipient;
                let purposes = item.purposes.iter().map(|it| (handle.clone(), it.clone()));
                match item.kind() {
                    Kind::Withdrawal | Kind::Objection | Kind::Completion => knows.stopped.extend(purposes),
                    Kind::Resumption => knows.stopped = &knows.stopped - &purposes.collect(),
                    Kind::Restriction => knows.restricted.extend([handle.clone()]),
                    Kind::RestrictionLifted => knows.restricted.retain(|it| it != handle),
                    Kind::Erasure => knows.erased.extend([handle.clone()]),
                    Kind::Unspecified | Kind::Update | Kind::Link | Kind::Rectification => {}
                }
            }
        }
        let model = &self.model;
        let knows = &self.recipient;
        for (id, person) in model.people.iter().enumerate() {
            let who = person.who;
            let handle = &person.handle;
            ensure!(
                if knows.erased.contains(handle) {
                    model.is_lost(id)
                } else {
                    !person.is_destroyed
                },
                "the recipient is wrong about the erasure of {who}"
            );
            let queued = Vec::from_iter(
                model.people[model.root(id)]
                    .queued
                    .iter()
                    .map(|(_, it)| it.clone()),
            );
            let continues = |it: &Purpose| {
                (model.is_stopped(id, *it) || queued.contains(&Queued::End(*it)))
                    && !knows.stopped.contains(&(handle.clone(), name(*it)))
            };
            let is_restricted = if model.is_in_use(id) {
                model.is_restricted(id)
            } else {
                person.is_restricted || queued.contains(&Queued::Restriction)
            };
            let continued = Vec::from_iter(Purpose::ALL.into_iter().filter(continues));
            let misses_restriction = is_restricted && !knows.restricted.contains(handle);
            ensure!(
                (continued.is_empty() && !misses_restriction) || person.is_destroyed,
                "the recipient was not notified to stop for {who} (person {id}): {continued:?}, or a restriction"
            );
        }
        Ok(())
    }
}
