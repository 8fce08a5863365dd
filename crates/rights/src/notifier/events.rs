//! Creates the notifications for changes of statuses, attributes and messages. Those for statuses and attributes
//! are written in the same command as the change.

use std::collections::{BTreeMap, BTreeSet};

use eunoe_chat::call::random_id;
use eunoe_chat::gate::permit::{self, Rules};
use eunoe_chat::gate::subject::Subject;
use eunoe_chat::storage::naming::ConversationName;
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data::{MessageAt, MessageRef, Viewer};
use eunoe_core::record::{Expected, RecordWrite};
use eunoe_proto::accountability::NotificationKind as Kind;
use eunoe_proto::policy::Purpose;
use eunoe_proto::record::{OutboxItem, Status};
use eunoe_proto::rights::PurposeState;
use eunoe_types::{Kid, Seq, TenantId};

use super::Notifier;
use super::audience::Audience;
use super::item::{Outbox, update_name};

/// The notifications of one change: the purposes for each recipient and kind.
type Events<'a> = BTreeMap<(&'a str, Kind), Vec<String>>;

/// Adds a purpose's event for its recipients.
fn add<'a>(events: &mut Events<'a>, audience: &'a Audience, kind: Kind, name: &str) {
    for (recipient, _) in audience.iter().filter(|(_, purposes)| purposes.contains(name)) {
        let purposes = events.entry((recipient, kind)).or_default();
        if !purposes.iter().any(|known| known == name) {
            purposes.push(name.to_owned());
        }
    }
}

/// Returns what recipients must be notified of when a purpose enters a state.
fn transition(before: Option<PurposeState>, after: PurposeState) -> Option<Kind> {
    match after {
        _ if before == Some(after) => None,
        _ if before.is_some_and(permit::ends) && permit::ends(after) => None,
        PurposeState::Withdrawn | PurposeState::ObjectionUpheld => Some(Kind::Withdrawal),
        PurposeState::Objected => Some(Kind::Objection),
        PurposeState::Completed => Some(Kind::Completion),
        PurposeState::Active | PurposeState::Consented | PurposeState::Unspecified => {
            before.is_some_and(permit::blocks).then_some(Kind::Resumption)
        }
    }
}

/// Adds the events of one key's change of status.
fn compare<'a>(
    events: &mut Events<'a>,
    rules: &Rules,
    audience: &'a Audience,
    before: &Status,
    after: &Status,
) {
    for entry in &after.purposes {
        let name = permit::purpose_of(entry);
        if let Some(kind) = transition(
            permit::entry(Some(before), name).map(permit::state),
            permit::state(entry),
        ) {
            add(events, audience, kind, name);
        }
    }
    let restriction = match (
        permit::is_restricted(Some(before)),
        permit::is_restricted(Some(after)),
    ) {
        (false, true) => Some(Kind::Restriction),
        (true, false) => Some(Kind::RestrictionLifted),
        (false, false) | (true, true) => None,
    };
    for name in audience.values().flatten().collect::<BTreeSet<_>>() {
        let purpose = rules.purpose(name);
        if let Some(kind) = restriction.filter(|_| !purpose.is_some_and(|it| it.restriction_exception)) {
            add(events, audience, kind, name);
        }
        if purpose.is_some_and(|it| it.linking) && before.person != after.person {
            add(events, audience, Kind::Link, name);
        }
    }
}

/// Returns the ends of purposes that had already ended for a person. They may be new to a fenced visitor.
fn repeated_ends<'a>(audience: &'a Audience, changes: &[(Kid, &Status, &Status)]) -> Events<'a> {
    let mut events = Events::new();
    for (_, before, after) in changes {
        for new in after.purposes.iter().filter(|it| permit::ends(permit::state(it))) {
            let name = permit::purpose_of(new);
            let old = permit::entry(Some(before), name).filter(|it| permit::ends(permit::state(it)));
            if old.is_some_and(|old| (&old.decision, old.log_size) != (&new.decision, new.log_size))
                && let Some(kind) = transition(None, permit::state(new))
            {
                add(&mut events, audience, kind, name);
            }
        }
    }
    events
}

