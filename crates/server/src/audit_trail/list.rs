//! Lists the stored events.

use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::custody::keys::BARRIER_TIMEOUT;
use eunoe_core::control::{self, GenesisRow};
use eunoe_proto::audit::{ListAuditEventsRequest, ListAuditEventsResponse};
use eunoe_proto::record::AuditBatch;
use eunoe_types::Fault;
use prost::Message as _;

use super::Trail;
use super::filter::{Filter, Scope, sealed};
use super::json::{self, Added};

/// The most batches of a response. Their bytes are limited too.
const BATCHES_MAX: usize = 256;

/// Returns the leaf and the event in it with which a listing continues. A cursor is the incarnation, the leaf and the
/// number of an event. A restore reuses the leaves that it has lost.
fn resume(cursor: &str, genesis: &GenesisRow) -> Option<(u64, usize)> {
    let mut parts = cursor.splitn(3, '-').map(|part| part.parse::<u64>().ok());
    let incarnation = parts.next()??;
    let leaf = parts.next()??;
    let number = parts.next()??;
    let later = genesis
        .former
        .get(usize::try_from(incarnation.checked_sub(1)?).ok()?..)?;
    Some(match later.iter().map(|past| past.leaf).min() {
        Some(first_new) if first_new <= leaf => (first_new, 0),
        Some(_) | None => (leaf, usize::try_from(number).ok()?.checked_add(1)?),
    })
}

impl Trail {
    /// Returns the events after a cursor.
    pub(crate) async fn list(
        &self,
        scope: Scope<'_>,
        request: &ListAuditEventsRequest,
    ) -> ApiResult<ListAuditEventsResponse> {
        let groups = self.shared.groups().map_err(|_| ApiError::stopping())?;
        let control = groups.control();
        control.read_barrier(BARRIER_TIMEOUT).await?;
        let genesis = control.with_view(control::genesis)??.ok_or_else(sealed)?;
        let (from, skipped) = match request.after.as_str() {
            "" => (0, 0),
            cursor => resume(cursor, &genesis)
                .ok_or_else(|| ApiError::invalid("after", "must be a cursor of this cluster"))?,
        };
        let mut filter = Filter::new(self, scope, request).await?;
        let (batches, has_more) = control.with_view(|view| {
            let batches = control::audit_batches(view, from, BATCHES_MAX)?;
            let next = batches.last().map_or(from, |(leaf, _)| leaf.saturating_add(1));
            Ok::<_, Fault>((batches, !control::audit_batches(view, next, 1)?.is_empty()))
        })??;
        let mut events = Vec::new();
        let mut cursor = request.after.clone();
        for (leaf, stored) in batches {
            // A node can store anything. Verification then finds its batch missing.
            let mut batch = AuditBatch::decode(&stored.events[..]).unwrap_or_default();
            let cursor_of = |number| format!("{}-{leaf}-{number}", genesis.incarnation.0);
            let first = if leaf == from { skipped } else { 0 };
            for number in first..batch.events.len() {
                if filter.shows(&mut batch.events[number]) {
                    let added = Added {
                        cursor: &cursor_of(number),
                        user_name: filter.name_of_caller(&batch.events[number]).unwrap_or_default(),
                    };
                    events.push(json::line(&batch, number, added));
                }
            }
            cursor = cursor_of(batch.events.len().saturating_sub(1));
        }
        Ok(ListAuditEventsResponse {
            events,
            cursor,
            has_more,
            all_filters_applied: true,
        })
    }
}

#[cfg(test)]
mod tests {
    use eunoe_core::control::PastIncarnation;
    use eunoe_types::{Incarnation, Realm, TimeMs};

    use super::*;

    #[test]
    fn a_cursor_from_before_a_restore_misses_no_new_event() {
        let genesis = GenesisRow {
            realm: Realm::default(),
            incarnation: Incarnation(2),
            levels: 2,
            data_groups: 1,
            created: TimeMs(0),
            log_key: [0; 32],
            former: vec![PastIncarnation { last: 0, leaf: 50 }],
            recoveries: 0,
        };
        for (cursor, expected) in [("1-49-3", (49, 4)), ("1-70-3", (50, 0)), ("2-70-3", (70, 4))] {
            assert_eq!(resume(cursor, &genesis), Some(expected));
        }
        for wrong in [
            "0-1-1",
            "3-1-1",
            "2-1",
            "2-1-1-1",
            "2-x-1",
            "2-1-18446744073709551615",
        ] {
            assert_eq!(resume(wrong, &genesis), None, "{wrong}");
        }
    }
}
