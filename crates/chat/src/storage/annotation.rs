//! The content of an annotation. It is an ordinary data part, so keys, masking and exports treat it like any other.

use eunoe_types::content_type;
use serde_json::{Value, json};

use super::content::{PartContent, PartInput};

/// An annotation's name and value.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Annotation {
    /// What it states, such as a vote.
    pub name: String,
    /// Empty if it takes the previous one back.
    pub value: String,
}

impl Annotation {
    /// Returns the only part of its message.
    pub fn to_part(&self) -> PartInput {
        PartInput {
            content: PartContent::Data {
                content_type: content_type::ANNOTATION.to_owned(),
                value: json!({"name": self.name, "value": self.value}).to_string().into(),
            },
            about: Vec::new(),
        }
    }

    /// Reads such a part.
    pub fn of(content: &PartContent) -> Option<Self> {
        let PartContent::Data { value, .. } = content else {
            return None;
        };
        let json: Value = serde_json::from_slice(value).ok()?;
        let text = |key| json.get(key)?.as_str().map(str::to_owned);
        Some(Self {
            name: text("name")?,
            value: text("value")?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_part_matches_golden_bytes() {
        let annotation = Annotation {
            name: "reaction/👍".into(),
            value: "\"a\"\n".into(),
        };
        let expected = PartContent::Data {
            content_type: "application/vnd.eunoe.annotation+json".into(),
            value: r#"{"name":"reaction/👍","value":"\"a\"\n"}"#.into(),
        };
        assert!(annotation.to_part().content == expected);
        assert!(Annotation::of(&expected) == Some(annotation));
    }
}
