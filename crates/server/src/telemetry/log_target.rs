//! Keeps the `target` of a log line independent of where its code is, because operators filter by it.

use std::fmt;

use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// The crates that log as `eunoe_node`.
const NODE_CRATES: [&str; 5] = [
    "eunoe_cluster",
    "eunoe_chat",
    "eunoe_desk",
    "eunoe_rights",
    "eunoe_node",
];

/// Modules of those crates that log under another name, as do their submodules. The first match counts.
const RELEASED_NAMES: [(&str, &str); 7] = [
    ("index", "desk::index"),
    ("rekey::driver", "erasure::rekey"),
    ("rekey", "erasure"),
    ("signing", "custody"),
    ("subjects", "rights"),
    ("time_sync", "timekeeping"),
    ("vaults", "custody::vaults"),
];

/// Returns the target of a module of the node's crates.
fn node_target(module: &str) -> Option<String> {
    let (_, path) = module
        .split_once("::")
        .filter(|(name, _)| NODE_CRATES.contains(name))?;
    let renamed = RELEASED_NAMES.iter().find_map(|(name, released)| {
        let rest = path.strip_prefix(name)?;
        (rest.is_empty() || rest.starts_with("::")).then_some((*released, rest))
    });
    let (start, rest) = renamed.unwrap_or((path, ""));
    Some(format!("eunoe_node::{start}{rest}"))
}

/// A JSON format whose lines have the released targets.
pub(super) struct ReleasedTargets<F>(pub(super) F);

impl<S, N, F> FormatEvent<S, N> for ReleasedTargets<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(
        &self,
        context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let module = event.metadata().target();
        let Some(target) = node_target(module) else {
            return self.0.format_event(context, writer, event);
        };
        let mut line = String::new();
        self.0.format_event(context, Writer::new(&mut line), event)?;
        // Within a value, the quotation marks would be escaped.
        let member = |value: &str| format!(r#""target":"{value}""#);
        writer.write_str(&line.replace(&member(module), &member(&target)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_that_moved_logs_under_its_released_name() {
        for (module, released) in [
            ("eunoe_cluster::rekey::driver", "eunoe_node::erasure::rekey"),
            ("eunoe_desk::index", "eunoe_node::desk::index"),
            (
                "eunoe_desk::search_index::build",
                "eunoe_node::search_index::build",
            ),
            ("eunoe_rights::subjects::expiry", "eunoe_node::rights::expiry"),
            ("eunoe_rights::subjects::jobs", "eunoe_node::rights::jobs"),
        ] {
            assert_eq!(node_target(module).as_deref(), Some(released));
        }
    }
}
