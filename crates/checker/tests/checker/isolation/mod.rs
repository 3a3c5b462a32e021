//! Transactions at each consistency level.

mod anomalies;
mod differential;
mod oracle;
mod random_histories;
