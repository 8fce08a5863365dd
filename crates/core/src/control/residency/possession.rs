//! Rows by which a node shows that it has the data: whoever asks has the same ones, and can check the answer (ADR 14).
//!
//! They are sealed records of keys, which all nodes have, and none of which is ever changed. A realm without keys has pages in
//! their place, which each epoch replaces.

use eunoe_types::Fault;

use crate::control::scan::prefixed;
use crate::{Row, ScanRange, StateView, table};

/// Pages that are drawn from where there is no key yet.
const PAGES: usize = 32;
/// Bytes of a row's key before its tag: the table, the tree, the page and its generation.
const BEFORE_TAG: usize = 10;

/// The rows that random draws lead to. Whoever does not know the draws cannot tell which rows will be asked for.
pub fn drawn_rows(view: &dyn StateView, draws: &[[u8; 16]]) -> Result<Vec<Row>, Fault> {
    // The last tree is that of the records.
    let Some((last, _)) = nearest(view, &[table::LEAF_ROW], true)? else {
        let pages = prefixed(view, &[table::PAGE], PAGES)?;
        let page = |draw: &[u8; 16]| pages.get(below(draw, pages.len())).cloned();
        return Ok(draws.iter().filter_map(page).collect());
    };
    let (tree, page) = last.split_at(last.len().min(2));
    let page = page.first_chunk().copied().map_or(0, u32::from_be_bytes);
    let mut rows = Vec::with_capacity(draws.len());
    for draw in draws {
        // The next page that has rows, and there the next row after a random tag.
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

/// What is under these keys; nothing if one is of no row that may be drawn, or is not there.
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

/// The first row of the key trees from a key on, or the last one.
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

/// A number below `count`, or 0.
fn below(draw: &[u8; 16], count: usize) -> usize {
    let rest = u128::from_be_bytes(*draw).checked_rem(count as u128);
    rest.unwrap_or_default() as usize
}
