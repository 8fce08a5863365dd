//! Curves as SVG, both axes logarithmic.

use std::error::Error;
use std::path::{Path, PathBuf};

use plotters::prelude::*;
use plotters::style::Palette99;

const SIZE: (u32, u32) = (900, 540);
const FONT: (&str, u32) = ("sans-serif", 15);
/// Approximate number of labels on each axis.
const LABELS: usize = 6;
/// Space between the outermost points and the frame, as a factor.
const MARGIN: f64 = 1.15;

/// One data series.
pub struct Curve {
    /// Its name in the legend.
    pub name: String,
    /// The points in drawing order. All coordinates must be positive.
    pub points: Vec<(f64, f64)>,
}

/// The axis labels.
#[derive(Clone, Copy)]
pub struct Axes {
    /// Label of the horizontal axis, with its unit.
    pub x: &'static str,
    /// Label of the vertical axis, with its unit.
    pub y: &'static str,
}

/// The directory for plots, if `EUNOE_BENCH_PLOTS` is set.
pub fn output_dir() -> Option<PathBuf> {
    std::env::var_os("EUNOE_BENCH_PLOTS").map(PathBuf::from)
}

/// Draws curves into a file.
pub fn draw(file: &Path, axes: Axes, curves: &[Curve]) -> Result<(), Box<dyn Error + Send + Sync>> {
    if let Some(output_dir) = file.parent() {
        std::fs::create_dir_all(output_dir)?;
    }
    let points = || curves.iter().flat_map(|curve| &curve.points);
    let x_range = range(points().map(|point| point.0));
    let y_range = range(points().map(|point| point.1));
    let area = SVGBackend::new(file, SIZE).into_drawing_area();
    area.fill(&WHITE)?;
    let mut chart = ChartBuilder::on(&area)
        .margin(12)
        .x_label_area_size(44)
        .y_label_area_size(64)
        .build_cartesian_2d(x_range.log_scale(), y_range.log_scale())?;
    chart
        .configure_mesh()
        .x_desc(axes.x)
        .y_desc(axes.y)
        .x_labels(LABELS)
        .y_labels(LABELS)
        .x_label_formatter(&f64::to_string)
        .y_label_formatter(&f64::to_string)
        .light_line_style(TRANSPARENT)
        .label_style(FONT)
        .axis_desc_style(FONT)
        .draw()?;
    for (number, curve) in curves.iter().enumerate() {
        let color = Palette99::pick(number).to_rgba();
        let joined = LineSeries::new(curve.points.iter().copied(), color.stroke_width(2)).point_size(4);
        chart
            .draw_series(joined)?
            .label(curve.name.as_str())
            .legend(move |(x, y)| PathElement::new([(x, y), (x + 18, y)], color.stroke_width(2)));
    }
    chart
        .configure_series_labels()
        .position(SeriesLabelPosition::UpperLeft)
        .background_style(WHITE.mix(0.8))
        .border_style(BLACK.mix(0.3))
        .label_font(FONT)
        .draw()?;
    area.present()?;
    Ok(())
}

fn range(values: impl Iterator<Item = f64>) -> std::ops::Range<f64> {
    let (least, most) = values.fold((f64::INFINITY, 0.0_f64), |(least, most), value| {
        (least.min(value), most.max(value))
    });
    if most > 0.0 {
        least / MARGIN..most * MARGIN
    } else {
        1.0..10.0
    }
}
