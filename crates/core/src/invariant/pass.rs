//! An incremental scan that checks all rows of a group.

use eunoe_merkle::Frontier;
use eunoe_types::{Fault, GroupId};

use super::Invariant;
use super::checks::{Pass, Unchecked};
use crate::{Row, ScanRange, StateView, control, data, table};

/// Maximum bytes of values read in one step, which keeps its view short-lived.
const STEP_BYTES_MAX: usize = 1 << 20;

/// The bytes of a row's key from which a scan is resumed. They are too few to identify a row's owner.
const POSITION_BYTES: usize = 8;

/// The result of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Progress {
    /// Number of rows checked.
    pub rows: usize,
    /// Violated invariants, once for each row at which a violation was found.
    pub broken: Vec<Invariant>,
    /// Whether the scan reached the end.
    pub is_done: bool,
}

impl Pass {
    /// Starts a scan at the first row of a group.
    pub fn new(group: GroupId) -> Self {
        Self {
            group,
            next: vec![table::FIRST],
            leaves: Frontier::new(),
            found: Vec::new(),
        }
    }

    /// Resumes a scan at or before its [`Self::position`]. The transparency log can only be checked from its start.
    pub fn resume(group: GroupId, position: [u8; POSITION_BYTES]) -> Self {
        let next = match position[0] {
            table::EVENT | table::FRONTIER if group.is_control() => vec![table::EVENT],
            _ => {
                // A shorter key was filled with zeros.
                let length = position
                    .iter()
                    .rposition(|byte| *byte != 0)
                    .map_or(0, |last| last + 1);
                position[..length].to_vec()
            }
        };
        Self {
            next: next.max(vec![table::FIRST]),
            ..Self::new(group)
        }
    }

    /// How far the scan has come.
    pub fn position(&self) -> [u8; POSITION_BYTES] {
        std::array::from_fn(|at| self.next.get(at).copied().unwrap_or_default())
    }

    /// Checks the next `rows_max` rows. A violation is not a fault, but an unreadable store is.
    pub fn step(&mut self, view: &dyn StateView, rows_max: usize) -> Result<Progress, Fault> {
        match self.group.is_control() {
            true => self.check_next(view, rows_max),
            false => data::read_own(view, |view| self.check_next(view, rows_max)),
        }
    }

    fn check_next(&mut self, view: &dyn StateView, rows_max: usize) -> Result<Progress, Fault> {
        let rows = view.scan(&ScanRange {
            from: &self.next,
            to: &[u8::MAX],
            backward: false,
            rows_max,
            bytes_max: STEP_BYTES_MAX,
        })?;
        for row in &rows {
            self.check(view, row)?;
        }
        if let Some((last, _)) = rows.last() {
            // Appending a zero byte gives the next possible key.
            self.next = [last, &[0][..]].concat();
        }
        Ok(Progress {
            rows: rows.len(),
            broken: std::mem::take(&mut self.found),
            is_done: rows.is_empty(),
        })
    }

    /// Checks all remaining rows. For a state that does not change in the meantime.
    pub fn finish(mut self, view: &dyn StateView) -> Result<Vec<Invariant>, Fault> {
        const STEP: usize = 1_024;
        let mut broken = Vec::new();
        loop {
            let step = self.step(view, STEP)?;
            broken.extend(step.broken);
            if step.is_done {
                return Ok(broken);
            }
        }
    }

    fn check(&mut self, view: &dyn StateView, (key, value): &Row) -> Result<(), Fault> {
        let checked = match self.group.is_control() {
            true => control::check_row(self, view, key, value),
            false => data::check_row(self, view, key, value),
        };
        match checked {
            Ok(()) => Ok(()),
            Err(Unchecked::Malformed) => {
                self.found.push(Invariant::RowsDecode);
                Ok(())
            }
            Err(Unchecked::Fault(fault)) => Err(fault),
        }
    }

    /// Records a violation of `invariant` unless `holds` is true.
    pub(crate) fn expect(&mut self, holds: bool, invariant: Invariant) {
        if !holds {
            self.found.push(invariant);
        }
    }
}
