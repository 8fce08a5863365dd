//! Relates key ids to references. The ledger stores only key ids, so a name is gone with its person's key.

use eunoe_cluster::api_error::ApiResult;
use eunoe_core::data;
use eunoe_core::record::{Collection, Expected, RecordName, RecordWrite};
use eunoe_keyring::Tenant;
use eunoe_proto::accountability::Accessor;
use eunoe_proto::record::Reference;
use eunoe_types::{Kid, Role, limits};

use super::AccessLedger;
use crate::call::keyed::lasting;
use crate::gate::permitted::Permitted;
use crate::gate::subject::Subject;
use crate::storage::scan::Conversations;

/// Number of conversations that are searched for a person's reference.
const CONVERSATIONS_MAX: usize = 64;

impl AccessLedger {
    /// Returns the key of a person who reads. Staff get a key and a stored reference on their first read, so
    /// that the ledger can name them even if they take part in no conversation.
    pub async fn reader_key(&self, tenant: &Tenant, role: Role, name: &str) -> ApiResult<Option<Kid>> {
        let known = self.gate.current_key(tenant, name)?;
        if role == Role::Subject || known.is_some_and(|kid| self.buffer.named.get(&kid).is_some()) {
            return Ok(known);
        }
        Box::pin(self.register_reader(tenant, name.to_owned()))
            .await
            .map(Some)
    }

    async fn register_reader(&self, tenant: &Tenant, mut subject: String) -> ApiResult<Kid> {
        let keys = &self.context.keys;
        let tenant_kid = tenant.key().kid();
        self.gate
            .respell(tenant, &*self.gate.rules(tenant_kid)?, "token", &mut subject)?;
        let kid = self.gate.current_or_new_key(tenant, &subject).await?;
        let name = RecordName::new(Collection::Reference, kid, []);
        if self.context.records().fetch::<Reference>(&name).await?.is_none() {
            let write =
                self.context
                    .records()
                    .put(name, &[tenant_kid], Expected::Any, &Reference { subject })?;
            keys.while_held(self.context.records().write_data(vec![write]))
                .await??;
        }
        self.buffer.named.insert(kid, ());
        Ok(kid)
    }

    /// Returns the write that stores a person's reference for as long as their attributes of a purpose.
    pub fn reference_write(
        &self,
        subject: &Subject,
        purpose: &str,
        keys: &[Kid],
    ) -> ApiResult<Option<RecordWrite>> {
        if subject.reference.is_empty() {
            return Ok(None);
        }
        let name = subject.record(Collection::Reference, purpose)?;
        let subject = subject.reference.clone();
        self.context
            .records()
            .put(name, keys, Expected::Any, &Reference { subject })
            .map(Some)
    }

    /// Returns a key's reference , without a barrier. Empty if none is stored, or the person is erased.
    pub async fn reference_of(&self, kid: Kid) -> ApiResult<String> {
        let prefix = RecordName::new(Collection::Reference, kid, []);
        let mut after = None;
        loop {
            let page =
                self.context
                    .records()
                    .fetch_page::<Reference>(&prefix, after.as_ref(), limits::PAGE_MAX);
            let (stored, last) = page.await?;
            if let Some(stored) = stored.into_iter().next() {
                return Ok(stored.value.subject);
            }
            after = last;
            if after.is_none() {
                break;
            }
        }
        let groups = &self.context.groups;
        let mut conversations = Conversations::of(groups, kid);
        for _ in 0..CONVERSATIONS_MAX {
            let Some((id, _)) = conversations.next().await? else {
                break;
            };
            let row = groups.of(&id).ask(data::ParticipantByKey(id, kid)).await?;
            let person = row
                .map(|(_, row)| {
                    self.cipher
                        .decrypt_participant(&id, &Permitted::for_accountability(row))
                })
                .transpose()?;
            if let Some(reference) = person.and_then(|person| person.subject.ok()) {
                return Ok(reference);
            }
        }
        Ok(String::new())
    }
}

/// Describes a reader without their reference.
pub fn accessor(tenant: &Tenant, role: &str, person: Option<Kid>) -> Accessor {
    let pseudonym =
        person.map(|kid| hex::encode(&lasting(tenant, "reader", &[&tenant.lasting_id(kid)])[..6]));
    Accessor {
        role: role.to_owned(),
        pseudonym: pseudonym.unwrap_or_default(),
        ..Accessor::default()
    }
}
