//! Draws the data-flow map in four columns. The boxes of data subjects and of the cluster are as tall as
//! everything that they connect to, so all arrows are horizontal and none cross. Lengths are in pixels.

use eunoe_client::accountability_types::{Disclosure, ReaderGroup, RecordOfProcessing};
use eunoe_client::types::Purpose;
use maud::{Html, html};

use super::card::{Card, FONT_SIZE, INK, Shape};
use super::flows::subjects;
use super::terms::{self, Transfer};
use crate::page::country;
use crate::page::html::inert;
use crate::page::wording::{counted, listed};

pub(super) const TITLE: &str = "Data-flow map";

struct Column {
    left: u32,
    width: u32,
    title: &'static str,
}

const SUBJECTS: Column = Column {
    left: 4,
    width: 140,
    title: "Data subjects",
};
const PURPOSES: Column = Column {
    left: 170,
    width: 206,
    title: "Purposes",
};
const STORAGE: Column = Column {
    left: 402,
    width: 180,
    title: "Storage",
};
const PARTIES: Column = Column {
    left: 608,
    width: 248,
    title: "Recipients and readers",
};
const WIDTH: u32 = 860;
const GAP: u32 = 12;
const TITLES_HEIGHT: u32 = 34;
const LEGEND_ROW_HEIGHT: u32 = 36;
/// The height of the columns that fits an A4 page with a heading and the legend.
const SHEET_HEIGHT: u32 = 880;

const LEGEND: [(Shape, &str); 4] = [
    (Shape::Plain, "Data subjects, purpose or recipient"),
    (Shape::Readers, "Readers in the last 30 days"),
    (Shape::ThirdCountry, "In a third country, with a safeguard"),
    (Shape::Unprotected, "In a third country, without a safeguard"),
];

/// The purposes that concern the same categories of people.
struct Group {
    subjects: Card,
    purposes: Vec<Card>,
}

impl Group {
    fn height(&self) -> u32 {
        let purposes = stacked(self.purposes.iter().map(Card::height));
        purposes.max(self.subjects.height())
    }
}

/// A recipient or a group of readers.
struct Party {
    card: Card,
    receives_data: bool,
}

/// One picture.
struct Sheet {
    groups: Vec<Group>,
    cluster: Card,
    parties: Vec<Party>,
}

/// Returns the whole map as an SVG file.
pub(super) fn standalone(record: &RecordOfProcessing) -> String {
    let caption = Card::new(Shape::Bare, WIDTH).bold(TITLE);
    let caption = caption.plain(&terms::controller_and_date(record));
    let sheets = lay_out(record, u32::MAX).into_iter();
    let picture: String = sheets
        .map(|sheet| sheet.draw(record, Some(&caption)).into_string())
        .collect();
    format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{picture}\n")
}

/// Returns the map as pictures that each fit a printed page.
pub(super) fn sheets(record: &RecordOfProcessing) -> Vec<Html> {
    let sheets = lay_out(record, SHEET_HEIGHT);
    let count = sheets.len();
    let draw = |(index, sheet): (usize, &Sheet)| {
        let caption = Card::new(Shape::Bare, WIDTH).bold(&format!("Part {} of {count}", index + 1));
        let caption = caption.plain("A recipient's purposes may be shown in another part.");
        sheet.draw(record, (count > 1).then_some(&caption))
    };
    sheets.iter().enumerate().map(draw).collect()
}

/// Returns the height of boxes that are placed below each other.
fn stacked(heights: impl Iterator<Item = u32>) -> u32 {
    heights
        .map(|height| height + GAP)
        .sum::<u32>()
        .saturating_sub(GAP)
}

/// Splits items into stacks of at most `limit` pixels. A taller item gets a stack of its own.
fn split<T>(items: impl IntoIterator<Item = T>, height: impl Fn(&T) -> u32, limit: u32) -> Vec<Vec<T>> {
    let mut stacks = Vec::<Vec<T>>::new();
    let mut used = 0_u32;
    for item in items {
        let own = height(&item);
        used = used.saturating_add(GAP + own);
        if let Some(stack) = stacks.last_mut().filter(|_| used <= limit) {
            stack.push(item);
        } else {
            stacks.push(vec![item]);
            used = own;
        }
    }
    stacks
}

