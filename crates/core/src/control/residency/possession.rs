//! Rows with which a node proves possession of the data. The challenger has the same rows and can check the
//! response (ADR 0014).
//!
//! They are encrypted key records, which all nodes have and which never change. A realm without keys uses
//! pages instead, which every re-key replaces.

use eunoe_types::Fault;

use crate::control::scan::prefixed;
use crate::{Row, ScanRange, StateView, table};

/// Number of pages to sample from while there are no keys.
const PAGES: usize = 32;
/// Length of a row key before its tag: table, tree, page and generation.
const BEFORE_TAG: usize = 10;

/// Returns the rows selected by random draws. Without the draws, a node cannot predict which rows it will be
/// asked for.
pub fn drawn_rows(view: &dyn StateView, draws: &[[u8; 16]]) -> Result<Vec<Row>, Fault> {
    // The last tree holds the key records.
    let Some((last, _)) = nearest(view, &[table::LEAF_ROW], true)? else {
        let pages = prefixed(view, &[table::PAGE], PAGES)?;
        let page = |draw: &[u8; 16]| pages.get(below(draw, pages.len())).cloned();
        return Ok(draws.iter().filter_map(page).collect());
    };
    let (tree, page) = last.split_at(last.len().min(2));
    let page = page.first_chunk().copied().map_or(0, u32::from_be_bytes);
    let mut rows = Vec::with_capacity(draws.len());
    for draw in draws {
        // Pick the next non-empty page, and in it the first row after a random tag.
        let page = below(draw, page as usize + 1) as u32;
        let from = [tree, &page.to_be_bytes()].concat();
        let Some(first) = nearest(view, &from, false)? else {
            continue;
        };
        let from = [first.0.get(..BEFORE_TAG).unwrap_or_default(), draw].concat();
        rows.push(nearest(view, &from, false)?.unwrap_or(first));
    }
    Ok(rows)
}

/// Returns the values of these row keys, or `None` if any is missing or not eligible for sampling.
pub fn held_rows(view: &dyn StateView, keys: &[impl AsRef<[u8]>]) -> Result<Option<Vec<Vec<u8>>>, Fault> {
    let mut rows = Vec::with_capacity(keys.len());
    for key in keys {
        let key = key.as_ref();
        let may_be_drawn = matches!(key.first(), Some(&(table::PAGE | table::LEAF_ROW)));
        match view.get(key)?.filter(|_| may_be_drawn) {
            Some(row) => rows.push(row),
            None => return Ok(None),
        }
    }
    Ok(Some(rows))
}

/// Returns the first leaf row at or after `from` or, if `backward`, the last leaf row.
fn nearest(view: &dyn StateView, from: &[u8], backward: bool) -> Result<Option<Row>, Fault> {
    let rows = view.scan(&ScanRange {
        from,
        to: &table::after_prefix(&[table::LEAF_ROW]),
        backward,
        rows_max: 1,
        bytes_max: usize::MAX,
    })?;
    Ok(rows.into_iter().next())
}

/// Maps a draw to a number below `count`; 0 if `count` is 0.
fn below(draw: &[u8; 16], count: usize) -> usize {
    let rest = u128::from_be_bytes(*draw).checked_rem(count as u128);
    rest.unwrap_or_default() as usize
}
