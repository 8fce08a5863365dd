//! Fuzzing entry points. Built only with the `fuzzing` feature.

use eunoe_cli_common::context::ContextFile;
use eunoe_import::fuzzing;
use eunoe_types::fuzzing::{Reader, text};

use crate::commands::rights::policy;
use crate::commands::{dev, tenant_move};

/// Parsers for the program's inputs.
pub const READERS: &[Reader] = &[
    ("import", |file| fuzzing::is_good(file, "")),
    ("context", |bytes| {
        text(bytes).is_ok_and(|text| toml::from_str::<ContextFile>(text).is_ok())
    }),
    ("policy", |bytes| {
        eunoe_types::text_file::decode(bytes).is_ok_and(|text| policy::file::parse(&text).is_ok())
    }),
    ("cluster", |bytes| text(bytes).is_ok_and(dev::fuzzing::is_cluster)),
    ("processes", dev::fuzzing::is_processes),
    ("seconds", |bytes| {
        text(bytes).is_ok_and(|text| eunoe_cli_common::options::seconds(text).is_ok())
    }),
    ("certificate file", |file| {
        eunoe_cli_common::key_hash::of_certificate(file).is_ok()
    }),
    ("chatwoot", |file| fuzzing::is_good(file, "chatwoot")),
    ("intercom", |file| fuzzing::is_good(file, "intercom")),
    ("zendesk", |file| fuzzing::is_good(file, "zendesk")),
    ("whatsapp", |file| fuzzing::is_good(file, "whatsapp")),
    ("csv", |file| fuzzing::is_good(file, "csv")),
    ("consents", fuzzing::is_consents),
    ("time", fuzzing::is_time),
    ("move file", |file| tenant_move::file::check(&file[..]).is_ok()),
];