fn lay_out(record: &RecordOfProcessing, limit: u32) -> Vec<Sheet> {
    let mut by_subjects: Vec<(Vec<String>, Vec<Card>)> = Vec::new();
    for purpose in &record.purposes {
        let people = subjects(purpose);
        let card = purpose_card(purpose);
        match by_subjects.iter_mut().find(|(known, _)| *known == people) {
            Some((_, cards)) => cards.push(card),
            None => by_subjects.push((people, vec![card])),
        }
    }
    let mut groups = Vec::new();
    for (people, cards) in by_subjects {
        let card = Card::new(Shape::Plain, SUBJECTS.width).bold(&listed(&people));
        for purposes in split(cards, Card::height, limit) {
            let subjects = card.clone();
            groups.push(Group { subjects, purposes });
        }
    }
    let recipients = record.disclosures.iter().map(recipient);
    let parties = recipients.chain(record.readers.iter().map(readers));
    let mut left = split(groups, Group::height, limit).into_iter();
    let mut right = split(parties, |party: &Party| party.card.height(), limit).into_iter();
    let count = left.len().max(right.len()).max(1);
    let sheet = |_| Sheet {
        groups: left.next().unwrap_or_default(),
        cluster: cluster_card(record),
        parties: right.next().unwrap_or_default(),
    };
    (0..count).map(sheet).collect()
}

fn purpose_card(purpose: &Purpose) -> Card {
    let card = Card::new(Shape::Plain, PURPOSES.width).bold(&purpose.name);
    let card = card.plain(terms::legal_basis(purpose.basis()));
    if purpose.special_category_ground.is_empty() {
        card
    } else {
        card.plain("Special categories (Art. 9)")
    }
}

fn cluster_card(record: &RecordOfProcessing) -> Card {
    let mut card = Card::new(Shape::Cluster, STORAGE.width).bold("Eunoe cluster");
    let mut kinds: Vec<&str> = Vec::new();
    for location in &record.locations {
        if kinds.contains(&location.kind.as_str()) {
            continue;
        }
        kinds.push(&location.kind);
        card = card.gap().bold(&terms::stored(location));
        for one in record.locations.iter().filter(|one| one.kind == location.kind) {
            card = card.plain(&format!("{}: {}", country::name(&one.country), one.site));
            if !country::is_in_eea(&one.country) {
                card = card.bold("THIRD COUNTRY");
            }
        }
    }
    card
}

/// Starts the box of a party with its name, its country and the safeguard of a transfer.
fn party_card(shape: Shape, name: &str, code: &str, transfer: &Transfer) -> Card {
    let shape = match transfer {
        Transfer::Absent => shape,
        Transfer::Safeguarded(_) => Shape::ThirdCountry,
        Transfer::Unprotected => Shape::Unprotected,
    };
    let card = Card::new(shape, PARTIES.width).bold(name);
    let card = card.plain(&format!("Country: {}", country::name(code)));
    match transfer.safeguard() {
        Some(safeguard) => card.bold("THIRD COUNTRY").plain(safeguard),
        None => card,
    }
}

fn recipient(disclosure: &Disclosure) -> Party {
    let recipient = disclosure.recipient.clone().unwrap_or_default();
    let transfer = Transfer::to_recipient(disclosure);
    let card = party_card(Shape::Plain, &recipient.name, &recipient.country, &transfer);
    let card = if recipient.processor {
        card.plain("Processor")
    } else {
        card
    };
    Party {
        card: card.plain(&format!("Purposes: {}", listed(&disclosure.purposes))),
        receives_data: !disclosure.purposes.is_empty(),
    }
}

fn readers(group: &ReaderGroup) -> Party {
    let name = terms::readers(&group.role);
    let transfer = Transfer::to_readers(group);
    let card = party_card(Shape::Readers, &name, &group.country, &transfer);
    Party {
        card: card.plain(&counted(group.readers, "reader", "readers")),
        receives_data: true,
    }
}

impl Sheet {
    fn height(&self) -> u32 {
        let left = stacked(self.groups.iter().map(Group::height));
        let right = stacked(self.parties.iter().map(|party| party.card.height()));
        left.max(right).max(self.cluster.height())
    }

    /// Returns the boxes and arrows of the columns, which start at `top`.
    fn columns(&self, top: u32) -> Vec<Html> {
        let mut parts = vec![self.cluster.draw(STORAGE.left, top, self.height())];
        let mut group_top = top;
        for group in &self.groups {
            parts.push(group.subjects.draw(SUBJECTS.left, group_top, group.height()));
            let mut y = group_top;
            for card in &group.purposes {
                let middle = y + card.height() / 2;
                parts.push(card.draw(PURPOSES.left, y, card.height()));
                parts.push(arrow(SUBJECTS.left + SUBJECTS.width, PURPOSES.left, middle));
                parts.push(arrow(PURPOSES.left + PURPOSES.width, STORAGE.left, middle));
                y += card.height() + GAP;
            }
            group_top += group.height() + GAP;
        }
        let mut y = top;
        for party in &self.parties {
            let height = party.card.height();
            parts.push(party.card.draw(PARTIES.left, y, height));
            if party.receives_data {
                parts.push(arrow(STORAGE.left + STORAGE.width, PARTIES.left, y + height / 2));
            }
            y += height + GAP;
        }
        parts
    }

