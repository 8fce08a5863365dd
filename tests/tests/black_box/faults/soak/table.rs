//! A table of the nodes' resource usage: initial, maximum and final.

use std::fmt::{self, Display, Formatter};

use eunoe_tests::cluster::Usage;

use super::bounds::MIB;
use super::sampler::History;

/// Width of a sparkline in characters.
const CURVE_POINTS: usize = 40;

/// Displays as the table.
pub(super) struct Nodes<'a>(pub(super) &'a History);

impl Display for Nodes<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "| node | memory, MiB | open files | disk, MiB | memory over time |"
        )?;
        writeln!(f, "|---|---|---|---|---|")?;
        for (node, usages) in self.0 {
            let of = |value: fn(&Usage) -> u64| usages.iter().map(value).collect::<Vec<u64>>();
            let memory = of(|usage| usage.memory_bytes / MIB);
            let files = of(|usage| usage.open_files);
            let disk = of(|usage| usage.disk_bytes / MIB);
            let memory_range = range(&memory);
            let files = range(&files);
            let disk = range(&disk);
            writeln!(
                f,
                "| {node} | {memory_range} | {files} | {disk} | {} |",
                curve(&memory)
            )?;
        }
        Ok(())
    }
}

fn range(values: &[u64]) -> String {
    let first = values.first().unwrap_or(&0);
    let last = values.last().unwrap_or(&0);
    let most = values.iter().max().unwrap_or(&0);
    format!("{first}, at most {most}, {last}")
}

/// Renders the values as a sparkline.
fn curve(values: &[u64]) -> String {
    const LEVELS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];
    let most = values.iter().max().map_or(1, |most| *most.max(&1));
    let parts = values.chunks(values.len().div_ceil(CURVE_POINTS).max(1));
    let levels = parts.map(|part| part.iter().max().unwrap_or(&0) * 7 / most);
    levels
        .map(|level| LEVELS[usize::try_from(level).unwrap()])
        .collect()
}

#[test]
fn sparkline_follows_its_values_and_has_a_bounded_width() {
    assert_eq!(curve(&[0, 7, 14]), "▁▄█");
    assert_eq!(curve(&[]), "");
    assert_eq!(curve(&[5; 1_000]).chars().count(), CURVE_POINTS);
}
