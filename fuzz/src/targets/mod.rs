//! The list of targets, and the cases that need more than a single function of a crate.

#[cfg(feature = "nodes")]
mod crypto;
#[cfg(feature = "nodes")]
mod files;
#[cfg(feature = "nodes")]
mod machines;
mod merkle;

use crate::Target;

/// The default number of mutations in a target's short test. Targets with slow cases use fewer.
const MUTATIONS: usize = 20_000;

const fn target(
    name: &'static str,
    forms: &'static [&'static [eunoe_types::fuzzing::Form]],
    readers: &'static [&'static [eunoe_types::fuzzing::Reader]],
) -> Target {
    Target {
        name,
        forms,
        readers,
        refused: &[],
        mutations: MUTATIONS,
    }
}

/// All targets.
pub const TARGETS: &[Target] = &[
    target("types", &[eunoe_types::fuzzing::FORMS], &[]),
    #[cfg(feature = "nodes")]
    target(
        "control",
        &[eunoe_core::fuzzing::CONTROL],
        &[eunoe_core::fuzzing::READERS],
    ),
    #[cfg(feature = "nodes")]
    target("data", &[eunoe_core::fuzzing::DATA], &[]),
    #[cfg(feature = "nodes")]
    Target {
        mutations: 4_000,
        ..target("machines", &[], &[machines::READERS])
    },
    target("merkle", &[merkle::FORMS], &[merkle::READERS]),
    target(
        "evidence",
        &[eunoe_evidence::fuzzing::FORMS],
        &[eunoe_evidence::fuzzing::READERS],
    ),
    #[cfg(feature = "nodes")]
    Target {
        refused: &["forged page", "forged deferred share", "forged envelope"],
        ..target(
            "crypto",
            &[eunoe_crypto::fuzzing::FORMS],
            &[eunoe_crypto::fuzzing::READERS, crypto::READERS],
        )
    },
    #[cfg(feature = "nodes")]
    target(
        "raft",
        &[eunoe_raft::fuzzing::FORMS],
        &[eunoe_raft::fuzzing::READERS],
    ),
    #[cfg(feature = "nodes")]
    target(
        "store",
        &[eunoe_store::fuzzing::FORMS, eunoe_backup::fuzzing::FORMS],
        &[eunoe_store::fuzzing::READERS],
    ),
    #[cfg(feature = "nodes")]
    Target {
        mutations: 300,
        ..target("log-files", &[], &[files::LOG])
    },
    #[cfg(feature = "nodes")]
    Target {
        mutations: 1_000,
        ..target(
            "vault",
            &[eunoe_vault::fuzzing::FORMS, eunoe_vault::fuzzing::CATALOGS],
            &[files::VAULT],
        )
    },
    #[cfg(feature = "nodes")]
    target(
        "server",
        &[eunoe_server::fuzzing::TOKENS, eunoe_server::fuzzing::CONTENTS],
        &[eunoe_server::fuzzing::TEXTS],
    ),
    #[cfg(feature = "nodes")]
    target(
        "requests",
        &[],
        &[eunoe_server::fuzzing::REQUESTS, eunoe_server::fuzzing::PEERS],
    ),
    #[cfg(feature = "nodes")]
    Target {
        // The fuzzer cannot forge a token's signature.
        refused: &["token"],
        ..target("identity", &[], eunoe_server::fuzzing::IDENTITIES)
    },
    #[cfg(feature = "nodes")]
    target("client", &[], &[eunoe_client::fuzzing::READERS]),
    #[cfg(feature = "nodes")]
    target("cli", &[], &[eunoe_cli::fuzzing::READERS]),
];
