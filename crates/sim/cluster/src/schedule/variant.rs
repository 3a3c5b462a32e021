//! The names of scenarios that differ from their files, such as `smoke+cluster.members=7+stale-read`.
//!
//! Such a name stays with a run in its repro file, its folder and its campaign, and each command that
//! takes a scenario takes it.

use std::fmt;

use super::Mistake;
use super::mistake::SEPARATOR;

/// The parts of a scenario's name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variant<'a> {
    /// The name of a shipped scenario, or the path of a file.
    pub plain: &'a str,
    /// Fields, each with its tables before it, and the values that replace those of the file.
    pub settings: Vec<(&'a str, &'a str)>,
    /// The mistake that is planted in the members.
    pub mistake: Option<Mistake>,
}

impl<'a> Variant<'a> {
    /// Takes a name apart.
    pub fn of(name: &'a str) -> Variant<'a> {
        let (mut plain, mut mistake) = Mistake::split(name);
        let mut settings = Vec::new();
        // A path may have these signs too.
        while let Some((before, last)) = plain.rsplit_once(SEPARATOR)
            && let Some(setting) = last.split_once('=').filter(|_| !last.ends_with(".toml"))
        {
            settings.insert(0, setting);
            (plain, mistake) =
                if mistake.is_none() { Mistake::split(before) } else { (before, mistake) };
        }
        Variant { plain, settings, mistake }
    }
}

impl fmt::Display for Variant<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.plain)?;
        for (field, value) in &self.settings {
            write!(f, "{SEPARATOR}{field}={value}")?;
        }
        self.mistake.map_or(Ok(()), |mistake| write!(f, "{SEPARATOR}{mistake}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_taken_apart_and_put_together() {
        let name = "a+b=c/d+e.toml+cluster.members=7+checks.only=harm+stale-read";
        let variant = Variant::of(name);
        assert_eq!(variant.plain, "a+b=c/d+e.toml");
        assert_eq!(variant.settings, [("cluster.members", "7"), ("checks.only", "harm")]);
        assert_eq!(variant.mistake, Some(Mistake::StaleRead));
        assert_eq!(variant.to_string(), name);
        assert_eq!(Variant::of("a+stale-read+b=1").to_string(), "a+b=1+stale-read");
        assert_eq!(Variant::of("a+b=c.toml").settings, []);
    }
}
