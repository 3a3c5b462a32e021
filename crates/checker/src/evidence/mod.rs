//! Evidence for a verdict: certificates, minimal counterexamples, and the longest valid prefix.

pub(crate) mod certify;
pub(crate) mod minimize;
pub(crate) mod valid_prefix;
