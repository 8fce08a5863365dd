//! A file of consents and withdrawals, as JSON Lines or CSV (docs/dpo/consent.md#import-from-another-system).

use std::collections::{BTreeMap, BTreeSet};
use std::io::Cursor;

use eunoe_cli_common::failure::Failure;
use eunoe_client::types::{ConsentMethod, ImportedDecision, PurposeState, Timestamp};
use eunoe_types::limits;
use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

use super::csv::{self, DELIMITERS, HEADER_ROWS_MAX, Table};
use super::{Opened, fields};
use crate::chat::{Chat, Millis};
use crate::decode::{self, Decoded};
use crate::input::Passes;
use crate::keys::{self, simplified};
use crate::place::{Malformed, Place, malformed};
use crate::records::Records;
use crate::settings::Settings;
use crate::times::{Hints, Written};

const REQUIRED: [&str; 4] = ["subject", "purpose", "state", "time"];
const OPTIONAL: [&str; 4] = ["notice", "notice_version", "method", "evidence"];
/// All decisions are held in memory, because they are sent with the newest first.
const DECISIONS_MAX: usize = 2_000_000;
const EVIDENCE_BYTES_MAX: usize = 1_024;
/// The longest day, at a change of the clocks.
const DAY_MILLIS: Millis = 25 * 3_600_000;

/// A line of the file.
pub(crate) struct Line {
    pub(crate) place: Place,
    pub(crate) decision: ImportedDecision,
    pub(crate) time: Millis,
    /// Whether its time is only a date.
    is_day: bool,
}

/// The content of a file.
pub(crate) struct Decisions {
    /// Each person's lines follow each other, the newest first.
    pub(crate) lines: Vec<Line>,
    /// A digest of the lines, which does not depend on how the file was saved or on the options.
    pub(crate) file_id: [u8; 32],
    pub(crate) warnings: BTreeSet<String>,
}

type Record = Result<(Map<String, Value>, Decoded), Malformed>;

/// Returns the key that a name stands for, whatever its case and punctuation.
fn known_key(name: &str) -> Option<&'static str> {
    let name = simplified(name);
    REQUIRED
        .into_iter()
        .chain(OPTIONAL)
        .find(|key| simplified(key) == name)
}

fn json_record(bytes: &[u8], encoding: decode::Encoding) -> Record {
    let decoded = decode::record(bytes, encoding);
    let value = fields::parse(&decoded.text)?;
    keys::refuse_repeated(&decoded.text, &value)?;
    match value {
        Value::Object(object) => Ok((object, decoded)),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Array(_) => {
            Err(malformed("line", "is not an object"))
        }
    }
}

fn csv_record(header: &[String], row: csv::Row) -> Record {
    let mut object = Map::new();
    for (at, cell) in row
        .cells
        .iter()
        .enumerate()
        .filter(|(_, cell)| !cell.trim().is_empty())
    {
        let name = header
            .get(at)
            .ok_or_else(|| malformed("line", "has more cells than the header"))?;
        let text = match known_key(name) {
            Some(key @ ("subject" | "notice_version")) => csv::reference(cell, key)?,
            Some(_) | None => cell.trim().to_owned(),
        };
        if object.insert(name.clone(), text.into()).is_some() {
            return Err(malformed(keys::name(name), "is the name of two columns"));
        }
    }
    Ok((object, row.source))
}

/// Passes each record of a file to `each`.
fn pass(file: &Passes, mut each: impl FnMut(Place, Record) -> Result<(), Failure>) -> Result<(), Failure> {
    let Opened {
        head,
        reader,
        encoding,
    } = Opened::new(file)?;
    if matches!(head.trim_ascii_start().first(), None | Some(b'{' | b'[')) {
        let mut records = Records::new(reader);
        while let Some((place, bytes)) = records.next().map_err(|error| file.failure(&error))? {
            each(place, bytes.and_then(|bytes| json_record(&bytes, encoding)))?;
        }
        return Ok(());
    }
    let is_header = |row: &csv::Row| {
        let has = |key: &&str| row.cells.iter().any(|cell| known_key(cell) == Some(*key));
        REQUIRED.iter().all(has)
    };
    let found = DELIMITERS.into_iter().find_map(|delimiter| {
        let mut table = Table::new(Box::new(Cursor::new(head.clone())), delimiter, encoding);
        let mut rows = std::iter::from_fn(|| table.next().ok().flatten()).take(HEADER_ROWS_MAX);
        Some((delimiter, rows.find(is_header)?))
    });
    let problem = "is missing: expected JSON Lines, or the columns subject, purpose, state and time";
    let (delimiter, header) = found.ok_or_else(|| malformed("header", problem).at(Place::line(1)))?;
    let mut table = Table::new(reader, delimiter, encoding);
    while let Some(row) = table.next().map_err(|error| file.failure(&error))? {
        // Joined files repeat the header.
        if row.place.line > header.place.line && row.cells != header.cells {
            each(row.place, csv_record(&header.cells, row))?;
        }
    }
    Ok(())
}

