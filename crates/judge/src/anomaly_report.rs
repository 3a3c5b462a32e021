//! Reports a verdict at a consistency level: the levels that hold, and each anomaly with its
//! transactions in Elle's notation. The checker writes the sentences.

use std::collections::BTreeMap;

use quorate_base::counts::plural;
use quorate_base::wrapping::wrapped;
use quorate_checker::Verdict;
use quorate_checker::isolation::{self, AnomalyKind, Dependency, IsolationReport};
use quorate_history::{Consistency, Data, History, OperationId};
use serde::Serialize;

use crate::text::Paint;
use crate::text_timeline::{Row, WIDTH, rows};

/// The text shows at most this many transactions of an anomaly. After as many edges it shows only
/// those that a name may rest on.
const MAX_ROWS: usize = 20;

/// The levels that a history keeps and the anomalies that it has, with the names of the JSON's
/// fields.
#[derive(Debug, Serialize)]
pub(crate) struct Levels {
    #[serde(skip)]
    pub(crate) report: IsolationReport,
    consistency: Consistency,
    strongest: Vec<Consistency>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    undecided: Vec<Consistency>,
    /// The anomalies that the level forbids come first.
    anomalies: Vec<Anomaly>,
}

#[derive(Debug, Serialize)]
struct Anomaly {
    name: String,
    violates: Consistency,
    allowed: bool,
    summary: String,
    transactions: Vec<Row>,
    cycle: Vec<Edge>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    premises: Vec<Edge>,
}

#[derive(Debug, Serialize)]
struct Edge {
    from: OperationId,
    to: OperationId,
    kind: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Data>,
    text: String,
}

impl Levels {
    pub(crate) fn new(history: &History, report: IsolationReport) -> Self {
        let all = report.anomalies.iter().chain(&report.allowed);
        let named: Vec<_> = all.clone().flat_map(|it| &it.operations).copied().collect();
        let rows = if named.is_empty() { Vec::new() } else { rows(history, &named) };
        let rows = rows.into_iter().map(|row| (row.operation, row)).collect();
        let anomalies =
            all.enumerate().map(|(at, it)| Anomaly::new(it, at >= report.anomalies.len(), &rows));
        Self {
            consistency: report.level,
            strongest: report.strongest.clone(),
            undecided: report.undecided.clone(),
            anomalies: anomalies.collect(),
            report,
        }
    }

    /// Whether only the search of linearizability refutes the level, as where values are written
    /// twice. The first wrong answer then says more than the anomaly.
    pub(crate) fn lacks_example(&self) -> bool {
        self.consistency.is_strict()
            && self.report.anomalies.first().is_some_and(|it| it.kind == AnomalyKind::NoValidOrder)
    }

    /// The anomalies that the level forbids; each line follows a line break.
    pub(crate) fn anomalies_in_words(&self, paint: Paint) -> String {
        self.shown().filter(|it| !it.allowed).map(|it| it.in_words(paint)).collect()
    }

    /// The anomalies, without one that would add nothing to the first wrong answer.
    fn shown(&self) -> impl Iterator<Item = &Anomaly> {
        let adds_nothing = self.lacks_example() && self.anomalies[0].premises.is_empty();
        self.anomalies.iter().skip(adds_nothing.into())
    }

    /// The report's lines about levels, each as a label and a text.
    pub(crate) fn summary(&self, verdict: &Verdict) -> Vec<(&'static str, String)> {
        let levels =
            |all: &[Consistency]| all.iter().map(|it| it.name()).collect::<Vec<_>>().join(", ");
        let anomalies = |allowed: bool| {
            let such = self.anomalies.iter().filter(|it| it.allowed == allowed);
            let name = |it: &Anomaly| match allowed {
                true => format!("{} (not at {})", it.name, it.violates),
                false => it.name.clone(),
            };
            such.map(name).collect::<Vec<_>>().join(", ")
        };
        let result = match verdict {
            Verdict::Valid => "proved valid".to_owned(),
            Verdict::Invalid(_) => format!("violated by {}", anomalies(false)),
            Verdict::Unknown { .. } => "no anomaly found, not proved".to_owned(),
        };
        let strongest = if self.strongest.is_empty() {
            "none is proved".to_owned()
        } else {
            levels(&self.strongest)
        };
        let mut lines = vec![
            ("level:", format!("{}, {result}", self.consistency)),
            ("strongest:", strongest),
            ("undecided:", levels(&self.undecided)),
            ("allowed:", anomalies(true)),
        ];
        lines.retain(|(_, text)| !text.is_empty());
        lines
    }

