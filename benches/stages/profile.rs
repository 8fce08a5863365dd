//! Reads Callgrind's output, which must have neither compressed names nor compressed positions.

use std::collections::BTreeMap;
use std::ops::{AddAssign, Mul};

use eunoe_benches::Failure;

/// The allocator's entry points, for Rust and for C++.
const ALLOCATORS: [&str; 4] = [
    "::__rust_alloc",
    "::__rust_alloc_zeroed",
    "::__rust_realloc",
    "operator new",
];

/// What some code has cost.
#[derive(Clone, Copy, Default)]
pub(crate) struct Cost {
    pub(crate) instructions: f64,
    /// Reads and writes of data that miss the last cache.
    pub(crate) misses: f64,
    pub(crate) allocations: f64,
}

impl Cost {
    /// Parses the position and the events Ir, Dr, Dw, I1mr, D1mr, D1mw, ILmr, DLmr and DLmw. Trailing zeros are left out.
    fn parse(line: &str) -> Result<Self, Failure> {
        let counts = line.split(' ').skip(1).map(str::parse::<f64>);
        let counts = counts.collect::<Result<Vec<_>, _>>()?;
        Ok(Self {
            instructions: counts.first().copied().unwrap_or_default(),
            misses: counts.iter().skip(7).sum(),
            allocations: 0.0,
        })
    }
}

impl AddAssign for Cost {
    fn add_assign(&mut self, other: Self) {
        self.instructions += other.instructions;
        self.misses += other.misses;
        self.allocations += other.allocations;
    }
}

impl Mul<f64> for Cost {
    type Output = Self;

    fn mul(self, factor: f64) -> Self {
        Self {
            instructions: self.instructions * factor,
            misses: self.misses * factor,
            allocations: self.allocations * factor,
        }
    }
}

#[derive(Default)]
struct Function<'a> {
    own: Cost,
    /// The instructions of the calls from each caller, with all that they call.
    callers: BTreeMap<&'a str, f64>,
}

pub(crate) struct Profile<'a>(BTreeMap<&'a str, Function<'a>>);

impl<'a> Profile<'a> {
    pub(crate) fn parse(text: &'a str) -> Result<Self, Failure> {
        let mut functions = BTreeMap::<&str, Function<'_>>::new();
        let mut caller = "";
        let mut callee = "";
        let mut lines = text.lines();
        while let Some(line) = lines.next() {
            if let Some(name) = line.strip_prefix("fn=") {
                caller = name;
            } else if let Some(name) = line.strip_prefix("cfn=") {
                callee = name;
            } else if let Some(calls) = line.strip_prefix("calls=") {
                let cost = Cost::parse(lines.next().unwrap_or_default())?;
                *functions
                    .entry(callee)
                    .or_default()
                    .callers
                    .entry(caller)
                    .or_default() += cost.instructions;
                if ALLOCATORS
                    .iter()
                    .any(|it| callee.ends_with(it) || callee.starts_with(it))
                {
                    let calls: f64 = calls.split(' ').next().unwrap_or_default().parse()?;
                    functions.entry(caller).or_default().own.allocations += calls;
                }
            } else if line.starts_with(|first: char| first.is_ascii_digit()) {
                functions.entry(caller).or_default().own += Cost::parse(line)?;
            }
        }
        Ok(Self(functions))
    }

    /// Divides the whole cost among `N` stages. A function without a stage of its own is divided as its callers are, by the
    /// instructions of their calls. One without callers belongs to the last stage.
    pub(crate) fn by_stage<const N: usize>(&self, stage_of: impl Fn(&str) -> Option<usize>) -> [Cost; N] {
        let only = |stage: usize| std::array::from_fn::<f64, N, _>(|at| f64::from(at == stage));
        let mut shares = BTreeMap::new();
        let mut open = Vec::new();
        for (name, function) in &self.0 {
            let stage = stage_of(name);
            shares.insert(*name, only(stage.unwrap_or(N - 1)));
            let total: f64 = function.callers.values().sum();
            open.extend((stage.is_none() && total > 0.0).then_some((*name, function, total)));
        }
        // Calls have cycles, so the shares are approached step by step.
        let mut is_settled = false;
        while !std::mem::replace(&mut is_settled, true) {
            for (name, function, total) in &open {
                let mut new = [0.0; N];
                for (caller, instructions) in &function.callers {
                    let of_caller = shares[caller];
                    (0..N).for_each(|stage| new[stage] += of_caller[stage] * instructions / total);
                }
                let old = shares.insert(name, new).unwrap_or(new);
                is_settled &= (0..N).all(|stage| (new[stage] - old[stage]).abs() < 1e-5);
            }
        }
        let mut costs = [Cost::default(); N];
        for (name, function) in &self.0 {
            (0..N).for_each(|stage| costs[stage] += function.own * shares[name][stage]);
        }
        costs
    }
}
