//! What the reports share: their structure, their HTML and terminal forms, their wording and their files.

pub(crate) mod country;
pub(crate) mod destination;
pub(crate) mod html;
pub(crate) mod outline;
pub(crate) mod terminal;
pub(crate) mod wording;
