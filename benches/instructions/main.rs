//! How many instructions the four steps take that every message goes through. Unlike times they are the same in every run, so
//! that each has a limit: `make test` fails when a change makes one of them a tenth dearer, and whoever makes one cheaper lowers
//! its limit.
#![allow(missing_docs)] // The macros of the harness make public items without any.

mod inputs;

use eunoe_core::data::{DataMachine, Operation, encode_operation};
use eunoe_core::{Changes, Machine as _, Txn};
use eunoe_crypto::{SecretBytes, open, seal};
use eunoe_types::LogPosition;
use gungraun::{
    Callgrind, EventKind, LibraryBenchmarkConfig, library_benchmark, library_benchmark_group, main,
};
use inputs::{Command, Message, Rows};

/// No benchmark may take more instructions than this.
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
        &message.place,
        &message.content,
        &mut inputs::Counting,
    );
    (message, envelope.expect("a key and randomness"))
}

#[library_benchmark(config = at_most(12_000))]
#[bench::of_512_bytes(inputs::sealed())]
fn opens((message, envelope): (Message, Vec<u8>)) -> (Message, SecretBytes) {
    let content = open(&message.key, &message.place, &envelope);
    (message, content.expect("an envelope of this key and place"))
}

#[library_benchmark(config = at_most(1_500))]
#[bench::of_512_bytes(inputs::first())]
fn encodes(operation: Operation<'static>) -> (Operation<'static>, Vec<u8>) {
    let encoded = encode_operation(&operation);
    (operation, encoded)
}

#[library_benchmark(config = at_most(616_000))]
#[bench::of_64_messages(inputs::command())]
fn applies((rows, command): (Rows, Command)) -> (Rows, Changes) {
    let mut txn = Txn::new(&rows);
    let at = LogPosition { term: 1, index: 2 };
    let applied = DataMachine.apply(&mut txn, at, &command);
    assert!(applied.is_ok(), "a command of this project applies");
    let changes = txn.into_changes();
    (rows, changes)
}

library_benchmark_group!(name = each_message, benchmarks = [seals, opens, encodes, applies]);
main!(library_benchmark_groups = each_message);
