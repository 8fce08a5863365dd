//! Reads and writes encrypted records (docs/design/rights.md#records). The content of each is a protocol
//! message.
//!
//! A read passes no barrier. Those of the control group are synchronous, and the `fetch` methods read either kind of
//! group. Pass the barriers before returning anything to a caller.

mod fenced;

use std::time::Duration;

use bytes::Bytes;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::custody::keys::{BARRIER_TIMEOUT, Keys};
use eunoe_cluster::env::SystemEntropy;
use eunoe_cluster::groups::{DataGroup, Groups, SubmitError};
use eunoe_core::control::{self, Command, RightsAction, RightsCommand, WriteRecords};
use eunoe_core::data::{self, Operation, RecordOf, RecordsUnder};
use eunoe_core::record::{self, Expected, RecordName, RecordWrite, Sealed, StoredRecord, Written};
use eunoe_crypto::{ContentKey, Entropy as _, KeyRefs, RecordAad, SecretBytes, open, seal};
use eunoe_types::{ConversationId, ErrorCode, Fault, GroupId, Kid, Retry, limits};
use prost::Message;
use tokio::time::Instant;
use zeroize::Zeroizing;

use crate::gate::permitted::Permitted;

/// The reason of the error for a write that another one overtook.
const CONFLICT: &str = "RECORD_CHANGED";
/// Maximum attempts of a call whose writes conflict with others.
const ATTEMPTS: usize = 16;
/// How long a call waits for a new cluster to raise its version, and a write for queue capacity.
const WAIT_MAX: Duration = Duration::from_secs(6);

/// A kind of record that the policy check does not withhold: rules, evidence and bookkeeping. Attributes, labels,
/// fields and automated decisions are content, and are read only under a [`Permitted`] name.
pub trait Ungated: Message + Default {}

/// A kind of record that only the control group stores.
pub trait InControl: Message + Default {}

macro_rules! mark {
    ($trait:ident: $($module:ident::{$($record:ident),*}),*) => {
        $($(impl $trait for eunoe_proto::$module::$record {})*)*
    };
}

mark! { InControl:
    policy::{ProcessingPolicy},
    record::{CaseFacts, Deliveries, ErasureNote, Job, Settings, Status, StoredBreach, StoredDocument},
    record::{LossOrigin, Losses, Move, StoredUsage, TenantName},
    rights::{Case, Hold}
}

impl<T: InControl> Ungated for T {}

mark! { Ungated:
    record::{ImportedLine, LedgerEntry, OutboxItem, ReadMarker, ReaderProfile, Reference, Unused},
    rights::{NoticeShown, PurposeDecision}
}

/// A decrypted record.
pub struct Opened<T> {
    /// The name that it is stored under.
    pub name: RecordName,
    /// Its content.
    pub value: T,
    /// The version that a conditional write must expect.
    pub version: u64,
    /// The keys that it is encrypted under.
    pub refs: KeyRefs,
    /// When it was written.
    pub written: Written,
}

/// The readable records of a page, and the name after which the next page starts. `None` after the last page.
pub(crate) type Page<T> = (Vec<Opened<T>>, Option<RecordName>);

/// Access to the records of all groups.
#[derive(Clone, Copy)]
pub struct Records<'a> {
    pub(crate) keys: &'a Keys,
    /// The groups that store the records.
    pub groups: &'a Groups,
}

