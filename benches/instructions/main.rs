//! Counts the instructions of the steps that every message goes through. Unlike times, the counts are
//! the same in every run, so each has a limit. `make test` fails if a change makes a step 10% more expensive.
//! Lower the limit when you make a step cheaper.
#![allow(missing_docs)] // The harness's macros generate public items without documentation.

mod inputs;
mod round;

use eunoe_core::data::{DataMachine, Operation, encode_operation};
use eunoe_core::{Changes, Machine as _, Txn};
use eunoe_crypto::{SecretBytes, open, seal};
use eunoe_types::LogPosition;
use gungraun::{
    Callgrind, EventKind, LibraryBenchmarkConfig, library_benchmark, library_benchmark_group, main,
};
use inputs::{Command, Message, Rows};

/// A configuration that fails a benchmark above this many instructions.
fn at_most(instructions: u64) -> LibraryBenchmarkConfig {
    let mut callgrind = Callgrind::default();
    callgrind.hard_limits([(EventKind::Ir, instructions)]);
    let mut config = LibraryBenchmarkConfig::default();
    config.tool(callgrind);
    config
}

#[library_benchmark(config = at_most(17_500))]
#[bench::of_512_bytes(inputs::message())]
fn seals(message: Message) -> (Message, Vec<u8>) {
    let envelope = seal(
        &message.key,
        &message.aad,
        &message.content,
        &mut inputs::FixedEntropy,
    );
    (message, envelope.expect("a key and randomness"))
}

#[library_benchmark(config = at_most(12_000))]
#[bench::of_512_bytes(inputs::sealed())]
fn opens((message, envelope): (Message, Vec<u8>)) -> (Message, SecretBytes) {
    let content = open(&message.key, &message.aad, &envelope);
    (message, content.expect("an envelope for this key and AAD"))
}

#[library_benchmark(config = at_most(1_500))]
#[bench::of_512_bytes(inputs::first())]
fn encodes(operation: Operation<'static>) -> (Operation<'static>, Vec<u8>) {
    let encoded = encode_operation(&operation);
    (operation, encoded)
}

#[library_benchmark(config = at_most(616_000))]
#[bench::of_64_messages(inputs::command(Operation::Create))]
#[bench::of_64_messages_with_short_ids(inputs::command(Operation::CreateWithShortIds))]
fn applies((rows, command): (Rows, Command)) -> (Rows, Changes) {
    let mut txn = Txn::new(&rows);
    let at = LogPosition { term: 1, index: 2 };
    let applied = DataMachine.apply(&mut txn, at, &command);
    assert!(applied.is_ok(), "a valid command applies");
    let changes = txn.into_changes();
    (rows, changes)
}

// What a round costs all three replicas without its messages, and without disks, sockets or other threads.
#[library_benchmark(config = at_most(round::ROUNDS * 1_670_000))]
#[bench::of_empty_rounds(round::Cluster::start())]
fn replicates(cluster: round::Cluster) -> round::Cluster {
    cluster.run_rounds();
    cluster
}

library_benchmark_group!(
    name = each_message,
    benchmarks = [seals, opens, encodes, applies, replicates]
);
main!(library_benchmark_groups = each_message);
