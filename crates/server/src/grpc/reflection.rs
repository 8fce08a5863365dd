//! gRPC reflection, for clients such as grpcurl.

use prost_types::FileDescriptorSet;
use tonic_reflection::server::Builder;

use super::methods;
use crate::descriptors::POOL;

/// Describes the services that clients may call, and the details of their errors. Serve both of its versions, because
/// many clients only know v1alpha.
pub(crate) fn reflection() -> Builder<'static> {
    let file = POOL.file_descriptor_protos().cloned().collect();
    let builder = Builder::configure().register_file_descriptor_set(FileDescriptorSet { file });
    methods::services()
        // Each version of reflection can describe only itself.
        .filter(|name| POOL.get_service_by_name(name).is_some())
        .fold(builder, Builder::with_service_name)
}
