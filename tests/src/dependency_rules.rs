//! The dependency rules: which crate may depend on which, and which crates may use a given library.
//!
//! Adding an allowed dependency or an owner is an architectural decision: update
//! docs/contributing/architecture.md with it.

use crate::packages::{Dependency, Package};

/// Each workspace member and the members that it may depend on. Dependencies point down the layers; no
/// product crate depends on the server.
pub const ALLOWED_DEPENDENCIES: &[(&str, &[&str])] = &[
    ("eunoe-types", &[]),
    ("eunoe-boxed", &[]),
    ("eunoe-merkle", &[]),
    ("eunoe-proto", &[]),
    ("eunoe-http", &["eunoe-types"]),
    // An auditor builds this crate on its own. It uses `eunoe-types` only for the fuzzers' encodings.
    ("eunoe-evidence", &["eunoe-types", "eunoe-merkle"]),
    // Also compiled to WebAssembly for the console, so it needs no client.
    ("eunoe-verifier", &["eunoe-types", "eunoe-evidence"]),
    // A witness operator trusts no node and should not have to build one.
    ("eunoe-witness", &["eunoe-evidence", "eunoe-http"]),
    // A node's attestation counts only if the node signed it, and auditors verify the same bytes in the same
    // way.
    ("eunoe-core", &["eunoe-types", "eunoe-merkle", "eunoe-evidence"]),
    ("eunoe-crypto", &["eunoe-types"]),
    ("eunoe-search", &["eunoe-types", "eunoe-core", "eunoe-crypto"]),
    (
        "eunoe-keyring",
        &["eunoe-types", "eunoe-core", "eunoe-crypto", "eunoe-search"],
    ),
    ("eunoe-store", &["eunoe-types", "eunoe-core"]),
    // Backups are snapshots stored outside the cluster. The backup code handles no keys.
    ("eunoe-backup", &["eunoe-types", "eunoe-core", "eunoe-store"]),
    ("eunoe-vault", &["eunoe-types", "eunoe-crypto", "eunoe-http"]),
    ("eunoe-raft", &["eunoe-types", "eunoe-core", "eunoe-store"]),
    (
        "eunoe-cluster",
        &[
            "eunoe-boxed",
            "eunoe-backup",
            "eunoe-core",
            "eunoe-crypto",
            "eunoe-keyring",
            "eunoe-evidence",
            "eunoe-proto",
            "eunoe-raft",
            "eunoe-store",
            "eunoe-types",
            "eunoe-vault",
            "eunoe-witness",
        ],
    ),
    (
        "eunoe-chat",
        &[
            "eunoe-boxed",
            "eunoe-cluster",
            "eunoe-core",
            "eunoe-crypto",
            "eunoe-keyring",
            "eunoe-merkle",
            "eunoe-proto",
            "eunoe-raft",
            "eunoe-types",
        ],
    ),
    (
        "eunoe-desk",
        &[
            "eunoe-boxed",
            "eunoe-chat",
            "eunoe-cluster",
            "eunoe-core",
            "eunoe-crypto",
            "eunoe-keyring",
            "eunoe-proto",
            "eunoe-raft",
            "eunoe-search",
            "eunoe-types",
        ],
    ),
    (
        "eunoe-rights",
        &[
            "eunoe-boxed",
            "eunoe-chat",
            "eunoe-cluster",
            "eunoe-core",
            "eunoe-crypto",
            "eunoe-desk",
            "eunoe-keyring",
            "eunoe-evidence",
            "eunoe-proto",
            "eunoe-raft",
            "eunoe-search",
            "eunoe-types",
        ],
    ),
    (
        "eunoe-node",
        &[
            "eunoe-boxed",
            "eunoe-chat",
            "eunoe-cluster",
            "eunoe-core",
            "eunoe-crypto",
            "eunoe-keyring",
            "eunoe-evidence",
            "eunoe-proto",
            "eunoe-raft",
            "eunoe-desk",
            "eunoe-rights",
            "eunoe-store",
            "eunoe-types",
            "eunoe-vault",
        ],
    ),
    (
        "eunoe-server",
        &[
            "eunoe-types",
            "eunoe-http",
            "eunoe-evidence",
            "eunoe-witness",
            "eunoe-core",
            "eunoe-crypto",
            "eunoe-keyring",
            "eunoe-proto",
            "eunoe-store",
            "eunoe-backup",
            "eunoe-vault",
            "eunoe-raft",
            "eunoe-cluster",
            "eunoe-chat",
            "eunoe-desk",
            "eunoe-rights",
            "eunoe-node",
        ],
    ),
    ("eunoe-client", &["eunoe-types", "eunoe-proto"]),
    (
        "eunoe-cli-common",
        &[
            "eunoe-types",
            "eunoe-evidence",
            "eunoe-verifier",
            "eunoe-http",
            "eunoe-client",
        ],
    ),
    (
        "eunoe-views",
        &[
            "eunoe-types",
            "eunoe-evidence",
            "eunoe-client",
            "eunoe-cli-common",
        ],
    ),
    (
        "eunoe-import",
        &[
            "eunoe-types",
            "eunoe-evidence",
            "eunoe-client",
            "eunoe-cli-common",
        ],
    ),
    (
        "eunoe-relay",
        &["eunoe-types", "eunoe-client", "eunoe-cli-common", "eunoe-views"],
    ),
    (
        "eunoe-console",
        &[
            "eunoe-types",
            "eunoe-evidence",
            "eunoe-verifier",
            "eunoe-witness",
            "eunoe-client",
            "eunoe-cli-common",
            "eunoe-views",
        ],
    ),
    (
        "eunoe-cli",
        &[
            "eunoe-types",
            "eunoe-evidence",
            "eunoe-verifier",
            "eunoe-witness",
            "eunoe-client",
            "eunoe-cli-common",
            "eunoe-views",
            "eunoe-import",
            "eunoe-relay",
            "eunoe-console",
        ],
    ),
    // A program of its own, so that `eunoe` links nothing that only the Helm chart's jobs need.
    (
        "eunoe-kubernetes",
        &["eunoe-types", "eunoe-client", "eunoe-cli-common"],
    ),
    // Depends on the formats but not on serving code, so that what it recovers is independent of what a node
    // would return.
    (
        "eunoe-attack",
        &[
            "eunoe-types",
            "eunoe-backup",
            "eunoe-core",
            "eunoe-crypto",
            "eunoe-proto",
            "eunoe-store",
            "eunoe-vault",
        ],
    ),
    ("eunoe-conformance", &["eunoe-client"]),
    // Runs the programs as processes, so it needs no storage or serving code.
    ("eunoe-harness", &["eunoe-core", "eunoe-client"]),
    (
        "eunoe-instrumented",
        &["eunoe-crypto", "eunoe-cluster", "eunoe-raft", "eunoe-server"],
    ),
    ("eunoe-sim", EVERY_LIBRARY),
    // Nothing depends on these, so they may use everything that they test and measure.
    ("eunoe-tests", EVERY_LIBRARY),
    ("eunoe-benches", EVERY_LIBRARY),
    (SCRIPTED, &[]),
    (
        FUZZ,
        &[
            "eunoe-types",
            "eunoe-merkle",
            "eunoe-evidence",
            "eunoe-core",
            "eunoe-crypto",
            "eunoe-store",
            "eunoe-backup",
            "eunoe-vault",
            "eunoe-raft",
            "eunoe-server",
            "eunoe-client",
            "eunoe-cli",
        ],
    ),
    (FEATURES, &[]),
];

