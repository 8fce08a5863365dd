//! Draws the sites on a ring, each with its nodes, and the round trips between them.

use std::collections::BTreeMap;
use std::f64::consts::{PI, SQRT_2};

use eunoe_client::cluster_types::{GetStatusResponse, Link, Node};
use eunoe_views::page::html::inert;
use eunoe_views::page::wording::counted;
use maud::{Html, html};

use super::condition;
use crate::forms::folded;
use crate::widgets::{Tone, badge, table, text};

const SITE_WIDTH: f64 = 250.0;
const LINE_HEIGHT: f64 = 22.0;
const PADDING: f64 = 12.0;
/// The space between two sites, which a link's label needs.
const GAP: Point = Point { x: 130.0, y: 60.0 };
const LABEL_WIDTH: f64 = 126.0;
/// The characters that fit into a line of a site.
const LINE_CHARS_MAX: usize = 30;

#[derive(Clone, Copy)]
struct Point {
    x: f64,
    y: f64,
}

struct Site<'a> {
    name: &'a str,
    nodes: Vec<&'a Node>,
    centre: Point,
}

/// The worst of the links between two sets of nodes.
#[derive(Debug, PartialEq)]
enum Route {
    RoundTrip(u32),
    Broken,
    /// No node responds at one end.
    Silent,
    NotMeasured,
}

impl Route {
    fn between(links: &[Link], one: &[&Node], other: &[&Node]) -> Self {
        let responds = |nodes: &[&Node], id| nodes.iter().any(|node| node.id == id && node.reachable);
        let leads =
            |link: &Link, from, to| responds(from, link.from_node_id) && responds(to, link.to_node_id);
        let between = links
            .iter()
            .filter(|link| leads(link, one, other) || leads(link, other, one));
        let round_trips: Option<Vec<u32>> = between.map(|link| link.round_trip_us).collect();
        let is_silent = |nodes: &[&Node]| nodes.iter().all(|node| !node.reachable);
        match round_trips.map(|all| all.into_iter().max()) {
            None => Self::Broken,
            Some(Some(slowest)) => Self::RoundTrip(slowest),
            Some(None) if is_silent(one) || is_silent(other) => Self::Silent,
            Some(None) => Self::NotMeasured,
        }
    }

    fn described(&self) -> (Tone, String) {
        match *self {
            Self::RoundTrip(us) if us >= Link::SLOW_US => (Tone::Warn, format!("Slow: {} ms", us / 1_000)),
            Self::RoundTrip(us) => (Tone::Plain, format!("{:.1} ms", f64::from(us) / 1_000.0)),
            Self::Broken => (Tone::Bad, "Broken".to_owned()),
            Self::Silent => (Tone::Bad, "No contact".to_owned()),
            Self::NotMeasured => (Tone::Plain, "Not measured".to_owned()),
        }
    }
}

/// Returns the centres of `count` boxes of this size on an ellipse, on which no two overlap.
fn ring(count: usize, size: Point) -> Vec<Point> {
    let step = 2.0 * PI / count as f64;
    // Measured in boxes, neighbours are then one diagonal apart.
    let radius = if count > 1 {
        SQRT_2 / (2.0 * (step / 2.0).sin())
    } else {
        0.0
    };
    let first = if count == 2 { PI } else { -PI / 2.0 };
    let centre = |at: usize| {
        let (sin, cos) = (first + step * at as f64).sin_cos();
        Point {
            x: (radius * size.x * cos).round(),
            y: (radius * size.y * sin).round(),
        }
    };
    (0..count).map(centre).collect()
}

/// A site has a line for its name, one for each node, and one for the links between several.
fn site_height(nodes: usize) -> f64 {
    let lines = 1 + nodes + usize::from(nodes > 1);
    lines as f64 * LINE_HEIGHT + 2.0 * PADDING
}

pub(super) fn drawing(status: &GetStatusResponse, nodes: &[&Node]) -> Html {
    let mut by_site = BTreeMap::<&str, Vec<&Node>>::new();
    for node in nodes {
        by_site.entry(&node.site).or_default().push(node);
    }
    let Some(height) = by_site.values().map(Vec::len).max().map(site_height) else {
        return html! { p.empty { "The cluster has no members yet." } };
    };
    let size = Point {
        x: SITE_WIDTH + GAP.x,
        y: height + GAP.y,
    };
    let centres = ring(by_site.len(), size);
    let placed = by_site.into_iter().zip(centres);
    let sites = Vec::from_iter(placed.map(|((name, nodes), centre)| Site { name, nodes, centre }));
    let mut routes = Vec::new();
    for (at, one) in sites.iter().enumerate() {
        for other in &sites[at + 1..] {
            routes.push((
                one,
                other,
                Route::between(&status.links, &one.nodes, &other.nodes),
            ));
        }
    }
    let (left, width) = extent(sites.iter().map(|site| site.centre.x), SITE_WIDTH);
    let (top, height) = extent(sites.iter().map(|site| site.centre.y), height);
    let rows = routes.iter().map(|(one, other, route)| {
        let (tone, label) = route.described();
        [text(one.name), text(other.name), badge(tone, &label)]
    });
    html! {
        svg.sites role="img" aria-label="The nodes by site. The tables below have the same facts."
            viewBox=(format!("{left} {top} {width} {height}")) width=(width) {
            @for (one, other, route) in &routes { (line(one.centre, other.centre, route)) }
            @for site in &sites { (site_box(site, status)) }
            @for (one, other, route) in &routes { (label(one.centre, other.centre, route, sites.len())) }
        }
        (folded("The slowest round trip between each two sites", table(&["Site", "Other site", "Round trip"], rows, "All nodes are at one site.")))
    }
}

