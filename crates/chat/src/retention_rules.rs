//! Retention rules: how long a tenant's conversation content is kept.

use std::sync::Arc;

use eunoe_boxed::boxed;
use eunoe_cluster::api_error::{ApiError, ApiResult};
use eunoe_cluster::clock::readings::Clocks;
use eunoe_core::control::{self, Command, PutRetention, Rejection, Reply, RetentionRow};
use eunoe_keyring::Tenant;
use eunoe_proto::policy::Retention;
use eunoe_types::{ErrorCode, Fault, Kid, RetentionClass, RetentionPeriods, TenantId};

use crate::call::CallContext;
use crate::wire::timestamp;

/// A rule to set, already validated against the limits.
pub struct NewRetention {
    /// The name of the class.
    pub name: String,
    /// The retention periods.
    pub periods: RetentionPeriods,
    /// The expected current version, or 0 if the rule must not exist yet. `None` accepts any version.
    pub after: Option<u32>,
}

/// The rule of a class.
pub struct RetentionView {
    /// Starts at 1; 0 if no rule has been set.
    pub version: u32,
    /// The rule.
    pub rule: RetentionRow,
}

impl From<RetentionView> for Retention {
    fn from(view: RetentionView) -> Self {
        let time = |time| (view.version > 0).then(|| timestamp(time));
        Self {
            version: view.version,
            message_days: view.rule.periods.message_days,
            closed_days: view.rule.periods.closed_days,
            put_time: time(view.rule.time),
            in_force_time: time(view.rule.in_force_from()),
            retention_class: view.rule.name,
        }
    }
}

/// The calls that set and list retention rules.
pub struct RetentionService {
    pub(crate) context: Arc<CallContext>,
}

impl RetentionService {
    /// Sets the rule of a class, creating the class if it does not exist.
    #[boxed]
    pub async fn put_retention(&self, tenant: &TenantId, new: NewRetention) -> ApiResult<RetentionView> {
        self.context.quota.take(tenant, 1)?;
        // Create the tenant if needed: a controller may set a rule before the first write.
        let tenant = self.context.tenant(tenant).await?.key().kid();
        self.put_rule(tenant, new).await
    }

    /// Returns the period for closed conversations of a rule that states none. A first rule gets the default, but closing
    /// must not cut short the period that it states for messages.
    #[boxed]
    pub async fn closed_days(&self, tenant: &TenantId, new: &NewRetention) -> ApiResult<Option<u32>> {
        let tenant = self.context.tenant(tenant).await?.key().kid();
        let rules = self.retention_rules(&tenant).await?;
        let stored = rules
            .iter()
            .find(|view| view.version > 0 && view.rule.name == new.name);
        Ok(match stored {
            Some(view) => view.rule.periods.closed_days,
            None => Some(
                new.periods
                    .message_days
                    .max(eunoe_types::limits::RETENTION_DAYS_DEFAULT),
            ),
        })
    }

    /// Like [`put_retention`](Self::put_retention), for a tenant's key.
    pub async fn put_rule(&self, tenant: Kid, new: NewRetention) -> ApiResult<RetentionView> {
        let control = self.context.groups.control();
        let clock = self.context.groups.clock();
        let clocks = Clocks::query(&self.context.peers, control).await?;
        let now = clock.date()?;
        let command = Command::PutRetention(PutRetention {
            tenant,
            name: &new.name,
            periods: new.periods,
            after: new.after,
            clocks: clocks.for_command(|_| now),
        });
        let reply = self
            .context
            .groups
            .propose_control(command.encode().into())
            .await?;
        match Reply::decode(&reply).map_err(Fault::from)? {
            Reply::Done => {}
            Reply::Rejected(rejection) => return Err(retention_rejection(rejection)),
            Reply::Keys(_) | Reply::Erasure { .. } => {
                return Err(ApiError::internal("unexpected reply to a retention command"));
            }
        }
        let rules = self
            .retention_rules(&tenant)
            .await
            .map_err(ApiError::after_the_effect)?;
        let own = rules.into_iter().find(|view| view.rule.name == new.name);
        own.ok_or_else(|| ApiError::internal("a retention rule is missing from the state"))
    }

    /// Returns the rules of all of a tenant's classes, the default class first.
    #[boxed]
    pub async fn retentions(&self, tenant: &TenantId) -> ApiResult<Vec<RetentionView>> {
        let tenant = self.context.known_tenant(tenant).await?.key().kid();
        self.retention_rules(&tenant).await
    }

    async fn retention_rules(&self, tenant: &Kid) -> ApiResult<Vec<RetentionView>> {
        self.context.keys.barrier().await?;
        self.applied_retentions(*tenant)
    }

    /// Like [`retentions`](Self::retentions), from this node's state.
    pub fn applied_retentions<T: From<RetentionView>>(&self, tenant: Kid) -> ApiResult<Vec<T>> {
        let control = self.context.groups.control();
        let rules = control.with_view(|view| control::retentions(view, &tenant))??;
        let views = rules
            .into_iter()
            .map(|(_, version, rule)| RetentionView { version, rule });
        Ok(views.map(T::from).collect())
    }

    /// Returns the number of a class. The class may have just been created on another node.
    pub async fn retention_class(&self, tenant: &Tenant, name: &str) -> ApiResult<RetentionClass> {
        let control = self.context.groups.control();
        let tenant = tenant.key().kid();
        let find = || control.with_view(|view| control::retention_class(view, &tenant, name));
        if let Some(class) = find()?? {
            return Ok(class);
        }
        self.context.keys.barrier().await?;
        find()??.ok_or_else(|| ApiError {
            reason: "NO_SUCH_RETENTION_CLASS",
            ..ApiError::invalid(
                "retention_class",
                "must be a class created with PolicyService.PutRetention",
            )
        })
    }

    /// Returns the name of a class.
    pub(crate) fn retention_name(&self, tenant: &Kid, class: RetentionClass) -> ApiResult<String> {
        if class == RetentionClass::default() {
            return Ok(control::DEFAULT_CLASS.to_owned());
        }
        let control = self.context.groups.control();
        let rule = control.with_view(|view| control::retention(view, tenant, class))??;
        // A class is created before its conversations, but a lagging node may apply the conversations first.
        Ok(rule.map(|(_, rule)| rule.name).unwrap_or_default())
    }
}

fn retention_rejection(rejection: Rejection) -> ApiError {
    if rejection == Rejection::RuleVersionMismatch {
        return ApiError {
            field: Some("after_version".into()),
            ..ApiError::precondition("OTHER_VERSION", "the rule's version has changed")
        };
    }
    if rejection == Rejection::TooManyRules {
        let limits = "a tenant may have at most 16 retention classes, and a rule at most 1,000 versions";
        return ApiError::new(ErrorCode::ResourceExhausted, "TOO_MANY_RULES", limits);
    }
    if rejection == Rejection::TooFewClocks {
        let message =
            "a rule's start time requires the clocks of more than half of the nodes, and too few responded";
        return ApiError::unavailable("TOO_FEW_CLOCKS", message);
    }
    if rejection == Rejection::NoSuchKey {
        return ApiError::erased();
    }
    ApiError::internal("the control group rejected a retention rule")
}