impl<'a> Records<'a> {
    /// The data group that stores a record. `None` if the control group does.
    pub(crate) fn group(self, name: &RecordName) -> Option<DataGroup<'a>> {
        (!name.collection.is_control()).then(|| self.groups.of_shard(name.shard()))
    }

    /// The id of the group that stores a record.
    pub fn group_id(self, name: &RecordName) -> GroupId {
        self.group(name).map_or(GroupId::CONTROL, DataGroup::id)
    }

    /// Passes the barriers of a record's group and of the control group.
    pub async fn barriers(self, name: &RecordName) -> ApiResult<()> {
        let Some(group) = self.group(name) else {
            return self.keys.barrier().await.map(drop);
        };
        let data = Box::pin(self.keys.while_held(group.barrier(BARRIER_TIMEOUT)));
        let (control, data) = tokio::join!(self.keys.barrier(), data);
        control?;
        data??;
        Ok(())
    }

    /// Returns a record of the control group, unless it does not exist or one of its keys is fenced or erased.
    pub fn get<T: InControl>(self, name: &RecordName) -> ApiResult<Option<Opened<T>>> {
        let stored = self
            .groups
            .control()
            .with_view(|view| record::get(view, name))??;
        stored.map_or(Ok(None), |stored| self.decrypt(name.clone(), stored))
    }

    /// Returns a page of the control group's records whose names start with `prefix`.
    pub fn page<T: InControl>(
        self,
        prefix: &RecordName,
        after: Option<&RecordName>,
        size: usize,
    ) -> ApiResult<Page<T>> {
        self.open_all(self.rows(prefix, after, size)?)
    }

    /// Like [`page`](Self::page), without decrypting.
    pub fn rows(
        self,
        prefix: &RecordName,
        after: Option<&RecordName>,
        size: usize,
    ) -> ApiResult<Vec<(RecordName, StoredRecord)>> {
        if !prefix.collection.is_control() {
            return Err(ApiError::internal(
                "the control group does not store this collection",
            ));
        }
        Ok(self
            .groups
            .control()
            .with_view(|view| record::scan(view, prefix, after, size))??)
    }

    /// Returns all such records, in a collection whose size is limited.
    pub fn all<T: InControl>(self, prefix: &RecordName) -> ApiResult<Vec<Opened<T>>> {
        let mut found = Vec::new();
        let mut after = None;
        loop {
            let (page, last) = self.page(prefix, after.as_ref(), limits::PAGE_MAX)?;
            found.extend(page);
            after = last;
            if after.is_none() {
                return Ok(found);
            }
        }
    }

    /// Like [`get`](Self::get), in any group.
    pub async fn fetch<T: Ungated>(self, name: &RecordName) -> ApiResult<Option<Opened<T>>> {
        self.read(name).await
    }

    /// Like [`fetch`](Self::fetch), for a record with content.
    pub async fn fetch_permitted<T: Message + Default>(
        self,
        name: &Permitted<RecordName>,
    ) -> ApiResult<Option<Opened<T>>> {
        self.read(name).await
    }

    async fn read<T: Message + Default>(self, name: &RecordName) -> ApiResult<Option<Opened<T>>> {
        let stored = match self.group(name) {
            Some(group) => group.ask(RecordOf(name.clone())).await?,
            None => self
                .groups
                .control()
                .with_view(|view| record::get(view, name))??,
        };
        stored.map_or(Ok(None), |stored| self.decrypt(name.clone(), stored))
    }

    /// Like [`page`](Self::page), in any group.
    pub async fn fetch_page<T: Ungated>(
        self,
        prefix: &RecordName,
        after: Option<&RecordName>,
        size: usize,
    ) -> ApiResult<Page<T>> {
        self.open_all(self.fetch_rows(prefix, after, size).await?)
    }

    /// Like [`fetch_page`](Self::fetch_page), for records with content.
    pub async fn fetch_page_permitted<T: Message + Default>(
        self,
        prefix: &Permitted<RecordName>,
        after: Option<&RecordName>,
        size: usize,
    ) -> ApiResult<Page<T>> {
        self.open_all(self.fetch_rows(prefix, after, size).await?)
    }

    /// Like [`rows`](Self::rows), in any group.
    pub async fn fetch_rows(
        self,
        prefix: &RecordName,
        after: Option<&RecordName>,
        rows: usize,
    ) -> ApiResult<Vec<(RecordName, StoredRecord)>> {
        let Some(group) = self.group(prefix) else {
            return self.rows(prefix, after, rows);
        };
        let prefix = prefix.clone();
        let after = after.cloned();
        Ok(group.ask(RecordsUnder { prefix, after, rows }).await?)
    }

    fn open_all<T: Message + Default>(self, rows: Vec<(RecordName, StoredRecord)>) -> ApiResult<Page<T>> {
        let last = rows.last().map(|(name, _)| name.clone());
        let opened = rows
            .into_iter()
            .filter_map(|(name, row)| self.decrypt(name, row).transpose());
        Ok((opened.collect::<ApiResult<_>>()?, last))
    }

    /// Decrypts a record, unless one of its keys is fenced or erased.
    pub fn open<T: Ungated>(self, name: RecordName, stored: StoredRecord) -> ApiResult<Option<Opened<T>>> {
        self.decrypt(name, stored)
    }

    /// Like [`open`](Self::open), for a record with content.
    pub fn open_permitted<T: Message + Default>(
        self,
        name: &Permitted<RecordName>,
        stored: StoredRecord,
    ) -> ApiResult<Option<Opened<T>>> {
        self.decrypt(RecordName::clone(name), stored)
    }

    fn decrypt<T: Message + Default>(
        self,
        name: RecordName,
        stored: StoredRecord,
    ) -> ApiResult<Option<Opened<T>>> {
        let key = self.keys.content_key(&stored.sealed.refs)?;
        key.map(|key| self.decrypt_with(&key, name, stored)).transpose()
    }

    fn decrypt_with<T: Message + Default>(
        self,
        key: &ContentKey,
        name: RecordName,
        StoredRecord { sealed, written }: StoredRecord,
    ) -> ApiResult<Opened<T>> {
        let content = self.plaintext(key, &name, &sealed)?;
        let value =
            T::decode(content.expose()).map_err(|_| self.damaged(&name, "a record does not decode"))?;
        Ok(Opened {
            name,
            value,
            version: sealed.version,
            refs: sealed.refs,
            written,
        })
    }

    /// Like [`open_permitted`](Self::open_permitted), without decoding the content.
    pub fn open_encoded(
        self,
        name: &Permitted<RecordName>,
        sealed: &Sealed,
    ) -> ApiResult<Option<SecretBytes>> {
        let key = self.keys.content_key(&sealed.refs)?;
        key.map(|key| self.plaintext(&key, name, sealed)).transpose()
    }

    fn plaintext(self, key: &ContentKey, name: &RecordName, sealed: &Sealed) -> ApiResult<SecretBytes> {
        let aad = RecordAad {
            realm: self.keys.unsealed()?.realm(),
            name: &name.key(),
            version: sealed.version,
        };
        open(key, &aad, &sealed.envelope).map_err(|_| self.damaged(name, "a record does not decrypt"))
    }

    fn damaged(self, name: &RecordName, what: &'static str) -> ApiError {
        match self.group(name) {
            Some(group) => group.damaged(Fault::broken(what)).into(),
            None => Fault::broken(what).into(),
        }
    }

    /// Encrypts a record under its owner's key and under `keys`, which must include the tenant's.
    pub fn put(
        self,
        name: RecordName,
        keys: &[Kid],
        expected: Expected,
        value: &impl Message,
    ) -> ApiResult<RecordWrite> {
        self.put_encoded(name, keys, expected, &Zeroizing::new(value.encode_to_vec()))
    }

    /// Like [`put`](Self::put), for content that is the encoding of the collection's message.
    pub fn put_encoded(
        self,
        name: RecordName,
        keys: &[Kid],
        expected: Expected,
        content: &[u8],
    ) -> ApiResult<RecordWrite> {
        let mut refs = Vec::with_capacity(keys.len() + 1);
        for kid in keys.iter().filter(|kid| **kid != name.owner).chain([&name.owner]) {
            refs.push(self.keys.key(*kid)?.ok_or_else(ApiError::erased)?.newest());
        }
        let refs = KeyRefs::new(refs).map_err(|_| not_encrypted())?;
        let key = self.keys.content_key(&refs)?.ok_or_else(ApiError::erased)?;
        self.encrypt_with(&key, refs, name, expected, content)
    }

    fn encrypt_with(
        self,
        key: &ContentKey,
        refs: KeyRefs,
        name: RecordName,
        expected: Expected,
        content: &[u8],
    ) -> ApiResult<RecordWrite> {
        let mut version = [0; 8];
        SystemEntropy.fill(&mut version).map_err(|_| not_encrypted())?;
        let aad = RecordAad {
            realm: self.keys.unsealed()?.realm(),
            name: &name.key(),
            version: u64::from_be_bytes(version),
        };
        let envelope = seal(key, &aad, content, &mut SystemEntropy).map_err(|_| not_encrypted())?;
        let sealed = Sealed {
            version: aad.version,
            refs,
            envelope,
        };
        Ok(RecordWrite {
            name,
            expected,
            sealed: Some(sealed),
        })
    }

    /// Encrypts new content for a record, under the same keys. The write fails if the record has changed.
    pub fn replace<T: Message>(self, read: &Opened<T>, value: &T) -> ApiResult<RecordWrite> {
        let keys = Vec::from_iter(read.refs.as_slice().iter().map(|key| key.kid));
        self.put(read.name.clone(), &keys, unchanged(Some(read)), value)
    }

    /// Writes records of one data group, all or none.
    pub async fn write_data(self, writes: Vec<RecordWrite>) -> ApiResult<()> {
        let Some(first) = writes.first() else {
            return Ok(());
        };
        // Operations are routed by conversation, of which only the first byte counts.
        let route = ConversationId([first.name.shard().0; 16]);
        let count = writes.len();
        let operation = data::encode_operation(&Operation::WriteRecords(writes));
        check_size(count, operation.len())?;
        let submitted = self
            .groups
            .submit(&route, operation, Instant::now() + WAIT_MAX)
            .await?;
        let reply = submitted.await.unwrap_or(Err(SubmitError::Unknown))?;
        if reply == data::Reply::Rejected(data::Rejection::RecordConflict) {
            return Err(conflict());
        }
        (reply == data::Reply::RecordsWritten)
            .then_some(())
            .ok_or_else(ApiError::erased)
    }

    /// Like [`write_control`](Self::write_control), for records that a restore must not lose unnoticed.
    pub async fn write_binding(self, tenant: Kid, writes: Vec<RecordWrite>) -> ApiResult<()> {
        let batch = WriteRecords {
            writes,
            is_binding: true,
            ..WriteRecords::default()
        };
        propose(self.groups, tenant, RightsAction::Write(batch)).await
    }

    /// Writes a tenant's records to the control group, all or none. No processing depends on them.
    pub async fn write_control(self, tenant: Kid, writes: Vec<RecordWrite>) -> ApiResult<()> {
        let batch = WriteRecords {
            writes,
            ..WriteRecords::default()
        };
        propose(self.groups, tenant, RightsAction::Write(batch)).await
    }
}