/// The empty package that names the others only to enable their features.
pub const FEATURES: &str = "eunoe-features";

/// The scripted tests, which embed the CLI and share helpers with the black-box tests.
const SCRIPTED: &str = "eunoe-scripted";

/// The fuzzers, which may also depend on the CLI crate.
const FUZZ: &str = "eunoe-fuzz";

const EVERY_LIBRARY: &[&str] = &[
    "eunoe-types",
    "eunoe-merkle",
    "eunoe-evidence",
    "eunoe-http",
    "eunoe-witness",
    "eunoe-proto",
    "eunoe-core",
    "eunoe-crypto",
    "eunoe-search",
    "eunoe-keyring",
    "eunoe-store",
    "eunoe-backup",
    "eunoe-vault",
    "eunoe-raft",
    "eunoe-cluster",
    "eunoe-chat",
    "eunoe-desk",
    "eunoe-rights",
    "eunoe-node",
    "eunoe-server",
    "eunoe-client",
    "eunoe-attack",
    "eunoe-harness",
];

/// Restricted libraries, and the only crates that may use them outside tests. Any crate may use a library
/// that is not listed.
pub const OWNERS: &[(&str, &[&str])] = &[
    ("openraft", &["eunoe-raft"]),
    // Randomness for openraft and the simulator. Values that must be unpredictable come from
    // `eunoe_crypto::Entropy`.
    ("rand", &["eunoe-raft", "eunoe-sim"]),
    ("rocksdb", &["eunoe-store"]),
    ("object_store", &["eunoe-backup"]),
    ("crc32c", &["eunoe-store"]),
    ("aws-lc-rs", &["eunoe-crypto"]),
    // An import encrypts the temporary copy of what it reads from a pipe.
    ("chacha20", &["eunoe-crypto", "eunoe-import"]),
    ("chacha20poly1305", &["eunoe-crypto"]),
    ("subtle", &["eunoe-crypto"]),
    // Checksums of stored files, and key derivation.
    (
        "blake3",
        &["eunoe-crypto", "eunoe-store", "eunoe-backup", "eunoe-vault"],
    ),
    // PKCS#11, for vaults whose keys are stored in an external token.
    ("cryptoki", &["eunoe-vault"]),
    // HTTP calls to a key server, to witnesses, to webhooks and to the admin listeners of test clusters.
    (
        "ureq",
        &[
            "eunoe-http",
            "eunoe-vault",
            "eunoe-witness",
            COMMAND_LINE,
            "eunoe-harness",
        ],
    ),
    // The transparency log's tree and key ids, and fingerprints of the public keys that nodes must present.
    (
        "sha2",
        &[
            "eunoe-merkle",
            "eunoe-evidence",
            "eunoe-backup",
            "eunoe-server",
            COMMAND_LINE,
        ],
    ),
    ("ed25519-dalek", &["eunoe-evidence"]),
    // Third-party verifiers, for tests only.
    ("signed_note", &[]),
    ("tlog_tiles", &[]),
    (
        "zeroize",
        &[
            "eunoe-crypto",
            "eunoe-search",
            "eunoe-vault",
            "eunoe-chat",
            "eunoe-desk",
            "eunoe-rights",
            "eunoe-server",
            "eunoe-witness",
            COMMAND_LINE,
        ],
    ),
    // A node's keys come from `eunoe_crypto::Entropy`. A witness generates its own key; the other crates
    // generate request ids and serial numbers.
    (
        "getrandom",
        &["eunoe-crypto", "eunoe-client", COMMAND_LINE, "eunoe-witness"],
    ),
    (
        "prost",
        &[
            "eunoe-attack",
            "eunoe-node",
            "eunoe-cluster",
            "eunoe-chat",
            "eunoe-desk",
            "eunoe-rights",
            "eunoe-proto",
            "eunoe-server",
            "eunoe-client",
            "eunoe-cli",
        ],
    ),
    (
        "tonic",
        &["eunoe-proto", "eunoe-server", "eunoe-client", "eunoe-cluster"],
    ),
    ("tonic-prost", &["eunoe-proto"]),
    ("tonic-prost-build", &["eunoe-proto"]),
    ("protox", &["eunoe-proto"]),
    ("tonic-health", &["eunoe-cluster", "eunoe-server"]),
    // All telemetry that leaves a node passes one allow-list, in the server.
    ("opentelemetry", &["eunoe-cluster", "eunoe-server"]),
    ("opentelemetry_sdk", &["eunoe-cluster", "eunoe-server"]),
    ("opentelemetry-otlp", &["eunoe-server"]),
    ("opentelemetry-prometheus", &["eunoe-server"]),
    ("opentelemetry-proto", &[]),
    ("prometheus", &["eunoe-server"]),
    ("tonic-reflection", &["eunoe-server"]),
    ("tonic-web", &["eunoe-server"]),
    ("tower-http", &["eunoe-server"]),
    ("axum", &["eunoe-server", "eunoe-witness", "eunoe-console"]),
    ("governor", &["eunoe-chat", "eunoe-server"]),
    ("tracing-subscriber", &["eunoe-server"]),
    ("jsonwebtoken", &["eunoe-server", "eunoe-cli"]),
    (
        "x509-parser",
        &["eunoe-server", "eunoe-cli-common", "eunoe-kubernetes"],
    ),
    (
        "rustls",
        &["eunoe-server", "eunoe-client", "eunoe-http", COMMAND_LINE],
    ),
    ("tokio-rustls", &["eunoe-server", "eunoe-client", "eunoe-console"]),
    ("oauth2", &["eunoe-console"]),
    ("backon", &["eunoe-client", "eunoe-relay"]),
    (
        "clap",
        &[COMMAND_LINE, "eunoe-server", "eunoe-sim", "eunoe-attack"],
    ),
    ("clap_complete", &["eunoe-cli"]),
    ("indicatif", &[COMMAND_LINE]),
    ("rcgen", &[COMMAND_LINE]),
    ("flate2", &["eunoe-import", "eunoe-server"]),
    ("zip", &["eunoe-import", "eunoe-views"]),
    ("kube", &["eunoe-kubernetes"]),
    ("k8s-openapi", &["eunoe-kubernetes"]),
    ("libfuzzer-sys", &[FUZZ]),
    ("fuser", &[]),
];

