//! Commands that erase people, conversations and tenants, and that track erasures.

pub(crate) mod args;
pub(crate) mod brake;
mod erase;
mod receipt;

use eunoe_cli_common::context::{any_tenant_client, tenant_client, tenant_client_as};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::{files, reference};
use eunoe_client::erasure_types::BrakeDecision;
use eunoe_client::{Client, Erasures};
use eunoe_types::{Role, limits};
use eunoe_views::erasure as show;

use args::{ErasureCommand, ErasureSelector, SubjectCommand};

pub(crate) use erase::{conversation, tenant, wait};

/// `eunoe subject …`
pub(crate) async fn subject(global: &Global, command: SubjectCommand) -> Result<(), Failure> {
    let (subject, options) = match command {
        SubjectCommand::Erase { subject, options } => (subject, options),
        SubjectCommand::Export(arguments) => return Box::pin(super::export::run(global, arguments)).await,
    };
    reference::warn(global.output, [("subject", &subject)]);
    let client = match options.include_conversations_of_others {
        true => tenant_client_as(global, Role::Dpo).await?,
        false => tenant_client(global).await?,
    };
    erase::subject(global, &client, subject, options).await
}

/// `eunoe erasure …`
pub(crate) async fn run(global: &Global, command: ErasureCommand) -> Result<(), Failure> {
    match command {
        ErasureCommand::Show { which } => {
            let client = any_tenant_client(global).await?;
            let erasure = which.erasures(&client)?.get(&which.request).await?;
            show::print(global.output, &erasure)
        }
        ErasureCommand::Receipt { which, file } => {
            let client = any_tenant_client(global).await?;
            let issued = which
                .erasures(&client)?
                .receipt_with_annex(&which.request)
                .await?;
            receipt::receipt(global.output, &which.request, &issued, file.as_deref())
        }
        ErasureCommand::Annex { which, file } => {
            let client = any_tenant_client(global).await?;
            let issued = which
                .erasures(&client)?
                .receipt_with_annex(&which.request)
                .await?;
            receipt::print_annex(global.output, &which.request, &issued.annex, file)
        }
        ErasureCommand::Cancel { request } => {
            let client = tenant_client_as(global, Role::Dpo).await?;
            show::print(global.output, &client.erasures().cancel(&request).await?)
        }
        ErasureCommand::Brake => brake::show(global).await,
        ErasureCommand::ReleaseBraked(selection) => {
            brake::decide(global, BrakeDecision::Release, selection).await
        }
        ErasureCommand::CancelBraked(selection) => {
            brake::decide(global, BrakeDecision::Cancel, selection).await
        }
        ErasureCommand::Watch { which } => watch(global, &any_tenant_client(global).await?, &which).await,
        ErasureCommand::List { limit } => list(global, &tenant_client(global).await?, limit).await,
    }
}

impl ErasureSelector {
    /// Returns the erasure API, with the ticket attached if one was given.
    fn erasures<'a>(&self, client: &'a Client) -> Result<Erasures<'a>, Failure> {
        let erasures = client.erasures();
        match &self.ticket {
            None => Ok(erasures),
            Some(path) => Ok(erasures.with_ticket(files::read(path)?.trim_end())),
        }
    }
}

async fn watch(global: &Global, client: &Client, which: &ErasureSelector) -> Result<(), Failure> {
    let mut watch = which.erasures(client)?.watch(&which.request);
    loop {
        let step = tokio::select! {
            step = watch.next() => step,
            interrupted = tokio::signal::ctrl_c() => {
                return interrupted.map_err(|error| Failure::io("wait for an interrupt", &error));
            }
        };
        let Some(erasure) = step else { return Ok(()) };
        show::print(global.output, &erasure?)?;
    }
}

async fn list(global: &Global, client: &Client, limit: Option<usize>) -> Result<(), Failure> {
    let mut left = limit.unwrap_or(usize::MAX);
    let page_size = i32::try_from(left.min(limits::PAGE_MAX)).unwrap_or(0);
    let mut pages = client.erasures().list(page_size);
    while left > 0
        && let Some(erasures) = pages.next_page().await?
    {
        for erasure in erasures.iter().take(left) {
            show::print(global.output, erasure)?;
        }
        left = left.saturating_sub(erasures.len());
    }
    Ok(())
}
