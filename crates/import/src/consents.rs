//! `eunoe consent import`: imports consents, withdrawals and objections from another system, with their original times.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::io::Cursor;
use std::path::PathBuf;
use std::rc::Rc;

use clap::Args;
use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::{files, output};
use eunoe_client::Client;

use eunoe_client::types::{
    EndedData, ImportConsentsRequest, ImportConsentsResponse, ImportOutcome, ImportedDecision, PurposeState,
    ReferenceRule,
};
use eunoe_types::{Role, reference};
use serde_json::json;

use crate::consent_spellings;
use crate::formats::decisions::{self, Line, Mapping};
use crate::input::Passes;
use crate::place::{Place, malformed};
use crate::settings::{FileOptions, ReadOptions, Settings};

const FILE_BYTES_MAX: u64 = 512 << 20;
/// The decisions of one call. The cluster takes 256, but the call's audit event names only this many people.
const BATCH: usize = 64;

/// `eunoe consent import`
#[derive(Args)]
pub struct ConsentImportArgs {
    /// JSON Lines or CSV with subject, purpose, state and time, and for a consent notice and method; - for standard input
    file: PathBuf,
    #[command(flatten)]
    mapping: Mapping,
    #[command(flatten)]
    options: FileOptions,
    /// Leave out erased people: a file with one reference per line, an erasure ticket, or a directory of such files; may
    /// be repeated
    #[arg(long, value_name = "PATH")]
    erased: Vec<PathBuf>,
    /// Succeed although a withdrawal may miss a consent that a release before 0.5.0 stored without its address
    #[arg(long)]
    accept_unnamed: bool,
    /// Check the file against the tenant's policy, show what it would remove, and store nothing
    #[arg(long)]
    dry_run: bool,
}

/// What became of the lines.
#[derive(Default)]
struct Counts {
    in_force: u64,
    paused: u64,
    superseded: u64,
    already_stored: u64,
    erased: u64,
    being_erased: u64,
    skipped: usize,
    /// The withdrawals that are repeated under another spelling.
    other_spellings: usize,
    /// The withdrawals that end stored data.
    removals: Vec<(Place, EndedData)>,
}

impl Counts {
    fn add(&mut self, outcome: ImportOutcome) -> Result<(), Failure> {
        *match outcome {
            ImportOutcome::InForce => &mut self.in_force,
            ImportOutcome::Paused => &mut self.paused,
            ImportOutcome::Superseded => &mut self.superseded,
            ImportOutcome::AlreadyStored => &mut self.already_stored,
            ImportOutcome::Erased => &mut self.erased,
            ImportOutcome::BeingErased => &mut self.being_erased,
            ImportOutcome::Unspecified => {
                return Err(Failure::local("the cluster reported an unknown outcome"));
            }
        } += 1;
        Ok(())
    }

    fn print(&self, global: &Global, lines: usize, dry_run: bool) -> Result<(), Failure> {
        let removal = |(place, it): &(Place, EndedData)| {
            let EndedData {
                conversations,
                records,
                ..
            } = it;
            json!({"line": place.line, "conversations": conversations, "records": records})
        };
        let json = json!({
            "lines": lines,
            "skipped": self.skipped,
            "removals": Vec::from_iter(self.removals.iter().map(removal)),
            "other_spellings": self.other_spellings,
            "dry_run": dry_run,
            "in_force": self.in_force,
            "paused": self.paused,
            "superseded": self.superseded,
            "already_stored": self.already_stored,
            "erased": self.erased,
            "being_erased": self.being_erased,
        });
        let lines = output::counted(lines as u64, "line");
        let mut text = match dry_run {
            true => format!("checked {lines}, and stored nothing"),
            false => format!(
                "of {lines}: {} in force, {} paused by a changed purpose, {} only in the history, {} already stored, \
                 {} of erased people, {} of people who are being erased",
                self.in_force,
                self.paused,
                self.superseded,
                self.already_stored,
                self.erased,
                self.being_erased
            ),
        };
        if self.skipped > 0 {
            text += &format!("; --states leaves out {}", self.skipped);
        }
        if self.other_spellings > 0 {
            let withdrawals = output::counted(self.other_spellings as u64, "withdrawal");
            text += &format!("\n{withdrawals} also for an address in another letter case");
        }
        for (place, ended) in &self.removals {
            let conversations = output::counted(ended.conversations, "conversation");
            let records = output::counted(ended.records, "other record");
            text += &format!(
                "\nthe withdrawal in {place} removes the purpose's data from {conversations}, and {records}"
            );
        }
        output::result(global.output, &json, || text)
    }
}

