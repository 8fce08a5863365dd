//! A file of consents, withdrawals and objections, as JSON Lines or CSV (docs/dpo/consent.md#import-from-another-system).

use std::cmp::Reverse;
use std::collections::BTreeMap;

use clap::Args;
use eunoe_cli_common::failure::Failure;
use eunoe_client::types::{ConsentMethod, ImportedDecision, PurposeState};
use eunoe_types::limits;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::columns::{Columns, Names};
use super::parts::Object;
use super::table::{self, Header, Row, Table};
use super::texts::scalar;
use super::{Opened, fields};
use crate::chat::{Chat, Millis};
use crate::decode;
use crate::input::Passes;
use crate::keys::{self, simplified};
use crate::opening::timestamp;
use crate::place::{Malformed, Place, malformed};
use crate::records::Records;
use crate::settings::{Settings, pair};
use crate::times::{Hints, Written};
use crate::warnings::Warnings;

const KEYS: [(Key, &[&str]); 9] = [
    ("subject", &["subject"]),
    ("purpose", &["purpose"]),
    ("state", &["state"]),
    ("time", &["time"]),
    ("withdrawal_time", &["withdrawaltime"]),
    ("notice", &["notice"]),
    ("notice_version", &["noticeversion"]),
    ("method", &["method"]),
    ("evidence", &["evidence"]),
];
const TIMES: [Key; 2] = ["time", "withdrawal_time"];
/// All decisions are held in memory, because they are sent with the newest first.
const DECISIONS_MAX: usize = 2_000_000;
const EVIDENCE_BYTES_MAX: usize = 1_024;

type Key = &'static str;
/// The values of a line that are not empty.
type Values = BTreeMap<Key, Value>;

/// The options that translate another tool's export.
#[derive(Args, Default)]
pub(crate) struct Mapping {
    /// Other names for the keys or columns, such as "subject=Email Address,time=OPTIN_TIME"
    #[arg(long, value_name = "KEY=NAME", value_delimiter = ',', value_parser = keyed)]
    columns: Vec<(Key, String)>,
    /// What the file's words for a state mean: consented, withdrawn, objected or skip, such as
    /// subscribed=consented,pending=skip
    #[arg(long, value_name = "WORD=STATE", value_delimiter = ',', value_parser = state_word)]
    states: Vec<(String, Option<PurposeState>)>,
    /// Values for the lines that have none, such as purpose=marketing,notice=old-form,method=form
    #[arg(long, value_name = "KEY=VALUE", value_delimiter = ',', value_parser = keyed)]
    set: Vec<(Key, String)>,
}

/// A line of the file.
pub(crate) struct Line {
    pub(crate) place: Place,
    pub(crate) decision: ImportedDecision,
    /// Whether it repeats a withdrawal under another spelling, and is not in the file.
    pub(crate) is_copy: bool,
}

impl Line {
    pub(crate) fn time(&self) -> Millis {
        let time = self.decision.time.unwrap_or_default();
        time.seconds * 1_000 + Millis::from(time.nanos / 1_000_000)
    }

    /// Sorts the newest first, and a withdrawal before a consent of the same time.
    pub(crate) fn order(&self) -> (Reverse<Millis>, bool) {
        (
            Reverse(self.time()),
            self.decision.state() == PurposeState::Consented,
        )
    }
}

/// The content of a file.
#[derive(Default)]
pub(crate) struct Decisions {
    /// The newest first, and of two with the same time the consent last.
    pub(crate) lines: Vec<Line>,
    /// The number of lines that `--states` leaves out.
    pub(crate) skipped: usize,
    /// A digest of the lines, which does not depend on how the file was saved, or on `--states` and `--set`.
    pub(crate) file_id: [u8; 32],
    pub(crate) warnings: Warnings,
}

fn keyed(text: &str) -> Result<(Key, String), String> {
    let keys = KEYS.map(|(key, _)| key);
    let found = pair(text).and_then(|(name, value)| Some((keys.into_iter().find(|it| *it == name)?, value)));
    found.ok_or_else(|| format!("expected one of {}, then = and a text", keys.join(", ")))
}

fn state_word(text: &str) -> Result<(String, Option<PurposeState>), String> {
    match pair(text) {
        Some((word, meaning)) if meaning == "skip" || state(&meaning).is_some() => {
            Ok((word, state(&meaning)))
        }
        Some(_) | None => {
            Err("expected a word, then = and consented, withdrawn, objected or skip".to_owned())
        }
    }
}

fn state(word: &str) -> Option<PurposeState> {
    match simplified(word).as_str() {
        "consented" | "granted" | "given" => Some(PurposeState::Consented),
        "withdrawn" | "revoked" => Some(PurposeState::Withdrawn),
        "objected" => Some(PurposeState::Objected),
        _ => None,
    }
}

