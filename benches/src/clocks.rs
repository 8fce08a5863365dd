//! Advances the wall and monotonic clocks of nodes, which only an instrumented `eunoed` allows.

use std::ffi::OsString;
use std::path::PathBuf;

use eunoe_harness::cluster::instrumented::set_clocks_ahead;

/// Error message for when no instrumented nodes are configured.
const SETUP_HINT: &str = "advancing the date requires instrumented nodes. Build them with `. scripts/env.sh && \
     cargo build --release -p eunoe-instrumented --bin \
     eunoed-instrumented`; then set EUNOE_EUNOED to the program and EUNOE_FAILPOINTS to an \
     empty directory, both as absolute paths";

/// The clocks of all nodes. The nodes read their offset from a file in this directory.
pub struct Clocks(PathBuf);

impl Clocks {
    /// Returns the clocks of the nodes configured in the environment. The error explains how to build such
    /// nodes.
    pub fn find() -> Result<Self, String> {
        Self::of(
            std::env::var_os("EUNOE_EUNOED"),
            std::env::var_os("EUNOE_FAILPOINTS"),
        )
    }

    fn of(eunoed: Option<OsString>, dir: Option<OsString>) -> Result<Self, String> {
        let dir = dir.filter(|_| eunoed.is_some()).map(PathBuf::from);
        let clocks = dir.filter(|dir| dir.is_dir()).map(Self);
        clocks.ok_or_else(|| SETUP_HINT.to_owned())
    }

    /// Sets the clocks `days` days ahead of the machine's.
    pub fn set_days_ahead(&self, days: u32) {
        set_clocks_ahead(&self.0, days);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_explains_how_to_build_instrumented_nodes() {
        let dir = tempfile::tempdir().unwrap();
        let eunoed = Some(OsString::from("eunoed-instrumented"));
        let dir = Some(dir.path().as_os_str().to_owned());
        for (eunoed, dir) in [
            (None, None),
            (eunoed.clone(), None),
            (None, dir.clone()),
            (eunoed.clone(), Some(OsString::from("/no/such/dir"))),
        ] {
            let error = Clocks::of(eunoed, dir).err().unwrap_or_default();
            assert!(
                error.contains("cargo build") && error.contains("eunoed-instrumented"),
                "{error}"
            );
        }
        assert!(Clocks::of(eunoed, dir).is_ok());
    }
}
