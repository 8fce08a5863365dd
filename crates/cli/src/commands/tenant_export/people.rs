//! The links of exported visitors, and what else the tenant stores about people.

use std::collections::{BTreeSet, HashSet};
use std::hash::{BuildHasher as _, RandomState};

use eunoe_client::types::{GetInventoryRequest, GetSubjectRequest, StoredValues};
use eunoe_client::{Client, ClientError, ErrorCode};

const LINK: &str = "link";
const LOST_LINKS: &str =
    "their visitors are in no exported conversation, or linking is not permitted for them";

/// A visitor and their person.
pub(super) type Link = (String, String);

/// The tenant's values outside its conversations.
#[derive(Default)]
pub(super) struct Inventory {
    /// `None` if the cluster is too old to count them, or the role may not.
    values: Option<Vec<StoredValues>>,
    /// The hashes of the visitors whose links are exported.
    visitors: HashSet<u64>,
    hasher: RandomState,
}

impl Inventory {
    pub(super) async fn read(client: &Client) -> Result<Self, ClientError> {
        let mut request = GetInventoryRequest::default();
        let mut values = Vec::<StoredValues>::new();
        loop {
            let page = match client.get_inventory(request.clone()).await {
                Err(error) if error.code == ErrorCode::PermissionDenied => {
                    return Ok(Self::default());
                }
                page => page?,
            };
            for more in page.values {
                match values.iter_mut().find(|it| it.kind == more.kind) {
                    Some(known) => known.count += more.count,
                    None => values.push(more),
                }
            }
            if page.next_page_token.is_empty() {
                return Ok(Self {
                    values: Some(values),
                    ..Self::default()
                });
            }
            request.page_token = page.next_page_token;
        }
    }

    /// Returns the links of those of these people who are visitors of another.
    pub(super) async fn links_of(
        &self,
        client: &Client,
        people: BTreeSet<String>,
    ) -> Result<Vec<Link>, ClientError> {
        let has_links = self.values.iter().flatten().any(|it| it.kind == LINK);
        let mut links = Vec::new();
        for visitor in people.into_iter().filter(|it| has_links && !it.is_empty()) {
            let request = GetSubjectRequest {
                subject: visitor.clone(),
                with_person: true,
                ..Default::default()
            };
            let person = match client.get_subject(request).await {
                Err(error) if error.code == ErrorCode::NotFound || error.reason == "ERASED" => continue,
                response => response?.person,
            };
            links.extend((!person.is_empty()).then_some((visitor, person)));
        }
        Ok(links)
    }

    /// Counts links that were written.
    pub(super) fn add(&mut self, links: &[Link]) {
        self.visitors
            .extend(links.iter().map(|(visitor, _)| self.hasher.hash_one(visitor)));
    }

    /// The number of different links that were written.
    pub(super) fn links(&self) -> u64 {
        self.visitors.len() as u64
    }

    /// Returns what the export lacks, if that is known.
    pub(super) fn left_out(&self) -> Option<Vec<StoredValues>> {
        let mut values = self.values.clone()?;
        for links in values.iter_mut().filter(|it| it.kind == LINK) {
            links.count = links.count.saturating_sub(self.links());
            links.not_moved = LOST_LINKS.to_owned();
        }
        values.retain(|it| it.count > 0);
        Some(values)
    }
}
