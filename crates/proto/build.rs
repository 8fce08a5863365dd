//! Compiles `proto/` with a pure-Rust compiler, so that the build does not need `protoc`.

use std::path::PathBuf;
use std::{env, fs};

use prost::Message as _;

const FILES: [&str; 23] = [
    "eunoe/accountability/v1/breach.proto",
    "eunoe/accountability/v1/document.proto",
    "eunoe/accountability/v1/finding.proto",
    "eunoe/accountability/v1/ledger.proto",
    "eunoe/accountability/v1/recipient.proto",
    "eunoe/accountability/v1/report.proto",
    "eunoe/audit/v1/audit.proto",
    "eunoe/chat/v1/chat.proto",
    "eunoe/cluster/v1/cluster.proto",
    "eunoe/cluster/v1/link.proto",
    "eunoe/cluster/v1/load.proto",
    "eunoe/cluster/v1/tolerance.proto",
    "eunoe/desk/v1/desk.proto",
    "eunoe/erasure/v1/erasure.proto",
    "eunoe/peer/v1/peer.proto",
    "eunoe/policy/v1/policy.proto",
    "eunoe/policy/v1/processing.proto",
    "eunoe/record/v1/record.proto",
    "eunoe/rights/v1/case.proto",
    "eunoe/rights/v1/consent.proto",
    "eunoe/rights/v1/hold.proto",
    "eunoe/rights/v1/move.proto",
    "eunoe/rights/v1/subject.proto",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // A symbolic link in the repository, which `cargo package` replaces with the files.
    let root = PathBuf::from(env::var("CARGO_MANIFEST_DIR")?).join("proto");
    println!("cargo::rerun-if-changed={}", root.display());
    let descriptors = protox::compile(FILES, [&root])?;
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("descriptors.bin"), descriptors.encode_to_vec())?;
    tonic_prost_build::configure()
        .bytes(".")
        .btree_map(".")
        .codec_path("crate::codec::SizedCodec")
        .extern_path(".google.rpc.Status", "::tonic_types::Status")
        // Skip the derived `Debug`, which could leak content into log output. See lib.rs.
        .skip_debug(["."])
        .compile_fds(descriptors)?;
    Ok(())
}
