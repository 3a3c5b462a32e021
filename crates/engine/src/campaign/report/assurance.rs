//! What a campaign can show for its pass.
//!
//! That nothing has failed is no reason to pass: no test may have run, an error may have gone
//! unjudged, or the check may be unable to fail. So each front end derives [`Assurance`] from its
//! findings, and all reports take their verdict from that.

use serde::{Deserialize, Serialize};

/// The three things that a pass has to show.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Condition {
    /// The work happened: tests ran, requests succeeded, faults had an effect.
    Work,
    /// All that was seen was judged.
    Judged,
    /// The judge could have failed: it has failed on destroyed data.
    Control,
}

/// How far a statement supports the pass. The worst comes last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Standing {
    /// It supports the pass.
    Shown,
    /// The pass stands, but does not cover this.
    Caveat,
    /// The campaign is undecided.
    Missing,
}

/// One statement about a condition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// What it is about.
    pub condition: Condition,
    /// How far it supports the pass.
    pub standing: Standing,
    /// What was seen, and unless that is [`Standing::Shown`], what to do about it.
    pub text: String,
}

/// Ordered by their conditions, and within one as they were added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Assurance(Vec<Claim>);

impl Condition {
    /// The label of its lines in a report.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Condition::Work => "work",
            Condition::Judged => "judged",
            Condition::Control => "control",
        }
    }
}

impl Standing {
    /// What precedes a statement in a report, so that colour is not the only signal.
    #[must_use]
    pub const fn prefix(self) -> &'static str {
        match self {
            Standing::Shown => "",
            Standing::Caveat => "warning: ",
            Standing::Missing => "undecided: ",
        }
    }
}

impl Assurance {
    /// Adds a statement after the others of its condition.
    pub fn add(&mut self, condition: Condition, standing: Standing, text: impl Into<String>) {
        let position = self.0.partition_point(|it| it.condition <= condition);
        self.0.insert(position, Claim { condition, standing, text: text.into() });
    }

    /// Whether the front end has stated nothing.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// All statements.
    pub fn all(&self) -> impl Iterator<Item = &Claim> {
        self.0.iter()
    }

    /// The statements of one standing.
    pub fn with(&self, standing: Standing) -> impl Iterator<Item = &Claim> {
        self.all().filter(move |it| it.standing == standing)
    }

    /// That of the weakest statement. A campaign without failures has this verdict.
    #[must_use]
    pub fn standing(&self) -> Standing {
        self.all().map(|it| it.standing).max().unwrap_or(Standing::Shown)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_weakest_statement_decides_and_each_stands_with_its_condition() {
        let mut assurance = Assurance::default();
        assurance.add(Condition::Control, Standing::Shown, "a");
        assurance.add(Condition::Work, Standing::Caveat, "b");
        assert_eq!(assurance.standing(), Standing::Caveat);
        assurance.add(Condition::Work, Standing::Missing, "c");
        assert_eq!(assurance.standing(), Standing::Missing);
        assert_eq!(Vec::from_iter(assurance.all().map(|it| it.text.as_str())), ["b", "c", "a"]);
    }
}
