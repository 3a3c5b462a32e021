//! Writes all mutants of a file into one source: at the place of each, a switch chooses between its code and
//! the original, which contains the switches of nested mutants.
//!
//! A mutant's own code has no switches, because only one mutant runs at a time. So the source grows with the
//! depth of expressions, not with the number of combinations.

use std::ops::Range;

use super::mutation_operators::{Mutant, Rule};

/// A source with switches, and the places of the mutants in it.
#[derive(Default)]
pub(crate) struct Switched {
    pub(crate) text: String,
    codes: Vec<(Range<usize>, Vec<usize>)>,
    switches: Vec<(Range<usize>, Vec<usize>)>,
}

impl Switched {
    /// Writes mutants, each with its number, into the source that they were found in.
    pub(crate) fn new(source: &str, mutants: &[(usize, &Mutant)]) -> Switched {
        let mut left = mutants;
        let mut switched = Switched::default();
        switched.copy(source, 0..source.len(), &mut left);
        assert!(left.is_empty(), "places lie within each other, or apart");
        switched
    }

    /// Copies a part of the source; `left` begins with the mutants within it.
    fn copy(&mut self, source: &str, part: Range<usize>, left: &mut &[(usize, &Mutant)]) {
        let mut at = part.start;
        while let Some((_, first)) = left.first().filter(|(_, next)| next.place.end <= part.end) {
            let place = first.place.clone();
            let here = left.iter().take_while(|(_, mutant)| mutant.place == place).count();
            let (here, others) = left.split_at(here);
            *left = others;
            self.text += &source[at..place.start];
            at = place.end;
            let start = self.text.len();
            self.text += if first.is_statement() { "" } else { "(" };
            for (number, mutant) in here {
                self.text += &format!("if mutant_switches::is_mutated({number}) {{ ");
                let start = self.text.len();
                self.text += &mutant.code;
                self.codes.push((start..self.text.len(), vec![*number]));
                self.text += " } else ";
            }
            self.text += "{ ";
            let boundary = here.iter().find_map(|(number, mutant)| match &mutant.rule {
                Rule::Boundary { operator } => Some((*number, operator.clone())),
                _ => None,
            });
            match boundary {
                Some((number, operator)) => {
                    self.copy_comparison(source, place, operator, number, left)
                }
                None => self.copy(source, place, left),
            }
            self.text += if first.is_statement() { " }" } else { " })" };
            let numbers = here.iter().map(|(number, _)| *number).collect();
            self.switches.push((start..self.text.len(), numbers));
        }
        self.text += &source[at..part.end];
    }

    /// Copies a comparison so that it notes a tie. Each side is still evaluated once.
    fn copy_comparison(
        &mut self,
        source: &str,
        whole: Range<usize>,
        operator: Range<usize>,
        number: usize,
        left: &mut &[(usize, &Mutant)],
    ) {
        self.text += "match (&(";
        self.copy(source, whole.start..operator.start, left);
        self.text += "), &(";
        self.copy(source, operator.end..whole.end, left);
        let note = format!("if *x == *y {{ mutant_switches::note_tie({number}); }}");
        self.text += &format!(")) {{ (x, y) => {{ {note} *x {} *y }} }}", &source[operator]);
    }

    /// The mutants that may have caused a compiler error at these places: those whose code contains one of
    /// them, or else those of the smallest switch around one.
    pub(crate) fn blamed(&self, places: &[Range<usize>]) -> Vec<usize> {
        let is_hit = |(around, _): &&(Range<usize>, Vec<usize>)| {
            places.iter().any(|place| around.start <= place.start && place.end <= around.end)
        };
        let codes: Vec<usize> =
            self.codes.iter().filter(is_hit).flat_map(|(_, numbers)| numbers.clone()).collect();
        if !codes.is_empty() {
            return codes;
        }
        let smallest = self.switches.iter().filter(is_hit).min_by_key(|(around, _)| around.len());
        smallest.map_or_else(Vec::new, |(_, numbers)| numbers.clone())
    }
}
