//! Rules for the repository that neither the compiler nor clippy checks.

mod dependency_rules;
mod layout;
mod source_rules;
