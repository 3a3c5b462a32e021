//! The workloads that other tools have defined, as plain data.

pub(crate) mod maelstrom;
pub(crate) mod test_template;