fn not_encrypted() -> ApiError {
    ApiError::internal("failed to encrypt a record")
}

/// Proposes an action to the control group.
pub async fn propose(groups: &Groups, tenant: Kid, action: RightsAction) -> ApiResult<()> {
    let command = encode_command(groups, tenant, action)?;
    let mut turn = groups.control().turn().await;
    check_reply(&groups.propose_control_in(&mut turn, command).await?)
}

/// Encodes what [`propose`] would send.
pub fn encode_command(groups: &Groups, tenant: Kid, action: RightsAction) -> ApiResult<Bytes> {
    let count = match &action {
        RightsAction::Write(WriteRecords { writes, .. }) | RightsAction::PlaceHold { writes, .. } => {
            writes.len()
        }
        RightsAction::Pin { .. }
        | RightsAction::ReleaseHold(_)
        | RightsAction::ConfirmRestore
        | RightsAction::MarkErased(_) => 0,
    };
    let time = groups.clock().date_or_own();
    let command = Command::Rights(RightsCommand { tenant, time, action }).encode();
    check_size(count, command.len())?;
    Ok(command.into())
}

/// Fails if the control group has rejected such a command.
pub fn check_reply(reply: &[u8]) -> ApiResult<()> {
    match control::Reply::decode(reply).map_err(Fault::from)? {
        control::Reply::Rejected(rejection) => Err(rejection_error(rejection)),
        control::Reply::Done | control::Reply::Keys(_) | control::Reply::Erasure { .. } => Ok(()),
    }
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "the other rejections belong to other commands"
)]
fn rejection_error(rejection: control::Rejection) -> ApiError {
    match rejection {
        control::Rejection::RecordConflict => conflict(),
        control::Rejection::KeyErased => ApiError::erased(),
        control::Rejection::NoSuchHold => ApiError::not_found("hold_id", "no such hold"),
        control::Rejection::TooManyHolds => {
            let message = "a tenant may have at most 1,000 legal holds";
            ApiError::new(ErrorCode::ResourceExhausted, "TOO_MANY_HOLDS", message)
        }
        control::Rejection::RequestIdReused => ApiError::request_id_reused(),
        control::Rejection::TooLate | control::Rejection::Superseded => {
            ApiError::precondition("TOO_LATE", "the erasure can no longer be cancelled")
        }
        _ => ApiError::internal("the control group rejected a write of records"),
    }
}

