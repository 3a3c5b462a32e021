//! The protobuf descriptors of all services, for code that handles messages without their Rust
//! types.

use std::sync::LazyLock;

use prost_reflect::DescriptorPool;

static SERVICES: LazyLock<DescriptorPool> = LazyLock::new(|| {
    DescriptorPool::decode(quorate_proto::SERVICES).expect("it was written with the code")
});

/// All services, their methods and messages.
pub(crate) fn services() -> &'static DescriptorPool {
    &SERVICES
}
