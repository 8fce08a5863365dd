//! Finds, round by round, the conversations of a tenant that an inbox must look at again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;

use eunoe_chat::messaging::AppliedChanges;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control;
use eunoe_core::data::{ConversationIdsOf, Route, RouteOf};
use eunoe_crypto::KeyKind;
use eunoe_types::{ConversationId, Fault, Kid};

use super::DeskService;
use super::feed::{Feed, Found, Journalled, Source};
use super::position::Position;
use super::round::{Change, Round};

/// About how many changes of the data groups a round of an inbox has at most.
const ROUND_CHANGES: usize = 2_048;
/// The most erasures, people and conversations that a round follows one by one. A busy tenant has dozens of new consents
/// in each.
const AFFECTED_MAX: usize = 256;

/// Reads the rounds of one tenant.
pub(crate) struct Rounds {
    pub(crate) feed: Feed,
    wanted: Journalled,
    /// The control group's last entry, once everything up to it is read.
    control_read: Option<u64>,
}

impl Rounds {
    /// An inbox reloads instead of following the conversations of every key.
    pub(crate) fn of_entries(tenant: Kid, position: Position) -> Self {
        Self {
            feed: Feed::new(tenant, position).with_batch(ROUND_CHANGES),
            wanted: Journalled::Reinstated,
            control_read: None,
        }
    }

    pub(crate) fn of_heads(tenant: Kid, position: Position) -> Self {
        Self {
            feed: Feed::new(tenant, position),
            wanted: Journalled::All,
            control_read: None,
        }
    }

    /// Reads the next round. With `is_thorough`, it asks every group.
    pub(crate) async fn next(
        &mut self,
        desk: &DeskService,
        is_thorough: bool,
        applied: &AppliedChanges,
    ) -> ApiResult<Round> {
        let from = self.feed.position.clone();
        let mut found = Found::new();
        let mut reload = false;
        let mut is_at_end = self
            .feed
            .read_data(desk, is_thorough, applied, &mut found)
            .await?;
        let mut affected = Vec::new();
        let control_index = desk.context.groups.control().applied().map(|at| at.index);
        if is_thorough || self.control_read != control_index {
            affected = self.affected(desk, &mut reload).await?;
            let is_read = match self.wanted {
                Journalled::All => self.read_journal_and_settings(desk, &from, &mut found).await?,
                Journalled::Reinstated => self.feed.read_journal(desk, self.wanted, &mut found).await?,
            };
            self.control_read = control_index.filter(|_| is_read);
            is_at_end &= is_read;
        }
        let numbers = found.into_iter().map(|(id, source)| match source {
            Source::Data(number) => (id, Some(number)),
            Source::Journal(_) => (id, None),
        });
        let mut numbers = BTreeMap::from_iter(numbers);
        numbers.extend(affected.into_iter().map(|id| (id, None)));
        let applied_route = |id: &ConversationId, number: Option<u64>| {
            let change = applied
                .changes
                .get(id)
                .filter(|it| number == Some(it.listed.number));
            change.and_then(|it| it.listed.route)
        };
        let unrouted = numbers
            .iter()
            .filter(|(id, number)| applied_route(id, **number).is_none());
        let unrouted = Vec::from_iter(unrouted.map(|(id, _)| *id));
        let mut routes = BTreeMap::new();
        if self.wanted == Journalled::Reinstated && !unrouted.is_empty() {
            routes = self::routes(desk, &unrouted).await?;
        }
        let changes = numbers.into_iter().map(|(id, number)| {
            let change = Change {
                number,
                route: applied_route(&id, number).or_else(|| routes.get(&id).copied()),
                newest: Weak::new(),
            };
            (id, change)
        });
        Ok(Round {
            from,
            to: self.feed.position.clone(),
            changes: changes.collect(),
            reload,
            has_overflowed: false,
            is_at_end,
        })
    }

