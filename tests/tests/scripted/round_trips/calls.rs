//! Makes the calls of `calls.toml`. It uses no SDK, which would follow the leader and repeat calls.

use std::collections::BTreeMap;
use std::fs;

use bytes::Bytes;
use eunoe_client::Pem;
use futures::{StreamExt as _, stream};
use prost::Message as _;
use prost_reflect::{DescriptorPool, DynamicMessage, MethodDescriptor};
use serde::Deserialize;
use serde_json::Value;

use crate::cluster::Cluster;
use crate::common::caller::{Address, Caller, Http, Identity};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Call {
    pub(super) method: String,
    /// The most round trips through the leader.
    pub(super) leader: u64,
    pub(super) follower: u64,
    /// One JSON object for each message, without the tenant.
    #[serde(default = "no_fields")]
    request: String,
    /// Whether the response is an endless stream, of which only the first message counts.
    #[serde(default)]
    endless: bool,
    /// Names for values of the last response, each with its JSON pointer.
    #[serde(default)]
    keep: BTreeMap<String, String>,
    /// A part of the error's message, if the call must fail.
    fails: Option<String>,
}

fn no_fields() -> String {
    "{}".to_owned()
}

pub(super) fn all() -> Vec<Call> {
    #[derive(Deserialize)]
    struct File {
        call: Vec<Call>,
    }
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/round_trips/calls.toml");
    toml::from_str::<File>(&fs::read_to_string(file).unwrap())
        .unwrap()
        .call
}

pub(super) fn methods() -> Vec<MethodDescriptor> {
    let pool = DescriptorPool::decode(eunoe_proto::DESCRIPTORS).unwrap();
    let services = pool.services().filter(|it| it.name() != "PeerService");
    services.flat_map(|it| Vec::from_iter(it.methods())).collect()
}

pub(super) fn path(method: &MethodDescriptor) -> String {
    format!("/{}/{}", method.parent_service().full_name(), method.name())
}

/// A platform's connection to one node, and the values that its calls have returned.
pub(super) struct Session {
    caller: Caller,
    connection: Http,
    methods: Vec<MethodDescriptor>,
    values: BTreeMap<String, String>,
}

fn read(pem: &Pem) -> Vec<u8> {
    match pem {
        Pem::Path(path) => fs::read(path).unwrap(),
        Pem::Bytes(bytes) => bytes.clone(),
    }
}

impl Session {
    pub(super) fn new(cluster: &Cluster, tenant: &str, node: u64, pass: u32) -> Self {
        let context = cluster.context("platform", tenant, Some(node));
        let certificate = context.certificate.unwrap();
        let caller = Caller {
            identity: Some(Identity {
                cert: read(&certificate.cert),
                key: read(&certificate.key),
            }),
            ..Caller::default()
        };
        let address = Address {
            endpoint: context.endpoints[0].clone(),
            ca: read(&context.ca),
        };
        let values = [("tenant", tenant.to_owned()), ("pass", pass.to_string())];
        Self {
            connection: caller.connect(&address),
            caller,
            methods: methods(),
            values: values.map(|(name, value)| (name.to_owned(), value)).into(),
        }
    }

    pub(super) async fn call(&mut self, call: &Call) {
        let method = self.methods.iter().find(|it| it.name() == call.method).unwrap();
        let requests = stream::iter(self.requests(method, call));
        let responses = async {
            let mut responses = self
                .caller
                .open(self.connection.clone(), &path(method), requests)
                .await?;
            let mut last = Bytes::new();
            while let Some(response) = responses.next().await {
                last = response?;
                if call.endless {
                    break;
                }
            }
            Ok::<_, tonic::Status>(last)
        };
        let last = match (Box::pin(responses).await, &call.fails) {
            (Ok(last), None) => last,
            (Err(status), Some(expected)) if status.message().contains(expected) => return,
            (unexpected, _) => panic!("{}: {unexpected:?}", call.method),
        };
        let last = serde_json::to_value(DynamicMessage::decode(method.output(), last).unwrap()).unwrap();
        for (name, pointer) in &call.keep {
            let value = last.pointer(pointer).and_then(Value::as_str);
            let value = value.unwrap_or_else(|| panic!("{} returned {last}", call.method));
            self.values.insert(name.clone(), value.to_owned());
        }
    }

    fn requests(&self, method: &MethodDescriptor, call: &Call) -> Vec<Bytes> {
        let mut text = call.request.clone();
        for (name, value) in &self.values {
            text = text.replace(&format!("<{name}>"), value);
        }
        let encode = |request: serde_json::Result<Value>| {
            let mut request = request.unwrap();
            if method.input().get_field_by_name("tenant").is_some() {
                request["tenant"] = self.values["tenant"].as_str().into();
            }
            let message = DynamicMessage::deserialize(method.input(), request);
            let message = message.unwrap_or_else(|error| panic!("{}: {error}", call.method));
            Bytes::from(message.encode_to_vec())
        };
        serde_json::Deserializer::from_str(&text)
            .into_iter()
            .map(encode)
            .collect()
    }
}
