//! Says why a step is refused, with the terms and indexes that the run itself has.

use super::{Refusal, Tie};
use crate::evaluation::Element;
use crate::formula::Sort;
use crate::obligations::TEXT;
use crate::theory::{Guard, ProofStep};
use crate::tokens::text_of_statement;

impl Tie {
    pub(super) fn refuse_step(
        &self,
        step: &'static ProofStep,
        arguments: &[Element],
        guard: &Guard,
    ) -> Refusal {
        let mut did = step.meaning.clone();
        for ((parameter, argument), number) in step.parameters.iter().zip(arguments).zip(1..) {
            did = did.replace(&format!("{{{number}}}"), &self.name(parameter.sort(), *argument));
        }
        let condition = text_of_statement(TEXT, guard.line);
        let reason = format!("{did}, but the proof's step '{}' has: {condition}", step.name);
        Refusal { rule: &step.name, reason }
    }

    pub(super) fn name(&self, sort: Sort, element: Element) -> String {
        let values = &self.execution.values;
        match sort {
            Sort::Bool => (element == 1).to_string(),
            Sort::Server => format!("n{element}"),
            Sort::Term => (self.founding.term + element as u64).to_string(),
            Sort::Set => {
                let members = (0..u64::BITS).filter(|it| values.members(element) >> it & 1 == 1);
                let names = Vec::from_iter(members.map(|server| format!("n{server}")));
                if names.is_empty() { "nobody".to_owned() } else { names.join(" ") }
            }
            Sort::Log => {
                let index = self.founding.index.saturating_add(values.length(element) as u64);
                format!("[… {index} of term {}]", self.name(Sort::Term, values.term(element)))
            }
        }
    }
}
