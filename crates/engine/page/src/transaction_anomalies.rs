//! Anomalies of transactions, as `anomalies.js` draws them.

use quorate_history::OperationId;
use serde::Serialize;

/// An anomaly to draw: a box for each transaction, and the arrows of its cycle, if it has one.
#[derive(Clone, Debug, Serialize)]
pub struct Anomaly {
    name: String,
    summary: String,
    transactions: Vec<Transaction>,
    edges: Vec<Edge>,
    premises: Vec<Edge>,
}

#[derive(Clone, Debug, Serialize)]
struct Transaction {
    operation: OperationId,
    name: String,
    place: String,
    parts: Vec<String>,
}

#[derive(Clone, Debug, Serialize)]
struct Edge {
    from: OperationId,
    to: OperationId,
    kind: String,
    sentence: String,
}

impl Anomaly {
    /// An anomaly with a name like `G1c`, and a sentence that says what it is.
    #[must_use]
    pub fn new(name: &str, summary: &str) -> Self {
        Self {
            name: name.into(),
            summary: summary.into(),
            transactions: Vec::new(),
            edges: Vec::new(),
            premises: Vec::new(),
        }
    }

    /// Adds a box: the `name` that sentences use, its client and lines, and its reads and writes.
    pub fn add_transaction(
        &mut self,
        operation: OperationId,
        name: &str,
        place: String,
        parts: Vec<String>,
    ) {
        self.transactions.push(Transaction { operation, name: name.into(), place, parts });
    }

    /// Adds the cycle's next arrow, with a label like `wr`, and the reason why `from` precedes
    /// `to`.
    pub fn add_edge(&mut self, from: OperationId, to: OperationId, kind: &str, sentence: &str) {
        self.edges.push(Edge { from, to, kind: kind.into(), sentence: sentence.into() });
    }

    /// Adds an edge outside the cycle that the anomaly rests on.
    pub fn add_premise(&mut self, from: OperationId, to: OperationId, kind: &str, sentence: &str) {
        self.premises.push(Edge { from, to, kind: kind.into(), sentence: sentence.into() });
    }
}
