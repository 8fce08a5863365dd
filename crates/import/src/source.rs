//! Reads the conversations of a file, a directory, an archive or standard input. Each is validated before it is passed on.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::output::Output;
use eunoe_client::policy_types::Retention;
use indicatif::ProgressBar;
use tokio::sync::mpsc::Sender;

use crate::chat::{Chat, Problem, is_visitor};
use crate::decode;
use crate::erased::Erased;
use crate::expiry::Rule;
use crate::formats::{self, Media, Selection};
use crate::groups::{self, HELD_BYTES_MAX, Visitor};
use crate::input::{self, Input, Passes, SPOOL_BYTES_MAX};
use crate::origin::FileDigest;
use crate::place::{Malformed, Place, malformed};
use crate::records::Records;
use crate::settings::{Format, Settings};
use crate::tally::Tally;
use crate::warnings::fingerprint;

/// A file to import.
pub(super) struct Source {
    path: PathBuf,
    /// `None` for standard input.
    file: Option<File>,
    settings: Settings,
    /// The tenant's rules. A dry run does not know them.
    pub(super) retentions: Option<Vec<Retention>>,
}

impl Source {
    /// Opens a file, or standard input if `path` is `-`.
    pub(super) fn open(path: &Path, settings: Settings) -> Result<Self, Failure> {
        if path == Path::new("-") {
            return Ok(Self {
                path: "standard input".into(),
                file: None,
                settings,
                retentions: None,
            });
        }
        Ok(Self {
            path: path.to_owned(),
            file: Some(File::open(path).map_err(|error| Failure::file("open", path, &error))?),
            settings,
            retentions: None,
        })
    }

    /// Checks the input, and then sends the first `limit` conversations to `sender`, in order and without the erased
    /// ones. If the receiver closes, returns `Ok`, because the receiver has the cause.
    pub(super) fn feed(
        self,
        sender: &Sender<Chat>,
        limit: u64,
        mut erased: Erased,
        tally: &Tally,
        bar: &ProgressBar,
    ) -> Result<(), Failure> {
        let selection = self.select(bar)?;
        tally.set_format(selection.format);
        self.check(&selection, limit, &mut erased)?;
        let mut taken = 0;
        read(&selection, &self.settings, tally, &mut |next| {
            if taken == limit {
                return Ok(false);
            }
            let mut chat = match next {
                Ok(chat) => chat,
                Err(failure) => return tally.skip_or_fail(failure).map(|()| true),
            };
            taken += 1;
            let is_left = erased.filter(&mut chat);
            tally.warnings().inspect(&chat);
            if !is_left {
                tally.line_erased();
            } else if sender.blocking_send(chat).is_err() {
                return Ok(false);
            }
            Ok(taken < limit)
        })?;
        if taken == 0 && limit > 0 && tally.counts().skipped == 0 {
            tally.warnings().add_for_option("file", "has no conversation");
        }
        Ok(())
    }

    /// Refuses the input before anything is stored, so that a corrected file meets no half of the wrong one. It also
    /// finds the visitors of erased people, because any line may have the link of an earlier line's visitor.
    fn check(&self, selection: &Selection, mut limit: u64, erased: &mut Erased) -> Result<(), Failure> {
        let unused = Tally::new(false, Output::Text, ProgressBar::hidden());
        read(selection, &self.settings, &unused, &mut |next| {
            next.iter().for_each(|chat| erased.add_visitors(chat));
            match next {
                _ if limit == 0 => {}
                Err(_) if self.settings.skips_bad => {}
                Err(failure) => return Err(failure),
                Ok(chat) => {
                    limit -= 1;
                    let place = chat.place;
                    if let Some(rule) = self
                        .retentions
                        .as_ref()
                        .and_then(|it| Rule::of(it, &chat.retention_class))
                    {
                        rule.refuse_default_loss(chat, self.settings.calendar.now)
                            .map_err(|reason| reason.at(place))?;
                    }
                }
            }
            Ok(limit > 0 || erased.has_subjects())
        })
    }

