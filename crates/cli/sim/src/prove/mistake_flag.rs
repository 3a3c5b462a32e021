//! The values of `quorate prove --mistake`.

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use quorate_base::program_name::quorate;
use quorate_models::{Checks, registry};
use quorate_proof::Mistake;

/// Takes the proof's mistakes. Those of the models of liveness break no obligation, so it refuses
/// them and names the model that finds them.
pub(super) fn parser() -> impl TypedValueParser<Value = &'static Mistake> {
    let of_proof = Mistake::ALL.iter().map(|it| PossibleValue::new(it.name).help(it.about));
    let of_liveness = liveness_mistakes().map(|(_, name)| PossibleValue::new(name).hide(true));
    PossibleValuesParser::new(of_proof.chain(of_liveness)).try_map(|name| {
        Mistake::ALL.iter().find(|it| it.name == name).ok_or_else(|| refusal(&name))
    })
}

/// Each with the name of its model first.
fn liveness_mistakes() -> impl Iterator<Item = (&'static str, &'static str)> {
    let models = registry().iter().filter(|model| model.checks == Checks::Liveness);
    models.flat_map(|model| model.mistakes.iter().map(|mistake| (model.name, mistake.name)))
}

fn refusal(mistake: &str) -> String {
    let (model, _) =
        liveness_mistakes().find(|(_, name)| *name == mistake).expect("clap has checked it");
    format!(
        "it breaks only liveness, and the proof is about safety; a model finds it: {} model \
         {model} --mistake {mistake}",
        quorate()
    )
}