/// Returns a record's values by their keys. Any other key could say that a consent is not one, as `revoked_at` does.
fn known_values(
    object: Map<String, Value>,
    ignored: &[String],
) -> Result<BTreeMap<&'static str, Value>, Malformed> {
    let mut values = BTreeMap::new();
    for (name, value) in object
        .into_iter()
        .filter(|(_, value)| !value.is_null() && value != "")
    {
        match known_key(&name) {
            Some(key) if values.insert(key, value).is_some() => return Err(malformed(key, "is given twice")),
            None if !ignored.iter().any(|it| simplified(it) == simplified(&name)) => {
                let problem =
                    "is unknown, and may change what the line means: remove it, or name it in --ignore";
                return Err(malformed(keys::name(&name), problem));
            }
            Some(_) | None => {}
        }
    }
    Ok(values)
}

fn state(word: &str) -> Result<PurposeState, Malformed> {
    match simplified(word).as_str() {
        "consented" | "granted" | "given" => Ok(PurposeState::Consented),
        "withdrawn" | "revoked" => Ok(PurposeState::Withdrawn),
        _ => Err(malformed("state", "is not consented or withdrawn")),
    }
}

fn method(word: &str) -> Result<ConsentMethod, Malformed> {
    let name = format!("CONSENT_METHOD_{}", simplified(word).to_uppercase());
    let known = ConsentMethod::from_str_name(&name).filter(|it| *it != ConsentMethod::Unspecified);
    known.ok_or_else(|| malformed("method", "is not checkbox, setting, statement, button or form"))
}

/// Reads one line. `remarks` collects the warnings about its time.
fn line(values: &BTreeMap<&str, Value>, remarks: &mut Chat, settings: &Settings) -> Result<Line, Malformed> {
    let value = |key: &str| values.get(key).unwrap_or(&Value::Null);
    let required = |key: &str| {
        fields::label(value(key), key, limits::PURPOSE_BYTES_MAX)?.ok_or_else(|| fields::missing(key))
    };
    let time = fields::time(value("time"), "time", remarks, settings)?;
    let time = time.ok_or_else(|| fields::missing("time"))?;
    let state = state(&required("state")?)?;
    let subject = fields::reference(value("subject"), "subject")?;
    let mut decision = ImportedDecision {
        subject: subject.ok_or_else(|| fields::missing("subject"))?,
        purpose: required("purpose")?,
        state: state.into(),
        time: Some(Timestamp {
            seconds: time.div_euclid(1_000),
            nanos: i32::try_from(time.rem_euclid(1_000) * 1_000_000).unwrap_or_default(),
        }),
        evidence: match value("evidence").is_number() {
            true => value("evidence").to_string(),
            false => fields::label(value("evidence"), "evidence", EVIDENCE_BYTES_MAX)?.unwrap_or_default(),
        },
        ..ImportedDecision::default()
    };
    if decision.subject.contains(char::REPLACEMENT_CHARACTER) {
        return Err(malformed(
            "subject",
            "contains a lone surrogate or an invalid byte",
        ));
    }
    if state == PurposeState::Consented {
        decision.notice = required("notice")?;
        decision.method = method(&required("method")?)?.into();
        if let Some(version) = fields::reference(value("notice_version"), "notice_version")? {
            let number = version.parse().ok().filter(|number| *number > 0);
            decision.notice_version =
                number.ok_or_else(|| malformed("notice_version", "is not a number from 1 on"))?;
        }
    }
    let written = value("time").as_str().unwrap_or_default();
    let is_whole_serial = written.parse::<u32>().is_ok_and(|days| days < 100_000);
    Ok(Line {
        place: remarks.place,
        decision,
        time,
        is_day: is_whole_serial || Written::parse(written).is_some_and(|it| !it.has_clock()),
    })
}

