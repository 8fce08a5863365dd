//! Caller roles. Certificates, tokens, the method table and the command line all use this list.

use std::fmt;

/// A caller's role.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Writes, and reads for a stated purpose.
    Platform,
    /// Reads the conversations assigned to it.
    Agent,
    /// Accesses only its own data.
    Subject,
    /// Accesses cases and evidence, never content.
    Dpo,
    /// Accesses the audit service and reports, never personal data.
    Auditor,
    /// Accesses the cluster service, never content.
    Operator,
    /// Pulls and acknowledges the notifications of one recipient.
    Recipient,
}

impl Role {
    /// All roles.
    pub const ALL: [Role; 7] = [
        Role::Platform,
        Role::Agent,
        Role::Subject,
        Role::Dpo,
        Role::Auditor,
        Role::Operator,
        Role::Recipient,
    ];

    /// The role's name in certificates, tokens and contexts. It is lower case and never changes.
    pub fn name(self) -> &'static str {
        match self {
            Role::Platform => "platform",
            Role::Agent => "agent",
            Role::Subject => "subject",
            Role::Dpo => "dpo",
            Role::Auditor => "auditor",
            Role::Operator => "operator",
            Role::Recipient => "recipient",
        }
    }

    /// Returns the role with exactly this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|role| role.name() == name)
    }

    /// A one-line description of the role's permissions.
    pub fn about(self) -> &'static str {
        match self {
            Role::Platform => "Writes, and reads for a stated purpose",
            Role::Agent => "Reads conversations assigned to it",
            Role::Subject => "Its own data only",
            Role::Dpo => "Cases and evidence, never content",
            Role::Auditor => "The audit service and reports, never personal data",
            Role::Operator => "The cluster service, never content",
            Role::Recipient => "The notifications of one recipient",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_names_must_match_exactly() {
        for role in Role::ALL {
            assert_eq!(Role::from_name(role.name()), Some(role));
            assert_eq!(Role::from_name(&role.name().to_uppercase()), None);
        }
        assert_eq!(Role::from_name("root"), None);
    }
}
