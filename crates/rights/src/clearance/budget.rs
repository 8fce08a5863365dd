//! What a destruction costs of its tenant's budget (ADR 0063).

use eunoe_chat::storage::budget::people_of;
use eunoe_chat::storage::reach::{Reach, Waiting};
use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::groups::Groups;
use eunoe_core::control::People;
use eunoe_types::{ConversationId, KeyKind, Kid};

/// Returns whom the erasure of a key concerns. A person's linked visitors count too. Otherwise a caller could link
/// strangers to one person, and erase them all for the price of one.
pub(super) async fn people(groups: &Groups, tenant: Kid, target: Kid) -> ApiResult<People> {
    let key = groups.key_state(&target)?;
    let mut kids = match key.map(|key| (KeyKind::from_tag(key.kind).ok(), key.parent)) {
        Some((Some(KeyKind::Conv), _)) => return people_of(groups, ConversationId(target.0)).await,
        // The key of one of a person's purposes.
        Some((Some(KeyKind::Subject), Some(person))) if person != tenant => vec![person],
        Some((Some(KeyKind::Subject), _)) => Reach::Owned
            .of(groups, &[target])?
            .without_waiting(Waiting::BeingErased),
        Some(_) | None => Vec::new(),
    };
    if kids.is_empty() {
        kids.push(target);
    }
    Ok(People { kids })
}
