//! What the reports share: their structure, their HTML and terminal forms, their wording and their files.

pub mod country;
pub mod destination;
pub mod html;
pub mod outline;
pub mod terminal;
pub mod wording;