    /// All anomalies, as a page draws them.
    pub(crate) fn drawings(&self) -> Vec<quorate_page::Anomaly> {
        self.shown().map(|anomaly| anomaly.drawing(self.consistency)).collect()
    }
}

impl Anomaly {
    fn new(found: &isolation::Anomaly, allowed: bool, rows: &BTreeMap<OperationId, Row>) -> Self {
        let edge = |it: &Dependency| Edge {
            from: it.from,
            to: it.to,
            kind: it.kind.name(),
            key: it.key.clone(),
            text: it.sentence.clone(),
        };
        let transaction = |id| {
            let mut row: Row = rows.get(id)?.clone();
            row.text = format!("[{}]", row.micro_ops.join(" "));
            Some(row)
        };
        Self {
            name: found.name(),
            violates: found.violates,
            allowed,
            summary: found.summary.clone(),
            transactions: found.operations.iter().filter_map(transaction).collect(),
            cycle: found.cycle.iter().map(edge).collect(),
            premises: found.premises.iter().map(edge).collect(),
        }
    }

    fn in_words(&self, paint: Paint) -> String {
        let heading = wrapped(&format!("{}: {}", self.name, self.summary), WIDTH - 2);
        let mut text: String =
            heading.iter().map(|line| format!("\n  {}", paint.bold(line))).collect();
        let width =
            self.transactions.iter().map(|row| row.operation.to_string().len()).max().unwrap_or(0);
        text.push('\n');
        for row in self.transactions.iter().take(MAX_ROWS) {
            let is_wide = width + 7 + row.text.chars().count() > WIDTH;
            let gap = if is_wide { format!("\n        {:width$}", "") } else { " ".to_owned() };
            text += &format!("\n    T{:<width$}  [{}]", row.operation.0, row.micro_ops.join(&gap));
            text += &format!("\n     {:width$}  {}", "", paint.dim(row.place()));
        }
        if let more @ 1.. = self.transactions.len().saturating_sub(MAX_ROWS) {
            text += &format!(
                "\n    and {}: --format json lists all",
                plural(more as u64, "more transaction")
            );
        }
        if !self.cycle.is_empty() {
            text += &format!("\n{}", edges_in_words(&self.cycle));
        }
        if !self.premises.is_empty() {
            let caption = if self.cycle.is_empty() { "" } else { "\n    The cycle rests on:" };
            text += &format!("\n{caption}{}", edges_in_words(&self.premises));
        }
        text + "\n"
    }

    fn drawing(&self, level: Consistency) -> quorate_page::Anomaly {
        let Self { name, summary, violates, .. } = self;
        let allowed = if self.allowed { format!(", but {level} allows it") } else { String::new() };
        let mut drawing = quorate_page::Anomaly::new(
            name,
            &format!("{summary} This rules out {violates}{allowed}."),
        );
        for row in &self.transactions {
            let name = format!("T{}", row.operation);
            drawing.add_transaction(row.operation, &name, row.place(), row.micro_ops.clone());
        }
        self.cycle
            .iter()
            .for_each(|edge| drawing.add_edge(edge.from, edge.to, edge.kind, &edge.text));
        for edge in &self.premises {
            drawing.add_premise(edge.from, edge.to, edge.kind, &edge.text);
        }
        drawing
    }
}

/// A line or more for each edge, each after a line break.
fn edges_in_words(edges: &[Edge]) -> String {
    let is_shown =
        |(at, edge): &(usize, &Edge)| *at < MAX_ROWS || !matches!(edge.kind, "ww" | "wr");
    let shown: Vec<_> = edges.iter().enumerate().filter(is_shown).map(|(_, edge)| edge).collect();
    let arrow = |edge: &Edge| format!("T{} ─{}→ T{}", edge.from, edge.kind, edge.to);
    let width = shown.iter().map(|edge| arrow(edge).chars().count()).max().unwrap_or(0);
    let mut text = String::new();
    for edge in &shown {
        let mut label = arrow(edge);
        for line in wrapped(&edge.text, WIDTH.saturating_sub(width + 6)) {
            text += &format!("\n    {:width$}  {line}", std::mem::take(&mut label));
        }
    }
    if let more @ 1.. = edges.len() - shown.len() {
        let more = plural(more as u64, "more edge");
        text += &format!("\n    and {more} of ww or wr: --format json lists all");
    }
    text
}
