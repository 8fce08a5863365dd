//! Damage to a CSV file never moves a text to another person, and never loses one silently.

use proptest::prelude::*;

use super::*;
use crate::settings::Quotes;

const HEADER: &str = "conversation,time,from,author,text";

/// The text of row `n` has `<n>`, and its person is `v/n`. Only a text with several lines needs quotes.
fn lines(shapes: &[usize]) -> Vec<String> {
    let row = |(n, shape): (usize, &usize)| {
        let texts = [
            format!("<{n}>"),
            format!("<{n}> is 15\""),
            format!("\"<{n}>, please\""),
            format!("\"<{n}>\nand \"\"more\"\"\""),
        ];
        format!("t{n},2021-01-05T10:00:00Z,visitor,v/{n},{}\n", texts[*shape])
    };
    let rows = String::from_iter(shapes.iter().enumerate().map(row));
    Vec::from_iter([HEADER].into_iter().chain(rows.lines()).map(str::to_owned))
}

#[derive(Clone, Debug)]
enum Damage {
    /// At this distance from the start of the line's text.
    AddQuote(usize),
    RemoveQuote,
    MoveTo(usize),
    Cut(usize),
    ChangeYear(&'static str),
}

fn damage() -> impl Strategy<Value = Damage> {
    prop_oneof![
        prop_oneof![Just(0), 0..20_usize].prop_map(Damage::AddQuote),
        Just(Damage::RemoveQuote),
        any::<usize>().prop_map(Damage::MoveTo),
        (1..50_usize).prop_map(Damage::Cut),
        prop::sample::select(vec!["0001", "21", "2564", "2099"]).prop_map(Damage::ChangeYear),
    ]
}

fn apply(damage: Damage, at: usize, lines: &mut Vec<String>) {
    let line = &mut lines[at];
    match damage {
        Damage::AddQuote(distance) => {
            line.insert((line.find('<').unwrap_or(0) + distance).min(line.len()), '"')
        }
        Damage::RemoveQuote => *line = line.replacen('"', "", 1),
        Damage::Cut(length) => line.truncate(length),
        Damage::ChangeYear(year) => *line = line.replace("2021", year),
        Damage::MoveTo(to) => {
            let moved = lines.remove(at);
            lines.insert(to % (lines.len() + 1), moved);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn each_row_is_its_persons_or_reported(
        shapes in prop::collection::vec(0..4_usize, 2..6),
        at in any::<prop::sample::Index>(),
        damage in damage(),
    ) {
        let mut lines = lines(&shapes);
        apply(damage, at.index(lines.len()), &mut lines);
        let file = lines.join("\n");
        let options = ReadOptions { format: Some(Format::Csv), ..ReadOptions::default() };
        let (chats, rejected) = match read_with(file.as_bytes(), options, HELD_BYTES_MAX) {
            Ok(read) => read,
            Err(failure) => {
                prop_assert!(failure.contains("line "), "{failure}");
                return Ok(());
            }
        };
        for chat in &chats {
            let own = chat.external_ref.trim_prefix('t');
            let stored = turns(chat).concat();
            prop_assert!(stored.starts_with(&format!("2021-01-05T10:00:00Z visitor v/{own}: ")), "{stored}");
            let is_there = |n: &usize| n.to_string() != own && stored.contains(&format!("<{n}>"));
            prop_assert_eq!((0..shapes.len()).find(is_there), None, "{}", file);
        }
        let titles = chats.iter().map(|chat| chat.warnings.len()).sum::<usize>();
        let is_row = |line: &&String| line.starts_with('t');
        prop_assert!(chats.len() + rejected.len() + titles >= lines.iter().filter(is_row).count(), "{file}");
    }
}

#[test]
fn a_doubtful_quote_names_the_option_that_settles_it() {
    let count = |file: &str, quotes| {
        let mut options = ReadOptions::default();
        options.file.quotes = Some(quotes);
        read(file, options).len()
    };
    let start = format!(
        "{HEADER}\nt0,2021-01-05 10:00,visitor,v/0,\"Late\nt1,2021-01-05 10:00,visitor,v/1,Is it 15\""
    );
    let followed = format!("{start} wide?");
    assert!(failure(&followed).contains("line 2 has a quoted cell with text after its closing quote"));
    assert!(failure(&start).contains("the quote in line 2 encloses lines that look like rows"));
    assert_eq!(
        [
            count(&followed, Quotes::Text),
            count(&start, Quotes::Text),
            count(&start, Quotes::Csv)
        ],
        [2, 2, 1]
    );
}

#[test]
fn missing_values_join_no_conversations() {
    for missing in ["#N/A", "#REF!", "NaN", "NULL"] {
        let file = format!("{HEADER}\n{missing},2021-01-05 10:00,visitor,v/0,Hi");
        let (chats, rejected) = read_with(file.as_bytes(), ReadOptions::default(), 0).unwrap();
        assert!(
            chats.is_empty() && rejected[0].starts_with("line 2: conversation: stands for"),
            "{rejected:?}"
        );
    }
}

#[test]
fn a_sorted_file_keeps_the_rows_above_its_header() {
    let file =
        format!("Chats\nc0,2021-01-05 10:00,visitor,v/0,Hi\n{HEADER}\nt1,2021-01-05 10:00,visitor,v/1,Hi");
    let chats = read(file, ReadOptions::default());
    assert_eq!([&chats[0].external_ref, &chats[1].external_ref], ["c0", "t1"]);
    assert_eq!(chats[0].warnings[0].0, Place::line(1));
}

#[test]
fn a_row_that_may_have_lost_its_private_mark_is_malformed() {
    for (column, rest, problem) in [
        ("private", "", "has fewer cells"),
        ("Intern", ",ja", "Intern: is unknown"),
    ] {
        let file = format!("{HEADER},{column}\nt0,2021-01-05 10:00,agent,a/0,Fraud{rest}");
        let (chats, rejected) = read_with(file.as_bytes(), ReadOptions::default(), 0).unwrap();
        assert!(chats.is_empty() && rejected[0].contains(problem), "{rejected:?}");
    }
}
