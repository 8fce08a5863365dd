//! `eunoe tenant …`: commands about whole tenants.

use clap::Subcommand;
use eunoe_cli_common::context::{any_tenant_client, operator_client, tenant_client_as};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output::{self, counted};
use eunoe_client::policy_types::Usage;
use eunoe_types::Role;
use indicatif::BinaryBytes;
use serde_json::json;

use super::erasure::{self, args::EraseOptions};

/// `eunoe tenant …`
#[derive(Subcommand)]
pub(crate) enum TenantCommand {
    /// Erase the tenant given by --tenant, with all its data (role dpo). A second person in another role must
    /// repeat the command with the same --request-id
    Erase(EraseOptions),
    /// List the tenants that the credential may act for (role operator, dpo, platform or auditor)
    List,
    /// Measure and show each tenant's bytes, conversations and messages, or only those of --tenant (role operator or
    /// platform)
    Usage {
        /// Show the last measurement, and start none
        #[arg(long)]
        last: bool,
    },
    /// Set a soft limit on the bytes of the tenant given by --tenant (role operator). At the limit, new data is
    /// refused, and reads and erasures continue
    Quota {
        /// A size such as 500MB or 20GiB, or "none" to remove the limit
        #[arg(value_parser = quota)]
        size: Quota,
    },
}

/// A limit in bytes, or none.
#[derive(Clone, Copy)]
pub(crate) struct Quota(Option<u64>);

fn quota(text: &str) -> Result<Quota, &'static str> {
    if text.eq_ignore_ascii_case("none") {
        return Ok(Quota(None));
    }
    let bytes = parse_size::parse_size(text).map_err(|_| "must be a size such as 500MB or 20GiB, or none")?;
    Ok(Quota(Some(bytes)))
}

/// Runs the subcommand.
pub(crate) async fn run(global: &Global, command: TenantCommand) -> Result<(), Failure> {
    match command {
        TenantCommand::Erase(options) => {
            let client = tenant_client_as(global, Role::Dpo).await?;
            erasure::tenant(global, &client, options).await
        }
        TenantCommand::List => {
            let tenants = any_tenant_client(global).await?.policies().tenants().await?;
            let print =
                |name: &String| output::result(global.output, &json!({"tenant": name}), || name.clone());
            tenants.iter().try_for_each(print)
        }
        TenantCommand::Usage { last } => usage(global, !last).await,
        TenantCommand::Quota { size } => {
            let client = tenant_client_as(global, Role::Operator).await?;
            print(global, &client.policies().set_quota(size.0).await?)
        }
    }
}

async fn usage(global: &Global, measure: bool) -> Result<(), Failure> {
    let mut all = operator_client(global, None)
        .await?
        .policies()
        .usage(measure)
        .await?;
    if let Some(name) = &global.tenant {
        all.tenants.retain(|usage| usage.tenant == *name);
        if all.tenants.is_empty() {
            return Err(Failure::usage(
                "--tenant: `eunoe tenant list` does not show this tenant",
            ));
        }
    }
    if all.measuring {
        let message = "the measurement has not finished, so these figures are older. It needs every data group, and \
                       continues; `eunoe tenant usage --last` shows its result";
        output::warn(global.output, message);
    }
    all.tenants.iter().try_for_each(|usage| print(global, usage))
}

fn print(global: &Global, usage: &Usage) -> Result<(), Failure> {
    let measured = usage.measure_time.map(|time| time.to_string());
    let json = json!({
        "tenant": usage.tenant,
        "bytes": usage.stored_bytes,
        "conversations": usage.conversations,
        "messages": usage.messages,
        "measured": measured,
        "quota_bytes": usage.quota_bytes,
    });
    let quota = match usage.quota_bytes {
        None => "no quota".to_owned(),
        Some(bytes) if usage.stored_bytes >= bytes => format!("QUOTA OF {} REACHED", BinaryBytes(bytes)),
        Some(bytes) => format!("quota {}", BinaryBytes(bytes)),
    };
    output::result(global.output, &json, || match measured {
        None => format!("{}  not measured yet, {quota}", usage.tenant),
        Some(time) => format!(
            "{}  {}, {}, {}, {quota}, measured {time}",
            usage.tenant,
            BinaryBytes(usage.stored_bytes),
            counted(usage.conversations, "conversation"),
            counted(usage.messages, "message"),
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_is_a_size_or_none() {
        for (text, bytes) in [
            ("0", Some(0)),
            ("500MB", Some(500_000_000)),
            ("1.5 GiB", Some(3 << 29)),
            ("None", None),
        ] {
            assert_eq!(quota(text).unwrap().0, bytes, "{text}");
        }
        for text in ["", "-1", "1,5GB", "5 apples", "GiB", "99999999TiB"] {
            assert!(quota(text).is_err(), "{text}");
        }
    }
}
