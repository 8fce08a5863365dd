//! The ids of the records that hold a person's attributes.

use eunoe_types::TimeMs;

use crate::gate::permit;

/// Returns the id of an attribute's record. With an empty name, it is the prefix of all ids of the purpose.
pub fn attribute_id(purpose: &str, name: &str) -> Vec<u8> {
    [purpose.as_bytes(), &[0], name.as_bytes()].concat()
}

/// Returns the id under which a legal hold keeps a replaced value. No purpose has an empty name, so no read finds it.
pub fn replaced_id(id: &[u8], stored: TimeMs) -> Vec<u8> {
    [&[0], &stored.0.to_be_bytes()[..], id].concat()
}

/// Whether an id is a [`replaced_id`].
pub fn is_replaced(id: &[u8]) -> bool {
    id.first() == Some(&0)
}

/// Returns the ids of the attributes that a lookup compares.
pub fn identifying_ids(rules: &permit::Rules) -> Vec<Vec<u8>> {
    let purposes = rules.settings.policy.iter().flat_map(|policy| &policy.purposes);
    purposes
        .flat_map(|it| it.identifying.iter().map(|name| attribute_id(&it.name, name)))
        .collect()
}
