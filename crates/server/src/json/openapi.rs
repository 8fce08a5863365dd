//! Generates the OpenAPI document from the descriptors, their comments and the table of roles.

use eunoe_types::Role;
use prost_reflect::{
    EnumDescriptor, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor, MethodDescriptor,
};
use serde_json::{Map, Value, json};

use crate::descriptors::POOL;
use crate::grpc::roles;

const ERROR: &str = "Error";
const INTRODUCTION: &str = "Eunoe's client API as canonical protobuf JSON. A request with an unknown field is \
                            refused. Responses leave out default values, and may gain fields.";

/// Returns the document for all methods that a client can call.
pub fn document() -> Value {
    let mut paths = Map::new();
    let mut tags = Vec::new();
    let mut schemas = Schemas::default();
    for service in POOL
        .services()
        .filter(|service| service.full_name().starts_with("eunoe."))
    {
        let before = paths.len();
        for method in service.methods() {
            let path = format!("/{}/{}", service.full_name(), method.name());
            if let Some(roles) = roles(&path) {
                paths.insert(path, json!({"post": schemas.operation(&method, roles)}));
            }
        }
        if paths.len() > before {
            tags.push(json!({"name": service.name(), "description": comment(&service.parent_file(), service.path())}));
        }
    }
    schemas.0.insert(ERROR.to_owned(), error_schema());
    json!({
        "openapi": "3.1.0",
        "info": {"title": "Eunoe", "version": env!("CARGO_PKG_VERSION"), "description": INTRODUCTION},
        "security": [{"token": []}, {"certificate": []}],
        "tags": tags,
        "paths": paths,
        "components": {
            "schemas": schemas.0,
            "securitySchemes": {
                "token": {"type": "http", "scheme": "bearer"},
                "certificate": {"type": "mutualTLS"},
            },
        },
    })
}

fn error_schema() -> Value {
    let text = |description: &str| json!({"type": "string", "description": description});
    let detail =
        json!({"type": "object", "properties": {"type": {"type": "string"}, "value": {"type": "string"}}});
    json!({
        "type": "object",
        "required": ["code", "reason", "message"],
        "properties": {
            "code": text("The class of the error, as in the Connect protocol."),
            "reason": text("The stable reason, which programs should compare."),
            "message": text("An explanation for people. It may change."),
            "field": text("The field of the request that is at fault."),
            "retry": text("`never`, `same_request_id`, `after` or `other_node`."),
            "outcome": text("`no_effect`, `partial` or `unknown`."),
            "details": {"type": "array", "items": detail, "description": "The same in protobuf, for Connect clients."},
        },
    })
}

/// Some tools apply the schema of an event stream to its whole text, and others to each event.
fn events(message: &Value) -> Value {
    let data = json!({
        "type": "string",
        "contentMediaType": "application/json",
        "contentSchema": {"anyOf": [message, reference(ERROR)]},
    });
    let event = json!({"type": "object", "properties": {"event": {"type": "string"}, "data": data}});
    json!({"anyOf": [{"type": "string"}, event]})
}

/// The comment before the element of `file` with this path.
fn comment(file: &FileDescriptor, path: &[i32]) -> String {
    let source = file.file_descriptor_proto().source_code_info.iter();
    let found = source
        .flat_map(|source| &source.location)
        .find(|location| location.path == path);
    let lines = found
        .map(|location| location.leading_comments())
        .unwrap_or_default()
        .lines();
    Vec::from_iter(lines.map(str::trim)).join("\n")
}