/// Stands, as an owner, for the crates of the programs `eunoe` and `eunoe-kubernetes`.
const COMMAND_LINE: &str = "the command line";

const COMMAND_LINE_CRATES: &[&str] = &[
    "eunoe-cli-common",
    "eunoe-views",
    "eunoe-import",
    "eunoe-relay",
    "eunoe-console",
    "eunoe-cli",
    "eunoe-kubernetes",
];

/// Crates with no clock, randomness, I/O or threads of their own. Their code runs unchanged in the simulator.
pub const PURE: &[&str] = &[
    "eunoe-types",
    "eunoe-merkle",
    "eunoe-evidence",
    "eunoe-core",
    "eunoe-search",
    "eunoe-keyring",
];

/// The only libraries that a pure crate may use outside its tests, in addition to workspace members.
const PURE_MAY_USE: &[&str] = &[
    "base64",
    "bytes",
    "ed25519-dalek",
    "foldhash",
    "hex",
    "percent-encoding",
    "quick_cache",
    "rustls-pki-types",
    "sha2",
    "smallvec",
    "thiserror",
    "unicode-normalization",
    "unicode-properties",
    "zeroize",
];

/// Libraries that must be pinned exactly, because a version change can alter their behaviour and needs
/// review.
const EXACT: &[&str] = &["openraft", "rocksdb"];

