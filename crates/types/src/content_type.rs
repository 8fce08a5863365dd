//! The content types of data parts to which Eunoe gives a meaning. A reaction, an event or an annotation is
//! neither previewed nor counted as unread.

/// A reaction to the message that the same message quotes. The value is an emoji in UTF-8.
pub const REACTION: &str = "application/vnd.eunoe.reaction";
/// The only part of an annotation. The value is a JSON object with the texts `name` and `value`.
pub const ANNOTATION: &str = "application/vnd.eunoe.annotation+json";
/// A system event, such as a hand-over. The value is its kind in UTF-8, and a text part may describe it.
pub const EVENT: &str = "application/vnd.eunoe.event";
