//! The roles and tenants for which an issuer of tokens or a certificate authority is trusted.

use std::collections::BTreeSet;
use std::fmt;

use crate::{Role, TenantId};

/// Maximum number of tenants that a grant lists.
const TENANTS_MAX: usize = 1_024;

/// What the credentials of one issuer or authority may claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Grant {
    roles: BTreeSet<Role>,
    /// `None` for all tenants.
    tenants: Option<BTreeSet<TenantId>>,
}

/// Why two lists are no grant. Each problem completes a sentence that starts with its list's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GrantError {
    /// A problem of the roles.
    Roles(&'static str),
    /// A problem of the tenants.
    Tenants(&'static str),
}

impl Grant {
    /// Every role for every tenant.
    pub fn all() -> Self {
        Self {
            roles: Role::ALL.into(),
            tenants: None,
        }
    }

    /// Reads the names of roles and tenants. A missing list limits nothing, and `*` stands for all tenants.
    pub fn parse(roles: Option<&[String]>, tenants: Option<&[String]>) -> Result<Self, GrantError> {
        let mut grant = Self::all();
        if let Some(names) = roles {
            let known: Option<_> = names.iter().map(|name| Role::from_name(name)).collect();
            grant.roles = known.ok_or(GrantError::Roles(
                "must list only platform, agent, subject, dpo, auditor, operator or recipient",
            ))?;
        }
        if let Some(names) = tenants.filter(|names| *names != ["*"]) {
            let valid: Option<_> = names.iter().map(|name| TenantId::new(name).ok()).collect();
            let valid = valid.filter(|_| (1..=TENANTS_MAX).contains(&names.len()));
            grant.tenants = Some(valid.ok_or(GrantError::Tenants(
                "must list 1 to 1024 names of tenants, or only \"*\"",
            ))?);
        }
        match grant.tenants.is_some() && grant.roles.contains(&Role::Operator) {
            true => Err(GrantError::Tenants(
                "must be \"*\" with the role operator, which administers the cluster of all tenants",
            )),
            false => Ok(grant),
        }
    }

    /// The roles.
    pub fn roles(&self) -> impl Iterator<Item = Role> {
        self.roles.iter().copied()
    }

    /// The listed tenants, or `None` for all.
    pub fn tenants(&self) -> Option<&BTreeSet<TenantId>> {
        self.tenants.as_ref()
    }

    /// Whether a credential may have this role.
    pub fn has_role(&self, role: Role) -> bool {
        self.roles.contains(&role)
    }

    /// Whether a credential may be for this tenant or, with `None`, for all tenants.
    pub fn has_tenant(&self, tenant: Option<&TenantId>) -> bool {
        let listed = self.tenants.as_ref();
        listed.is_none_or(|listed| tenant.is_some_and(|tenant| listed.contains(tenant)))
    }
}

/// Names the roles, and counts the tenants.
impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let roles = Vec::from_iter(self.roles.iter().map(|role| role.name())).join(" ");
        match &self.tenants {
            None => write!(f, "[{roles}] for all tenants"),
            Some(listed) => write!(f, "[{roles}] for {} of the tenants", listed.len()),
        }
    }
}

/// The people whom an issuer's tokens can act as.
pub struct IssuedPeople<'a> {
    /// Its roles and tenants.
    pub grant: &'a Grant,
    /// How each of its subjects starts.
    pub subject_prefix: &'a str,
    /// Whether a subject means the same person in all issuers that say so.
    pub shared_references: bool,
}

impl IssuedPeople<'_> {
    /// Whether a user of each issuer could get the same reference, and so read the other's conversations.
    pub fn confuses(&self, other: &Self) -> bool {
        let has_people = |it: &Self| it.grant.has_role(Role::Subject) || it.grant.has_role(Role::Agent);
        let shares_tenant = match (self.grant.tenants(), other.grant.tenants()) {
            (Some(own), Some(others)) => !own.is_disjoint(others),
            (None, _) | (_, None) => true,
        };
        let overlaps = self.subject_prefix.starts_with(other.subject_prefix)
            || other.subject_prefix.starts_with(self.subject_prefix);
        let is_intended = self.shared_references && other.shared_references;
        has_people(self) && has_people(other) && shares_tenant && overlaps && !is_intended
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_that_would_not_limit_as_it_reads_is_refused() {
        let words = |text: &str| Vec::from_iter(text.split_whitespace().map(str::to_owned));
        for (roles, tenants, expected) in [
            (
                "subject agent",
                "acme shop",
                Ok("[agent subject] for 2 of the tenants"),
            ),
            ("operator", "*", Ok("[operator] for all tenants")),
            ("", "*", Ok("[] for all tenants")),
            ("DPO", "*", Err("roles")),
            ("*", "*", Err("roles")),
            ("dpo", "", Err("tenants")),
            ("dpo", "acme *", Err("tenants")),
            ("dpo", "acme,shop", Err("tenants")),
            ("dpo operator", "acme", Err("tenants")),
        ] {
            let read = Grant::parse(Some(&words(roles)), Some(&words(tenants)));
            let read = read.map(|grant| grant.to_string()).map_err(|error| match error {
                GrantError::Roles(_) => "roles",
                GrantError::Tenants(_) => "tenants",
            });
            assert_eq!(read, expected.map(str::to_owned), "{roles}, {tenants}");
        }
        assert_eq!(Grant::parse(None, None), Ok(Grant::all()));
    }
}
