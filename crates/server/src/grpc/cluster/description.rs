//! Describes this node for a bug report.

use eunoe_cluster::api_error::ApiResult;
use eunoe_cluster::config::{BackupTarget, Config, VaultConfig};
use eunoe_proto::cluster::DescribeNodeResponse;

use super::Cluster;
use crate::telemetry;

/// Lists only numbers, switches and kinds. Paths, addresses and names may contain secrets. It names every field, so that
/// a new one needs a decision.
fn settings(config: &Config) -> String {
    let Config {
        node_id: _,
        realm: _,
        site,
        data_dir: _,
        data_groups,
        development,
        recommended,
        join,
        recovery,
        restored,
        trusted_voters,
        placement,
        listen: _,
        tls,
        issuers,
        members,
        log,
        limits,
        erasure,
        telemetry,
        vault,
        audit,
        backup,
        web,
    } = config;
    let vault = match vault {
        VaultConfig::File => "file",
        VaultConfig::Pkcs11(_) => "pkcs11",
        VaultConfig::Transit(..) => "transit",
    };
    let backup = backup.as_ref().map(|it| match it.target {
        BackupTarget::Directory(_) => ("directory", it.interval),
        BackupTarget::S3(_) => ("s3", it.interval),
    });
    let members = members.len();
    let witnesses = audit.witnesses.len();
    let origins = web.origins.len();
    let has_oidc = !issuers.is_empty();
    let has_otlp = telemetry.otlp.is_some();
    let days = tls.certificate_days_max;
    let level = log.level;
    let grants = [("tls.ca", &tls.ca_grant)]
        .into_iter()
        .chain(
            tls.client_authorities
                .iter()
                .map(|it| ("tls.client_authority", &it.grant)),
        )
        .chain(issuers.iter().map(|it| ("issuer", &it.grant)));
    let grants = Vec::from_iter(grants.map(|(source, grant)| format!("grant.{source}: {grant}"))).join("\n");
    format!(
        "site: {site}\ndata_groups: {data_groups}\ndevelopment: {development}\njoin: {join}\nrecovery: {recovery}\n\
         recommended: {recommended}\nrestored: {restored}\ntrusted_voters: {trusted_voters:?}\n\
         placement: {placement:?}\nmembers: {members}\n\
         tls.certificate_days_max: {days}\noidc: {has_oidc}\nlog.level: {level}\ntelemetry.otlp: {has_otlp}\n\
         vault: {vault}\naudit.witnesses: {witnesses}\nbackup: {backup:?}\nweb.origins: {origins}\n\
         {grants}\n{erasure:#?}\n{limits:#?}\n"
    )
}

impl Cluster {
    pub(super) async fn description(&self) -> ApiResult<DescribeNodeResponse> {
        let config = &self.context.shared.config;
        Ok(DescribeNodeResponse {
            node_id: config.node_id.0,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            metrics: telemetry::text().unwrap_or_default(),
            settings: settings(config),
        })
    }
}
