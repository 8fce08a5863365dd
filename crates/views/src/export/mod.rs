//! A person's export: JSON Lines, their files, and a page that they can read.

mod archive;
mod attachments;
mod directory;
pub mod facts;
pub mod html;
mod lines;
mod page;
mod records;
mod store;
#[cfg(test)]
mod tests;
mod writer;

pub use archive::Archive;
pub use directory::Directory;
pub(crate) use page::STYLE;
pub use store::Store;
pub use writer::Writer;
