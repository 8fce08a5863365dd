//! `eunoe subject set` and `eunoe subject get`

use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::json::object;
use eunoe_cli_common::options::{Global, attribute_pairs};
use eunoe_cli_common::output::{self, printable};
use eunoe_client::types::{Attribute, GetAttributesRequest, SetAttributesRequest};
use serde_json::{Value, json};

use super::args::SetArgs;
use crate::commands::rights::client_for;

/// Stores attributes, and prints their minimised values.
pub(super) async fn set(global: &Global, arguments: SetArgs) -> Result<(), Failure> {
    let attributes = parse(&arguments)?;
    let client = client_for(global, &arguments.subject).await?;
    let request = SetAttributesRequest {
        subject: arguments.subject,
        purpose: global.purpose.clone(),
        attributes,
        ..Default::default()
    };
    let stored = client.set_attributes(request).await?;
    print(global, &stored.attributes, "no value was stored")
}

/// Prints the attributes of the purpose.
pub(super) async fn get(global: &Global, subject: String) -> Result<(), Failure> {
    let client = client_for(global, &subject).await?;
    let request = GetAttributesRequest {
        subject,
        purpose: global.purpose.clone(),
        ..Default::default()
    };
    let stored = client.get_attributes(request).await?;
    print(global, &stored.attributes, "no attributes")
}

fn parse(arguments: &SetArgs) -> Result<Vec<Attribute>, Failure> {
    let pairs = attribute_pairs(&arguments.attributes)?.into_iter();
    let attributes = pairs.map(|(name, value)| Attribute {
        name,
        value,
        form_text: arguments.form_text,
        submitted: arguments.submitted,
        ..Default::default()
    });
    Ok(attributes.collect())
}

fn print(global: &Global, attributes: &[Attribute], if_empty: &str) -> Result<(), Failure> {
    let values = attributes.iter();
    let values = values.map(|attribute| (attribute.name.as_str(), Value::from(attribute.value.as_str())));
    let json = json!({"purpose": global.purpose, "attributes": object(values)});
    output::result(global.output, &json, || {
        if attributes.is_empty() {
            return if_empty.to_owned();
        }
        let line = |attribute: &Attribute| printable(&format!("{}={}", attribute.name, attribute.value));
        Vec::from_iter(attributes.iter().map(line)).join("\n")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(pairs: &[&str]) -> Result<Vec<Attribute>, Failure> {
        parse(&SetArgs {
            subject: "visitor/7".to_owned(),
            attributes: pairs.iter().map(|pair| (*pair).to_owned()).collect(),
            form_text: true,
            submitted: false,
        })
    }

    #[test]
    fn a_value_starts_after_the_first_equals_sign() {
        let attributes = parsed(&["url=https://shop.example/?a=b", "email="]).unwrap();
        assert_eq!(attributes[0].name, "url");
        assert_eq!(attributes[0].value, "https://shop.example/?a=b");
        assert!(attributes[1].value.is_empty() && attributes[1].form_text && !attributes[1].submitted);
    }

    #[test]
    fn a_malformed_attribute_is_reported_without_its_value() {
        for pair in ["jane@shop.example", "=jane"] {
            let failure = parsed(&["ip=203.0.113.7", pair]).err().unwrap();
            assert_eq!(failure.to_string(), "attribute 2: expected NAME=VALUE");
        }
    }
}
