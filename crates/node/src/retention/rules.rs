//! How long a tenant keeps what is in its conversations.

use eunoe_core::control::{self, Command, PutRetention, Rejection, Reply, RetentionRow};
use eunoe_custody::Tenant;
use eunoe_types::{ErrorCode, Fault, Kid, RetentionClass, RetentionPeriods, TenantId};

use crate::api_error::{ApiError, ApiResult};
use crate::chat::Edge;
use crate::peer::clocks::Clocks;

/// A rule to set, checked against the limits.
pub struct NewRetention {
    /// The class.
    pub name: String,
    /// How long it keeps what is in it.
    pub periods: RetentionPeriods,
    /// The version that this one follows, 0 for none; any if it is not said.
    pub after: Option<u32>,
}

/// The rule of a class.
pub struct RetentionView {
    /// Counts from 1; 0 if nobody set one.
    pub version: u32,
    /// What it says.
    pub rule: RetentionRow,
}

impl Edge {
    /// Sets the rule of a class, which is made if it is not there.
    pub async fn put_retention(&self, tenant: &TenantId, new: NewRetention) -> ApiResult<RetentionView> {
        self.inner.quota.take(tenant, 1)?;
        // A controller may decide before anybody writes.
        let tenant = self.inner.keys.tenant(tenant).await?.key().kid();
        let clocks = Clocks::ask(&self.inner.peers, self.inner.groups.control()).await?;
        let command = Command::PutRetention(PutRetention {
            tenant,
            name: &new.name,
            periods: new.periods,
            after: new.after,
            clocks: clocks.said,
        });
        let reply = self.inner.groups.propose_control(command.encode().into()).await?;
        match Reply::decode(&reply).map_err(Fault::from)? {
            Reply::Done => {}
            Reply::Rejected(rejection) => return Err(refused(rejection)),
            Reply::Keys(_) | Reply::Erasure { .. } => {
                return Err(ApiError::internal("a rule got another reply"));
            }
        }
        let rules = self.rules(&tenant).await.map_err(ApiError::after_the_effect)?;
        let own = rules.into_iter().find(|view| view.rule.name == new.name);
        own.ok_or_else(|| ApiError::internal("a rule vanished"))
    }

    /// The rules of all classes of a tenant, that of the default one first.
    pub async fn retentions(&self, tenant: &TenantId) -> ApiResult<Vec<RetentionView>> {
        let tenant = self.known_tenant(tenant).await?.key().kid();
        self.rules(&tenant).await
    }

    async fn rules(&self, tenant: &Kid) -> ApiResult<Vec<RetentionView>> {
        self.inner.keys.barrier().await?;
        let control = self.inner.groups.control();
        let rules = control.with_view(|view| control::retentions(view, tenant))??;
        Ok(rules
            .into_iter()
            .map(|(_, version, rule)| RetentionView { version, rule })
            .collect())
    }

    /// The number of a class. It may have been made on another node a moment ago.
    pub(crate) async fn retention_class(&self, tenant: &Tenant, name: &str) -> ApiResult<RetentionClass> {
        let (control, tenant) = (self.inner.groups.control(), tenant.key().kid());
        let find = || control.with_view(|view| control::retention_class(view, &tenant, name));
        if let Some(class) = find()?? {
            return Ok(class);
        }
        self.inner.keys.barrier().await?;
        find()??.ok_or_else(|| ApiError {
            reason: "NO_SUCH_RETENTION_CLASS",
            ..ApiError::invalid(
                "retention_class",
                "must be one that PolicyService.PutRetention made",
            )
        })
    }

    /// The name of a class.
    pub(crate) fn retention_name(&self, tenant: &Kid, class: RetentionClass) -> ApiResult<String> {
        if class == RetentionClass::default() {
            return Ok(control::DEFAULT_CLASS.to_owned());
        }
        let control = self.inner.groups.control();
        let rule = control.with_view(|view| control::retention(view, tenant, class))??;
        // A class comes before its conversations; a node that lags may know them first.
        Ok(rule.map(|(_, rule)| rule.name).unwrap_or_default())
    }
}

fn refused(rejection: Rejection) -> ApiError {
    if rejection == Rejection::OtherVersion {
        return ApiError {
            field: Some("after_version".into()),
            ..ApiError::precondition("OTHER_VERSION", "the rule has another version by now")
        };
    }
    if rejection == Rejection::TooManyRules {
        let limits = "a tenant has 16 retention classes at most, and a rule 1,000 versions";
        return ApiError::new(ErrorCode::ResourceExhausted, "TOO_MANY_RULES", limits);
    }
    if rejection == Rejection::TooFewClocks {
        let message = "a rule begins by the clocks of more than half of the nodes, and too few answered";
        return ApiError::unavailable("TOO_FEW_CLOCKS", message);
    }
    if rejection == Rejection::NoSuchKey {
        return ApiError::erased();
    }
    ApiError::internal("the control group refused a rule")
}
