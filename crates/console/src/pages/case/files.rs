//! The downloads of a case: the export, the ticket, the confirmation, and the answer that has them all.

use eunoe_client::Client;
use eunoe_client::erasure_types::ErasureState;
use eunoe_client::types::{Case, CaseKind, ExportSubjectRequest};
use eunoe_views::confirmation::Progress;

use super::letter;
use super::state::{State, kept_ticket, named_case, named_subject};
use crate::problem::{Problem, ask};
use crate::reply::Reply;
use crate::visit::{Ticket, Visit};
use crate::{download, evidence};

fn export_request(case: &Case, subject: String) -> ExportSubjectRequest {
    ExportSubjectRequest {
        subject,
        portable: case.kind() == CaseKind::Portability,
        case_id: case.id.clone(),
        ..Default::default()
    }
}

pub(crate) async fn export(visit: &Visit) -> Result<Reply, Problem> {
    let client = visit.client().await?;
    let language = visit.query.language().unwrap_or_default();
    let (case, subject) = named_subject(visit, &client).await?;
    download::export(
        &visit.console.staff_exports,
        &client,
        export_request(&case, subject),
        language,
    )
    .await
}

/// The cluster decides who gets the ticket: those who may read its case.
async fn readable_ticket(visit: &Visit) -> Result<Ticket, Problem> {
    let (case, steps) = named_case(visit, &visit.client().await?).await?;
    let ticket = visit
        .console
        .tickets
        .get(&case.id)
        .filter(|ticket| steps.iter().any(|step| step.erasure_id == ticket.erasure));
    ticket.ok_or_else(|| Problem::not_found("the console no longer has this ticket"))
}

pub(crate) async fn ticket(visit: &Visit) -> Result<(String, String), Problem> {
    let ticket = readable_ticket(visit).await?;
    Ok((format!("{}.eunoe-ticket", ticket.erasure), ticket.text))
}

/// Returns an archive with the tickets of the person's linked visitors.
pub(crate) async fn linked_tickets(visit: &Visit) -> Result<Reply, Problem> {
    readable_ticket(visit).await?.linked_archive()
}

pub(crate) async fn confirmation(visit: &Visit) -> Result<(String, String), Problem> {
    let client = visit.client().await?;
    let state = State::read(visit, &client).await?;
    if state.case.close_time.is_none() {
        return Err(Problem::not_now("the case is still open"));
    }
    let (progress, _) = erasure_files(visit, &client, &state).await?;
    letter::write(visit, &client, &state, progress.as_ref(), &[]).await
}

/// Returns one archive with the letter and all that it encloses.
pub(crate) async fn answer(visit: &Visit) -> Result<Reply, Problem> {
    let client = visit.client().await?;
    let language = visit.query.language().unwrap_or_default();
    let mut state = State::read(visit, &client).await?;
    let mut archive = download::empty();
    let mut enclosed = Vec::new();
    if state.case.close_time.is_none() && !state.is_confirmed() {
        return Err(Problem::not_now("confirm the identity or close the case first"));
    }
    if state.answers_with_export() {
        let request = export_request(&state.case, state.case.subject.clone());
        archive = download::start(&visit.console.staff_exports, &client, request, language).await?;
        enclosed.push(("enclosed_export", "index.html".to_owned()));
        // The export is a step that the letter names.
        (state.case, state.steps) = named_case(visit, &client).await?;
    }
    let (progress, files) = erasure_files(visit, &client, &state).await?;
    enclosed.extend(files.iter().map(|file| (file.about, file.name.clone())));
    let letter = letter::write(visit, &client, &state, progress.as_ref(), &enclosed).await?;
    let files = files
        .into_iter()
        .map(|file| (file.name, file.text))
        .chain([letter]);
    download::finish(archive, &format!("answer-{}.zip", state.case.id), files)
}

/// A file about an erasure.
struct Enclosure {
    /// The key of its description.
    about: &'static str,
    name: String,
    text: String,
}

/// Returns the case's erasure with its recipients, and those of its files that exist.
async fn erasure_files(
    visit: &Visit,
    client: &Client,
    state: &State,
) -> Result<(Option<Progress>, Vec<Enclosure>), Problem> {
    let mut progress = state.progress(client).await?;
    let mut files = Vec::new();
    if let Some(Progress::Started(erasure, recipients)) = &mut progress {
        let mut add = |about, extension: &str, text: String| {
            let name = format!("{}.{extension}", erasure.id);
            files.extend((!text.is_empty()).then_some(Enclosure { about, name, text }));
        };
        if erasure.state() == ErasureState::Destroyed {
            let issued = ask(client.erasures().receipt_with_annex(&erasure.id)).await?;
            *recipients = evidence::recipients(&issued)?;
            add("enclosed_receipt", "eunoe-receipt", issued.receipt);
            add("enclosed_annex", "eunoe-receipt.annex", issued.annex);
        }
        if let Some(ticket) = kept_ticket(visit, &state.case, erasure) {
            add("enclosed_ticket", "eunoe-ticket", ticket.text);
        }
    }
    Ok((progress, files))
}
