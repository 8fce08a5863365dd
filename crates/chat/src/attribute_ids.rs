//! The ids of the records that hold a person's attributes.

use crate::gate::permit;

/// Returns the id of an attribute's record. With an empty name, it is the prefix of all ids of the purpose.
pub fn attribute_id(purpose: &str, name: &str) -> Vec<u8> {
    [purpose.as_bytes(), &[0], name.as_bytes()].concat()
}

/// Returns the ids of the attributes that a lookup compares.
pub fn identifying_ids(rules: &permit::Rules) -> Vec<Vec<u8>> {
    let purposes = rules.settings.policy.iter().flat_map(|policy| &policy.purposes);
    purposes
        .flat_map(|it| it.identifying.iter().map(|name| attribute_id(&it.name, name)))
        .collect()
}