    /// The journal has no entry for a change of the tenant's settings, which can make any conversation readable again.
    /// All of them are therefore named again.
    async fn read_journal_and_settings(
        &mut self,
        desk: &DeskService,
        from: &Position,
        found: &mut Found,
    ) -> ApiResult<bool> {
        let now = desk.watch_position(self.feed.tenant, Vec::new())?;
        let is_at_end = self.feed.read_journal(desk, Journalled::All, found).await?;
        if now.rule_change == from.rule_change {
            return Ok(is_at_end);
        }
        desk.context.keys.barrier().await?;
        let settings_index = desk.gate.rules(self.feed.tenant)?.settings_index;
        if from
            .journal
            .is_some_and(|place| place.entry.index < settings_index)
        {
            self.feed.rewind();
        }
        if is_at_end {
            // Otherwise each later change of any tenant would find these settings again.
            self.feed.position.advance_in_journal(now.journal);
        }
        Ok(is_at_end)
    }

    /// Advances through the erasures and changes of status, and returns the conversations that they affect. If
    /// those are not all known, it sets `reload`.
    async fn affected(&mut self, desk: &DeskService, reload: &mut bool) -> ApiResult<Vec<ConversationId>> {
        let groups = &desk.context.groups;
        let tenant = self.feed.tenant;
        let position = &mut self.feed.position;
        desk.context
            .check_incarnation(position.incarnation, groups.last_recovery())?;
        let mut now = desk.watch_position(tenant, position.changes.clone())?;
        now.journal = position.journal.or(now.journal);
        let old = std::mem::replace(position, now.clone());
        // The journal has all of that, from the position's first place in it.
        if now == old || (self.wanted == Journalled::All && old.journal.is_some()) {
            return Ok(Vec::new());
        }
        let new = usize::try_from(now.erasures - old.erasures).unwrap_or(usize::MAX);
        let (erasures, owners) = groups.control().with_view(|view| {
            let erasures = control::erasures_of(view, &tenant, Some(now.erasures), new.min(AFFECTED_MAX))?;
            Ok::<_, Fault>((erasures, control::rule_changes(view, old.rule_change)?))
        })??;
        *reload = new > AFFECTED_MAX || owners.is_none();
        let mut ids = Vec::new();
        let mut people = BTreeSet::new();
        for (_, row) in erasures.into_iter().take(new) {
            match row.kind == KeyKind::Conv.tag() {
                true => ids.push(ConversationId(row.target.0)),
                false => *reload = true,
            }
            people.extend((row.kind == KeyKind::Subject.tag()).then_some(row.target));
        }
        for owner in owners.unwrap_or_default() {
            *reload |= owner == tenant;
            people.extend(
                groups
                    .key_state(&owner)?
                    .filter(|key| key.parent == Some(tenant))
                    .map(|_| owner),
            );
        }
        *reload |= people.len() > AFFECTED_MAX;
        let of_person = |kid| ConversationIdsOf {
            kid,
            after: None,
            rows: AFFECTED_MAX + 1,
        };
        let queries = Vec::from_iter(people.into_iter().take(AFFECTED_MAX).map(of_person));
        for group in groups.data() {
            match group.ask_all(&queries).await {
                Err(error) if error.is_split() => *reload = true,
                found => ids.extend(found?.into_iter().flatten()),
            }
        }
        *reload |= ids.len() > AFFECTED_MAX;
        ids.truncate(AFFECTED_MAX);
        Ok(ids)
    }
}

/// Without its route, a conversation is looked at by every watch.
async fn routes(desk: &DeskService, ids: &[ConversationId]) -> ApiResult<BTreeMap<ConversationId, Route>> {
    let groups = &desk.context.groups;
    let mut routes = BTreeMap::new();
    for group in groups.data() {
        let own = ids.iter().filter(|id| group.shards().contains(id.shard()));
        let queries = Vec::from_iter(own.copied().map(RouteOf));
        let answers = match group.ask_all(&queries).await {
            Err(error) if error.is_split() => continue,
            answers => answers?,
        };
        routes.extend(
            queries
                .iter()
                .zip(answers)
                .filter_map(|(query, route)| Some((query.0, route?))),
        );
    }
    Ok(routes)
}
