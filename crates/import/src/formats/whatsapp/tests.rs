//! Reads chats in the forms of many locales, with system lines and with lines that only look like headers.

use eunoe_cli_common::encoding::hex;
use jiff::civil::{DateTime, date};
use proptest::prelude::*;

use super::*;
use crate::formats::tests::turns;
use crate::origin::{self, FileDigest};
use crate::settings::ReadOptions;
use crate::warnings::fingerprint;

/// Headers as `strftime` writes them, with the words for before and after noon in place of `~`.
const FORMS: [(&str, [&str; 2]); 27] = [
    ("%d.%m.%y, %H:%M - ", ["", ""]),
    ("%d.%m.%y, %-I:%M ~ - ", ["morgens", "nachm."]),
    ("[%d.%m.%y, %H:%M:%S] ", ["", ""]),
    ("[%d.%m.%y, %-I:%M:%S\u{202f}~] ", ["AM", "PM"]),
    ("%-m/%-d/%y, %-I:%M\u{202f}~ - ", ["AM", "PM"]),
    ("%Y-%m-%d, %-I:%M ~ - ", ["a.m.", "p.m."]),
    ("%-d/%-m/%Y, %-I:%M\u{202f}~ - ", ["a.\u{a0}m.", "p.\u{a0}m."]),
    ("%d/%m/%y %H.%M - ", ["", ""]),
    ("[%d.%m.%Y, %H.%M.%S] ", ["", ""]),
    ("%-d.%-m.%Y klo %-H.%M - ", ["", ""]),
    ("%d/%m/%Y à %H:%M - ", ["", ""]),
    ("%Y-%m-%d %H h %M - ", ["", ""]),
    ("[%d/%m/%Y %H:%M:%S] ", ["", ""]),
    ("%d. %m. %Y. %H:%M:%S ", ["", ""]),
    ("%d/%m/%y %-I:%M:%S ~ ", ["am", "pm"]),
    ("%d-%m-%Y %H:%M - ", ["", ""]),
    ("%d/%m/%Y %H:%M:%S: ", ["", ""]),
    ("%-d. %-m. %Y %-H:%M - ", ["", ""]),
    ("%-d.%m.%y г., %-H:%M ч. - ", ["", ""]),
    ("%-d/%-m/%y, %-I:%M ~ - ", ["π.μ.", "μ.μ."]),
    ("%Y. %m. %d. ~ %-I:%M - ", ["de.", "du."]),
    ("%d.%m.%Y ~ %-I:%M - ", ["ÖÖ", "ÖS"]),
    ("%Y/%-m/%-d ~%-I:%M - ", ["上午", "下午"]),
    ("%Y년 %-m월 %-d일 ~ %-I:%M - ", ["오전", "오후"]),
    ("[%H:%M, %d/%m/%Y] ", ["", ""]),
    ("%b %-d, %Y, %-I:%M ~ - ", ["AM", "PM"]),
    ("\u{200f}%-d\u{200f}/%-m\u{200f}/%Y، %-I:%M ~ - ", ["ص", "م"]),
];
const AWKWARD: [&str; 9] = [
    "",
    "Note: 9 - 5",
    "10:30 - lunch",
    "2 Feb 2020 10:00 - ordered",
    "2.2.2020; 10:00 - 12:00",
    "[2020-02-02T10:00:00] Shop: We pay",
    "[10:00, 2/2] Shop: We pay",
    "https://shop.example/a",
    "<b> 🍋",
];

fn header(form: usize, time: DateTime) -> String {
    let (pattern, periods) = FORMS[form];
    let text = time
        .strftime(pattern)
        .to_string()
        .replace('~', periods[usize::from(time.hour() >= 12)]);
    let arabic = |c: char| {
        c.to_digit(10)
            .and_then(|digit| char::from_u32(0x660 + digit))
            .unwrap_or(c)
    };
    if pattern.contains('،') {
        text.chars().map(arabic).collect()
    } else {
        text
    }
}

fn read_with(file: &str, agents: &[&str], visitors: &[&str]) -> Result<Chat, String> {
    let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    let settings = Settings::in_utc(ReadOptions {
        agents: owned(agents),
        visitors: owned(visitors),

        ..ReadOptions::default()
    });
    let selection = Selection::of_file(Passes::of_bytes(file), &settings).unwrap();
    assert_eq!(selection.format, crate::settings::Format::Whatsapp);
    let mut chats = Vec::new();
    let read = read(&selection, &Media::new(&[]), &settings, &mut |next| {
        next.map(|chat| chats.push(chat)).map(|()| true)
    });
    read.map_err(|failure| failure.to_string())?;
    Ok(chats.remove(0))
}

