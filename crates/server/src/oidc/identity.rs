//! Turns the claims of a verified token into an identity, each within its issuer's grant (ADR 0054).

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use eunoe_cluster::config::Oidc;
use eunoe_core::placement::Country;
use eunoe_types::{Role, TenantId, TimeMs};
use serde_json::{Map, Value};

use super::{TokenError, claims};
use crate::tls::{ClientIdentity, TenantScope};

/// The claims that an identity is made of. The test `every_claim_has_a_limit` does not compile until it has a value
/// beyond the limit of each.
#[derive(Clone, Copy, Debug)]
pub(super) enum Claim {
    Role,
    Tenant,
    Subject,
    /// The agent to whom a back end routes a visitor's new conversations.
    Agent,
    Country,
    IssuedAt,
    Expiry,
}

/// A token's claims, which can be read only by their [`Claim`].
struct Claims<'a> {
    config: &'a Oidc,
    all: &'a Map<String, Value>,
}

impl Claims<'_> {
    fn get(&self, claim: Claim) -> Option<&Value> {
        let configured = |name: &str| claims::find(self.all, name);
        match claim {
            Claim::Role => configured(&self.config.role_claim),
            Claim::Tenant => configured(&self.config.tenant_claim),
            Claim::Subject => configured(&self.config.subject_claim),
            Claim::Country => configured(self.config.country_claim.as_deref()?),
            Claim::Agent => self.all.get("eunoe_agent"),
            Claim::IssuedAt => self.all.get("iat"),
            Claim::Expiry => self.all.get("exp"),
        }
    }

    fn role_and_tenant(&self) -> Result<ClientIdentity, TokenError> {
        let role = self.get(Claim::Role).and_then(claims::role);
        let role = role.ok_or(TokenError::Role)?;
        let tenant = match self.get(Claim::Tenant) {
            None => self.config.default_tenant.as_ref().map(ToString::to_string),
            Some(claim) => claims::text(claim),
        };
        let tenant = match (tenant.ok_or(TokenError::Tenant)?.as_str(), role) {
            // These two look after the whole cluster, and read no content.
            ("*", Role::Operator | Role::Auditor) => TenantScope::Any,
            (name, _) => TenantScope::Name(TenantId::new(name).map_err(|_| TokenError::Tenant)?),
        };
        let identity = ClientIdentity::new(tenant, role);
        match identity.is_within(&self.config.grant) {
            true => Ok(identity),
            false => Err(TokenError::NotGranted),
        }
    }

    fn subject(&self, role: Role) -> Result<Option<String>, TokenError> {
        match claims::subject(self.get(Claim::Subject), role)? {
            None if !self.config.is_in_oidc_table => Err(TokenError::Subject),
            Some(subject) if !subject.starts_with(&self.config.subject_prefix) => {
                Err(TokenError::SubjectPrefix)
            }
            subject @ (Some(_) | None) => Ok(subject),
        }
    }

    fn agent(&self) -> Result<Option<String>, TokenError> {
        // The issuer could act as anyone who has its subjects' prefix anyway.
        let prefix = self
            .config
            .agent_prefix
            .as_ref()
            .unwrap_or(&self.config.subject_prefix);
        match claims::agent(self.get(Claim::Agent))? {
            Some(reference) if !reference.starts_with(prefix) => Err(TokenError::AgentPrefix),
            reference @ (Some(_) | None) => Ok(reference),
        }
    }

    fn country(&self) -> Result<Option<Country>, TokenError> {
        let parse = |code: &Value| Country::from_lower_case(&code.as_str()?.to_ascii_lowercase());
        let country = self
            .get(Claim::Country)
            .map(|code| parse(code).ok_or(TokenError::Country));
        country.transpose()
    }

    /// Refuses a token that would work again when its revocation ends. Without a time of issue, `latest` counts.
    fn until(&self, issued: Option<TimeMs>, latest: SystemTime) -> Result<Option<SystemTime>, TokenError> {
        let expires = self
            .get(Claim::Expiry)
            .and_then(Value::as_f64)
            .ok_or(TokenError::Claims)?;
        let start = match issued {
            Some(issued) => Duration::from_millis(issued.0),
            None => latest.duration_since(UNIX_EPOCH).unwrap_or_default(),
        };
        if expires - start.as_secs_f64() > f64::from(self.config.token_days_max) * 86_400.0 {
            return Err(TokenError::Lifetime);
        }
        let seconds = expires + self.config.leeway_seconds as f64;
        let after = Duration::try_from_secs_f64(seconds).ok();
        Ok(after.and_then(|after| UNIX_EPOCH.checked_add(after)))
    }
}

pub(super) fn of_claims(config: &Oidc, all: &Map<String, Value>) -> Result<ClientIdentity, TokenError> {
    let token = Claims { config, all };
    let granted = token.role_and_tenant()?;
    let latest = SystemTime::now() + Duration::from_secs(config.leeway_seconds);
    let issued = token
        .get(Claim::IssuedAt)
        .and_then(|claim| claims::issued(claim, latest));
    Ok(ClientIdentity {
        by_token: true,
        subject: token.subject(granted.role)?,
        until: token.until(issued, latest)?,
        country: token.country()?,
        issued,
        leeway_ms: config.leeway_seconds * 1_000,
        agent: token.agent()?,
        ..granted
    })
}
