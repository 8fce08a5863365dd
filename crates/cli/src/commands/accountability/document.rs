//! `eunoe document …`: keeps the register of compliance documents. The files themselves are never sent.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files;
use eunoe_cli_common::options::{Global, date_or_time};
use eunoe_cli_common::output::{self};
use eunoe_client::accountability_types::{
    AddDocumentRequest, Document, DocumentKind, ListDocumentsRequest, RevokeDocumentRequest,
};
use eunoe_client::types::Timestamp;
use eunoe_types::Role;
use eunoe_views::document::{document_json, document_text};
use sha2::{Digest as _, Sha256};

/// `eunoe document …`
#[derive(Subcommand)]
pub(crate) enum DocumentCommand {
    /// Record a document's SHA-256 and dates. The cluster does not store the file, so keep it
    Add(AddArgs),
    /// Mark a document as no longer valid. It stays in the register
    Revoke {
        /// The document's id, 32 hex digits
        document: String,
    },
    /// List the documents, oldest first
    List,
}

/// `eunoe document add`
#[derive(Args)]
pub(crate) struct AddArgs {
    /// The document, in any format
    file: PathBuf,
    /// What the document is
    #[arg(long, value_enum)]
    kind: Kind,
    /// Title. Auditors see it, so it must not name a person. Defaults to the file's name
    #[arg(long, value_name = "TEXT")]
    title: Option<String>,
    /// Whom or what it concerns: the recipient of a transfer instrument, the processor of an agreement, or
    /// the site of a facility record
    #[arg(long, value_name = "NAME")]
    party: Option<String>,
    /// When it takes effect: a date (UTC) or an RFC 3339 time. Defaults to now
    #[arg(long, value_name = "DATE", value_parser = date_or_time)]
    issued: Option<Timestamp>,
    /// When it expires or must be reviewed. Required for a transfer instrument
    #[arg(long, value_name = "DATE", value_parser = date_or_time)]
    expires: Option<Timestamp>,
    /// Idempotency key: the same id never records a second document. Defaults to a random id
    #[arg(long, value_name = "ID")]
    request_id: Option<String>,
}

/// What a document is.
#[derive(Clone, Copy, ValueEnum)]
enum Kind {
    /// The designation of the data protection officer (GDPR Art. 37)
    Dpo,
    /// An agreement with a processor (Art. 28(3))
    Agreement,
    /// A data protection impact assessment (Art. 35)
    Dpia,
    /// A record of staff training (Art. 39(1)(b))
    Training,
    /// Evidence of a data centre's physical security (Art. 32)
    Facility,
    /// Transfer instrument: standard contractual clauses (Art. 46(2)(c))
    Scc,
    /// Transfer instrument: binding corporate rules (Art. 47)
    Bcr,
    /// Transfer instrument: the assessment of a derogation (Art. 49)
    Derogation,
    /// Transfer instrument: proof that an adequacy decision covers the recipient (Art. 45)
    Adequacy,
}

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: DocumentCommand) -> Result<(), Failure> {
    let connect = || Box::pin(tenant_client_as(global, Role::Dpo));
    let documents = match command {
        DocumentCommand::Add(arguments) => {
            let request = request(arguments)?;
            Vec::from_iter(connect().await?.add_document(request).await?.document)
        }
        DocumentCommand::Revoke { document } => {
            let request = RevokeDocumentRequest {
                document_id: document,
                ..Default::default()
            };
            Vec::from_iter(connect().await?.revoke_document(request).await?.document)
        }
        DocumentCommand::List => {
            let request = ListDocumentsRequest::default();
            connect().await?.list_documents(request).await?.documents
        }
    };
    for document in &documents {
        output::result(global.output, &document_json(document).into(), || {
            document_text(document)
        })?;
    }
    Ok(())
}

fn request(arguments: AddArgs) -> Result<AddDocumentRequest, Failure> {
    let sha256 = files::digest_of(&arguments.file)?;
    // A pipe has no length to check.
    if sha256 == <[u8; 32]>::from(Sha256::digest(b"")) {
        return Err(Failure::usage(format!("{} is empty", arguments.file.display())));
    }
    let kind = match arguments.kind {
        Kind::Dpo => DocumentKind::Dpo,
        Kind::Agreement => DocumentKind::Agreement,
        Kind::Dpia => DocumentKind::Dpia,
        Kind::Training => DocumentKind::Training,
        Kind::Facility => DocumentKind::Facility,
        Kind::Scc => DocumentKind::Scc,
        Kind::Bcr => DocumentKind::Bcr,
        Kind::Derogation => DocumentKind::Derogation,
        Kind::Adequacy => DocumentKind::Adequacy,
    };
    let name = arguments.file.file_name().unwrap_or_default().to_string_lossy();
    let document = Document {
        kind: kind.into(),
        title: arguments.title.unwrap_or_else(|| name.into_owned()),
        party: arguments.party.unwrap_or_default(),
        sha256: sha256.to_vec().into(),
        issue_time: arguments.issued,
        expire_time: arguments.expires,
        ..Default::default()
    };
    Ok(AddDocumentRequest {
        document: Some(document),
        request_id: arguments.request_id.unwrap_or_default(),
        ..Default::default()
    })
}

#[cfg(test)]
mod tests {
    use eunoe_cli_common::encoding::hex;
    use serde_json::{Value, json};

    use super::*;

    fn document_of(content: &str) -> Result<Document, Failure> {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("clauses.pdf");
        std::fs::write(&file, content).unwrap();
        let arguments = AddArgs {
            file,
            kind: Kind::Scc,
            title: None,
            party: Some("crm".to_owned()),
            issued: None,
            expires: Some(Timestamp { seconds: 2, nanos: 0 }),
            request_id: None,
        };
        Ok(request(arguments)?.document.unwrap())
    }

    #[test]
    fn a_document_has_the_digest_and_the_name_of_its_file() {
        let content = "clause\r\n".repeat(20_000);
        assert_eq!(
            Value::from(document_json(&document_of(&content).unwrap())),
            json!({
                "document": "", "kind": "SCC", "title": "clauses.pdf", "party": "crm", "policy_version": 0,
                "sha256": hex(&Sha256::digest(&content)), "valid": false, "expires_at_ms": 2000,
            })
        );
    }

    #[test]
    fn an_empty_file_is_refused() {
        let failure = document_of("").err().unwrap();
        assert!(failure.to_string().ends_with("clauses.pdf is empty"), "{failure}");
    }
}
