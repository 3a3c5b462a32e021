//! Turns the merged tree into the types of the project, and checks what refers to what.

mod build;
mod dependencies;
mod mounts;
mod network;
mod ports;
mod reader;
mod service;
mod units;
mod words;

pub(crate) use self::network::networks;
pub(crate) use self::reader::Reader;
pub(crate) use self::service::services;
