//! Counterexamples of models as files: `quorate model … --out FILE` writes one, and `quorate replay
//! FILE` follows it again. The model decides which steps are possible.
#![expect(clippy::disallowed_methods, reason = "it writes these files")]

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use quorate_base::{Error, files};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::{Output, Paint};
use quorate_engine::document;
use quorate_models::{
    Outcome, Parameter, Report, RunOptions, Sizes, Trail, Verdict, frames, replay,
};
use quorate_page::picture::Caption;
use serde::{Deserialize, Serialize};

use super::format_1;
use super::verdict_line::format_sizes;
use crate::picture_file;

/// The version of the file format. A change of meaning raises it.
const FORMAT: u32 = 2;

/// A path through a model to a violation.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CounterexampleFile {
    format: u32,
    model: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    mistake: Option<String>,
    /// The property that is violated after the last step.
    violation: String,
    steps: Vec<String>,
    /// The value of each parameter.
    sizes: BTreeMap<String, u8>,
}

impl CounterexampleFile {
    /// The first counterexample of a report.
    pub(crate) fn of(report: &Report) -> Option<Self> {
        report.properties.iter().find_map(|property| match &property.verdict {
            Verdict::Violated { counterexample } => Some(Self {
                format: FORMAT,
                model: report.model.to_owned(),
                mistake: report.mistake.map(str::to_owned),
                violation: property.name.to_owned(),
                steps: counterexample.steps.clone(),
                sizes: report.sizes.iter().map(|(name, size)| (name.to_string(), *size)).collect(),
            }),
            _ => None,
        })
    }

    pub(crate) fn write(&self, file: &Path) -> Result<(), Error> {
        let text = toml::to_string_pretty(self).expect("names, sentences and numbers are TOML");
        fs::write(file, text).map_err(|error| Error::unwritable(file, &error))
    }

    /// Reads a file; `None` if it is not a model's counterexample.
    pub(crate) fn read(file: &Path) -> Result<Option<Self>, Error> {
        // A schedule of the simulator has neither of these fields.
        let is_ours = |text: &String| {
            toml::from_str::<toml::Table>(text)
                .is_ok_and(|table| table.contains_key("model") || table.contains_key("steps"))
        };
        let Some(text) = files::read_document(file).ok().filter(is_ours) else { return Ok(None) };
        let name = file.display().to_string();
        let mut trail: Self = document::read(&name, &text)?;
        if trail.format == 1 {
            trail.steps = trail.steps.iter().map(|step| format_1::migrate(step)).collect();
            trail.format = 2;
        }
        if trail.format != FORMAT {
            let what =
                format!("{name} has format {}, and this program knows {FORMAT}", trail.format);
            return Err(Error::with_remedy(what, "use the program that wrote it"));
        }
        Ok(Some(trail))
    }

    fn options(&self) -> Result<RunOptions, Error> {
        let size = |(name, size): (&String, &u8)| {
            let parameter = Parameter::ALL.into_iter().find(|known| known.to_string() == *name);
            parameter.map(|parameter| (parameter, *size)).ok_or_else(|| {
                let known = Parameter::ALL.map(|parameter| parameter.to_string()).join(", ");
                Error::new(format!("no model has a size {name:?}: there are {known}"))
            })
        };
        Ok(RunOptions {
            sizes: self.sizes.iter().map(size).collect::<Result<_, _>>()?,
            mistake: self.mistake.clone(),
            ..RunOptions::default()
        })
    }

    /// Writes the page of those steps that are possible.
    pub(crate) fn write_page(&self, file: &Path, output: &Output) -> Result<(), Error> {
        let failed = |error: quorate_models::Error| Error::new(error.to_string());
        let options = self.options()?;
        let replayed = replay(&self.model, &options, &self.steps).map_err(failed)?;
        let violated = replayed.violated.iter().find(|name| **name == self.violation);
        let violated = violated.or(replayed.violated.first()).copied();
        let frames = frames(&self.model, &options, &self.steps, violated).map_err(failed)?;
        // A fair run has many frames after the step that says what is wrong with the network.
        let has_fair_run = frames.all.len() > replayed.taken + 1;
        let network = has_fair_run.then(|| frames.all[replayed.taken].step.clone());
        let mut picture = picture_file::picture_of(frames.all[0].members.len());
        for frame in frames.all {
            picture.push(&frame.step, frame.members, &frame.messages);
            picture.cut(&frame.cuts);
        }
        if violated.is_some() {
            picture.end_with_violation(frames.blamed);
        }
        let verdict = match (violated, self.steps.get(replayed.taken)) {
            (Some(property), _) => format!("{property} is violated"),
            (None, Some(next)) => format!("The next step is not possible: {next}"),
            (None, None) => format!("{} is not violated any more", self.violation),
        };
        let caption = Caption {
            title: self.title(&options.sizes),
            sentences: [verdict].into_iter().chain(network).collect(),
            is_sound: replayed.outcome() == Outcome::Sound,
        };
        picture_file::write(&picture, &caption, file, output)
    }

