//! The register of a tenant's compliance documents. The transparency log commits to each entry.

use eunoe_boxed::boxed;
use eunoe_chat::call::random_id;
use eunoe_chat::records::{self, retry_conflicts, unchanged};
use eunoe_chat::wire::{bounded, id16, optional_time, required, stored_time, unknown_value};
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_core::control::{RightsAction, WriteRecords};
use eunoe_core::placement::Site;
use eunoe_core::record::{Collection, Expected, RecordName};
use eunoe_evidence::{DocumentRecord, LoggedStatement as _};
use eunoe_proto::accountability::{
    AddDocumentRequest, AddDocumentResponse, Document, DocumentKind, ListDocumentsRequest,
    ListDocumentsResponse, RevokeDocumentRequest, RevokeDocumentResponse,
};
use eunoe_proto::policy::ProcessingPolicy;
use eunoe_proto::record::StoredDocument;
use eunoe_types::{ErrorCode, Kid, TenantId, TimeMs};

use super::AccountabilityService;
use super::recipients::transfer::is_instrument;

/// Maximum documents per tenant.
const DOCUMENTS_MAX: usize = 1_000;
/// Maximum bytes of a title or party.
const LINE_BYTES_MAX: usize = 256;

/// Returns the statement that the log commits to.
pub(crate) fn statement(tenant: &TenantId, document: &Document, salt: &[u8]) -> DocumentRecord {
    DocumentRecord {
        tenant: tenant.as_str().to_owned(),
        id: document.id.clone(),
        kind: document
            .kind()
            .as_str_name()
            .trim_start_matches("DOCUMENT_KIND_")
            .to_owned(),
        title: document.title.clone(),
        party: document.party.clone(),
        sha256: document.sha256[..].try_into().unwrap_or_default(),
        issued_ms: stored_time(document.issue_time).0,
        expires_ms: stored_time(document.expire_time).0,
        recorded_ms: stored_time(document.record_time).0,
        revoked_ms: stored_time(document.revoke_time).0,
        salt: salt.to_vec(),
    }
}

fn with_validity(document: Document, now: TimeMs) -> Document {
    let has_expired = document.expire_time.is_some() && stored_time(document.expire_time) <= now;
    // Nodes' clocks differ slightly, so a document without a later date is in effect immediately on all.
    let is_early = stored_time(document.issue_time) > stored_time(document.record_time).max(now);
    let valid = !is_early && !has_expired && document.revoke_time.is_none();
    Document { valid, ..document }
}

/// Checks a new document, and returns the fields that the caller may set, and an instrument's country.
fn validated(given: &Document, policy: Option<&ProcessingPolicy>) -> ApiResult<Document> {
    let kind = given.kind();
    if kind == DocumentKind::Unspecified {
        return Err(unknown_value("kind", DocumentKind::as_str_name));
    }
    required("title", &given.title, LINE_BYTES_MAX)?;
    bounded(
        "party",
        &given.party,
        usize::from(kind == DocumentKind::Agreement),
        LINE_BYTES_MAX,
    )?;
    if given.sha256.len() != 32 {
        return Err(ApiError::invalid("sha256", "must have 32 bytes"));
    }
    let issued = optional_time("issue_time", given.issue_time)?;
    match optional_time("expire_time", given.expire_time)? {
        Some(expiry) if expiry <= issued.unwrap_or(TimeMs(0)) => {
            return Err(ApiError::invalid("expire_time", "must be after the issue time"));
        }
        None if is_instrument(kind) => {
            return Err(ApiError::invalid(
                "expire_time",
                "must be set for a transfer instrument",
            ));
        }
        Some(_) | None => {}
    }
    let mut document = Document {
        kind: given.kind,
        title: given.title.clone(),
        party: given.party.clone(),
        sha256: given.sha256.clone(),
        issue_time: given.issue_time,
        expire_time: given.expire_time,
        ..Document::default()
    };
    if is_instrument(kind) {
        let recipient = policy.and_then(|policy| policy.recipients.iter().find(|it| it.name == given.party));
        let recipient =
            recipient.ok_or_else(|| ApiError::invalid("party", "must be one of the policy's recipients"))?;
        document.country.clone_from(&recipient.country);
    }
    if kind == DocumentKind::Facility {
        let site = Site::parse(&given.party)
            .map_err(|_| ApiError::invalid("party", "must be a site, such as de/fra/fra1"))?;
        site.as_str().clone_into(&mut document.party);
    }
    Ok(document)
}

impl AccountabilityService {
    /// Returns a tenant's documents with their salts from this node's state, oldest first.
    pub(super) fn salted_documents(&self, tenant: Kid) -> ApiResult<Vec<(Document, Vec<u8>)>> {
        let stored = self.context.records().all::<StoredDocument>(&RecordName::new(
            Collection::Document,
            tenant,
            [],
        ))?;
        let now = stored_time(self.context.now());
        let split = |it: StoredDocument| {
            (
                with_validity(it.document.unwrap_or_default(), now),
                it.salt.to_vec(),
            )
        };
        let mut documents: Vec<_> = stored.into_iter().map(|it| split(it.value)).collect();
        documents.sort_by_key(|(document, _)| stored_time(document.record_time));
        Ok(documents)
    }

