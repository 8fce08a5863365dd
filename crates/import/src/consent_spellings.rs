//! Makes a withdrawal reach every spelling of its e-mail address. A mailing tool exports `anna@…` for someone who typed
//! `Anna@…` into the chat, and the cluster takes these for two people.

use std::collections::{BTreeSet, HashMap};

use eunoe_cli_common::failure::Failure;
use eunoe_client::Client;
use eunoe_client::types::{
    FindSubjectsRequest, ImportedDecision, ListConsentsRequest, PurposeState, ReferenceRule,
};
use eunoe_types::reference;

use crate::formats::decisions::Line;

/// The addresses of one search.
const ADDRESSES_MAX: usize = 25_000;

/// Returns the spelling under which a tenant stores a reference.
pub(crate) fn stored_form(subject: &str, rule: ReferenceRule) -> String {
    match rule {
        ReferenceRule::Unspecified | ReferenceRule::Exact => subject.to_owned(),
        ReferenceRule::Canonical => reference::canonical(subject),
        ReferenceRule::CaseFolded => reference::folded(subject),
    }
}

/// What the cluster has of some addresses.
#[derive(Default)]
pub(crate) struct StoredSpellings {
    /// The other spellings, by their folded form.
    others: HashMap<String, BTreeSet<String>>,
    /// The people with a consent who might have such a spelling, because an earlier release stored no reference.
    pub(crate) unnamed: u64,
}

/// Searches the cluster for the lines' addresses.
pub(crate) async fn stored_spellings(client: &Client, lines: &[&Line]) -> Result<StoredSpellings, Failure> {
    let subjects = lines.iter().map(|line| &line.decision.subject);
    let addresses = BTreeSet::from_iter(subjects.filter(|it| it.contains('@')).cloned());
    let mut stored = StoredSpellings::default();
    for addresses in Vec::from_iter(addresses).chunks(ADDRESSES_MAX) {
        let mut request = FindSubjectsRequest {
            addresses: addresses.to_vec(),
            ..Default::default()
        };
        // Each search counts them all.
        stored.unnamed = 0;
        loop {
            let page = client.find_subjects(request.clone()).await?;
            stored.unnamed += page.unnamed;
            for found in page.subjects {
                let spellings = stored
                    .others
                    .entry(reference::folded(&found.subject))
                    .or_default();
                spellings.insert(found.subject);
            }
            if page.next_page_token.is_empty() {
                break;
            }
            request.page_token = page.next_page_token;
        }
    }
    Ok(stored)
}

/// Returns the withdrawal of a consent's purpose under another spelling, as one under the consent's own.
async fn stored_withdrawal(
    client: &Client,
    consent: &ImportedDecision,
    spelling: &str,
) -> Result<Option<ImportedDecision>, Failure> {
    let request = ListConsentsRequest {
        subject: spelling.to_owned(),
        ..Default::default()
    };
    let mut decisions = client.list_consents(request).await?.decisions.into_iter();
    let found = decisions.find(|it| it.purpose == consent.purpose && it.state() == PurposeState::Withdrawn);
    Ok(found.map(|it| ImportedDecision {
        subject: consent.subject.clone(),
        purpose: it.purpose,
        state: it.state,
        time: it.time,
        ..Default::default()
    }))
}

/// Returns a copy of each withdrawal or objection of the file for each other spelling in the cluster, and one of each
/// withdrawal in the cluster for each other spelling that consents in the file.
pub(crate) async fn copies(
    client: &Client,
    lines: &[&Line],
    stored: &StoredSpellings,
    rule: ReferenceRule,
) -> Result<Vec<Line>, Failure> {
    let mut copies = Vec::new();
    for line in lines {
        let own = &line.decision;
        let spellings = stored
            .others
            .get(&reference::folded(&own.subject))
            .into_iter()
            .flatten();
        for spelling in spellings.filter(|it| **it != own.subject && **it != stored_form(&own.subject, rule))
        {
            let copy = match own.state() == PurposeState::Consented {
                true => stored_withdrawal(client, own, spelling).await?,
                false => Some(ImportedDecision {
                    subject: spelling.clone(),
                    ..own.clone()
                }),
            };
            copies.extend(copy.map(|decision| Line {
                place: line.place,
                decision,
                is_copy: true,
            }));
        }
    }
    Ok(copies)
}
