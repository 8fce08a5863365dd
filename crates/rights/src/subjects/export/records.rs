//! Exports a person's records.

use std::collections::HashSet;

use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::records::Opened;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::accountability::LedgerGap;
use eunoe_proto::rights::export_subject_response::Item;
use eunoe_proto::rights::{Attribute, Case, PurposeDecision};
use prost::Message;

use super::stream::{Export, ExportItem};

/// Number of records read per batch.
const PAGE: usize = 64;

impl Export {
    pub(super) async fn send_records(&mut self) -> ApiResult<()> {
        // A decision during an erasure is stored under each key of its reference.
        let mut sent = HashSet::new();
        let decision = |it: Opened<PurposeDecision>| {
            Ok(sent
                .insert(it.value.encode_to_vec())
                .then_some(Item::Decision(it.value)))
        };
        self.send_all(Collection::Decision, decision).await?;
        let attribute = |it: Opened<Attribute>| {
            // Another controller could take a replaced value for the current one.
            let is_sent = self.covers(&it.value.purpose) && !(self.is_portable && it.value.replaced);
            Ok(is_sent.then_some(Item::Attribute(it.value)))
        };
        self.send_all(Collection::Attribute, attribute).await?;
        if self.is_portable {
            return Ok(());
        }
        self.send_all(Collection::NoticeShown, |it| {
            Ok(Some(Item::NoticeShown(it.value)))
        })
        .await?;
        self.send_all(Collection::Restriction, |it| {
            Ok(Some(Item::Restriction(it.value)))
        })
        .await?;
        self.send_all(Collection::AutomatedDecision, |it| {
            Ok(Some(Item::AutomatedDecision(it.value)))
        })
        .await?;
        self.send_accesses().await?;
        self.send_all(Collection::CaseText, |it: Opened<Case>| {
            let case = self.rights.cases.case_with_id(self.subject.tenant, &it.name.id)?;
            // The reviewer is another person.
            let reviewer = String::new();
            Ok(case.map(|case| Item::Case(Case { reviewer, ..case })))
        })
        .await
    }

    /// Whether a record is a visitor's, and their person has a copy.
    async fn is_copied<T: Message + Default + PartialEq>(&self, record: &Opened<T>) -> ApiResult<bool> {
        let owner = self.subject.kid()?;
        let is_evidence = matches!(
            record.name.collection,
            Collection::Decision | Collection::NoticeShown
        );
        if !is_evidence || owner == record.name.owner {
            return Ok(false);
        }
        let name = Permitted::for_subject_export(RecordName {
            owner,
            ..record.name.clone()
        });
        let copy = self.rights.context.records().fetch_permitted::<T>(&name).await?;
        Ok(copy.is_some_and(|copy| copy.value == record.value))
    }

    /// Has all nodes store their reads if the export includes the ledger, and returns its gaps.
    pub(super) async fn flush_accesses(&mut self) -> ApiResult<Vec<LedgerGap>> {
        if self.is_portable || self.rules.settings.policy.is_none() {
            return Ok(Vec::new());
        }
        let flushed = self.rights.ledger.flush_all_ledgers().await?;
        self.summary.accesses_unconfirmed = !flushed.unconfirmed.is_empty();
        Ok(flushed.gaps(self.rights.policies.gaps_start(self.subject.tenant)?, None))
    }

    /// Sends the person's access ledger, without the readers' names.
    async fn send_accesses(&mut self) -> ApiResult<()> {
        if self.rules.settings.policy.is_none() {
            return Ok(());
        }
        for kid in self.own.iter() {
            let mut after = None;
            loop {
                self.rights.context.keys.barrier().await?;
                let (page, last) = self
                    .rights
                    .ledger
                    .access_page(&self.subject, *kid, after.as_ref(), PAGE, false)
                    .await?;
                for access in page {
                    self.send_record(Item::Access(access)).await?;
                }
                after = last;
                if after.is_none() {
                    break;
                }
            }
        }
        Ok(())
    }

    /// Sends the records of all of the person's keys in one collection.
    async fn send_all<T: Message + Default + PartialEq>(
        &self,
        collection: Collection,
        mut item: impl FnMut(Opened<T>) -> ApiResult<Option<Item>>,
    ) -> ApiResult<()> {
        for kid in self.own.iter() {
            let prefix = Permitted::for_subject_export(RecordName::new(collection, *kid, []));
            let mut after = None;
            while !self
                .rights
                .context
                .records()
                .fetch_rows(&prefix, after.as_ref(), 1)
                .await?
                .is_empty()
            {
                self.rights.context.keys.barrier().await?;
                let (page, last) = self
                    .rights
                    .context
                    .records()
                    .fetch_page_permitted::<T>(&prefix, after.as_ref(), PAGE)
                    .await?;
                for record in page {
                    let keys = record.refs.as_slice().iter().map(|key| key.kid).collect();
                    if !self.is_copied(&record).await?
                        && let Some(item) = item(record)?
                    {
                        self.send(ExportItem::Record(Box::new(item)), &keys).await?;
                    }
                }
                after = last.or(after);
            }
        }
        Ok(())
    }
}
