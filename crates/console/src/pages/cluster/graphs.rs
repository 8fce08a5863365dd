//! Small graphs of the last hour, from the samples that a node keeps.

use eunoe_client::cluster_types::{GetLoadHistoryResponse, LoadSample};
use maud::{Html, html};

const WIDTH: f64 = 240.0;
const HEIGHT: f64 = 56.0;
const PERIOD_SECONDS: f64 = 3_600.0;

struct Graph {
    title: &'static str,
    value: fn(&LoadSample) -> Option<f64>,
    format: fn(f64) -> String,
    /// The top of the axis, unless a value is higher. It keeps noise from looking like a peak.
    least_top: f64,
    /// What a sample without a value means.
    if_absent: &'static str,
}

const GRAPHS: [Graph; 4] = [
    Graph {
        title: "Messages",
        value: |sample| Some(sample.messages_per_second),
        format: |rate| format!("{rate:.1}/s"),
        least_top: 1.0,
        if_absent: "Unknown",
    },
    Graph {
        title: "Latency of 99 % of calls",
        value: |sample| sample.p99_us.map(|us| us as f64 / 1_000.0),
        format: |ms| format!("{ms:.1} ms"),
        least_top: 10.0,
        if_absent: "No calls",
    },
    Graph {
        title: "Fullest disk",
        value: |sample| sample.disk_used_percent,
        format: |percent| format!("{percent:.0} %"),
        least_top: 100.0,
        if_absent: "Unknown",
    },
    Graph {
        title: "Age of the backup",
        value: |sample| sample.backup_age_seconds.map(|seconds| seconds as f64 / 60.0),
        format: |minutes| match minutes < 120.0 {
            true => format!("{minutes:.0} min"),
            false => format!("{:.0} h", minutes / 60.0),
        },
        least_top: 15.0,
        if_absent: "None found",
    },
];

pub(super) fn all(history: &GetLoadHistoryResponse) -> Html {
    html! {
        @if history.samples.is_empty() {
            p.empty { "The node that responded has only just started, and has no sample yet." }
        } @else {
            div.graphs { @for graph in &GRAPHS { (graph.figure(history)) } }
        }
    }
}

impl Graph {
    fn figure(&self, history: &GetLoadHistoryResponse) -> Html {
        let latest = history.samples.last().and_then(self.value);
        let highest = history.samples.iter().filter_map(self.value).reduce(f64::max);
        let top = highest.unwrap_or_default().max(self.least_top);
        html! {
            figure {
                figcaption {
                    (self.title)
                    strong { (latest.map_or(self.if_absent.to_owned(), self.format)) }
                    small { @if let Some(highest) = highest { "Highest " ((self.format)(highest)) } @else { "No value" } }
                }
                svg aria-hidden="true" viewBox=(format!("0 0 {WIDTH} {HEIGHT}")) preserveAspectRatio="none" {
                    path d=(self.path(history, top)) {}
                }
                small.axis { span { "An hour ago" } span { "Now" } }
            }
        }
    }

    /// The line has a gap where a value or a sample is missing. It ends at the latest sample, so it needs no clock.
    fn path(&self, history: &GetLoadHistoryResponse, top: f64) -> String {
        let seconds = |sample: &LoadSample| sample.time.unwrap_or_default().seconds;
        let end = history.samples.last().map_or(0, seconds);
        let step_max = 2 * i64::from(history.interval_seconds);
        let mut path = String::new();
        let mut previous = None;
        for sample in &history.samples {
            let age = end.saturating_sub(seconds(sample));
            let x = WIDTH * (1.0 - age as f64 / PERIOD_SECONDS);
            let value = (self.value)(sample).filter(|_| (0.0..=WIDTH).contains(&x));
            if let Some(value) = value {
                let y = HEIGHT * (1.0 - value / top);
                path.push_str(&match previous.is_some_and(|older: i64| older - age < step_max) {
                    true => format!("L{x:.1} {y:.1}"),
                    // A line of no length shows a lone value as a dot.
                    false => format!("M{x:.1} {y:.1}h0"),
                });
            }
            previous = value.map(|_| age);
        }
        path
    }
}

#[cfg(test)]
mod tests {
    use eunoe_client::types::Timestamp;

    use super::*;

    #[test]
    fn a_line_has_a_gap_where_nothing_was_measured() {
        let sample = |(seconds, disk_used_percent)| LoadSample {
            time: Some(Timestamp { seconds, nanos: 0 }),
            disk_used_percent,
            ..LoadSample::default()
        };
        let samples = [
            (-1, Some(1.0)),
            (1_800, Some(50.0)),
            (3_555, Some(100.0)),
            (3_570, None),
            (3_585, Some(25.0)),
            (3_600, Some(0.0)),
        ];
        let history = GetLoadHistoryResponse {
            samples: samples.map(sample).into(),
            interval_seconds: 15,
        };
        assert_eq!(
            GRAPHS[2].path(&history, 100.0),
            "M120.0 28.0h0M237.0 0.0h0M239.0 42.0h0L240.0 56.0"
        );
    }
}
