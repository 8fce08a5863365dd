//! Rules for the repository that neither the compiler nor clippy checks.

mod capabilities;
mod dependency_rules;
mod layout;
mod promises;
mod sessions;
mod source_rules;
mod version;
