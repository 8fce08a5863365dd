//! Serves a page of an outbox. Attributes are read, and checked against the policy, at this time.

use std::collections::BTreeSet;
use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_chat::attribute_ids::attribute_id;
use eunoe_chat::call::caller::Caller;
use eunoe_chat::gate::permit::{self, Refusal};
use eunoe_chat::ledger::buffer::{Object, Visit};
use eunoe_chat::page_token::{data_lists, decode_cursor, encode_cursor, list_of, start_of};
use eunoe_chat::records::{Opened, conflict};
use eunoe_chat::wire::{page_size, timestamp};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::data::RecordsUnder;
use eunoe_core::placement::Country;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite, StoredRecord};
use eunoe_proto::accountability::{
    Notification, NotificationKind as Kind, PullNotificationsRequest, PullNotificationsResponse,
    TransferBasis,
};
use eunoe_proto::policy::Recipient;
use eunoe_proto::record::OutboxItem;
use eunoe_types::{Kid, TenantId, TimeMs, limits};

use super::handle::handle;
use super::transfer;
use crate::accountability::AccountabilityService;
use crate::notifier::erasures::Readiness;
use crate::notifier::item::{Outbox, notification_id, position};
use crate::stored::stored_kid;

/// Maximum notifications per page or acknowledgement.
pub(super) const PAGE_MAX: usize = 200;
/// Maximum items that one call examines, including those that are held back.
const SCAN_MAX: usize = 4_000;
/// Size of its attributes at which a page ends early.
const PAGE_BYTES: usize = 1024 * 1024;

/// One call.
struct Pull<'a> {
    accountability: &'a AccountabilityService,
    tenant_id: &'a TenantId,
    name: &'a str,
    outbox: Outbox,
    /// The caller, in the recipient's country.
    caller: Caller,
    /// Whether the policy has the recipient, and permits disclosures to its country.
    may_disclose: bool,
    size: usize,
    /// Each with the index of the Raft log entry that wrote it, or 0 for an update.
    page: Vec<(u64, Notification)>,
    bytes: usize,
    scanned: usize,
    disclosed: Vec<(Arc<Visit>, Vec<Kid>)>,
    /// Deletions of the items that are void.
    void: Vec<RecordWrite>,
    /// Read when the first update needs them.
    ends: Option<PendingEnds>,
}

/// The people and purposes whose end a recipient has not acknowledged.
#[derive(Default)]
struct PendingEnds {
    known: BTreeSet<(Kid, String)>,
    /// Whether the outbox is too long to list them all.
    has_more: bool,
}

impl AccountabilityService {
    /// Returns a page of a recipient's notifications. If the caller's country lacks a transfer instrument, it has
    /// no updates and no links.
    #[boxed]
    pub async fn pull_notifications(
        &self,
        tenant_id: &TenantId,
        request: PullNotificationsRequest,
        caller: &Caller,
        is_caller_blocked: bool,
    ) -> ApiResult<PullNotificationsResponse> {
        caller.check_recipient(&request.recipient)?;
        let size = page_size(request.page_size)?;
        let groups = 1 + data_lists(&self.context.groups);
        let (list, start) = decode_cursor(&request.page_token, |group, _| group < groups)?;
        let outbox = Outbox::named(self.context.start_call(tenant_id).await?, &request.recipient)?;
        let rules = self.gate.rules(outbox.tenant)?;
        let mut recipients = rules.settings.policy.iter().flat_map(|policy| &policy.recipients);
        let recipient = recipients.find(|it| it.name == request.recipient);
        // A recipient that was removed from the policy still gets what it is owed.
        let is_former = rules
            .settings
            .former_recipients
            .iter()
            .any(|it| it.name == request.recipient);
        if recipient.is_none()
            && !is_former
            && self
                .context
                .records()
                .rows(&outbox.name(Collection::Outbox, &[]), None, 1)?
                .is_empty()
        {
            return Err(ApiError::not_found(
                "recipient",
                "the tenant's policy has no such recipient",
            ));
        }
        let transfer_blocked =
            is_caller_blocked || recipient.map_or(Ok(false), |it| self.is_blocked(outbox.tenant, it))?;
        let country = recipient.and_then(|it| Country::from_lower_case(&it.country.to_ascii_lowercase()));
        let mut pull = Pull {
            accountability: self,
            tenant_id,
            name: &request.recipient,
            outbox,
            caller: Caller {
                country,
                ..caller.clone()
            },
            may_disclose: recipient.is_some() && !transfer_blocked && rules.pause().is_none(),
            size: size.min(PAGE_MAX),
            page: Vec::new(),
            bytes: 0,
            scanned: 0,
            disclosed: Vec::new(),
            void: Vec::new(),
            ends: None,
        };
        let next_page_token = pull.fill(list, start).await?;
        self.ledger.store_reads(&pull.disclosed).await?;
        self.delete_void(outbox.tenant, pull.void).await?;
        // The log orders two changes correctly even if the clocks of their nodes differ.
        pull.page.sort_by_key(|(index, _)| *index);
        Ok(PullNotificationsResponse {
            notifications: pull
                .page
                .into_iter()
                .map(|(_, notification)| notification)
                .collect(),
            next_page_token,
            transfer_blocked,
        })
    }

