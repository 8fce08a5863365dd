//! `eunoe hold …`: manages legal holds, which outlast retention and defer erasures.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::{insert_text, insert_time, object, short, spelling, time_text};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::options::date_or_time;
use eunoe_cli_common::output::{self, printable};
use eunoe_cli_common::reference;
use eunoe_client::types::place_hold_request::Target;
use eunoe_client::types::{
    DeferredErasure, Hold, HoldGround, ListHoldsRequest, PlaceHoldRequest, ReleaseHoldRequest, Timestamp,
};
use eunoe_client::{Client, input};
use eunoe_types::Role;
use serde_json::{Map, Value};

use super::deferred;

/// `eunoe hold …`
#[derive(Subcommand)]
pub(crate) enum HoldCommand {
    /// Keep a person's conversations, or one conversation, until the hold is released
    Place(PlaceArgs),
    /// Release a hold. A deferred erasure starts when its last hold is released
    Release {
        /// The hold's id, 32 hex digits
        hold: String,
    },
    /// List the holds, earliest review date first, with the erasures that each defers
    List,
    /// List the deferred erasures. `eunoe erasure cancel` cancels one
    Deferred {
        /// Save the tickets of their people in this directory. They are personal data
        #[arg(long, value_name = "DIR")]
        tickets: Option<PathBuf>,
    },
}

/// `eunoe hold place`
#[derive(Args)]
pub(crate) struct PlaceArgs {
    #[command(flatten)]
    target: HoldTarget,
    /// The exception of GDPR Art. 17(3) that applies
    #[arg(long, value_enum)]
    ground: Ground,
    /// When the hold must be reviewed: a date (UTC) or an RFC 3339 time. The hold does not end by itself
    #[arg(long, value_name = "DATE", value_parser = date_or_time)]
    review: Timestamp,
    /// Note on the hold, such as a file number
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    /// Idempotency key: the same id never places a second hold. Defaults to a random id
    #[arg(long, value_name = "ID")]
    request_id: Option<String>,
}

/// Identifies what to hold in exactly one way.
#[derive(Args)]
#[group(required = true, multiple = false)]
struct HoldTarget {
    /// Hold every conversation of this person, including later ones
    #[arg(long)]
    subject: Option<String>,
    /// Hold the conversation with this reference
    #[arg(long, value_name = "REF")]
    r#ref: Option<String>,
    /// Hold the conversation with this server-assigned id
    #[arg(long, value_name = "ID")]
    conversation: Option<String>,
}

/// An exception of GDPR Art. 17(3).
#[derive(Clone, Copy, ValueEnum)]
enum Ground {
    /// Point (a): freedom of expression and information
    Expression,
    /// Point (b): a legal obligation or a public task
    LegalObligation,
    /// Point (c): public health
    PublicHealth,
    /// Point (d): archiving, research or statistics
    Archiving,
    /// Point (e): legal claims
    LegalClaims,
}

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: HoldCommand) -> Result<(), Failure> {
    let client = tenant_client_as(global, Role::Dpo).await?;
    match command {
        HoldCommand::Place(arguments) => {
            let subjects = arguments.target.subject.iter();
            reference::warn(global.output, subjects.map(|subject| ("--subject", subject)));
            let placed = client.place_hold(request(arguments)).await?;
            let hold = placed.hold.unwrap_or_default();
            for id in &placed.erasure_ids {
                let warning = format!(
                    "the erasure {id} is already destroying data that this hold would keep; try `eunoe erasure \
                     cancel {id}`"
                );
                output::warn(global.output, &warning);
            }
            for id in &placed.deferred_erasure_ids {
                output::warn(
                    global.output,
                    &format!("a waiting erasure is cancelled, and deferred as {id}"),
                );
            }
            let cancelled = Some(placed.cancelled_erasure_id).filter(|id| !id.is_empty());
            if let Some(id) = &cancelled {
                let warning = format!(
                    "the tenant's erasure {id} is cancelled, and its data is served again; request the erasure again \
                     after the release"
                );
                output::warn(global.output, &warning);
            }
            let mut json = hold_json(&hold);
            json.insert("erasure_cancelled".to_owned(), cancelled.into());
            json.insert("erasures_deferred".to_owned(), placed.deferred_erasure_ids.into());
            json.insert("erasures_in_progress".to_owned(), placed.erasure_ids.into());
            output::result(global.output, &json.into(), || hold_text(&hold))
        }
        HoldCommand::Release { hold } => {
            let request = ReleaseHoldRequest {
                hold_id: hold.clone(),
                ..Default::default()
            };
            // Afterwards, those that have started are no longer listed.
            let mut erasures = deferred_erasures(global, &client).await;
            client.release_hold(request).await?;
            erasures.retain(|it| it.hold_ids.iter().any(|id| id.eq_ignore_ascii_case(&hold)));
            erasures
                .iter_mut()
                .for_each(|it| it.hold_ids.retain(|id| !id.eq_ignore_ascii_case(&hold)));
            let json = object([("hold", hold.clone().into()), ("released", true.into())]);
            print_with(global, json, format!("{hold}  released"), erasures.iter())
        }
        HoldCommand::List => {
            let holds = client.list_holds(ListHoldsRequest::default()).await?.holds;
            let erasures = deferred_erasures(global, &client).await;
            for erasure in erasures
                .iter()
                .filter(|it| it.hold_ids.is_empty() && it.needs_decision)
            {
                output::warn(global.output, &deferred::text(erasure));
            }
            holds.iter().try_for_each(|hold| {
                let own = erasures.iter().filter(|it| it.hold_ids.contains(&hold.id));
                print_with(global, hold_json(hold), hold_text(hold), own)
            })
        }
        HoldCommand::Deferred { tickets } => deferred::print(global, &client, tickets.as_deref()).await,
    }
}