    /// Like [`salted_documents`](Self::salted_documents), without the salts.
    pub(super) fn documents(&self, tenant: Kid) -> ApiResult<Vec<Document>> {
        Ok(self
            .salted_documents(tenant)?
            .into_iter()
            .map(|(document, _)| document)
            .collect())
    }

    /// Returns a tenant's documents.
    #[boxed]
    pub async fn list_documents(
        &self,
        tenant: &TenantId,
        _request: ListDocumentsRequest,
    ) -> ApiResult<ListDocumentsResponse> {
        let documents = self.documents(self.context.start_call(tenant).await?)?;
        Ok(ListDocumentsResponse { documents })
    }

    /// Records a document.
    #[boxed]
    pub async fn add_document(
        &self,
        tenant: &TenantId,
        request: AddDocumentRequest,
    ) -> ApiResult<AddDocumentResponse> {
        let given = request
            .document
            .ok_or_else(|| ApiError::invalid("document", "must be set"))?;
        let id = self
            .gate
            .id_for(tenant, Collection::Document, &request.request_id)
            .await?;
        let document = retry_conflicts(|| self.try_add_document(tenant, id, &given)).await?;
        Ok(AddDocumentResponse {
            document: Some(with_validity(document, stored_time(self.context.now()))),
        })
    }

    async fn try_add_document(
        &self,
        tenant_id: &TenantId,
        id: [u8; 16],
        given: &Document,
    ) -> ApiResult<Document> {
        let tenant = self.context.start_call(tenant_id).await?;
        let rules = self.gate.rules(tenant)?;
        let policy = rules.settings.policy.as_ref();
        let new = validated(given, policy).map_err(|error| error.within("document"))?;
        let name = RecordName::new(Collection::Document, tenant, id);
        let existing = self.documents(tenant)?;
        if let Some(known) = existing.iter().find(|it| it.id == hex::encode(id)) {
            let is_retry = (known.kind, &known.sha256, &known.party) == (new.kind, &new.sha256, &new.party);
            return is_retry
                .then(|| known.clone())
                .ok_or_else(ApiError::request_id_reused);
        }
        if existing.len() >= DOCUMENTS_MAX {
            let message = "a tenant may have at most 1,000 documents";
            return Err(ApiError::new(
                ErrorCode::ResourceExhausted,
                "TOO_MANY_DOCUMENTS",
                message,
            ));
        }
        let now = self.context.now();
        let document = Document {
            id: hex::encode(id),
            issue_time: new.issue_time.or(now),
            record_time: now,
            policy_version: policy.map_or(0, |policy| policy.version),
            ..new
        };
        self.store_document(tenant_id, name, Expected::Absent, &document)
            .await?;
        Ok(document)
    }

    /// Marks a document as no longer valid.
    #[boxed]
    pub async fn revoke_document(
        &self,
        tenant: &TenantId,
        request: RevokeDocumentRequest,
    ) -> ApiResult<RevokeDocumentResponse> {
        let id = id16("document_id", &request.document_id)?;
        let document = retry_conflicts(|| self.try_revoke_document(tenant, id)).await?;
        Ok(RevokeDocumentResponse {
            document: Some(document),
        })
    }

    async fn try_revoke_document(&self, tenant_id: &TenantId, id: [u8; 16]) -> ApiResult<Document> {
        let name = RecordName::new(
            Collection::Document,
            self.context.start_call(tenant_id).await?,
            id,
        );
        let read = self.context.records().get::<StoredDocument>(&name)?;
        let expected = unchanged(read.as_ref());
        let document = read.and_then(|read| read.value.document);
        let mut document = document.ok_or_else(|| ApiError::not_found("document_id", "no such document"))?;
        if document.revoke_time.is_none() {
            document.revoke_time = self.context.now();
            self.store_document(tenant_id, name, expected, &document).await?;
        }
        Ok(document)
    }

    async fn store_document(
        &self,
        tenant_id: &TenantId,
        name: RecordName,
        expected: Expected,
        document: &Document,
    ) -> ApiResult<()> {
        let tenant = name.owner;
        let salt = random_id()?;
        let stored = StoredDocument {
            document: Some(document.clone()),
            salt: salt.to_vec().into(),
        };
        let batch = WriteRecords {
            writes: vec![self.context.records().put(name, &[], expected, &stored)?],
            adoptions: Vec::new(),
            is_binding: true,
            logged: vec![statement(tenant_id, document, &salt).digest()],
            deferral: None,
        };
        records::propose(&self.context.groups, tenant, RightsAction::Write(batch)).await
    }
}
