//! The devices.

use super::node::{Node, Table};
use crate::kernel::fs::Device;

pub(super) const FILES: Table = &[
    ("full", Node::Device(Device::Full)),
    ("mqueue", Node::Folder),
    ("null", Node::Device(Device::Null)),
    ("pts", Node::Folder),
    ("random", Node::Device(Device::Random)),
    ("shm", Node::Folder),
    ("tty", Node::Device(Device::Terminal)),
    ("urandom", Node::Device(Device::Random)),
    ("zero", Node::Device(Device::Zero)),
];