impl Mapping {
    /// Returns `None` for a line to leave out.
    fn state(&self, word: &str) -> Result<Option<PurposeState>, Malformed> {
        let given = self
            .states
            .iter()
            .find(|(other, _)| *other == word.trim().to_lowercase());
        let problem = "is not consented, withdrawn or objected: translate it with --states WORD=STATE";
        let meaning = given.map(|(_, meaning)| *meaning).or(state(word).map(Some));
        meaning.ok_or_else(|| malformed("state", problem))
    }
}

fn json_values(text: &str, names: &Names<'_, Key>, remarks: &mut Chat) -> Result<Values, Malformed> {
    let value = fields::parse(text)?;
    keys::refuse_repeated(text, &value)?;
    let mut object = Object::of(value).map_err(|reason| reason.within("line"))?;
    let columns = Columns::of(Vec::from_iter(object.0.keys().cloned()), names);
    let known = columns.meanings.iter().zip(&columns.names);
    let mut values = Values::from_iter(known.filter_map(|(key, name)| Some(((*key)?, object.take(name)))));
    values.retain(|_, value| keys::has_content(value));
    remarks.unknown_keys.count("", &object.0);
    Ok(values)
}

fn row_values(table: &Table<Key>, row: &Row, remarks: &mut Chat) -> Result<Values, Malformed> {
    table.check(row, remarks)?;
    let mut values = Values::new();
    for (key, cell) in table.header.columns.meanings.iter().zip(&row.cells) {
        match *key {
            _ if cell.trim().is_empty() => None,
            Some(key @ ("subject" | "notice_version")) => {
                values.insert(key, table::reference(cell, key)?.into())
            }
            Some(key) => values.insert(key, cell.trim().into()),
            None => None,
        };
    }
    Ok(values)
}

/// Passes the values of each line to `each`, with a conversation that only has the line's place and warnings.
fn pass(
    file: &Passes,
    settings: &Settings,
    mapping: &Mapping,
    mut each: impl FnMut(Values, &mut Chat) -> Result<(), Malformed>,
) -> Result<(), Failure> {
    let options = &settings.options.file;
    let names = Names {
        usual: &KEYS,
        given: &mapping.columns,
        times: &TIMES,
    };
    let mut handle = |values: Result<Values, Malformed>, mut remarks: Chat| {
        let handled = values.and_then(|values| {
            remarks.unknown_keys.refuse(&options.ignore)?;
            each(values, &mut remarks)
        });
        handled.map_err(|reason| reason.at(remarks.place))
    };
    let Opened { head, reader } = Opened::new(file, settings)?;
    if matches!(head.trim_ascii_start().first(), None | Some(b'{' | b'[')) {
        let mut records = Records::new(reader);
        while let Some((place, bytes)) = records.next().map_err(|error| file.failure(&error))? {
            let mut remarks = Chat::new(place, String::new());
            let values = bytes
                .and_then(decode::json)
                .and_then(|text| json_values(&text, &names, &mut remarks));
            handle(values, remarks)?;
        }
        return Ok(());
    }
    let problem =
        "is missing: expected JSON Lines, the columns subject, purpose, state and time, or --columns";
    let header = Header::find(&head, &names, options.quotes);
    let header = header.ok_or_else(|| malformed("header", problem).at(Place::line(1)))?;
    if let Some(problem) = header.columns.problem(&mapping.columns) {
        return Err(malformed("header", problem).at(header.place));
    }
    let mut table = Table::new(header, reader, options.quotes);
    while let Some(row) = table.next().map_err(|error| file.failure(&error))? {
        let mut remarks = Chat::new(row.place, String::new());
        handle(row_values(&table, &row, &mut remarks), remarks)?;
    }
    Ok(())
}

fn method(word: &str) -> Result<ConsentMethod, Malformed> {
    let name = format!("CONSENT_METHOD_{}", simplified(word).to_uppercase());
    let known = ConsentMethod::from_str_name(&name).filter(|it| *it != ConsentMethod::Unspecified);
    known.ok_or_else(|| malformed("method", "is not checkbox, setting, statement, button or form"))
}