impl Notifier {
    /// Returns the notifications for the keys of one person, each with its stored and its new status.
    pub(crate) fn status_notifications(
        &self,
        tenant: Kid,
        changes: &[(Kid, &Status, &Status)],
    ) -> ApiResult<Vec<RecordWrite>> {
        let rules = self.gate.rules(tenant)?;
        let audience = self.audience(&rules, &Vec::from_iter(changes.iter().map(|(kid, _, _)| *kid)))?;
        let mut events = Events::new();
        let mut people = Vec::new();
        for (kid, before, after) in changes {
            compare(&mut events, &rules, &audience, before, after);
            // The person comes first: their erasure includes their visitors, but not the reverse.
            if before != after || !after.visitors.is_empty() {
                people.push((!after.person.is_empty(), *kid));
            }
        }
        people.sort_by_key(|(is_visitor, _)| *is_visitor);
        let mut people: Vec<Kid> = people.into_iter().map(|(_, kid)| kid).collect();
        // A person's decision binds their fenced visitors too.
        let visitors = changes
            .iter()
            .filter(|(_, before, after)| before != after)
            .flat_map(|it| &it.2.visitors);
        people.extend(
            visitors
                .filter_map(|kid| Kid::try_from(&kid[..]).ok())
                .filter(|kid| self.context.keys.is_fenced(kid)),
        );
        let mut writes = Vec::new();
        let details = OutboxItem::default();
        let fenced = Vec::from_iter(
            people
                .iter()
                .copied()
                .filter(|kid| self.context.keys.is_fenced(kid)),
        );
        if !fenced.is_empty() {
            writes = self.event_writes(tenant, &fenced, repeated_ends(&audience, changes), &details)?;
        }
        // A deferred erasure may keep some of the keys restricted.
        let (lifted, events): (Events<'_>, _) = events
            .into_iter()
            .partition(|((_, kind), _)| *kind == Kind::RestrictionLifted);
        writes.extend(self.event_writes(tenant, &people, events, &details)?);
        people.retain(|kid| {
            !changes
                .iter()
                .any(|(own, _, after)| own == kid && permit::is_restricted(Some(after)))
        });
        writes.extend(self.event_writes(tenant, &people, lifted, &details)?);
        Ok(writes)
    }

    fn event_writes(
        &self,
        tenant: Kid,
        people: &[Kid],
        events: Events<'_>,
        details: &OutboxItem,
    ) -> ApiResult<Vec<RecordWrite>> {
        let time = self.context.groups.clock().date_or_own();
        let write = |((recipient, kind), purposes): ((&str, Kind), Vec<String>)| {
            let item = OutboxItem {
                kind: kind.into(),
                time_ms: time.0,
                people: people.iter().map(|kid| kid.0.to_vec().into()).collect(),
                purposes,
                ..details.clone()
            };
            let name = Outbox::new(tenant, recipient).event(time, &random_id()?);
            // What stops or resumes processing must be delivered, in its order, while the person's erasure waits.
            let needs_key = matches!(kind, Kind::Link | Kind::Rectification);
            let keys = Vec::from_iter(people.first().copied().filter(|_| needs_key));
            self.context.records().put(name, &keys, Expected::Any, &item)
        };
        events.into_iter().map(write).collect()
    }

    /// Returns the updates for attributes that are stored under `keys`. Each replaces an earlier one.
    pub(crate) async fn update_notifications(
        &self,
        subject: &Subject,
        purpose: &Purpose,
        keys: &[Kid],
        source: Option<&str>,
    ) -> ApiResult<Vec<RecordWrite>> {
        let tenant = self.context.known_tenant(&subject.tenant_id).await?;
        let kid = subject.kid()?;
        let item = OutboxItem {
            kind: Kind::Update.into(),
            time_ms: self.context.groups.clock().date_or_own().0,
            people: vec![kid.0.to_vec().into()],
            purposes: vec![purpose.name.clone()],
            ..OutboxItem::default()
        };
        let keys = [keys, &[kid]].concat();
        let write = |recipient: &String| {
            let name = update_name(&tenant, recipient, kid, &purpose.name);
            self.context.records().put(name, &keys, Expected::Any, &item)
        };
        let recipients = purpose.recipients.iter();
        recipients
            .filter(|it| source != Some(it.as_str()))
            .map(write)
            .collect()
    }

    /// Notifies the recipients of a conversation's purposes that one of its messages was rectified.
    pub(crate) async fn notify_rectification(
        &self,
        tenant: &TenantId,
        name: &ConversationName,
        seq: Seq,
    ) -> ApiResult<()> {
        let tenant = self.context.known_tenant(tenant).await?;
        let id = self.conversations.resolve(&tenant, name).await?;
        let cached = self
            .conversations
            .conversation(&tenant, &id, "conversation")
            .await?;
        drop(tenant);
        let audience = self.audience(&*self.gate.rules(cached.tenant())?, &[id.kid()])?;
        let mut events = Events::new();
        for purpose in &cached.purposes {
            add(&mut events, &audience, Kind::Rectification, purpose);
        }
        let query = MessageAt {
            id,
            viewer: Viewer::TENANT,
            message: MessageRef::Seq(seq),
        };
        let page = self.context.groups.of(&id).ask(query).await?;
        let author = page.participants.into_values().next().map(|row| row.kid);
        let mut people: Vec<Kid> = cached.served().or(author).into_iter().collect();
        people.retain(|kid| self.context.groups.is_in_use(*kid).unwrap_or(true));
        if events.is_empty() || people.is_empty() {
            return Ok(());
        }
        let details = OutboxItem {
            conversation: id.0.to_vec().into(),
            seq: seq.0,
            ..OutboxItem::default()
        };
        let writes = self.event_writes(cached.tenant(), &people, events, &details)?;
        self.context
            .records()
            .write_control(cached.tenant(), writes)
            .await
    }
}

#[cfg(test)]
mod tests {
    use PurposeState::{Active, Completed, Consented, Objected, ObjectionUpheld, Withdrawn};

    use super::*;

    #[test]
    fn only_a_change_of_what_is_permitted_is_notified() {
        for (before, after, expected) in [
            (None, Consented, None),
            (Some(Consented), Withdrawn, Some(Kind::Withdrawal)),
            (Some(Withdrawn), Withdrawn, None),
            (Some(Withdrawn), ObjectionUpheld, None),
            (Some(Withdrawn), Consented, Some(Kind::Resumption)),
            (None, Objected, Some(Kind::Objection)),
            (Some(Objected), Active, Some(Kind::Resumption)),
            (Some(Objected), ObjectionUpheld, Some(Kind::Withdrawal)),
            (Some(Active), Completed, Some(Kind::Completion)),
        ] {
            assert!(transition(before, after) == expected, "{}", after.as_str_name());
        }
    }
}
