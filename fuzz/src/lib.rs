//! Fuzzers for everything that parses bytes from clients and other external sources, from peers or from disk.
//!
//! A target is a family of cases, and a case is one decoder. No input may make a case panic. Where a value
//! has a canonical encoding, any accepted input must equal the value's re-encoding.
//! `tests/README.md` lists the decoders in each target.
//!
//! The first byte of a target's input selects the case, and the rest is the case's input. Two programs run
//! the targets: this package's tests, on seeds and their mutations, and `scripts/test/fuzz.sh`, guided by
//! coverage.
#![forbid(unsafe_code)]

pub mod mutate;
pub mod random;
pub mod seeds;
mod targets;

use bytes::Bytes;
use eunoe_types::DecodeError;
use eunoe_types::fuzzing::{Form, Reader};

pub use targets::TARGETS;

/// A family of cases.
pub struct Target {
    /// Its name, which is also the name of its seed file and its corpus.
    pub name: &'static str,
    /// Cases whose values have a canonical encoding.
    forms: &'static [&'static [Form]],
    /// All other cases.
    readers: &'static [&'static [Reader]],
    /// Cases that must reject every input.
    refused: &'static [&'static str],
    /// Number of seed mutations that the short test runs.
    pub mutations: usize,
}

/// One decoder.
#[derive(Clone, Copy)]
pub struct Case {
    /// Its name within its target.
    pub name: &'static str,
    check: Check,
}

#[derive(Clone, Copy)]
enum Check {
    Form(fn(&Bytes) -> Result<Bytes, DecodeError>),
    Reader(fn(&Bytes) -> bool),
}

impl Target {
    /// The target with this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        TARGETS.iter().find(|target| target.name == name)
    }

    /// Its cases, in the order of the numbers that select them.
    pub fn cases(&self) -> Vec<Case> {
        let forms = self.forms.iter().copied().flatten().map(|(name, recode)| Case {
            name,
            check: Check::Form(*recode),
        });
        let readers = self.readers.iter().copied().flatten().map(|(name, read)| Case {
            name,
            check: Check::Reader(*read),
        });
        forms.chain(readers).collect()
    }

    /// Whether the case must reject every input.
    pub fn refuses(&self, case: &Case) -> bool {
        self.refused.contains(&case.name)
    }

    /// Runs the case that the first byte selects on the rest of the input.
    ///
    /// # Panics
    ///
    /// If the case finds a bug.
    pub fn run(&self, input: &[u8]) {
        let cases = self.cases();
        if let Some((number, input)) = input.split_first()
            && let Some(case) = cases.get(usize::from(*number) % cases.len().max(1))
        {
            case.run(input);
        }
    }
}

impl Case {
    /// Whether the decoder accepts `input`.
    ///
    /// # Panics
    ///
    /// If the decoder panics, or accepts a non-canonical encoding.
    pub fn run(&self, input: &[u8]) -> bool {
        let input = Bytes::copy_from_slice(input);
        match self.check {
            Check::Reader(read) => read(&input),
            Check::Form(recode) => recode(&input).is_ok_and(|encoded| {
                assert_eq!(encoded, input, "{}: a value has two encodings", self.name);
                true
            }),
        }
    }
}
