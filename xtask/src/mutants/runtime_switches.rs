//! Writes all mutants of a file into one source: at the place of each, a switch chooses between its code and
//! the original, which contains the switches of nested mutants.
//!
//! A mutant's own code has no switches, because only one mutant runs at a time. So the source grows with the
//! depth of expressions, not with the number of combinations.

use std::ops::Range;

use super::mutation_operators::Mutant;

/// The variable that chooses the mutant to run; without it, the original code runs.
pub(crate) const CHOICE_VARIABLE: &str = "QUORATE_MUTANT";
/// The variable with the file to which the program adds the number of each mutant whose place it executes.
pub(crate) const REACHED: &str = "QUORATE_REACHED";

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
            self.text += if first.is_statement { "" } else { "(" };
            for (number, mutant) in here {
                self.text += &format!("if crate::is_mutated({number}) {{ ");
                let start = self.text.len();
                self.text += &mutant.code;
                self.codes.push((start..self.text.len(), vec![*number]));
                self.text += " } else ";
            }
            self.text += "{ ";
            self.copy(source, place, left);
            self.text += if first.is_statement { " }" } else { " })" };
            let numbers = here.iter().map(|(number, _)| *number).collect();
            self.switches.push((start..self.text.len(), numbers));
        }
        self.text += &source[at..part.end];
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

/// The code, for the root of a crate, that reads the choice among `count` mutants.
pub(crate) fn choice(count: usize) -> String {
    format!(
        "
/// Whether the environment chooses the mutant of this number.
#[inline]
pub(crate) fn is_mutated(mutant: usize) -> bool {{
    static CHOSEN: std::sync::LazyLock<Option<usize>> =
        std::sync::LazyLock::new(|| std::env::var(\"{CHOICE_VARIABLE}\").ok()?.parse().ok());
    match *CHOSEN {{
        Some(chosen) => chosen == mutant,
        None => {{
            note_reached(mutant);
            false
        }}
    }}
}}

#[cold]
fn note_reached(mutant: usize) {{
    use std::sync::atomic::{{AtomicBool, Ordering}};
    static REACHED: [AtomicBool; {count}] = [const {{ AtomicBool::new(false) }}; {count}];
    if !REACHED[mutant].load(Ordering::Relaxed)
        && !REACHED[mutant].swap(true, Ordering::Relaxed)
        && let Some(path) = std::env::var_os(\"{REACHED}\")
    {{
        let file = std::fs::OpenOptions::new().append(true).create(true).open(path);
        let line = format!(\"{{mutant}}\\n\");
        let written = file.and_then(|mut file| std::io::Write::write_all(&mut file, line.as_bytes()));
        written.expect(\"the file of reached mutants is writable\");
    }}
}}
"
    )
}
