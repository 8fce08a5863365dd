//! Checks whether the tenant has erasures that an import of a different file could undo.

use std::time::Duration;

use eunoe_client::Client;
use eunoe_client::erasure_types::{Erasure, ErasureKind, ErasureReason, ErasureState};

const PAGE_SIZE: i32 = 1_000;
const PAGES_MAX: usize = 20;
const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the warning for an import that created conversations without `--erased`, if one is due. A listing
/// that fails gives none.
pub(super) async fn warning(client: &Client) -> Option<&'static str> {
    let search = async {
        let mut pages = client.erasures().list(PAGE_SIZE);
        for _ in 0..PAGES_MAX {
            if pages.next_page().await.ok()??.iter().any(can_be_undone) {
                return Some(
                    "was not given, but the tenant has erased people or conversations; if they came from a \
                     different file, this import may have stored them again",
                );
            }
        }
        Some(
            "was not given, and the tenant has too many erasures to check; this import may have stored \
             erased people again",
        )
    };
    tokio::time::timeout(TIMEOUT, search).await.ok()?
}

fn can_be_undone(erasure: &Erasure) -> bool {
    matches!(erasure.kind(), ErasureKind::Subject | ErasureKind::Conversation)
        && !matches!(
            erasure.state(),
            ErasureState::Cancelling | ErasureState::Cancelled
        )
        && erasure.reason() != ErasureReason::Retention
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_requested_erasures_of_people_and_conversations_count() {
        let request = ErasureReason::SubjectRequest;
        let fenced = ErasureState::Fenced;
        for (kind, state, reason, expected) in [
            (ErasureKind::Subject, fenced, request, true),
            (ErasureKind::Conversation, ErasureState::Destroyed, request, true),
            (ErasureKind::Subject, ErasureState::Cancelled, request, false),
            (ErasureKind::Conversation, fenced, ErasureReason::Retention, false),
            (ErasureKind::Tenant, fenced, request, false),
        ] {
            let erasure = Erasure {
                kind: kind.into(),
                state: state.into(),
                reason: reason.into(),
                ..Erasure::default()
            };
            assert_eq!(can_be_undone(&erasure), expected);
        }
    }
}