    fn select(&self, bar: &ProgressBar) -> Result<Selection, Failure> {
        let path = &self.path;
        let settings = &self.settings;
        let unreadable = |error: io::Error| Failure::file("read", path, &error);
        let metadata = self
            .file
            .as_ref()
            .map(File::metadata)
            .transpose()
            .map_err(unreadable)?;
        let (input, directory) = match self.file.as_ref().zip(metadata) {
            Some((_, metadata)) if metadata.is_dir() => {
                return Selection::of_members(path, input::members_of_directory(path)?, settings, bar);
            }
            Some((file, metadata)) if metadata.is_file() => {
                // Resolving the file first keeps /dev/stdin from making /dev the directory.
                let resolved = path.canonicalize().ok();
                let input = file.try_clone().and_then(Input::in_place).map_err(unreadable)?;
                (input, resolved.and_then(|path| path.parent().map(Path::to_owned)))
            }
            Some((file, _)) => (Input::spool(file, path, SPOOL_BYTES_MAX)?, None),
            None => (Input::spool(io::stdin(), path, SPOOL_BYTES_MAX)?, None),
        };
        if input::is_archive(&input) {
            let members =
                input::members_of_archive(&input).map_err(|problem| Failure::file("read", path, &problem))?;
            return Selection::of_members(path, members, settings, bar);
        }
        bar.set_length(input.size_bytes());
        let bar = bar.clone();
        let mut passes = Passes::new(path.clone(), move || {
            bar.reset();
            Ok(Box::new(bar.wrap_read(input.read())))
        });
        passes.directory = directory;
        Selection::of_file(passes, settings)
    }
}

/// Passes the conversations of the selected files to `visit`, and warns about the other files.
pub(super) fn read(
    selection: &Selection,
    settings: &Settings,
    tally: &Tally,
    visit: &mut Visitor<'_>,
) -> Result<(), Failure> {
    let media = Media::new(&selection.others);
    read_files(selection, &media, settings, tally, visit)?;
    for member in media.unused() {
        let problem = Problem::of_kind(
            "has no conversations in this format, and was not read",
            &member.extension(),
        );
        tally
            .warnings()
            .add(Place::line(0).in_file(Some(member.name)), "file", problem);
    }
    Ok(())
}