/// Returns when a person decided. A withdrawal gets the latest moment that its time may stand for, so that it wins over
/// a consent whose order is unclear.
fn time(
    values: &Values,
    is_consent: bool,
    remarks: &mut Chat,
    settings: &Settings,
) -> Result<Millis, Malformed> {
    let mut latest = |key: Key| {
        let value = values.get(key).unwrap_or(&Value::Null);
        let earliest = fields::time(value, key, remarks, settings)?;
        Ok(earliest.map(|time| settings.calendar.latest(value.as_str().unwrap_or_default(), time)))
    };
    let withdrawn = latest("withdrawal_time")?;
    let time = match is_consent {
        true => fields::time(
            values.get("time").unwrap_or(&Value::Null),
            "time",
            remarks,
            settings,
        )?,
        false => latest("time")?.max(withdrawn),
    };
    let time = time.ok_or_else(|| fields::missing("time"))?;
    match withdrawn {
        Some(withdrawn) if is_consent && withdrawn >= time => Err(malformed(
            "withdrawal_time",
            "is not before the time, but the state is consented",
        )),
        Some(_) | None => Ok(time),
    }
}

/// Reads one line, unless `--states` leaves it out.
fn line(
    values: &Values,
    mapping: &Mapping,
    remarks: &mut Chat,
    settings: &Settings,
) -> Result<Option<Line>, Malformed> {
    let value = |key: &str| values.get(key).unwrap_or(&Value::Null);
    let missing = |key: &str| malformed(key, "is missing: name it with --columns, or give it with --set");
    let required =
        |key: &str| fields::label(value(key), key, limits::PURPOSE_BYTES_MAX)?.ok_or_else(|| missing(key));
    let Some(state) = mapping.state(&scalar(value("state")).ok_or_else(|| missing("state"))?)? else {
        return Ok(None);
    };
    let time = time(values, state == PurposeState::Consented, remarks, settings)?;
    let subject = fields::reference(value("subject"), "subject")?;
    let mut decision = ImportedDecision {
        subject: subject.ok_or_else(|| fields::missing("subject"))?,
        purpose: required("purpose")?,
        state: state.into(),
        time: Some(timestamp(time)),
        evidence: match value("evidence").is_number() {
            true => value("evidence").to_string(),
            false => fields::label(value("evidence"), "evidence", EVIDENCE_BYTES_MAX)?.unwrap_or_default(),
        },
        ..ImportedDecision::default()
    };
    decode::refuse_replacement("subject", &decision.subject)?;
    if state == PurposeState::Consented {
        decision.notice = required("notice")?;
        decision.method = method(&required("method")?)?.into();
        if let Some(version) = fields::reference(value("notice_version"), "notice_version")? {
            let number = version.parse().ok().filter(|number| *number > 0);
            decision.notice_version =
                number.ok_or_else(|| malformed("notice_version", "is not a number from 1 on"))?;
        }
    }
    Ok(Some(Line {
        place: remarks.place,
        decision,
        is_copy: false,
    }))
}

