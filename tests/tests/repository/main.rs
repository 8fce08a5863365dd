//! Rules for the repository that neither the compiler nor clippy checks.

mod dependency_rules;
mod source_rules;
