//! The parts and attachments of a turn in the native format.

use std::fs::File;
use std::path::{Component, Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use eunoe_client::input;
use eunoe_client::types::{Data, Part, part};
use eunoe_types::limits;
use serde_json::{Map, Value};

use super::fields;
use crate::chat::{Attachment, Chat, Content, Piece, too_long};
use crate::place::{Malformed, malformed};
use crate::settings::Settings;

const DEFAULT_MEDIA_TYPE: &str = "application/octet-stream";

/// An object whose known keys are taken out, so that the unknown ones remain.
pub(super) struct Object(pub(super) Map<String, Value>);

impl Object {
    pub(super) fn of(value: Value) -> Result<Self, Malformed> {
        let Value::Object(object) = value else {
            return Err(malformed("", "is not an object"));
        };
        Ok(Self(object))
    }

    /// Takes a value. An absent key counts as `null`.
    pub(super) fn take(&mut self, key: &str) -> Value {
        self.0.remove(key).unwrap_or_default()
    }

    pub(super) fn reference(&mut self, key: &str) -> Result<Option<String>, Malformed> {
        fields::reference(&self.take(key), key)
    }

    pub(super) fn label(&mut self, key: &str, bytes_max: usize) -> Result<Option<String>, Malformed> {
        fields::label(&self.take(key), key, bytes_max)
    }

    /// Takes an optional list of at most `items_max` items. An error names the item.
    pub(super) fn list<T>(
        &mut self,
        key: &str,
        items_max: usize,
        mut parse: impl FnMut(Value) -> Result<T, Malformed>,
    ) -> Result<Vec<T>, Malformed> {
        let value = self.take(key);
        if fields::list(&value, key)?.len() > items_max {
            return Err(malformed(key, format!("has more than {items_max} items")));
        }
        let Value::Array(items) = value else {
            return Ok(Vec::new());
        };
        let items = items.into_iter().enumerate();
        items
            .map(|(index, item)| parse(item).map_err(|reason| reason.within(&format!("{key}[{index}]"))))
            .collect()
    }

    fn about(&mut self) -> Result<Vec<String>, Malformed> {
        self.list("about", limits::ABOUT_MAX, |subject| {
            fields::reference(&subject, "")?.ok_or_else(|| fields::missing(""))
        })
    }

    fn media_type(&mut self) -> Result<String, Malformed> {
        let media_type = self.label("media_type", limits::MEDIA_TYPE_BYTES_MAX)?;
        Ok(media_type.unwrap_or_else(|| DEFAULT_MEDIA_TYPE.to_owned()))
    }
}

/// Parses an item of `parts`: text, data, an attachment or a quotation.
pub(super) fn part(value: Value, chat: &mut Chat, settings: &Settings) -> Result<Piece, Malformed> {
    let mut object = Object::of(value)?;
    let about = object.about()?;
    let piece = match ["text", "data", "attachment"].map(|key| object.take(key)) {
        [Value::Null, Value::Null, Value::Null] if object.0.contains_key("quote") => {
            let number = fields::turn_number(&object.take("quote"), "quote")?;
            Piece::Quote { number, about }
        }
        [text, Value::Null, Value::Null] if !text.is_null() => Piece::Inline(Part {
            about,
            ..input::text(fields::text(&text, "text")?)
        }),
        [Value::Null, data, Value::Null] if !data.is_null() => Piece::Inline(Part {
            content: Some(part::Content::Data(Data {
                content_type: object.media_type()?,
                value: base64_bytes(&data, "data")?.into(),
            })),
            about,
            ..Part::default()
        }),
        [Value::Null, Value::Null, file] if !file.is_null() => {
            attachment(file, about, chat, settings).map_err(|reason| reason.within("attachment"))?
        }
        _ => {
            return Err(malformed(
                "",
                "must have exactly one of text, data, attachment and quote",
            ));
        }
    };
    chat.unknown_keys.count("turns[].parts[].", &object.0);
    Ok(piece)
}

/// Parses an attachment. `about` is that of the part which contains it.
pub(super) fn attachment(
    value: Value,
    mut about: Vec<String>,
    chat: &mut Chat,
    settings: &Settings,
) -> Result<Piece, Malformed> {
    if let Some(url) = value.as_str().filter(|url| url.contains("://")) {
        let link = input::text(fields::link("", url, chat));
        return Ok(Piece::Inline(Part { about, ..link }));
    }
    let mut object = Object::of(value)?;
    about.extend(object.about()?);
    if about.len() > limits::ABOUT_MAX {
        return Err(malformed(
            "about",
            format!("has more than {} items", limits::ABOUT_MAX),
        ));
    }
    let mut name = object.label("name", limits::ATTACHMENT_NAME_BYTES_MAX)?;
    let media_type = object.media_type()?;
    let [path, encoded, url] = ["path", "base64", "url"].map(|key| object.take(key));
    chat.unknown_keys.count("turns[].attachments[].", &object.0);
    let content = match (
        fields::text(&path, "path")?,
        encoded.is_null(),
        fields::text(&url, "url")?,
    ) {
        ("", true, "") => return Err(malformed("", "has none of path, base64 and url")),
        ("", true, url) => {
            let link = input::text(fields::link(&name.unwrap_or_default(), url, chat));
            return Ok(Piece::Inline(Part { about, ..link }));
        }
        ("", false, _) => Content::Bytes(base64_bytes(&encoded, "base64")?),
        (path, true, _) => {
            let resolved = resolve(Path::new(path), settings.directory.as_deref())?;
            name = name.or_else(|| Path::new(path).file_name()?.to_str().map(str::to_owned));
            Content::Path(resolved)
        }
        (_, false, _) => return Err(malformed("", "has both path and base64: remove one")),
    };
    Ok(Piece::Attachment(Attachment {
        name: name.ok_or_else(|| fields::missing("name"))?,
        media_type,
        about,
        content,
    }))
}

fn base64_bytes(value: &Value, field: &str) -> Result<Vec<u8>, Malformed> {
    let text = fields::text(value, field)?.replace(['\r', '\n'], "");
    STANDARD
        .decode(text)
        .map_err(|_| malformed(field, "is not base64"))
}

/// Finds a readable regular file in `directory`. An import file from elsewhere must not upload other files of
/// this machine, so symbolic links are resolved first.
fn resolve(path: &Path, directory: Option<&Path>) -> Result<PathBuf, Malformed> {
    let refused = |problem: &str| malformed("path", problem);
    let unreadable = |error: std::io::Error| malformed("path", format!("cannot be read: {}", error.kind()));
    let directory =
        directory.ok_or_else(|| refused("needs an import from a regular file or a directory: use base64"))?;
    let outside = "is not a relative path inside the directory of the import file";
    if !path
        .components()
        .all(|step| matches!(step, Component::Normal(_) | Component::CurDir))
    {
        return Err(refused(outside));
    }
    let resolved = directory.join(path).canonicalize().map_err(unreadable)?;
    if !resolved.starts_with(directory) {
        return Err(refused(outside));
    }
    let metadata = resolved.metadata().map_err(unreadable)?;
    if !metadata.is_file() {
        return Err(refused("is not a regular file"));
    }
    if metadata.len() > limits::ATTACHMENT_BYTES_MAX as u64 {
        return Err(too_long("path", limits::ATTACHMENT_BYTES_MAX));
    }
    File::open(&resolved).map_err(unreadable)?;
    Ok(resolved)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_path_stays_inside_the_directory() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().canonicalize().unwrap();
        let export = root.join("export");
        let secret = root.join("secret");
        fs::create_dir(&export).unwrap();
        fs::write(&secret, "x").unwrap();
        fs::write(export.join("a.pdf"), "x").unwrap();
        std::os::unix::fs::symlink(&secret, export.join("link")).unwrap();
        let resolved = |path: &str| resolve(Path::new(path), Some(&export));
        assert_eq!(resolved("./a.pdf").unwrap(), export.join("a.pdf"));
        for path in ["../secret", "link", secret.to_str().unwrap()] {
            assert!(
                resolved(path)
                    .unwrap_err()
                    .problem
                    .contains("inside the directory"),
                "{path}"
            );
        }
        assert!(
            resolved("b.pdf")
                .unwrap_err()
                .problem
                .starts_with("cannot be read")
        );
        assert!(resolved(".").is_err() && resolve(Path::new("a.pdf"), None).is_err());
    }
}
