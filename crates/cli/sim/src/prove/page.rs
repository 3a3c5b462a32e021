//! The page of a failed obligation: the cluster before and after the step, or that of a lemma.

use std::path::Path;

use quorate_base::Error;
use quorate_cli_core::output::Output;
use quorate_page::picture::Caption;
use quorate_proof::{Counterexample, Mistake, Obligation};

use crate::picture_file;

pub(super) fn write(
    mistake: Option<&Mistake>,
    obligation: &Obligation<'_>,
    example: &Counterexample,
    file: &Path,
    output: &Output,
) -> Result<(), Error> {
    let mut picture = picture_file::picture_of(example.before.len());
    let state = "the invariant allows this state, though no run may reach it";
    picture.push(state, example.before.clone(), &[]);
    if let Some((step, after)) = &example.step {
        picture.push(step, after.clone(), &[]);
    }
    picture.end_with_violation(example.blamed.clone());
    let mut sentences = vec![
        format!("{} does not hold", obligation.name),
        format!("Expected: {}", obligation.meaning),
    ];
    if !example.facts.is_empty() {
        sentences.push(format!("The claim fails where: {}", example.facts.join("; ")));
    }
    let mistake = mistake.map(|mistake| format!(", with the mistake {}", mistake.name));
    let title = format!("the proof{}", mistake.unwrap_or_default());
    picture_file::write(&picture, &Caption { title, sentences, is_sound: false }, file, output)
}
