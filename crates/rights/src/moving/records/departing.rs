//! Turns a stored record into an item. Most leave as they are. Jobs and notifications refer to erasures, which stay.

use bytes::Bytes;
use eunoe_chat::call::requester::RequesterIdentity;
use eunoe_chat::gate::permitted::Permitted;
use eunoe_chat::moving::departure::{Sink as _, id_bytes};
use eunoe_cluster::api_error::ApiResult;
use eunoe_core::control::{Command, RequestErasure};
use eunoe_core::record::{Collection, RecordName, Sealed};
use eunoe_proto::accountability::NotificationKind;
use eunoe_proto::record::{Job, OutboxItem, Status};
use eunoe_proto::rights::MovedRecord;
use eunoe_proto::rights::move_item::Item;
use eunoe_types::{Kid, Role};
use prost::Message as _;

use crate::moving::export::Export;
use crate::notifier::erasures::erasure_of;
use crate::notifier::item::Outbox;
use crate::stored::{deferral_of, stored_kid};

impl Export<'_> {
    /// Sends a record, unless it has ended or has no use in the target.
    pub(in crate::moving) fn send_record(&mut self, name: &RecordName, sealed: &Sealed) -> ApiResult<()> {
        let context = &self.service.context;
        let mut keys = Vec::new();
        for kid in sealed.refs.as_slice().iter().map(|key| key.kid) {
            let row = context.groups.key_state(&kid)?;
            if row.is_none_or(|row| row.created_leaf >= self.log_size) {
                return Ok(());
            }
            if kid != self.tenant && kid != name.owner {
                keys.push(id_bytes(kid.0));
            }
        }
        let Some(content) = context
            .records()
            .open_encoded(&Permitted::for_move(name.clone()), sealed)?
        else {
            return Ok(());
        };
        let mut record = MovedRecord {
            collection: name.collection as u32,
            owner: id_bytes(name.owner.0),
            id: name.id.clone().into(),
            keys,
            value: Bytes::copy_from_slice(content.expose()),
            party: String::new(),
        };
        let is_notification = [Collection::Outbox, Collection::Update].contains(&name.collection);
        let is_needed = match name.collection == Collection::Job {
            true => self.complete_job(&mut record)?,
            false => !is_notification || self.complete_notification(name, &mut record)?,
        };
        if is_needed {
            self.page.push(Item::Record(record));
        }
        Ok(())
    }

    /// Lets a job carry its key's deferred erasure, and returns whether the key moves.
    fn complete_job(&self, record: &mut MovedRecord) -> ApiResult<bool> {
        let context = &self.service.context;
        let kid = stored_kid(&record.id)?;
        let mut job = Job::decode(&record.value[..]).unwrap_or_default();
        // One that it still carries may have started and been cancelled. The target would start that again.
        job.erasure = Bytes::new();
        if let Some(deferral) = deferral_of(context, self.tenant, kid)? {
            record.party = self.requester(&deferral.request)?;
            job.is_joined = deferral.is_joined;
            job.lifted_ms = deferral.lifted.map_or(0, |time| time.0);
            job.covers_newer_key = self.service.erasure.rights.covers_newer_key(&deferral)?;
            job.erasure = Command::RequestErasure(deferral.request).encode().into();
        }
        record.value = job.encode_to_vec().into();
        Ok(context.groups.is_in_use(kid)?)
    }

    /// Returns the name of an erasure's requester, if it can be guessed. The request has only a MAC of it.
    fn requester(&self, request: &RequestErasure) -> ApiResult<String> {
        let name = RecordName::new(Collection::Status, request.target, []);
        let status = self.service.context.records().get::<Status>(&name)?;
        let person = status.map(|it| RequesterIdentity::of_user(&it.value.reference));
        let roles = [Role::Platform, Role::Dpo].map(|role| RequesterIdentity::of_role(role, false));
        for guess in person.into_iter().chain(roles) {
            for by_token in [false, true] {
                let name = guess.name.clone();
                let guess = RequesterIdentity { name, by_token };
                if self
                    .service
                    .erasure
                    .requester(request.target, &request.id, &guess)?
                    == Some(request.requester)
                {
                    return Ok(guess.name);
                }
            }
        }
        Ok(String::new())
    }

    /// Names a notification's recipient, and returns whether it is still to be delivered.
    fn complete_notification(&self, name: &RecordName, record: &mut MovedRecord) -> ApiResult<bool> {
        let context = &self.service.context;
        let recipients = self.service.notifier.all_recipients(self.tenant)?;
        let has_it = |it: &String| {
            name.id
                .starts_with(&Outbox::new(self.tenant, it).name(name.collection, &[]).id)
        };
        let Some(recipient) = recipients.into_iter().find(has_it) else {
            return Ok(false);
        };
        record.party = recipient;
        let item = OutboxItem::decode(&record.value[..]).unwrap_or_default();
        if item.kind() == NotificationKind::Erasure {
            let erasure = context.erasure_row(&erasure_of(&item)?)?;
            return Ok(item.is_erased_elsewhere
                || erasure.is_some_and(|row| row.has_started() && row.state.cancelled().is_none()));
        }
        for kid in item.people.iter().filter_map(|kid| Kid::try_from(&kid[..]).ok()) {
            if context.groups.is_in_use(kid)? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
