//! Fuzzer entry points. Built only with the `fuzzing` feature.

use eunoe_types::fuzzing::{Form, Reader, text};

use crate::placement::Site;

/// Commands, replies and rows of the control group.
pub const CONTROL: &[Form] = crate::control::fuzzing::FORMS;

/// Commands, replies and rows of a data group.
pub const DATA: &[Form] = crate::data::fuzzing::FORMS;

/// Site parsers. Country aliases are accepted, so a site has several spellings.
pub const READERS: &[Reader] = &[("site", |bytes| {
    text(bytes).is_ok_and(|text| {
        Site::parse(text).is_ok_and(|site| {
            let again = Site::parse(site.as_str());
            assert_eq!(
                again,
                Ok(site),
                "a site's canonical form parses to a different site"
            );
            true
        })
    })
})];
