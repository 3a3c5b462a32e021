//! Transactions at each consistency level.

mod differential;
mod oracle;
mod random;
