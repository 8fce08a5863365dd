//! Policies, consent and the rights of data subjects, checked on every node.

mod answering;
mod attributes;
mod cancellation;
mod consent;
mod consent_import;
mod corrections;
mod deferral;
mod ending;
mod erasure;
mod events;
mod export;
mod finding;
mod gate;
mod identity;
mod keeping;
mod linking;
mod moving;
mod policy;
mod privacy_link;
mod repeating;
mod restriction;
mod settling;
mod starting;
mod tenants;
mod values;
mod waiting;