/// Members that nothing may depend on, not even another member's tests. The exceptions are the fuzzers and the
/// scripted tests, which may depend on the CLI, and [`FEATURES`].
const TOP: &[&str] = &["eunoe-cli", "eunoe-tests", "eunoe-benches", FUZZ];

/// Returns one message for each violation of the rules.
pub fn violations(packages: &[Package]) -> Vec<String> {
    let mut violations: Vec<String> = packages
        .iter()
        .flat_map(|package| package.dependencies.iter().filter_map(|d| violation(package, d)))
        .collect();
    let unlisted = packages
        .iter()
        .filter(|package| allowed_dependencies_of(&package.name).is_none());
    violations.extend(unlisted.map(|package| format!("{} has no row in ALLOWED_DEPENDENCIES", package.name)));
    violations
}

fn violation(from: &Package, to: &Dependency) -> Option<String> {
    let from = from.name.as_str();
    let name = to.name.as_str();
    if allowed_dependencies_of(name).is_some() {
        return member_violation(from, to);
    }
    if EXACT.contains(&name) && !to.req.starts_with('=') {
        return Some(format!("{from} does not pin {name} exactly"));
    }
    if to.is_dev() {
        return None;
    }
    if PURE.contains(&from) && !PURE_MAY_USE.contains(&name) {
        return Some(format!("{from} is pure but depends on {name}"));
    }
    let owners = OWNERS.iter().find(|(library, _)| *library == name)?.1;
    // The test and benchmark packages may measure and test a library directly.
    let is_exempt = matches!(from, "eunoe-tests" | "eunoe-benches");
    let is_owner =
        owners.contains(&from) || (owners.contains(&COMMAND_LINE) && COMMAND_LINE_CRATES.contains(&from));
    (!is_owner && !is_exempt).then(|| format!("{from} depends on {name}, which only {owners:?} may"))
}

fn member_violation(from: &str, to: &Dependency) -> Option<String> {
    let name = to.name.as_str();
    let embeds_cli = name == "eunoe-cli" && from == FUZZ;
    if TOP.contains(&name) && !embeds_cli && ![FEATURES, SCRIPTED].contains(&from) {
        return Some(format!("{from} depends on {name}, which nothing may"));
    }
    // A test may use any library crate, such as an in-memory engine or a client to call a server.
    let allowed =
        to.is_dev() || allowed_dependencies_of(from).is_some_and(|dependencies| dependencies.contains(&name));
    (!allowed).then(|| format!("{from} depends on {name}, which ALLOWED_DEPENDENCIES does not list"))
}

fn allowed_dependencies_of(member: &str) -> Option<&'static [&'static str]> {
    ALLOWED_DEPENDENCIES
        .iter()
        .find(|(name, _)| *name == member)
        .map(|(_, dependencies)| *dependencies)
}