fn reference(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// The schemas that the operations so far refer to.
#[derive(Default)]
struct Schemas(Map<String, Value>);

impl Schemas {
    fn operation(&mut self, method: &MethodDescriptor, roles: &[Role]) -> Value {
        let mut input = self.message(&method.input());
        let output = self.message(&method.output());
        if method.is_client_streaming() {
            input = json!({"type": "array", "items": input});
        }
        let success = match method.is_server_streaming() {
            false => {
                json!({"description": "The response.", "content": {"application/json": {"schema": output}}})
            }
            true => json!({
                "description": format!(
                    "Server-sent events. The data of each unnamed event is a `{}`. The last event is `end`, or \
                     `error` with an `Error`.",
                    method.output().full_name()
                ),
                "content": {"text/event-stream": {"schema": events(&output)}},
            }),
        };
        let failure = json!({"description": "The call failed.", "content": {"application/json": {"schema": reference(ERROR)}}});
        let roles = Vec::from_iter(roles.iter().map(|role| role.name())).join(", ");
        json!({
            "operationId": method.name(),
            "tags": [method.parent_service().name()],
            "description": format!("{}\n\nRoles: {roles}.", comment(&method.parent_file(), method.path())),
            "requestBody": {"required": true, "content": {"application/json": {"schema": input}}},
            "responses": {"200": success, "default": failure},
        })
    }

    fn message(&mut self, message: &MessageDescriptor) -> Value {
        let name = message.full_name();
        match name {
            "google.protobuf.Timestamp" => return json!({"type": "string", "format": "date-time"}),
            "google.protobuf.Any" => return json!({"type": "object", "additionalProperties": true}),
            _ if self.0.contains_key(name) => return reference(name),
            // A message may contain itself.
            _ => self.0.insert(name.to_owned(), Value::Null),
        };
        let fields = message
            .fields()
            .map(|field| (field.json_name().to_owned(), self.field(&field)));
        let properties: Map<_, _> = fields.collect();
        let mut description = comment(&message.parent_file(), message.path());
        for oneof in message.oneofs().filter(|oneof| oneof.fields().len() > 1) {
            let names = Vec::from_iter(oneof.fields().map(|field| format!("`{}`", field.json_name())));
            description += &format!("\n\nAt most one of {} is set.", names.join(", "));
        }
        self.0[name] = json!({"type": "object", "description": description, "properties": properties});
        reference(name)
    }

    fn field(&mut self, field: &FieldDescriptor) -> Value {
        let kind = field.kind();
        let mut schema = match kind.as_message().filter(|_| field.is_map()) {
            Some(entry) => {
                json!({"type": "object", "additionalProperties": self.value(&entry.map_entry_value_field().kind())})
            }
            None if field.is_list() => json!({"type": "array", "items": self.value(&kind)}),
            None => self.value(&kind),
        };
        schema["description"] = comment(&field.parent_file(), field.path()).into();
        schema
    }

    fn value(&mut self, kind: &Kind) -> Value {
        match kind {
            Kind::Double | Kind::Float => json!({"type": "number"}),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => json!({"type": "integer", "format": "int32"}),
            Kind::Uint32 | Kind::Fixed32 => {
                json!({"type": "integer", "format": "int64", "minimum": 0, "maximum": u32::MAX})
            }
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => {
                json!({"type": "string", "pattern": "^-?[0-9]{1,19}$"})
            }
            Kind::Uint64 | Kind::Fixed64 => json!({"type": "string", "pattern": "^[0-9]{1,20}$"}),
            Kind::Bool => json!({"type": "boolean"}),
            Kind::String => json!({"type": "string"}),
            Kind::Bytes => json!({"type": "string", "format": "byte"}),
            Kind::Message(message) => self.message(message),
            Kind::Enum(names) => self.enumeration(names),
        }
    }

    fn enumeration(&mut self, names: &EnumDescriptor) -> Value {
        let file = names.parent_file();
        let meanings = names
            .values()
            .map(|value| format!("* `{}`: {}", value.name(), comment(&file, value.path())));
        let description = format!(
            "{}\n\n{}",
            comment(&file, names.path()),
            Vec::from_iter(meanings).join("\n")
        );
        let values = Vec::from_iter(names.values().map(|value| value.name().to_owned()));
        let schema = json!({"type": "string", "description": description, "enum": values});
        self.0.insert(names.full_name().to_owned(), schema);
        reference(names.full_name())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_document_has_every_client_method_and_every_schema_that_it_names() {
        let document = document();
        let paths = document["paths"].as_object().unwrap();
        let services = POOL.services().filter(|service| {
            service.full_name().starts_with("eunoe.") && service.package_name() != "eunoe.peer.v1"
        });
        assert_eq!(
            paths.len(),
            services.map(|service| service.methods().len()).sum::<usize>()
        );
        let ids = BTreeSet::from_iter(paths.values().map(|path| path["post"]["operationId"].as_str()));
        assert_eq!(
            ids.len(),
            paths.len(),
            "two services have a method of the same name"
        );
        let text = document.to_string();
        let schemas = &document["components"]["schemas"];
        for rest in text.split("#/components/schemas/").skip(1) {
            let (name, _) = rest.split_once('"').unwrap();
            assert!(schemas[name].is_object(), "{name}");
        }
        let after = &schemas["eunoe.chat.v1.TailConversationRequest"]["properties"]["afterSeq"];
        assert_eq!(after["type"], "string");
        assert_ne!(after["description"], "");
    }
}