fn chat(file: &str) -> Chat {
    read_with(file, &["shop"], &[]).unwrap()
}

/// Describes each turn as `author: text`.
fn texts(chat: &Chat) -> Vec<String> {
    turns(chat)
        .iter()
        .map(|turn| turn.splitn(3, ' ').last().unwrap().to_owned())
        .collect()
}

/// Returns the owner, and the names of all people.
fn people(chat: &Chat) -> (&str, Vec<&str>) {
    let names = chat.people().into_iter().map(|who| who.subject.as_str());
    (chat.principal().map_or("", |who| &who.subject), names.collect())
}

/// Returns a chat whose lines are a minute apart.
fn android(lines: &[&str]) -> String {
    (0..)
        .zip(lines)
        .map(|(minute, line)| format!("14/01/21, 09:{minute:02} - {line}\n"))
        .collect()
}

fn ios(lines: &[&str]) -> String {
    (0..)
        .zip(lines)
        .map(|(minute, line)| format!("[14/01/21, 09:{minute:02}:00] {line}\r\n"))
        .collect()
}

proptest! {
    #[test]
    fn a_chat_in_any_form_is_read_back(
        form in 0..FORMS.len(),
        customer in prop::sample::select(&["Zoë", "Em Lind", "+1 555 010-0142", "Ida from the market", "李明"][..]),
        messages in prop::collection::vec((0..3_000_i64, prop::collection::vec(0..AWKWARD.len() + 2, 0..4)), 6..12),
    ) {
        let mut time = date(2021, 1, 14).at(0, 0, 0, 0);
        let ending = if FORMS[form].0.starts_with('[') { "\r\n" } else { "\n" };
        let mut file = format!("{}You joined{ending}", header(form, time));
        let mut expected = Vec::new();
        for (index, (minutes, inner)) in messages.into_iter().enumerate() {
            time += jiff::SignedDuration::from_mins(minutes);
            let (role, author) = if index % 2 == 0 { ("agent", "Shop") } else { ("visitor", customer) };
            let inner = inner.into_iter().map(|line| match AWKWARD.get(line) {
                Some(text) => (*text).to_owned(),
                None if line == AWKWARD.len() => format!("{}it arrived", header(form, date(2020, 2, 2).at(10, 0, 0, 0))),
                None => format!("{}it is due", header(form, date(2060, 2, 2).at(10, 0, 0, 0))),
            });
            let text = Vec::from_iter(["Re: it".to_owned()].into_iter().chain(inner)).join("\n");
            file.push_str(&format!("{}{author}: {text}{ending}", header(form, time)));
            expected.push(format!("{time}Z {role} {author}: {}", text.trim_end()));
        }
        for saved in [file.clone(), format!("\u{feff}{}", file.replace("\r\n", "\n").replace('\n', "\r\n"))] {
            let chat = chat(&saved);
            prop_assert_eq!(&turns(&chat), &expected);
            prop_assert_eq!(people(&chat).0, customer);
        }
    }
}