/// Sends the lines of one file.
struct Sender {
    client: Client,
    /// The fields that all requests share.
    request: ImportConsentsRequest,
}

impl Sender {
    async fn send(&self, lines: &[&Line], validate_only: bool) -> Result<ImportConsentsResponse, Failure> {
        let request = ImportConsentsRequest {
            decisions: lines.iter().map(|line| line.decision.clone()).collect(),
            validate_only,
            ..self.request.clone()
        };
        self.client.import_consents(request).await.map_err(|error| {
            let named = error.field.as_deref().and_then(|field| {
                let (position, key) = field.strip_prefix("decisions[")?.split_once("].")?;
                Some((lines.get(position.parse::<usize>().ok()?)?.place, key.to_owned()))
            });
            match named {
                Some((place, key)) => {
                    malformed(key, format!("{} ({})", error.message(), error.reason)).at(place)
                }
                None => error.into(),
            }
        })
    }

    /// Checks the newest line of each combination that the policy must have, so that a mistake stores nothing.
    async fn validate(&self, lines: &[Line]) -> Result<(), Failure> {
        let mut seen = BTreeSet::new();
        let different = lines.iter().filter(|line| {
            let it = &line.decision;
            seen.insert((&it.purpose, it.state, &it.notice, it.notice_version))
        });
        let samples = Vec::from_iter(different);
        for batch in samples.chunks(BATCH) {
            self.send(batch, true).await?;
        }
        Ok(())
    }

    /// Asks what the withdrawals among the lines would end.
    async fn removals(&self, mut lines: Vec<&Line>) -> Result<Vec<(Place, EndedData)>, Failure> {
        lines.retain(|line| line.decision.state() != PurposeState::Consented);
        let mut removals = Vec::new();
        for batch in lines.chunks(BATCH) {
            let ended = self.send(batch, true).await?.ended.into_iter();
            removals.extend(ended.filter_map(|it| Some((batch.get(it.decision as usize)?.place, it))));
        }
        removals.sort_by_key(|(place, _)| place.line);
        Ok(removals)
    }

    /// Fails if a withdrawal may have missed its address in another letter case. It comes last, because an import stores
    /// the addresses of the people whom it names.
    async fn check_all_reached(&self, mut lines: Vec<&Line>) -> Result<(), Failure> {
        lines.retain(|line| line.decision.state() != PurposeState::Consented);
        match consent_spellings::stored_spellings(&self.client, &lines)
            .await?
            .unnamed
        {
            0 => Ok(()),
            unnamed => Err(Failure::local(format!(
                "a release before 0.5.0 stored {} without an address, which a withdrawal reaches only in the exact \
                 letter case: import their file again, or pass --accept-unnamed",
                output::counted(unnamed, "consent")
            ))),
        }
    }

    /// Stops at the first failure. Each person's lines start with the newest, so no superseded consent is in force then.
    async fn import(&self, lines: &[&Line], counts: &mut Counts) -> Result<(), Failure> {
        let bar = output::spinner();
        for (done, batch) in (0..).step_by(BATCH).zip(lines.chunks(BATCH)) {
            bar.set_message(format!("{done} of {} lines", lines.len()));
            let response = self.send(batch, false).await?;
            for (_, outcome) in batch
                .iter()
                .zip(response.outcomes())
                .filter(|(line, _)| !line.is_copy)
            {
                counts.add(outcome)?;
            }
        }
        bar.finish_and_clear();
        Ok(())
    }
}