/// Returns the deferred erasures, or warns. A hold can be released without them.
async fn deferred_erasures(global: &Global, client: &Client) -> Vec<DeferredErasure> {
    deferred::list(client, false).await.unwrap_or_else(|error| {
        output::warn(
            global.output,
            &format!("deferred erasures are not shown: {error}"),
        );
        Vec::new()
    })
}

/// Prints a result with the erasures that its hold defers.
fn print_with<'a>(
    global: &Global,
    mut json: Map<String, Value>,
    line: String,
    erasures: impl Iterator<Item = &'a DeferredErasure> + Clone,
) -> Result<(), Failure> {
    json.insert(
        "deferred_erasures".to_owned(),
        erasures.clone().map(deferred::json).collect(),
    );
    output::result(global.output, &json.into(), || {
        erasures.fold(line, |text, erasure| {
            format!("{text}\n  {}", deferred::text(erasure))
        })
    })
}

fn request(arguments: PlaceArgs) -> PlaceHoldRequest {
    let HoldTarget {
        subject,
        r#ref,
        conversation,
    } = arguments.target;
    let conversation = conversation.map(input::by_id).or(r#ref.map(input::by_ref));
    let ground = match arguments.ground {
        Ground::Expression => HoldGround::Expression,
        Ground::LegalObligation => HoldGround::LegalObligation,
        Ground::PublicHealth => HoldGround::PublicHealth,
        Ground::Archiving => HoldGround::Archiving,
        Ground::LegalClaims => HoldGround::LegalClaims,
    };
    PlaceHoldRequest {
        target: subject
            .map(Target::Subject)
            .or(conversation.map(Target::Conversation)),
        ground: ground.into(),
        review_time: Some(arguments.review),
        note: arguments.note.unwrap_or_default(),
        request_id: arguments.request_id.unwrap_or_default(),
        ..Default::default()
    }
}

fn ground(hold: &Hold) -> &'static str {
    short(hold.ground().as_str_name(), "HOLD_GROUND_")
}

fn hold_json(hold: &Hold) -> Map<String, Value> {
    let mut json = object([
        ("hold", hold.id.clone().into()),
        ("ground", ground(hold).into()),
        ("review_due", hold.review_due.into()),
    ]);
    insert_text(&mut json, "subject", &hold.subject);
    insert_text(&mut json, "conversation", &hold.conversation_id);
    insert_text(&mut json, "note", &hold.note);
    insert_time(&mut json, "placed_at_ms", hold.place_time.as_ref());
    insert_time(&mut json, "review_at_ms", hold.review_time.as_ref());
    json
}

fn hold_text(hold: &Hold) -> String {
    let target = match hold.conversation_id.as_str() {
        "" => format!("subject {}", hold.subject),
        id => format!("conversation {id}"),
    };
    let ground = spelling(ground(hold));
    let review = time_text(hold.review_time.as_ref());
    let due = if hold.review_due { " (DUE)" } else { "" };
    let line = format!(
        "{}  {target}  {ground}  review {review}{due}  {}",
        hold.id, hold.note
    );
    printable(line.trim_end())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_hold_prints_its_id_target_and_review_date() {
        let hold = Hold {
            id: "0d".to_owned(),
            subject: "visitor/7".to_owned(),
            ground: HoldGround::LegalClaims.into(),
            review_time: Some(Timestamp { seconds: 2, nanos: 0 }),
            review_due: true,
            ..Default::default()
        };
        assert_eq!(
            Value::from(hold_json(&hold)),
            json!({
                "hold": "0d", "subject": "visitor/7", "ground": "LEGAL_CLAIMS", "review_at_ms": 2000,
                "review_due": true,
            })
        );
        assert_eq!(
            hold_text(&hold),
            "0d  subject visitor/7  legal-claims  review 1970-01-01T00:00:02Z (DUE)"
        );
    }
}
