//! The descriptors of the public methods, for routes, JSON, reflection and audit events.

use std::sync::LazyLock;

use prost::Message as _;
use prost_reflect::{DescriptorPool, MethodDescriptor, ServiceDescriptor};
use prost_types::FileDescriptorSet;

pub(crate) static POOL: LazyLock<DescriptorPool> = LazyLock::new(|| {
    let mut pool = DescriptorPool::new();
    // The error details are needed for a status within a response.
    for set in [
        eunoe_proto::DESCRIPTORS,
        tonic_types::pb::FILE_DESCRIPTOR_SET,
        tonic_health::pb::FILE_DESCRIPTOR_SET,
    ] {
        let files = FileDescriptorSet::decode(set)
            .expect("the descriptors are compiled in")
            .file;
        // The protocol has this file too, under its full name.
        let files = files.into_iter().filter(|file| file.name() != "status.proto");
        pool.add_file_descriptor_protos(files)
            .expect("the descriptors are compiled in");
    }
    pool
});

/// Returns the methods of a service, whose name includes its package.
pub(crate) fn methods_of(service: &str) -> Vec<MethodDescriptor> {
    let service = POOL.get_service_by_name(service);
    service.iter().flat_map(ServiceDescriptor::methods).collect()
}

/// Returns the method with the path `/package.Service/Method`.
pub(crate) fn method(path: &str) -> Option<MethodDescriptor> {
    let (service, name) = path.strip_prefix('/')?.split_once('/')?;
    let service = POOL.get_service_by_name(service)?;
    service.methods().find(|method| method.name() == name)
}
