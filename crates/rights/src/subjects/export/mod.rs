//! Exports a person's data (GDPR Art. 15 and 20). An export is a stream that holds one batch in memory and
//! stores nothing.

mod conversations;
mod records;
mod scope;
pub mod stream;