/// Returns each person's newest line for each purpose, given lines with the newest first. It refuses a consent that
/// would outlive the withdrawal under another spelling, because that is far more often one person than two.
fn last_words<'a>(lines: &[&'a Line], rule: ReferenceRule) -> Result<Vec<&'a Line>, Failure> {
    let mut decided = HashSet::new();
    let mut ended = HashMap::new();
    let mut last_words = Vec::new();
    for line in lines {
        let ImportedDecision { subject, purpose, .. } = &line.decision;
        if !decided.insert((consent_spellings::stored_form(subject, rule), purpose)) {
            continue;
        }
        let matter = (reference::folded(subject), purpose);
        if line.decision.state() != PurposeState::Consented {
            ended.insert(matter, line.place);
        } else if let Some(place) = ended.get(&matter) {
            let problem = format!(
                "differs only in case or invisibly from that in {place}, whose withdrawal would not reach it: use one \
                 spelling, or two files if they are two people"
            );
            return Err(malformed("subject", problem).at(line.place));
        }
        last_words.push(*line);
    }
    Ok(last_words)
}

/// Imports the file and prints what became of its lines, even if the import fails.
pub async fn run(global: &Global, arguments: ConsentImportArgs) -> Result<(), Failure> {
    let settings = Settings::new(ReadOptions {
        file: arguments.options,
        ..ReadOptions::default()
    });
    let file = {
        let bytes = Rc::<[u8]>::from(files::read_at_most(&arguments.file, FILE_BYTES_MAX)?);
        let passes = Passes::new(arguments.file, move || {
            Ok(Box::new(Cursor::new(Rc::clone(&bytes))))
        });
        decisions::read(&passes, settings, &arguments.mapping)?
    };
    if file.lines.is_empty() {
        return Err(Failure::usage("the file has no consent, withdrawal or objection"));
    }
    for warning in file.warnings.text() {
        output::warn(global.output, &warning);
    }
    let erased = crate::read_erased(global, &arguments.erased)?;
    let sender = Sender {
        client: tenant_client_as(global, Role::Dpo).await?,
        request: ImportConsentsRequest {
            file_id: file.file_id.to_vec().into(),
            omits_erased: !arguments.erased.is_empty(),
            ..ImportConsentsRequest::default()
        },
    };
    sender.validate(&file.lines).await?;
    let mut kept = Vec::from_iter(
        file.lines
            .iter()
            .filter(|line| !erased.has_subject(&line.decision.subject)),
    );
    let policy = sender.client.get_processing_policy(Default::default()).await?;
    let erased = (file.lines.len() - kept.len()) as u64;
    let stored = consent_spellings::stored_spellings(&sender.client, &kept).await?;
    let copies = consent_spellings::copies(&sender.client, &kept, &stored, policy.reference_rule()).await?;
    kept.extend(&copies);
    kept.sort_by_key(|line| line.order());
    let mut counts = Counts {
        skipped: file.skipped,
        erased,
        other_spellings: copies.len(),
        removals: sender
            .removals(last_words(&kept, policy.reference_rule())?)
            .await?,
        ..Counts::default()
    };
    let imported = match arguments.dry_run {
        true => Ok(()),
        false => sender.import(&kept, &mut counts).await,
    };
    counts.print(global, file.lines.len() + file.skipped, arguments.dry_run)?;
    if counts.being_erased > 0 {
        let warning = "some people are being erased; if such an erasure is cancelled, import the file again";
        output::warn(global.output, warning);
    }
    imported?;
    match stored.unnamed == 0 || arguments.accept_unnamed {
        true => Ok(()),
        false => sender.check_all_reached(kept).await,
    }
}