    fn title(&self, sizes: &Sizes) -> String {
        let sizes = (!sizes.is_empty()).then(|| format_sizes(sizes));
        let mistake = self.mistake.as_ref().map(|name| format!("with the mistake {name}"));
        let parts = [Some(format!("model {}", self.model)), sizes, mistake];
        Vec::from_iter(parts.into_iter().flatten()).join(", ")
    }

    /// Replays the steps, and reports whether they still lead to the violation. Their page goes into
    /// the folder `out`.
    pub(crate) fn replay(
        &self,
        name: &str,
        out: Option<&Path>,
        output: &Output,
    ) -> Result<Exit, Error> {
        let options = self.options()?;
        let replayed = replay(&self.model, &options, &self.steps)
            .map_err(|error| Error::new(format!("{name}: {error}")))?;
        if !replayed.properties.contains(&self.violation.as_str()) || self.steps.is_empty() {
            let what = format!(
                "{name} is not a path of {} to a violation of {}",
                self.model, self.violation
            );
            let known = replayed.properties.join(", ");
            return Err(Error::with_remedy(
                what,
                format!("it needs steps, and as its violation one of {known}"),
            ));
        }
        if output.is_json() {
            output.json(&ReplayLine {
                model: &self.model,
                outcome: name_of(replayed.outcome()),
                violation: replayed.violated.first().copied(),
                expected_violation: &self.violation,
                same_violation: replayed.violated.contains(&self.violation.as_str()),
                steps: self.steps.len(),
                taken: replayed.taken,
            });
        } else {
            output.data(self.format_text(&replayed, output.paint()));
        }
        match out {
            Some(folder) => self.write_page(&folder.join("index.html"), output)?,
            None if replayed.violated.is_empty() => {}
            None => output.message("to see it as a picture, add --out DIR"),
        }
        Ok(exit_of(replayed.outcome()))
    }

    fn format_text(&self, replayed: &quorate_models::Replay, paint: Paint) -> String {
        let mut text = format!("{}, step by step:\n", paint.bold(&self.model));
        text += &numbered(&self.steps[..replayed.taken]);
        text += &(indented(&replayed.end) + "\n");
        if let Some(possible) = &replayed.possible {
            text += &format!("the next step is not possible: {}\n", self.steps[replayed.taken]);
            text += "possible are:\n";
            for sentence in possible {
                text += &format!("       {sentence}\n");
            }
            return text
                + &format!(
                    "\n{}: the path ends before step {}; search the model again, since this mistake may be \
                     fixed, or need another path",
                    paint.yellow("undecided"),
                    replayed.taken + 1
                );
        }
        let expected = &self.violation;
        text + &match &replayed.violated[..] {
            [] => format!("{}: {expected} is not violated any more", paint.green("sound")),
            violated => {
                let is_same = violated.contains(&expected.as_str());
                let compared =
                    if is_same { "as before" } else { "which differs from the recorded violation" };
                let violated = violated.join(", ");
                format!("{}: {violated}, {compared}", paint.bold_red("violated"))
            }
        }
    }
}

#[derive(Serialize)]
struct ReplayLine<'a> {
    model: &'a str,
    outcome: &'static str,
    violation: Option<&'a str>,
    expected_violation: &'a str,
    same_violation: bool,
    steps: usize,
    taken: usize,
}

/// Formats a path through a model, one line per step.
pub(crate) fn format_text(trail: &Trail) -> String {
    indented(&trail.start) + &numbered(&trail.steps) + &indented(&trail.end)
}

fn indented(state: &str) -> String {
    state.lines().map(|line| format!("       {line}\n")).collect()
}

fn numbered(steps: &[String]) -> String {
    steps.iter().zip(1..).map(|(step, at)| format!("  {at:>3}  {step}\n")).collect()
}

/// An outcome's name in lines of JSON.
pub(crate) const fn name_of(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Sound => "sound",
        Outcome::Violated => "violated",
        Outcome::Undecided => "undecided",
    }
}

/// The exit code for the outcome of a search or a replay.
pub(super) fn exit_of(outcome: Outcome) -> Exit {
    match outcome {
        Outcome::Sound => Exit::Success,
        Outcome::Violated => Exit::Violation,
        Outcome::Undecided => Exit::Undecided,
    }
}
