//! The commands of the brake on mass erasure.

use clap::{ArgGroup, Args};
use eunoe_cli_common::context::{operator_client, tenant_client_as};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::insert_time;
use eunoe_cli_common::options::{Global, date_or_time};
use eunoe_cli_common::output;
use eunoe_client::erasure_types::{BrakeDecision, DecideBrakedErasuresRequest, ErasureBrake};
use eunoe_client::types::Timestamp;
use eunoe_types::{Role, limits};
use serde_json::{Map, json};

/// `eunoe cluster set-erasure-brake`
#[derive(Args)]
pub(crate) struct SetArgs {
    /// How many erasures of a tenant may start in any hour without waiting
    #[arg(long, value_name = "N", default_value_t = 100)]
    per_hour: u32,
    /// How long the others wait before their keys are destroyed; at most 30 days
    #[arg(long, value_name = "SECONDS", default_value_t = 259_200)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=i64::from(limits::HOLD_S_MAX)))]
    hold: u32,
    /// Set it for this tenant, instead of for all that have no brake of their own
    #[arg(long, value_name = "TENANT", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    for_tenant: Option<String>,
    /// Remove that setting. Erasures that already wait keep their hold
    #[arg(long, conflicts_with_all = ["per_hour", "hold"])]
    clear: bool,
}

/// Selects among the erasures that the brake holds.
#[derive(Args)]
#[command(group(ArgGroup::new("requester")))]
pub(crate) struct Selection {
    /// Only those of a certificate with this role, or of a token that names no person
    #[arg(long, value_name = "ROLE", value_parser = ["platform", "dpo"], group = "requester")]
    requester_role: Option<String>,
    /// Only those of tokens with this subject
    #[arg(long, value_name = "NAME", group = "requester")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    requester_user: Option<String>,
    /// Those of all requesters, including people's own requests
    #[arg(long, group = "requester")]
    any_requester: bool,
    /// Only those requested at or after this date or time, such as 2026-03-04T09:15:00Z
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    since: Option<Timestamp>,
    /// Only those requested before this date or time
    #[arg(long, value_name = "TIME", value_parser = date_or_time)]
    until: Option<Timestamp>,
    /// Only count them
    #[arg(long)]
    dry_run: bool,
}

pub(crate) async fn set(global: &Global, args: &SetArgs) -> Result<(), Failure> {
    let brake = (!args.clear).then_some(ErasureBrake {
        per_hour: args.per_hour,
        hold_seconds: args.hold,
    });
    let tenant = args.for_tenant.as_deref();
    operator_client(global, None)
        .await?
        .set_erasure_brake(tenant, brake)
        .await?;
    let json = json!({
        "tenant": tenant,
        "per_hour": brake.map(|it| it.per_hour),
        "hold_seconds": brake.map(|it| it.hold_seconds),
    });
    output::result(global.output, &json, || match (brake, tenant) {
        (Some(brake), _) => describe(brake),
        (None, Some(_)) => "the tenant now has the default brake, if there is one".to_owned(),
        (None, None) => "there is no default brake any more".to_owned(),
    })
}

fn describe(brake: ErasureBrake) -> String {
    format!(
        "beyond {} an hour, a tenant's erasures wait for {} s before their keys are destroyed",
        brake.per_hour, brake.hold_seconds
    )
}

pub(super) async fn show(global: &Global) -> Result<(), Failure> {
    let state = tenant_client_as(global, Role::Dpo).await?.erasure_brake().await?;
    let mut json = Map::from_iter([
        ("per_hour".to_owned(), json!(state.brake.map(|it| it.per_hour))),
        (
            "hold_seconds".to_owned(),
            json!(state.brake.map(|it| it.hold_seconds)),
        ),
        ("used".to_owned(), state.used.into()),
        ("waiting".to_owned(), state.waiting.into()),
    ]);
    insert_time(&mut json, "first_fenced_at_ms", state.first_fence_time.as_ref());
    insert_time(
        &mut json,
        "first_hold_ends_at_ms",
        state.first_hold_end_time.as_ref(),
    );
    output::result(global.output, &json.into(), || {
        let setting = state.brake.map_or_else(
            || "the tenant has no brake".to_owned(),
            |brake| format!("{}; used in the last hour: {}", describe(brake), state.used),
        );
        match state.first_fence_time.zip(state.first_hold_end_time) {
            Some((fenced, end)) => format!(
                "{setting}\nwaiting: {}, the first since {fenced} and until {end}\n\
                 next: `eunoe erasure release-braked` or `eunoe erasure cancel-braked`",
                state.waiting
            ),
            None => format!("{setting}\nwaiting: 0"),
        }
    })
}

pub(super) async fn decide(
    global: &Global,
    decision: BrakeDecision,
    selection: Selection,
) -> Result<(), Failure> {
    let cancels = decision == BrakeDecision::Cancel;
    if cancels
        && selection.requester_role.is_none()
        && selection.requester_user.is_none()
        && !selection.any_requester
    {
        return Err(Failure::usage(
            "name whose erasures to cancel, with --requester-role, --requester-user or --any-requester",
        ));
    }
    let request = DecideBrakedErasuresRequest {
        decision: decision.into(),
        requester_role: selection.requester_role.unwrap_or_default(),
        requester_user: selection.requester_user.unwrap_or_default(),
        any_requester: selection.any_requester,
        since_time: selection.since,
        until_time: selection.until,
        dry_run: selection.dry_run,
        ..Default::default()
    };
    let client = tenant_client_as(global, Role::Dpo).await?;
    let outcome = client.decide_braked_erasures(request).await?;
    let waiting = client.erasure_brake().await?.waiting;
    let done = match cancels {
        _ if selection.dry_run => "selected",
        true => "cancelled",
        false => "released",
    };
    let json = json!({done: outcome.decided, "refused": outcome.refused, "waiting": waiting});
    output::result(global.output, &json, || {
        format!("{done}: {}\nstill waiting: {waiting}", outcome.decided)
    })?;
    if cancels && outcome.decided == 0 && waiting == 0 && selection.since.is_none() {
        output::warn(
            global.output,
            "none waits; to select erasures that legal holds have deferred, give --since",
        );
    }
    let why = match cancels {
        true => "each follows the end of a purpose, has a second requester, or has begun to destroy keys",
        false => "you requested them, so another DPO must release them",
    };
    match outcome.refused {
        0 => Ok(()),
        count => Err(Failure::local(format!("not {done}: {count}; {why}"))),
    }
}