/// Returns the start and the length of an axis that has boxes of this size at these centres.
fn extent(centres: impl Iterator<Item = f64> + Clone, size: f64) -> (f64, f64) {
    let first = centres.clone().fold(f64::MAX, f64::min);
    let last = centres.fold(f64::MIN, f64::max);
    (first - (size + PADDING) / 2.0, last - first + size + PADDING)
}

fn line(from: Point, to: Point, route: &Route) -> Html {
    html! { line class=(route.described().0.class()) x1=(from.x) y1=(from.y) x2=(to.x) y2=(to.y) {} }
}

fn label(from: Point, to: Point, route: &Route, sites: usize) -> Html {
    // From four sites on, lines cross in their middle.
    let share = if sites > 3 { 0.42 } else { 0.5 };
    let x = (from.x + (to.x - from.x) * share).round();
    let y = (from.y + (to.y - from.y) * share).round();
    let (tone, label) = route.described();
    html! {
        g class={ "route " (tone.class()) } {
            rect x=(x - LABEL_WIDTH / 2.0) y=(y - 13.0) width=(LABEL_WIDTH) height="26" rx="13" {}
            text x=(x) y=(y + 5.0) text-anchor="middle" { (label) }
        }
    }
}

fn site_box(site: &Site<'_>, status: &GetStatusResponse) -> Html {
    let mut lines = Vec::from_iter(site.nodes.iter().map(|node| node_line(node, status)));
    if site.nodes.len() > 1 {
        let (tone, label) = Route::between(&status.links, &site.nodes, &site.nodes).described();
        lines.push((tone, format!("Within the site: {label}")));
    }
    let worst = lines.iter().map(|(tone, _)| *tone).min().unwrap_or(Tone::Plain);
    let height = site_height(site.nodes.len());
    let left = site.centre.x - SITE_WIDTH / 2.0;
    let top = site.centre.y - height / 2.0;
    let baseline = |line: usize| top + PADDING + (line as f64 + 0.75) * LINE_HEIGHT;
    html! {
        g class={ "site " (worst.class()) } {
            rect x=(left) y=(top) width=(SITE_WIDTH) height=(height) rx="10" {}
            text.name x=(left + PADDING) y=(baseline(0)) { (shortened(site.name)) }
            @for (at, (tone, line)) in lines.iter().enumerate() {
                text class=(tone.class()) x=(left + PADDING) y=(baseline(at + 1)) { (shortened(line)) }
            }
        }
    }
}

fn node_line(node: &Node, status: &GetStatusResponse) -> (Tone, String) {
    let (tone, label) = condition(node);
    // A node that has lost its majority may still report itself as the leader.
    let leads = |group: &&_| super::has_quorum(group, status) && node.leader_of.contains(&group.id);
    let line = match (tone, status.groups.iter().filter(leads).count()) {
        (Tone::Good, 0) => format!("Node {}", node.id),
        (Tone::Good, led) => format!(
            "Node {} ★ leads {}",
            node.id,
            counted(led as u64, "group", "groups")
        ),
        _ => format!("Node {}: {label}", node.id),
    };
    (tone, line)
}

fn shortened(line: &str) -> Html {
    let kept = String::from_iter(line.chars().take(LINE_CHARS_MAX));
    html! { (inert(&kept)) @if kept.len() < line.len() { "…" } }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_sites_overlap() {
        let size = Point { x: 380.0, y: 130.0 };
        for count in 1..=12 {
            let centres = ring(count, size);
            for (at, one) in centres.iter().enumerate() {
                for other in &centres[..at] {
                    // Each centre is rounded.
                    let is_beside = (one.x - other.x).abs() + 1.0 >= size.x;
                    assert!(is_beside || (one.y - other.y).abs() + 1.0 >= size.y, "{count}");
                }
            }
        }
    }

    #[test]
    fn a_route_is_its_worst_link_between_responding_nodes() {
        let nodes = [(1, true), (2, true), (3, false)].map(|(id, reachable)| Node {
            id,
            reachable,
            ..Node::default()
        });
        let [one, two, lost] = nodes.each_ref();
        let link = |from_node_id, to_node_id, round_trip_us| Link {
            from_node_id,
            to_node_id,
            round_trip_us,
        };
        let links = [link(1, 2, Some(900)), link(2, 1, Some(150_000)), link(1, 3, None)];
        let slow = Route::between(&links, &[one], &[two, lost]);
        assert_eq!(slow.described().1, "Slow: 150 ms");
        assert_eq!(Route::between(&links, &[one], &[lost]), Route::Silent);
        assert_eq!(Route::between(&[], &[one], &[two]), Route::NotMeasured);
        let one_way = [link(1, 2, Some(900)), link(2, 1, None)];
        assert_eq!(Route::between(&one_way, &[one], &[two]), Route::Broken);
    }
}