/// Reads a whole file. One bad line fails it, because without a withdrawal an older consent would count.
pub(crate) fn read(file: &Passes, mut settings: Settings, mapping: &Mapping) -> Result<Decisions, Failure> {
    if settings.calendar.order.is_none() {
        let mut hints = Hints::default();
        pass(file, &settings, mapping, |values, remarks| {
            for written in TIMES
                .iter()
                .filter_map(|key| Written::parse(values.get(key)?.as_str()?))
            {
                hints.add(written.hint(), remarks.place);
            }
            Ok(())
        })?;
        settings.calendar.order = hints.date_order()?;
    }
    let mut read = Decisions::default();
    let mut digest = Sha256::new();
    pass(file, &settings, mapping, |mut values, remarks| {
        for (key, value) in &values {
            let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            digest.update(format!("{key}={}:{text}", text.len()));
        }
        for (key, value) in &mapping.set {
            values.entry(key).or_insert_with(|| value.as_str().into());
        }
        match line(&values, mapping, remarks, &settings)? {
            Some(_) if read.lines.len() == DECISIONS_MAX => {
                return Err(malformed(
                    "line",
                    format!("is beyond {DECISIONS_MAX} decisions: split the file by person"),
                ));
            }
            Some(line) => read.lines.push(line),
            None => read.skipped += 1,
        }
        read.warnings.inspect(remarks);
        Ok(())
    })?;
    read.lines.sort_by_key(Line::order);
    read.file_id = digest.finalize().into();
    Ok(read)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "subject,purpose,state,time,notice,method\n";

    fn parse_with(text: &str, mapping: &Mapping) -> Result<Decisions, String> {
        let mut settings = Settings::in_utc(Default::default());
        settings.options.file.ignore = vec!["Source".to_owned()];
        read(&Passes::of_bytes(text), settings, mapping).map_err(|it| it.to_string())
    }

    fn parse(text: &str) -> Result<Decisions, String> {
        parse_with(text, &Mapping::default())
    }

    fn rows(decisions: &Decisions) -> Vec<(&str, PurposeState, Millis)> {
        let lines = decisions.lines.iter();
        lines
            .map(|it| (it.decision.subject.as_str(), it.decision.state(), it.time()))
            .collect()
    }

    #[test]
    fn csv_and_json_give_each_persons_newest_decision_first() {
        let csv = "Consents\r\nSubject;Purpose;State;Time;Notice;Method;source\r\n\
                   7.0;offers;Consented;2020-01-01T00:00:00Z;chat;Form;web\r\n\
                   7;offers;withdrawn;2021-01-01T00:00:00Z;;;\r\n";
        let json = r#"{"subject":7,"purpose":"offers","state":"Consented","time":"2020-01-01T00:00:00Z","notice":"chat","method":"Form"}
                      {"subject":"7","purpose":"offers","state":"withdrawn","time":"2021-01-01T00:00:00Z","notice":null}"#;
        let [csv, json] = [csv, json].map(|text| parse(text).unwrap());
        let expected = [
            ("7", PurposeState::Withdrawn, 1_609_459_200_000),
            ("7", PurposeState::Consented, 1_577_836_800_000),
        ];
        assert!(rows(&csv) == expected && rows(&json) == expected);
        assert_eq!(csv.file_id, json.file_id);
    }

    #[test]
    fn a_line_that_is_in_doubt_fails_the_file() {
        let consent = "a,offers,consented,2020-01-01 10:00,chat,form\n";
        for (text, problem) in [
            (
                format!("{HEADER}{consent}a,offers,no,2021-01-01,,"),
                "line 3: state: is not",
            ),
            (
                format!("{HEADER}{consent}a,offers,withdrawn,0001-01-01T00:00:00Z,,"),
                "line 3: time: is not a time",
            ),
            (
                format!("{HEADER}a,offers,consented,2020-01-01,chat,"),
                "line 2: method: is missing",
            ),
            (
                format!("{HEADER}a,offers,consented,03/04/2020,chat,form"),
                "set --date-order",
            ),
            (
                format!("{HEADER}1.2E+15,offers,withdrawn,2020-01-01,,"),
                "line 2: subject: is a number",
            ),
            (
                format!("revoked_at,{HEADER}2021-01-01,{consent}"),
                "line 2: revoked_at: is unknown",
            ),
            ("name,list\n".to_owned(), "line 1: header: is missing"),
        ] {
            let refusal = parse(&text).err().unwrap();
            assert!(refusal.contains(problem), "{refusal}");
        }
    }

    #[test]
    fn a_withdrawal_wins_unless_the_consent_is_surely_later() {
        for (consented, withdrawn, newest) in [
            ("2020-01-01", "2020-01-01", PurposeState::Withdrawn),
            ("2020-01-01 23:59:59", "2020-01-01", PurposeState::Withdrawn),
            ("2020-01-01 10:00", "2020-01-01 00:00:00", PurposeState::Withdrawn),
            ("2020-01-01 10:00", "43831", PurposeState::Withdrawn),
            ("2020-01-01 10:00:30", "2020-01-01 10:00", PurposeState::Withdrawn),
            ("2020-01-01 10:01", "2020-01-01 10:00", PurposeState::Consented),
            ("2020-01-02", "2020-01-01", PurposeState::Consented),
        ] {
            let file =
                format!("{HEADER}a,offers,consented,{consented},chat,form\na,offers,withdrawn,{withdrawn},,");
            assert!(
                rows(&parse(&file).unwrap())[0].1 == newest,
                "{consented} and {withdrawn}"
            );
        }
    }

    #[test]
    fn a_mailing_tools_export_is_translated() {
        let file = "Email Address,Status,Joined,Left,Source\n\
                    a@example.org,Subscribed,2020-01-01T00:00:00Z,,web\n\
                    b@example.org,unsubscribed,2020-01-01T00:00:00Z,2021-01-01T00:00:00Z,\n\
                    c@example.org,pending,,,\n";
        let each = |text: &'static str| text.split(',');
        let mapping = Mapping {
            columns: Vec::from_iter(
                each("subject=email address,state=Status,time=Joined,withdrawal_time=Left").flat_map(keyed),
            ),
            states: Vec::from_iter(
                each("subscribed=consented,Unsubscribed=withdrawn,pending=skip").flat_map(state_word),
            ),
            set: Vec::from_iter(each("purpose=offers,notice=form,method=form").flat_map(keyed)),
        };
        let read = parse_with(file, &mapping).unwrap();
        let expected = [
            ("b@example.org", PurposeState::Withdrawn, 1_609_459_200_000),
            ("a@example.org", PurposeState::Consented, 1_577_836_800_000),
        ];
        assert!(rows(&read) == expected && read.skipped == 1);
        let refusal = parse_with(&file.replace("unsubscribed", "subscribed"), &mapping)
            .err()
            .unwrap();
        assert!(
            refusal.starts_with("line 3: withdrawal_time: is not before"),
            "{refusal}"
        );
    }
}
