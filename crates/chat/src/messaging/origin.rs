//! Remembers which conversation or person each record of an import file became, so that importing the file again does
//! not bring back what was erased. Only a keyed hash of the origin is stored.

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control;
use eunoe_core::data::ParticipantsOf;
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_keyring::Tenant;
use eunoe_proto::erasure::ErasureReason;
use eunoe_proto::record::ImportedLine;
use eunoe_types::{ConversationId, Fault, Incarnation, Kid};

use super::{ChatService, ConversationView};
use crate::inventory::Value;
use crate::storage::journal::{Entry, Journal};
use crate::storage::value_names::hash;

/// The most erasures of a tenant that are searched for one that an import could undo.
const ERASURES_MAX: usize = 1_000;

const ORIGIN_ERASED: &str = "ORIGIN_ERASED";

/// Whether an error states that what an origin became has been erased.
pub fn is_erased_origin(error: &ApiError) -> bool {
    error.reason == ORIGIN_ERASED
}

/// The file of an imported conversation or consent.
#[derive(Clone)]
pub struct OriginFile {
    /// Identifies it.
    pub id: Vec<u8>,
    /// Whether the importer leaves out erased people by itself.
    pub omits_erased: bool,
}

impl ChatService {
    /// Returns the name of the record for an origin that must be stored. Fails if the origin's conversation
    /// is erased.
    pub async fn new_origin(&self, tenant: &Tenant, origin: &[u8]) -> ApiResult<Option<RecordName>> {
        let records = self.context.records();
        if origin.is_empty() {
            return Ok(None);
        }
        // Request ids use the same key, and are text, which never starts with this byte.
        let id = tenant
            .lasting_lookup()
            .message_id(&[b"\xfforigin", origin].concat());
        let name = RecordName::new(Collection::ImportedLine, tenant.key().kid(), id.0);
        records.barriers(&name).await?;
        let Some(line) = records.fetch::<ImportedLine>(&name).await? else {
            return Ok(Some(name));
        };
        let kid = Kid::try_from(&line.value.conversation[..]);
        let kid = kid.map_err(|_| {
            self.context
                .groups
                .of_shard(name.shard())
                .damaged(Fault::broken("an imported line names no conversation"))
        })?;
        if self.context.groups.is_in_use(kid)? {
            return Ok(None);
        }
        // The two barriers ran in parallel, so the record may be newer than this node's keys.
        self.context.keys.barrier().await?;
        if self.context.groups.is_in_use(kid)? {
            return Ok(None);
        }
        let message = "a conversation was imported from this origin and has since been erased";
        Err(ApiError {
            field: Some("origin".into()),
            ..ApiError::precondition(ORIGIN_ERASED, message)
        })
    }

    /// Records in the control group since when a file is known. Fails if data was lost after that, because the lost origins
    /// and messages would have kept erased people out.
    pub async fn check_file(&self, tenant: &Tenant, file: &OriginFile) -> ApiResult<()> {
        let records = self.context.records();
        let groups = &self.context.groups;
        let kid = tenant.key().kid();
        let id = tenant
            .lasting_lookup()
            .message_id(&[b"\xfffile", &file.id[..]].concat());
        let entry = Entry::Import(id, self.context.incarnation(groups.last_recovery())?);
        let journal = Journal {
            records,
            tenant: kid,
            owner: kid,
        };
        let Some(first) = journal.first_like(entry)? else {
            return records.write_control(kid, vec![journal.write_of(entry)?]).await;
        };
        if first == entry || file.omits_erased {
            return Ok(());
        }
        let erasures = groups
            .control()
            .with_view(|view| control::erasures_of(view, &kid, None, ERASURES_MAX))??;
        let is_expiry =
            |(_, row): &(_, control::ErasureRow)| i32::from(row.reason) == ErasureReason::Retention as i32;
        if erasures.len() < ERASURES_MAX && erasures.iter().all(is_expiry) {
            return Ok(());
        }
        let message = "this file was imported before a restore or the recovery of a group, so it may bring erased people \
                       back: list them with `--erased`";
        Err(ApiError {
            field: Some("origin_file".into()),
            ..ApiError::precondition("ORIGINS_LOST", message)
        })
    }

    /// Returns whether a conversation's title had been replaced when a restore or a recovery lost the conversation.
    pub(super) fn had_other_title(&self, tenant: Kid, id: &ConversationId) -> ApiResult<bool> {
        let journal = Journal {
            records: self.context.records(),
            tenant,
            owner: id.kid(),
        };
        Ok(journal
            .lost_names(&[Entry::FormerDetails])?
            .contains(&hash(Value::Title, "")))
    }

    /// Adds to the view of an imported conversation whose removal was lost with the conversation.
    #[boxed]
    pub async fn add_lost_removals(&self, view: &mut ConversationView) -> ApiResult<()> {
        let groups = &self.context.groups;
        let id = view.id;
        if self.context.incarnation(groups.last_recovery())? == Incarnation(1) {
            return Ok(());
        }
        view.desk.after_loss = true;
        self.context.barriers(&id).await?;
        for (at, row) in groups.of(&id).ask(ParticipantsOf(id)).await?.iter().enumerate() {
            let entries = self
                .context
                .records()
                .rows(&Entry::Removal(row.kid).name(id.kid()), None, 1)?;
            if !entries.is_empty() && !view.desk.removed.contains(&at) {
                view.desk.lost_removals.push(at);
            }
        }
        Ok(())
    }

    /// Stores the record that [`new_origin`](Self::new_origin) named.
    pub async fn store_origin(&self, tenant: Kid, name: Option<RecordName>, became: Kid) -> ApiResult<()> {
        let Some(name) = name else { return Ok(()) };
        let line = ImportedLine {
            conversation: became.0.to_vec().into(),
        };
        let write = self
            .context
            .records()
            .put(name, &[tenant], Expected::Any, &line)?;
        self.context.records().write_data(vec![write]).await
    }
}
