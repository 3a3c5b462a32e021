//! The workloads that other tools have defined, as plain data.

pub(crate) mod test_template;