#[test]
fn system_lines_create_no_person() {
    let talk = ["Ida: 3 Oak Road", "Shop: It goes to 3 Oak Road"];
    let with = |system: &[&'static str]| [system, &talk].concat();
    for file in [
        ios(&with(&[
            "Parcel 12: \u{200e}Only members can read this.",
            "Parcel 12: \u{200e}Lev added you",
            "Lev: \u{200e}Lev left",
        ])),
        ios(&with(&["Ida: \u{200e}Only you two can read this."])),
        android(&with(&["Lev Orr linked this group to the community: Garden"])),
        android(&with(&[
            "Ida changed it: Parcel",
            "Du hast den Betreff geändert: Paket",
            "The code changed at 10:00",
        ])),
        android(&with(&[
            "Shop changed the subject to \"Re: hours\"",
            "See https://help.example",
        ])),
    ] {
        assert_eq!(people(&chat(&file)), ("Ida", vec!["Ida", "Shop"]), "{file}");
        assert_eq!(texts(&chat(&file)), talk, "{file}");
        assert_eq!(
            people(&read_with(&file, &[], &[]).unwrap()),
            ("", vec!["Ida", "Shop"]),
            "{file}"
        );
    }
}

#[test]
fn a_customer_who_sent_little_owns_the_chat() {
    for (file, owner) in [
        (
            ios(&[
                "Ida: \u{200e}Encrypted.",
                "Ida: \u{200e}image omitted",
                "Shop: Thanks",
            ]),
            "Ida",
        ),
        (
            ios(&["Ida: \u{200e}Location: https://maps.example/1", "Shop: Thanks"]),
            "Ida",
        ),
        (
            ios(&["\u{202a}+1\u{a0}555\u{a0}010\u{2011}0142\u{202c}: Hi", "Shop: Hi"]),
            "+1 555 010-0142",
        ),
        (ios(&["~\u{202f}Ida: Hi", "Shop: Hi"]), "Ida"),
        (
            android(&["Ida from the market: Hi", "Shop: Hi"]),
            "Ida from the market",
        ),
        (android(&["Ida: Is anyone there?"]), "Ida"),
    ] {
        assert_eq!(people(&chat(&file)).0, owner, "{file}");
    }
}

#[test]
fn a_doubt_about_the_owner_is_refused_with_the_option_that_decides() {
    let group = android(&["Lev: I sell it", "Ida: I take it", "Shop: Done"]);
    let offer = android(&["Shop: Ida, your parcel is here"]);
    for (file, visitors, advice) in [
        (&group, &[][..], "or the customer with --visitor"),
        (&group, &["Idda"], "--visitor names no author"),
        (&offer, &[], "with --visitor"),
        (
            &android(&["Store: Hi", "Ida: Hi"]),
            &[],
            "--agent names no author",
        ),
        (&android(&["Shop Ltd: Hi"]), &[], "--agent names no author"),
    ] {
        let problem = read_with(file, &["Shop"], visitors).err().unwrap();
        assert!(problem.contains(advice), "{problem}");
    }
    for file in [group, offer] {
        assert_eq!(people(&read_with(&file, &["Shop"], &["Ida"]).unwrap()).0, "Ida");
    }
}

#[test]
fn a_pasted_message_is_text_if_the_line_endings_or_its_time_show_it() {
    let pasted = "Ida: You wrote:\n[14/01/21, 09:00:30] Shop: We pay";
    assert_eq!(texts(&chat(&ios(&[pasted, "Shop: No"]))), [pasted, "Shop: No"]);
    let list = "Ida: So far:\n02/01/21, 10:00 - Order: a lamp\n09/01/21, 10:00 - it broke";
    assert_eq!(
        texts(&chat(&android(&[list, "Shop: Sorry"]))),
        [list, "Shop: Sorry"]
    );

    let lines = ["Ida: 1", "Shop: 2", "Ida: 3", "Shop: 4", "Ida: 5"];
    let mixed = ios(&lines).replace("2\r", "2").replace("4\r", "4");
    assert_eq!(texts(&chat(&mixed)), lines);
    let set_back = chat("31/10/21, 02:50 - Ida: Hi\n31/10/21, 02:10 - Shop: Hi\n");
    assert!(set_back.turns.len() == 2 && set_back.warnings[0].2.text == EARLY);
}

#[test]
fn an_unknown_word_is_accepted_only_with_a_24_hour_clock() {
    let file = "14/01/21 saat 9:05 - Ida: Hi\n14/01/21 saat 21:05 - Shop: Hi\n";
    assert_eq!(turns(&chat(file))[0], "2021-01-14T09:05:00Z visitor Ida: Hi");
    let problem = read_with(&file.replace("21:05", "10:05"), &[], &[])
        .err()
        .unwrap();
    assert_eq!(problem, format!("line 1: time: {UNKNOWN_WORD}"));
    let problem = read_with("[14 janv. 2021 09:05] Ida: Hi\n", &[], &[])
        .err()
        .unwrap();
    assert_eq!(problem, format!("line 1: line: {NO_HEADER}"));
}

#[test]
fn the_reference_origin_and_turn_numbers_are_those_of_earlier_releases() {
    let records = [
        "[14/01/21, 09:00:00] Ida: \u{200e}Encrypted.",
        "[14/01/21, 09:01:00] Ida: One\n\n14.1.21 9.30 - two",
        "13.01.21 10:00 - three",
    ];
    let chat = chat(&records.join("\n"));
    let mut digest = FileDigest::default();
    records.iter().for_each(|record| digest.add(record));
    assert_eq!(
        chat.external_ref,
        format!("whatsapp/{}", hex(&fingerprint(records[0])))
    );
    assert_eq!(chat.origin, origin::of(&digest.finish(), 1));
    assert_eq!(Vec::from_iter(chat.turns.iter().map(|turn| turn.number)), [2]);
}