    /// Deletes items that are void. Another call may do so first.
    async fn delete_void(&self, tenant: Kid, mut void: Vec<RecordWrite>) -> ApiResult<()> {
        void.truncate(limits::RECORD_WRITES_MAX);
        if void.is_empty() {
            return Ok(());
        }
        match self.context.records().write_control(tenant, void).await {
            Err(error) if error.reason == conflict().reason => Ok(()),
            deleted => deleted,
        }
    }

    /// Whether a recipient needs a transfer instrument and has none that is valid.
    fn is_blocked(&self, tenant: Kid, recipient: &Recipient) -> ApiResult<bool> {
        let today = self.context.groups.clock().date_or_own().day();
        Ok(!transfer::needs_none(&recipient.country, today)
            && transfer::basis(recipient, &self.documents(tenant)?, today).0 == TransferBasis::None)
    }
}

impl Pull<'_> {
    /// Reads the control group and then each data group, and returns the token of the next page.
    async fn fill(&mut self, list: usize, mut start: Vec<u8>) -> ApiResult<String> {
        let context = &self.accountability.context;
        if list == 0 {
            let prefix = self.outbox.name(Collection::Outbox, &[]);
            let mut after = self.outbox.name(Collection::Outbox, &std::mem::take(&mut start));
            while let rows @ [_, ..] = &context.records().rows(&prefix, Some(&after), self.size + 1)?[..] {
                if !self.add_all(rows, &mut after).await? {
                    return Ok(encode_cursor(0, position(&after)));
                }
            }
        }
        if !self.may_disclose {
            return Ok(String::new());
        }
        // A data group without a quorum must not hold up an erasure.
        if !self.page.is_empty() {
            return Ok(encode_cursor(1, &[]));
        }
        // The position of an update starts with its shard.
        if start.is_empty() {
            start.push(start_of(&context.groups, list.saturating_sub(1)).0);
        }
        let prefix = self.outbox.name(Collection::Update, &[]);
        let rows = self.size + 1;
        let mut after = self.outbox.name(Collection::Update, &start);
        context.barrier_of(context.groups.of_shard(after.shard())).await?;
        loop {
            let query = || RecordsUnder {
                prefix: prefix.clone(),
                after: Some(after.clone()),
                rows,
            };
            let (page, next) = context.groups.ask_from(after.shard(), query).await?;
            if !self.add_all(&page, &mut after).await? {
                return Ok(encode_cursor(
                    1 + list_of(&context.groups, after.shard()),
                    position(&after),
                ));
            }
            if page.is_empty() {
                let Some(next) = next else {
                    return Ok(String::new());
                };
                after = self.outbox.name(Collection::Update, &[next.0]);
                context.barrier_of(context.groups.of_shard(next)).await?;
            }
        }
    }

    /// Adds rows and advances `after` over them. Returns whether the page had space for all.
    async fn add_all(
        &mut self,
        rows: &[(RecordName, StoredRecord)],
        after: &mut RecordName,
    ) -> ApiResult<bool> {
        for (name, row) in rows {
            if self.page.len() == self.size || self.bytes >= PAGE_BYTES || self.scanned == SCAN_MAX {
                return Ok(false);
            }
            *after = name.clone();
            self.scanned += 1;
            if let Some(item) = self
                .accountability
                .context
                .records()
                .open(name.clone(), row.clone())?
            {
                self.add(item).await?;
            }
        }
        Ok(true)
    }

    /// Adds an item to the page unless it is held back.
    async fn add(&mut self, opened: Opened<OutboxItem>) -> ApiResult<()> {
        let accountability = self.accountability;
        let item = &opened.value;
        let person = item.people.first().map(|kid| stored_kid(kid)).transpose()?;
        let mut notification = Notification {
            id: notification_id(&opened.name, opened.version),
            kind: item.kind,
            time: Some(timestamp(TimeMs(item.time_ms))),
            purposes: item.purposes.clone(),
            conversation_id: hex::encode(&item.conversation),
            seq: item.seq,
            erasure_id: hex::encode(&item.erasure),
            ..Notification::default()
        };
        if item.kind() != Kind::Update {
            match accountability.notifier.readiness(item)? {
                Readiness::Due(time) => notification.time = Some(timestamp(time)),
                Readiness::Early => return Ok(()),
                Readiness::Void => {
                    self.void.push(RecordWrite::delete(
                        opened.name,
                        Expected::Version(opened.version),
                    ));
                    return Ok(());
                }
            }
        }
        if let Some(kid) = person.filter(|_| item.kind() != Kind::Erasure) {
            let status = accountability
                .gate
                .status(&*accountability.gate.rules(self.outbox.tenant)?, kid)?;
            notification.restricted = permit::is_restricted(status.as_ref().map(|it| &it.status))
                || accountability.context.keys.is_fenced(&kid);
            let is_held_back = match item.kind() == Kind::Update {
                true => !self.disclose(kid, &mut notification).await?,
                false => item.kind() == Kind::Link && (notification.restricted || !self.may_disclose),
            };
            if is_held_back {
                return Ok(());
            }
        }
        let tenant = accountability.context.known_tenant(self.tenant_id).await?;
        let people = item.people.iter().filter_map(|kid| Kid::try_from(&kid[..]).ok());
        let mut handles = people.map(|kid| handle(&tenant, self.name, kid));
        notification.handle = handles.next().unwrap_or_default();
        notification.linked_handles = handles.collect();
        self.page.push((opened.written.index, notification));
        Ok(())
    }

    /// Whether the recipient may yet be notified of an earlier end of a purpose, and would then delete a newer update.
    async fn has_pending_end(&mut self, person: Kid, purpose: &str) -> ApiResult<bool> {
        if self.ends.is_none() {
            let records = self.accountability.context.records();
            let prefix = self.outbox.name(Collection::Outbox, &[]);
            let mut ends = PendingEnds::default();
            let mut after = None;
            for _ in 0..SCAN_MAX / PAGE_MAX {
                let (page, last) = records
                    .fetch_page::<OutboxItem>(&prefix, after.as_ref(), PAGE_MAX)
                    .await?;
                for item in page
                    .iter()
                    .map(|it| &it.value)
                    .filter(|it| matches!(it.kind(), Kind::Withdrawal | Kind::Completion))
                {
                    for kid in &item.people {
                        let kid = stored_kid(kid)?;
                        ends.known
                            .extend(item.purposes.iter().map(|name| (kid, name.clone())));
                    }
                }
                ends.has_more = last.is_some();
                after = last;
                if !ends.has_more {
                    break;
                }
            }
            self.ends = Some(ends);
        }
        Ok(self
            .ends
            .as_ref()
            .is_some_and(|it| it.has_more || it.known.contains(&(person, purpose.to_owned()))))
    }

    /// Adds a person's attributes to an update, and returns whether the recipient may have them now.
    async fn disclose(&mut self, person: Kid, update: &mut Notification) -> ApiResult<bool> {
        let accountability = self.accountability;
        let tenant = self.outbox.tenant;
        let rules = accountability.gate.rules(tenant)?;
        let purpose = update.purposes.first().and_then(|name| rules.purpose(name));
        let Some(purpose) = purpose.filter(|it| it.recipients.iter().any(|name| name == self.name)) else {
            return Ok(false);
        };
        let attributes = match accountability
            .rights
            .permitted_attributes(tenant, person, purpose)
            .await
        {
            // The expiry of the last attribute must not wait for a new consent. That update discloses nothing.
            Err(error) if error.reason == ApiError::from(Refusal::ConsentRequired).reason => {
                let prefix = RecordName::new(Collection::Attribute, person, attribute_id(&purpose.name, ""));
                return Ok(accountability
                    .context
                    .records()
                    .fetch_rows(&prefix, None, 1)
                    .await?
                    .is_empty());
            }
            Err(error) if Refusal::caused(&error) => return Ok(false),
            attributes => attributes?,
        };
        let status = accountability.gate.status(&rules, person)?;
        if permit::entry(status.as_ref().map(|it| &it.status), &purpose.name).is_some_and(|it| it.has_ended)
            && self.has_pending_end(person, &purpose.name).await?
        {
            return Ok(false);
        }
        let object = Object::Disclosure(self.name.to_owned());
        let visit = accountability
            .ledger
            .visit(self.tenant_id, &self.caller, object, &purpose.name)
            .await?;
        self.disclosed.extend(visit.map(|visit| (visit, vec![person])));
        self.bytes += attributes
            .iter()
            .map(|it| it.name.len() + it.value.len())
            .sum::<usize>();
        update.attributes = attributes.into_iter().map(|it| (it.name, it.value)).collect();
        Ok(true)
    }
}