fn read_files(
    selection: &Selection,
    media: &Media<'_>,
    settings: &Settings,
    tally: &Tally,
    visit: &mut Visitor<'_>,
) -> Result<(), Failure> {
    let format = selection.format;
    if format != Format::Native {
        let mut checked = |next: Result<Chat, Failure>| match next {
            Ok(chat) if chat.turns.is_empty() => {
                let mut warnings = tally.warnings();
                warnings.inspect(&chat);
                if chat.is_deleted {
                    warnings.add(chat.place, "line", "is a deleted conversation and was left out");
                } else {
                    warnings.add(chat.place, "line", "has no messages and was left out");
                }
                Ok(true)
            }
            Ok(mut chat) if lacks_the_agents(&chat, settings) => {
                chat.warn("--agent", "names no author of the conversation");
                visit(Ok(chat))
            }
            next => visit(next),
        };
        return match format == Format::Whatsapp {
            true => formats::read_whatsapp(selection, media, settings, &mut checked),
            false => groups::read(&selection.files, format, settings, HELD_BYTES_MAX, &mut checked),
        };
    }
    let digests = selection.files.iter().map(|file| FileDigest::of(file, settings));
    let mut first_places = HashMap::new();
    for (file, digest) in selection
        .files
        .iter()
        .zip(digests.collect::<Result<Vec<_>, _>>()?)
    {
        let settings = Settings {
            directory: file.directory.clone(),
            ..settings.clone()
        };
        let mut chats = Chats::new(file, digest, &mut first_places, &settings)?;
        while let Some(next) = chats.next(&settings).map_err(|error| file.failure(&error))? {
            if !visit(next)? {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Returns whether `--agent` is set, but only visitors wrote.
fn lacks_the_agents(chat: &Chat, settings: &Settings) -> bool {
    !settings.options.agents.is_empty() && chat.turns.iter().all(|turn| is_visitor(&turn.author))
}

/// The conversations of a file in the native format.
struct Chats<'a> {
    name: Option<&'static str>,
    records: Records,
    /// Maps the digest of each reference to its place. Two conversations with the same reference would be
    /// merged.
    first_places: &'a mut HashMap<[u8; 16], Place>,
    /// The digest of the whole file, from the first pass.
    file_digest: [u8; 32],
    /// The digest of the records that this pass has read.
    read: FileDigest,
}

impl<'a> Chats<'a> {
    fn new(
        file: &Passes,
        file_digest: [u8; 32],
        first_places: &'a mut HashMap<[u8; 16], Place>,
        settings: &Settings,
    ) -> Result<Self, Failure> {
        Ok(Self {
            name: file.name,
            records: Records::new(decode::open(file, settings)?),
            first_places,
            file_digest,
            read: FileDigest::default(),
        })
    }

    /// Returns the next conversation, or the reason why its line is rejected.
    fn next(&mut self, settings: &Settings) -> io::Result<Option<Result<Chat, Failure>>> {
        let Some((place, record)) = self.records.next()? else {
            if self.read.finish() != self.file_digest {
                return Err(input::changed());
            }
            return Ok(None);
        };
        let place = place.in_file(self.name);
        let decoded = record.and_then(decode::json);
        self.read.add(decoded.as_deref().unwrap_or_default());
        let chat = decoded.and_then(|decoded| {
            let mut chat = self.parse(place, &decoded, settings)?;
            chat.origin = self.read.origin(&self.file_digest);
            chat.file = Some(self.file_digest);
            Ok(chat)
        });
        Ok(Some(chat.map_err(|malformed| malformed.at(place))))
    }

    fn parse(&mut self, place: Place, text: &str, settings: &Settings) -> Result<Chat, Malformed> {
        let mut chat = formats::parse_native(place, text, settings)?;
        decode::check_replacements(text, &mut chat)?;
        match self.first_places.entry(fingerprint(&chat.external_ref)) {
            Entry::Vacant(entry) => {
                entry.insert(place);
                Ok(chat)
            }
            Entry::Occupied(entry) => Err(malformed("id", format!("duplicates the id in {}", entry.get()))),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read as _, Write as _};

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;
    use crate::settings::ReadOptions;
    use eunoe_cli_common::output::Output;

    fn line(id: &str) -> String {
        format!("{{\"id\":\"{id}\",\"turns\":[{{\"from\":\"agent\",\"text\":\"x\"}}]}}\n")
    }

    /// Returns the references that were sent, the result of reading, and the number of skipped lines.
    fn feed(content: &[u8], skip_bad: bool, limit: u64) -> (Vec<String>, Result<(), String>, u64) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("chats");
        std::fs::write(&path, content).unwrap();
        let (sender, mut receiver) = tokio::sync::mpsc::channel(100);
        let tally = Tally::new(skip_bad, Output::Text, ProgressBar::hidden());
        let settings = Settings {
            skips_bad: skip_bad,
            ..Settings::new(ReadOptions::default())
        };
        let source = Source::open(&path, settings).unwrap();
        let fed = source.feed(&sender, limit, Erased::default(), &tally, &ProgressBar::hidden());
        let mut references = Vec::new();
        while let Ok(chat) = receiver.try_recv() {
            references.push(format!("{}:{}", chat.place.line, chat.external_ref));
        }
        (
            references,
            fed.map_err(|failure| failure.to_string()),
            tally.counts().skipped,
        )
    }

    #[test]
    fn gzip_is_recognised_and_the_last_line_needs_no_end() {
        let text = format!("{}\n{}", line("a"), line("b").trim_end());
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text.as_bytes()).unwrap();
        let expected = (vec!["1:a".to_owned(), "3:b".to_owned()], Ok(()), 0);
        assert_eq!(feed(text.as_bytes(), false, 9), expected);
        assert_eq!(feed(&encoder.finish().unwrap(), false, 9), expected);
    }

    fn ids(content: &[u8]) -> String {
        let (references, fed, _) = feed(content, false, 9);
        fed.unwrap();
        references.join(" ")
    }

    #[test]
    fn an_encoding_needs_a_mark_or_the_option() {
        let text = format!("\u{feff}{}{}", line("ü€"), line("b"));
        let little: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for content in [text.as_bytes(), &little, &big] {
            assert_eq!(ids(content), "1:ü€ 2:b");
        }
        for unmarked in [
            &b"{\"id\":\"\xfc\x80\",\"turns\":[]}"[..],
            &little[2..],
            &big[2..],
        ] {
            let refusal = feed(unmarked, false, 9).1.unwrap_err();
            assert!(
                refusal.starts_with("line 1: ") && refusal.contains("--encoding"),
                "{refusal}"
            );
        }
        let joined = format!("\u{feff}{}\u{feff}{}", line("a"), line("b"));
        assert_eq!(ids(joined.as_bytes()), "1:a 2:b");
    }

    #[test]
    fn every_line_ending_is_accepted() {
        let text = format!("{} \n{}", line("a"), line("b"));
        for ending in ["\n", "\r\n", "\r"] {
            assert_eq!(ids(text.replace('\n', ending).as_bytes()), "1:a 3:b");
        }
        assert_eq!(ids(b"{\"id\":\"a\",\r\"turns\":[]}\n"), "1:a");
    }

    #[test]
    fn arrays_and_indented_objects_are_read() {
        let array = format!("[\n{},{}]\n", line(r#"a\"],"#), line("b"));
        assert_eq!(ids(array.as_bytes()), "2:a\"], 3:b");
        assert_eq!(ids(b" [ ] "), "");
        let indented = "{\n \"id\": 1,\n \"turns\": []\n}\n{\n \"id\": 2,\n \"turns\": []\n}\n";
        assert_eq!(ids(indented.as_bytes()), "1:1 5:2");
    }

    #[test]
    fn an_error_in_an_array_names_the_element() {
        let (_, fed, _) = feed(br#"[{"id":1,"turns":[]},{"id":2}]"#, false, 9);
        assert_eq!(fed.unwrap_err(), "line 1: [1].turns: is missing");
        let (references, fed, _) = feed(br#"[{"id":1,"turns":[]},"#, false, 9);
        assert!(references.is_empty());
        assert_eq!(fed.unwrap_err(), "line 1: line: the file ends inside the array");
    }

    #[test]
    fn a_lone_surrogate_in_a_reference_is_refused() {
        let (_, fed, _) = feed(line(r"a\ud83d").as_bytes(), false, 9);
        assert_eq!(
            fed.unwrap_err(),
            "line 1: id: contains a lone surrogate or an invalid byte"
        );
    }

    #[test]
    fn a_malformed_line_stops_the_import_before_anything_is_sent() {
        let text = format!("{}{{\"id\":\"b\"}}\n{}", line("a"), line("c"));
        let (references, fed, skipped) = feed(text.as_bytes(), false, 9);
        assert!(references.is_empty());
        assert_eq!(fed.unwrap_err(), "line 2: turns: is missing");
        assert_eq!(skipped, 0);
    }

    #[test]
    fn malformed_lines_can_be_left_out() {
        let text = format!("{}{{\"id\":\"b\"}}\n\u{fffd}\n{}", line("a"), line("c"));
        let (references, fed, skipped) = feed(text.as_bytes(), true, 9);
        assert_eq!(
            (references, fed, skipped),
            (vec!["1:a".to_owned(), "4:c".to_owned()], Ok(()), 2)
        );
    }

    #[test]
    fn a_reference_may_not_come_twice() {
        let text = format!("{}{}{}", line("a"), line("b"), line("a"));
        let (_, fed, _) = feed(text.as_bytes(), false, 9);
        assert_eq!(fed.unwrap_err(), "line 3: id: duplicates the id in line 1");
    }

    #[test]
    fn the_first_conversations_only() {
        let text = format!("{}{}not json", line("a"), line("b"));
        let (references, fed, _) = feed(text.as_bytes(), false, 2);
        assert_eq!((references.len(), fed), (2, Ok(())));
    }

    #[test]
    fn a_second_pass_with_other_records_is_an_error() {
        let settings = Settings::new(ReadOptions::default());
        let digest = FileDigest::of(&Passes::of_bytes(line("a")), &settings).unwrap();
        let mut first_places = HashMap::new();
        let mut chats =
            Chats::new(&Passes::of_bytes(line("b")), digest, &mut first_places, &settings).unwrap();
        assert!(chats.next(&settings).unwrap().is_some());
        let error = chats.next(&settings).err().unwrap();
        assert_eq!(error.to_string(), "the file changed during the import");
    }

    #[test]
    fn a_truncated_archive_is_an_error() {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(line("a").as_bytes()).unwrap();
        let archive = encoder.finish().unwrap();
        let (_, fed, _) = feed(&archive[..archive.len() - 6], false, 9);
        assert!(fed.unwrap_err().starts_with("cannot read "));
    }

    #[test]
    fn an_oversized_record_ends_the_first_pass() {
        for format in [Format::Native, Format::Zendesk] {
            let endless = Passes::new("file".into(), || {
                Ok(Box::new(b"\n{\"id\":\"".chain(io::repeat(b'x'))))
            });
            let settings = Settings::new(ReadOptions {
                format: Some(format),
                ..ReadOptions::default()
            });
            let tally = Tally::new(false, Output::Text, ProgressBar::hidden());
            let selection = Selection::of_file(endless, &settings).unwrap();
            let failure = read(&selection, &settings, &tally, &mut |_| Ok(true)).unwrap_err();
            assert_eq!(failure.to_string(), "line 2: line: is longer than 67108864 bytes");
        }
    }
}
