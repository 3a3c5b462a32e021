//! The workloads that other tools have defined, and that of a few requests, as plain data.

pub(crate) mod maelstrom;
pub(crate) mod requests;
pub(crate) mod test_template;
