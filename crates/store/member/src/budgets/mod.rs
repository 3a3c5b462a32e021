//! Decides who waits, who is refused and who is evicted when clients want more than a member has.
//!
//! None of this touches the replicated state, so members may decide differently. The driver knows
//! its clients: it reports what they hold, and carries the decisions out.

mod answer_queue;
mod answer_sizes;
mod idle_connections;
mod list_memory;
mod login_queue;
mod unread_answers;
mod uploads;

pub use answer_queue::{AnswerQueue, Turn};
pub use answer_sizes::{answer_bytes, expected_answer_bytes};
pub use idle_connections::{OpenConnection, connection_to_evict};
pub use list_memory::{ListClaim, ListPool, UNRESERVED_LIST_BYTES, Wait};
pub use login_queue::LoginQueue;
pub use unread_answers::{AnswerBudget, CHECK_INTERVAL_NS, Holding, dropped_answer};
pub use uploads::{UploadKind, UploadPool};