/// Refuses a withdrawal whose date alone would put it before a consent of that day.
fn refuse_unordered(lines: &[Line]) -> Result<(), Failure> {
    let is_same_matter = |one: &Line, other: &Line| {
        (&one.decision.subject, &one.decision.purpose) == (&other.decision.subject, &other.decision.purpose)
    };
    for matter in lines.chunk_by(is_same_matter) {
        let newest = &matter[0];
        let is_in_doubt = |it: &&Line| {
            it.is_day
                && !newest.is_day
                && it.decision.state() == PurposeState::Withdrawn
                && newest.time - it.time < DAY_MILLIS
        };
        let doubtful = matter.iter().find(is_in_doubt);
        if let Some(line) = doubtful.filter(|_| newest.decision.state() == PurposeState::Consented) {
            let problem = format!(
                "needs a time of day, because {} has a consent of that day",
                newest.place
            );
            return Err(malformed("time", problem).at(line.place));
        }
    }
    Ok(())
}

/// Reads a whole file. One bad line fails it, because without a withdrawal an older consent would count.
pub(crate) fn read(file: &Passes, mut settings: Settings, ignored: &[String]) -> Result<Decisions, Failure> {
    if settings.calendar.order.is_none() {
        let mut hints = Hints::default();
        pass(file, |place, record| {
            let values = record.and_then(|(object, _)| known_values(object, ignored));
            let values = values.map_err(|reason| reason.at(place))?;
            let written = values
                .get("time")
                .and_then(Value::as_str)
                .and_then(Written::parse);
            hints.add(written.and_then(|it| it.hint()), place);
            Ok(())
        })?;
        settings.calendar.order = hints.date_order()?;
    }
    let mut lines = Vec::new();
    let mut digest = Sha256::new();
    let mut warnings = BTreeSet::new();
    pass(file, |place, record| {
        let mut remarks = Chat::new(place, String::new());
        let read = record.and_then(|(object, source)| {
            source.verify_for(&mut remarks)?;
            let values = known_values(object, ignored)?;
            for (key, value) in &values {
                let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
                digest.update(format!("{key}={}:{text}", text.len()));
            }
            line(&values, &mut remarks, &settings)
        });
        lines.push(read.map_err(|reason| reason.at(place))?);
        warnings.extend(
            remarks
                .warnings
                .iter()
                .map(|(_, field, problem)| format!("a {field} {}", problem.text)),
        );
        match lines.len() <= DECISIONS_MAX {
            true => Ok(()),
            false => Err(Failure::usage(format!(
                "the file has more than {DECISIONS_MAX} lines; split it by person"
            ))),
        }
    })?;
    lines.sort_by(|one, other| {
        let key = |it: &Line| (-it.time, it.decision.state() == PurposeState::Consented);
        let subjects = one.decision.subject.cmp(&other.decision.subject);
        let purposes = one.decision.purpose.cmp(&other.decision.purpose);
        subjects.then(purposes).then(key(one).cmp(&key(other)))
    });
    refuse_unordered(&lines)?;
    Ok(Decisions {
        lines,
        file_id: digest.finalize().into(),
        warnings,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: &str = "subject,purpose,state,time,notice,method\n";

    fn parse(text: &str) -> Result<Decisions, String> {
        let ignored = ["Source".to_owned()];
        read(
            &Passes::of_bytes(text),
            Settings::new(Default::default()),
            &ignored,
        )
        .map_err(|it| it.to_string())
    }

    fn rows(decisions: &Decisions) -> Vec<(&str, PurposeState, Millis)> {
        let lines = decisions.lines.iter();
        lines
            .map(|it| (it.decision.subject.as_str(), it.decision.state(), it.time))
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
                format!("{HEADER}{consent}a,offers,withdrawn,2020-01-01,,"),
                "line 3: time: needs a time of day",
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
            ("name,purpose\n".to_owned(), "line 1: header: is missing"),
        ] {
            let refusal = parse(&text).err().unwrap();
            assert!(refusal.contains(problem), "{refusal}");
        }
        let same_day =
            format!("{HEADER}a,offers,consented,2020-01-01,chat,form\na,offers,withdrawn,2020-01-01,,");
        assert!(rows(&parse(&same_day).unwrap())[0].1 == PurposeState::Withdrawn);
    }
}