/// A command that is too large would not decode, which stops every node.
fn check_size(writes: usize, bytes: usize) -> ApiResult<()> {
    if writes <= limits::RECORD_WRITES_MAX && bytes < limits::COMMAND_BYTES_MAX - 1_024 {
        return Ok(());
    }
    let message = "the change affects too many records to be stored atomically";
    Err(ApiError::new(
        ErrorCode::ResourceExhausted,
        "TOO_MANY_RECORDS",
        message,
    ))
}

/// The error for a write that another one overtook.
pub fn conflict() -> ApiError {
    ApiError {
        retry: Retry::SameRequestId,
        ..ApiError::new(
            ErrorCode::Aborted,
            CONFLICT,
            "another call changed the same record; try again",
        )
    }
}

/// Returns whether another write overtook the one that failed.
pub fn is_conflict(error: &ApiError) -> bool {
    error.reason == CONFLICT
}

/// Returns the state that a write must expect to replace what was read.
pub fn unchanged<T>(read: Option<&Opened<T>>) -> Expected {
    read.map_or(Expected::Absent, |read| Expected::Version(read.version))
}

/// Runs `attempt`, which reads and then writes records, until no other write overtakes it.
pub async fn retry_conflicts<T, F>(attempt: impl Fn() -> F) -> ApiResult<T>
where
    F: Future<Output = ApiResult<T>>,
{
    for _ in 1..ATTEMPTS {
        match Box::pin(attempt()).await {
            Err(error) if is_conflict(&error) => {}
            result => return result,
        }
    }
    Box::pin(attempt()).await
}
