//! `eunoe breach …`: documents personal data breaches and computes their extent (GDPR Art. 33 and 34).

mod args;

use std::time::SystemTime;

use eunoe_cli_common::context::tenant_client_as;
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::{output, reference};
use eunoe_client::Client;
use eunoe_client::accountability_types::{
    Breach, BreachReport, ListAffectedRequest, ListUnusualReadersRequest,
};
use eunoe_types::Role;
use eunoe_views::breach as show;
use eunoe_views::page::destination;
use eunoe_views::queries::list_breaches;
use indicatif::ProgressBar;

pub(crate) use args::BreachCommand;
use args::OpenArgs;

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: BreachCommand) -> Result<(), Failure> {
    match command {
        BreachCommand::Open(arguments) => open(global, arguments).await,
        BreachCommand::Update { breach, changes } => {
            let request = changes.request(breach, SystemTime::now().into());
            let client = connect(global).await?;
            let updated = client.update_breach(request).await?;
            print(global, &updated.breach.unwrap_or_default())
        }
        BreachCommand::List => list(global).await,
        BreachCommand::Report { breach, o } => {
            let report = scan(global, &breach).await?;
            destination::deliver(global.output, destination::file(o, global.output), &report)
        }
        BreachCommand::People { breach } => people(global, &breach).await,
        BreachCommand::Readers => {
            let client = connect(global).await?;
            let found = client
                .list_unusual_readers(ListUnusualReadersRequest::default())
                .await?;
            found.readers.iter().try_for_each(|one| {
                output::result(global.output, &show::reader_json(one), || show::reader_text(one))
            })
        }
    }
}

async fn connect(global: &Global) -> Result<Client, Failure> {
    tenant_client_as(global, Role::Dpo).await
}

async fn open(global: &Global, arguments: OpenArgs) -> Result<(), Failure> {
    let subjects = arguments.scope.reader.iter();
    reference::warn(global.output, subjects.map(|subject| ("--reader", subject)));
    let mut caller = Global::clone(global);
    let reader = arguments.scope.reader.clone();
    let request = arguments.request(&mut caller.node)?;
    let client = connect(&caller).await?;
    let breach = client.open_breach(request).await?.breach.unwrap_or_default();
    let reader = reader.as_deref();
    output::result(global.output, &show::breach_json(&breach, reader).into(), || {
        let line = show::breach_text(&breach);
        match show::Revocation::of(&breach, reader) {
            Some(revocation) => format!("{line}\n{}", revocation.text()),
            None => line,
        }
    })
}

async fn list(global: &Global) -> Result<(), Failure> {
    let breaches = list_breaches(&connect(global).await?).await?;
    breaches.iter().try_for_each(|breach| print(global, breach))
}

async fn scan(global: &Global, breach: &str) -> Result<BreachReport, Failure> {
    let client = connect(global).await?;
    let spinner = ProgressBar::new_spinner();
    let progress = |rows: u64| spinner.set_message(format!("{rows} rows scanned"));
    let report = client.breach_report(breach, progress).await;
    spinner.finish_and_clear();
    Ok(report?)
}

async fn people(global: &Global, breach: &str) -> Result<(), Failure> {
    let client = connect(global).await?;
    let mut page_token = String::new();
    loop {
        let request = ListAffectedRequest {
            breach_id: breach.to_owned(),
            page_token,
            ..Default::default()
        };
        let page = client.list_affected(request).await?;
        if !page.unconfirmed_nodes.is_empty() {
            let nodes = output::list(&page.unconfirmed_nodes);
            let message = format!(
                "people may be missing: nodes {nodes} did not confirm storing their latest reads and changes"
            );
            output::warn(global.output, &message);
        }
        for gap in &page.gaps {
            output::warn(global.output, &eunoe_views::accesses::gap_text(gap));
        }
        for person in &page.people {
            output::result(global.output, &show::person_json(person), || {
                show::person_text(person)
            })?;
        }
        page_token = page.next_page_token;
        if page_token.is_empty() {
            return Ok(());
        }
    }
}

fn print(global: &Global, breach: &Breach) -> Result<(), Failure> {
    output::result(global.output, &show::breach_json(breach, None).into(), || {
        show::breach_text(breach)
    })
}