    /// Describes the picture for screen readers.
    fn description(&self) -> String {
        let mut text =
            "Personal data flows from data subjects to the cluster for each purpose, and from there \
                        to recipients and readers. "
                .to_owned();
        for group in &self.groups {
            text.push_str(&format!("Data subjects: {}", group.subjects.spoken));
            text.extend(
                group
                    .purposes
                    .iter()
                    .map(|card| format!("Purpose: {}", card.spoken)),
            );
        }
        text.push_str(&self.cluster.spoken);
        let parties = self.parties.iter();
        text.extend(parties.map(|party| format!("Recipient or readers: {}", party.card.spoken)));
        text
    }

    fn draw(&self, record: &RecordOfProcessing, caption: Option<&Card>) -> Html {
        let titles_top = caption.map_or(0, Card::height);
        let legend_top = titles_top + TITLES_HEIGHT + self.height() + 2 * GAP;
        let height = legend_top + 3 * LEGEND_ROW_HEIGHT;
        let mut parts = Vec::from_iter(caption.map(|card| card.draw(0, 0, titles_top)));
        for column in [SUBJECTS, PURPOSES, STORAGE, PARTIES] {
            let title = Card::new(Shape::Bare, column.width).bold(column.title);
            parts.push(title.draw(column.left, titles_top, TITLES_HEIGHT));
        }
        parts.extend(self.columns(titles_top + TITLES_HEIGHT));
        parts.extend(legend(legend_top));
        html! {
            svg xmlns="http://www.w3.org/2000/svg" role="img" lang="en" width=(WIDTH) height=(height)
                viewBox=(format!("0 0 {WIDTH} {height}")) fill=(INK) font-size=(FONT_SIZE)
                font-family="Helvetica, Arial, sans-serif" {
                title { (TITLE) ": " (inert(&terms::controller_name(record))) }
                desc { (self.description()) }
                rect width=(WIDTH) height=(height) fill="#fff" {}
                @for part in &parts { (part) }
            }
        }
    }
}

fn arrow(from: u32, to: u32, y: u32) -> Html {
    let neck = to - 9;
    html! {
        path d=(format!("M{from} {y}H{neck}")) stroke=(INK) stroke-width="1.5" {}
        path d=(format!("M{to} {y}l-9 -4.5v9Z")) {}
    }
}

fn legend(top: u32) -> Vec<Html> {
    let label = |text: &str, left: u32, top: u32| {
        let card = Card::new(Shape::Bare, 370).plain(text);
        card.draw(left + 46, top, LEGEND_ROW_HEIGHT)
    };
    let mut parts = vec![
        html! { path d=(format!("M4 {top}H{}", WIDTH - 4)) stroke="#b9c2ce" {} },
        arrow(8, 50, top + 18),
        label("Flow of personal data", 8, top),
    ];
    for (index, (shape, text)) in (0_u32..).zip(LEGEND) {
        let left = 8 + index / 2 * 420;
        let row = top + (1 + index % 2) * LEGEND_ROW_HEIGHT;
        let position = format!("translate({left} {})", row + 5);
        parts.push(html! { g transform=(position) { (shape.outline(42, 26)) } });
        parts.push(label(text, left, row));
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::super::fixture::record;
    use super::*;

    #[test]
    fn the_largest_policy_is_split_into_pages_without_loss() {
        let record = record(&"W".repeat(62), 64);
        let sheets = lay_out(&record, SHEET_HEIGHT);
        assert!(sheets.iter().all(|sheet| sheet.height() <= SHEET_HEIGHT));
        let groups = sheets.iter().flat_map(|sheet| &sheet.groups);
        assert_eq!(groups.map(|group| group.purposes.len()).sum::<usize>(), 64);
        assert_eq!(sheets.iter().map(|sheet| sheet.parties.len()).sum::<usize>(), 65);
        assert_eq!(standalone(&record).matches("xmlns=").count(), 1);
    }

    #[test]
    fn an_item_that_is_taller_than_a_page_gets_its_own() {
        let stacks = split([40, 48, 1, 200, 1], |height: &u32| *height, 100);
        assert_eq!(stacks, [vec![40, 48], vec![1], vec![200], vec![1]]);
    }
}
