//! Plots a soak test from its JSON lines: the nodes' resource usage, the ack rate, and the injected faults.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::fs;
use std::path::Path;

use plotters::coord::Shift;
use plotters::prelude::*;
use serde_json::Value;

use super::LONG_RUNNING;
use super::bounds::MIB;

const SIZE: (u32, u32) = (1_000, 1_000);
const FONT: (&str, u32) = ("sans-serif", 14);
/// Approximate number of labels on each axis.
const LABELS: usize = 8;
/// Space above the highest point, as a factor.
const HEADROOM: f64 = 1.1;
/// Minimum bar length as a fraction of the total time, so that short events are visible.
const SHORTEST: f64 = 1.0 / 400.0;

type Failure = Box<dyn Error + Send + Sync>;
type Panel<'a> = DrawingArea<SVGBackend<'a>, Shift>;
/// The points of each node's curve.
type Curves = BTreeMap<u64, Vec<(f64, f64)>>;

/// The data read from the JSON lines, with times in minutes.
#[derive(Default)]
struct PlotData {
    end: f64,
    memory: Curves,
    disk: Curves,
    /// Acks per second for the whole cluster, stored under the unused node id 0.
    acknowledged: Curves,
    events: Vec<Bar>,
}

struct Bar {
    name: String,
    from: f64,
    until: f64,
}

impl PlotData {
    fn read(lines: &Path) -> Result<Self, Failure> {
        let mut data = Self::default();
        let mut before = (0.0, 0.0);
        for line in fs::read_to_string(lines)?.lines() {
            let line: Value = serde_json::from_str(line)?;
            let number = |name: &str| line[name].as_f64().unwrap_or_default();
            let seconds = number("seconds");
            let minute = number("seconds") / 60.0;
            data.end = minute.max(data.end);
            if let Some(event) = line["event"].as_str() {
                data.events.push(Bar {
                    name: event.to_owned(),
                    from: minute,
                    until: number("until") / 60.0,
                });
            } else if let Some(node) = line["node"].as_u64() {
                let mib = |name: &str| line["usage"][name].as_f64().unwrap_or_default() / MIB as f64;
                let memory = mib("memory_bytes");
                let disk = mib("disk_bytes");
                data.memory.entry(node).or_default().push((minute, memory));
                data.disk.entry(node).or_default().push((minute, disk));
            } else if let Some(acknowledged) = line["acknowledged"].as_f64() {
                let now = (seconds, acknowledged);
                // The first sample is taken at time zero.
                let rate = (now.1 - before.1) / (now.0 - before.0).max(1.0);
                data.acknowledged.entry(0).or_default().push((minute, rate));
                before = now;
            }
        }
        Ok(data)
    }
}

/// Plots a JSON lines file.
pub(super) fn draw(lines: &Path, picture: &Path) -> Result<(), Failure> {
    let data = PlotData::read(lines)?;
    if let Some(dir) = picture.parent() {
        fs::create_dir_all(dir)?;
    }
    let area = SVGBackend::new(picture, SIZE).into_drawing_area();
    area.fill(&WHITE)?;
    let panels = area.split_evenly((4, 1));
    draw_curves(&panels[0], "memory of each node, MiB", data.end, &data.memory)?;
    draw_curves(&panels[1], "disk of each node, MiB", data.end, &data.disk)?;
    draw_curves(&panels[2], "acks per second", data.end, &data.acknowledged)?;
    draw_events(&panels[3], &data)?;
    area.present()?;
    Ok(())
}

/// Draws the curves, with a thick line for the long-running node.
fn draw_curves(panel: &Panel<'_>, what: &str, end: f64, curves: &Curves) -> Result<(), Failure> {
    let points = curves.values().flatten();
    let most = points.fold(1.0, |most: f64, point| most.max(point.1));
    let mut chart = ChartBuilder::on(panel)
        .margin(8)
        .x_label_area_size(24)
        .y_label_area_size(100)
        .build_cartesian_2d(0.0..end, 0.0..most * HEADROOM)?;
    chart
        .configure_mesh()
        .y_desc(what)
        .x_labels(LABELS)
        .y_labels(LABELS)
        .x_label_formatter(&f64::to_string)
        .y_label_formatter(&f64::to_string)
        .light_line_style(TRANSPARENT)
        .label_style(FONT)
        .axis_desc_style(FONT)
        .draw()?;
    for (number, (node, points)) in curves.iter().enumerate() {
        let color = Palette99::pick(number).to_rgba();
        let width = if *node == LONG_RUNNING { 3 } else { 1 };
        chart.draw_series(LineSeries::new(points.iter().copied(), color.stroke_width(width)))?;
    }
    Ok(())
}

/// Draws one row per kind of event, with a bar for each occurrence.
fn draw_events(panel: &Panel<'_>, data: &PlotData) -> Result<(), Failure> {
    let names: BTreeSet<&str> = data.events.iter().map(|event| event.name.as_str()).collect();
    let names: Vec<&str> = names.into_iter().collect();
    let rows = names.len().max(1);
    let name_of = |row: &f64| {
        let name = names.get(row.round() as usize);
        name.copied().unwrap_or_default().to_owned()
    };
    let mut chart = ChartBuilder::on(panel)
        .margin(8)
        .x_label_area_size(40)
        .y_label_area_size(100)
        .build_cartesian_2d(0.0..data.end, -0.5..rows as f64 - 0.5)?;
    chart
        .configure_mesh()
        .x_desc("minutes")
        .x_labels(LABELS)
        .y_labels(rows)
        .x_label_formatter(&f64::to_string)
        .y_label_formatter(&name_of)
        .light_line_style(TRANSPARENT)
        .label_style(FONT)
        .axis_desc_style(FONT)
        .draw()?;
    let bars = data.events.iter().filter_map(|event| {
        let row = names.iter().position(|name| *name == event.name)? as f64;
        let until = event.until.max(event.from + data.end * SHORTEST);
        let corners = [(event.from, row - 0.35), (until, row + 0.35)];
        Some(Rectangle::new(corners, RED.filled()))
    });
    chart.draw_series(bars)?;
    Ok(())
}

#[test]
fn plot_has_a_curve_for_each_node_and_names_the_events() {
    let dir = tempfile::tempdir().unwrap();
    let lines = dir.path().join("lines");
    let picture = dir.path().join("picture.svg");
    let usage = r#"{"memory_bytes":99000000,"open_files":60,"disk_bytes":88000000}"#;
    let text = format!(
        "{{\"seconds\":0.0,\"node\":1,\"usage\":{usage}}}\n{{\"seconds\":0.0,\"acknowledged\":0}}\n\
         {{\"seconds\":20.5,\"until\":28.0,\"event\":\"Pause\",\"node\":1}}\n\
         {{\"seconds\":60.0,\"node\":1,\"usage\":{usage}}}\n{{\"seconds\":60.0,\"acknowledged\":60000}}\n\
         {{\"seconds\":61.0,\"compared\":60000,\"lost\":0}}\n"
    );
    fs::write(&lines, text).unwrap();
    let data = PlotData::read(&lines).unwrap();
    assert_eq!(data.acknowledged[&0], [(0.0, 0.0), (1.0, 1_000.0)]);
    draw(&lines, &picture).unwrap();
    let svg = fs::read_to_string(&picture).unwrap();
    assert!(svg.contains("Pause"));
    // One thick line for its memory and one for its disk.
    assert_eq!(svg.matches("stroke-width=\"3\"").count(), 2);
}
