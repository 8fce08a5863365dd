//! Interoperability tests: third-party implementations process the same bytes.

mod cloudflare;
mod go;
mod shell;
