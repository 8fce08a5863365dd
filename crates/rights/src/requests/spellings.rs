//! Finds the people whose reference is an e-mail address in another letter case. A key is stored under a MAC of its
//! exact reference, so this looks up the lower case, and has to read the reference of every person for the rest.

use std::collections::{HashMap, HashSet};

use eunoe_chat::gate::permit;
use eunoe_chat::page_token::{decode_cursor, encode_cursor};
use eunoe_chat::wire::bounded;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::record::{Collection, RecordName};
use eunoe_proto::record::Status;
use eunoe_proto::rights::{FoundSubject, PurposeState};
use eunoe_types::{KeyKind, Kid, TenantId, limits, reference};
use futures::future::try_join_all;

use super::RequestService;
use super::lookup::{Lookup, PEOPLE};
use crate::stored::reference_of;

/// Maximum addresses of a call. That many fit a request of 4 MiB.
const ADDRESSES_MAX: usize = 25_000;
/// The number of people after which a page ends.
const BUDGET: u64 = 20_000;

/// Returns the given spellings of each address, by its folded form.
fn by_folded(addresses: &[String]) -> ApiResult<HashMap<String, HashSet<&str>>> {
    if addresses.len() > ADDRESSES_MAX {
        return Err(ApiError::invalid("addresses", "must be at most 25,000"));
    }
    let mut spellings = HashMap::<_, HashSet<_>>::new();
    for address in addresses {
        bounded("addresses", address, 1, limits::REFERENCE_BYTES_MAX)?;
        if !address.contains('@') {
            return Err(ApiError::invalid("addresses", "must be e-mail addresses"));
        }
        let given = spellings.entry(reference::folded(address)).or_default();
        given.insert(address.as_str());
    }
    Ok(spellings)
}

fn found(subject: String) -> FoundSubject {
    FoundSubject {
        subject,
        by_reference: true,
        ..FoundSubject::default()
    }
}

impl RequestService {
    /// Whether a person without a stored reference has a consent from a release that kept no address with it.
    fn may_have_cased_consent(&self, kid: Kid) -> ApiResult<bool> {
        let name = RecordName::new(Collection::Status, kid, []);
        let stored = self.context.records().get::<Status>(&name)?;
        let status = stored.map(|it| it.value).unwrap_or_default();
        let mut states = status.purposes.iter().map(permit::state);
        Ok(!status.keeps_address && states.any(|it| it == PurposeState::Consented))
    }

    /// Compares the references of a page of people, and returns the token of the next page.
    pub(super) async fn scan_spellings(
        &self,
        tenant_id: &TenantId,
        lookup: &mut Lookup,
        addresses: &[String],
        token: &str,
    ) -> ApiResult<String> {
        let spellings = by_folded(addresses)?;
        let (_, after) = decode_cursor(token, |list, kid| list == 0 && kid.len() == size_of::<Kid>())?;
        let mut after = Kid::try_from(&after[..]).ok();
        let groups = &self.context.groups;
        let tenant = lookup.question.tenant;
        self.context.barrier_of_all().await?;
        let is_other = |subject: &str| {
            let given = spellings.get(&reference::folded(subject));
            given.is_some_and(|given| given.iter().any(|it| *it != subject))
        };
        if after.is_none() {
            let keys = self.context.known_tenant(tenant_id).await?;
            for lower in spellings.keys().filter(|it| is_other(it)) {
                let kid = self.gate.current_key(&keys, lower)?;
                lookup.found.extend(kid.map(|kid| (kid, found(lower.clone()))));
            }
        }
        loop {
            let page = groups
                .control()
                .with_view(|view| control::children(view, &tenant, after.as_ref()))??;
            let Some(&(last, _)) = page.last() else {
                return Ok(String::new());
            };
            lookup.compared += page.len() as u64;
            let mut people = Vec::new();
            for (kid, _) in page {
                let key = groups.key_state(&kid)?;
                people.extend(key.filter(|key| key.kind == KeyKind::Subject.tag()).map(|_| kid));
            }
            let reads = people
                .iter()
                .map(|kid| reference_of(&self.context, &self.ledger, *kid));
            for (kid, subject) in people.iter().zip(try_join_all(reads).await?) {
                if subject.is_empty() {
                    lookup.unnamed += u64::from(self.may_have_cased_consent(*kid)?);
                } else if is_other(&subject) {
                    lookup.found.insert(*kid, found(subject));
                }
            }
            if lookup.compared >= BUDGET || lookup.found.len() >= PEOPLE {
                return Ok(encode_cursor(0, &last.0));
            }
            after = Some(last);
        }
    }
}
