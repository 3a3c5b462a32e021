//! How a schedule is named and saved.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;

use quorate_base::user_text::shell_path;

use crate::Seed;
use crate::campaign::{Expected, RunName};

/// A schedule's name, and its files.
pub trait Store: Clone {
    /// The kind of subject, by which a repro file finds the code that reads it.
    const SUBJECT: &'static str;
    /// The values of `schedule.format` that a repro file may have, if it has the field.
    const FORMATS: RangeInclusive<u32> = 1..=1;
    /// The name of the schedule's file in a failure's folder, without `.toml`.
    const FILE: &'static str = "repro";
    /// Those of [a run's files](crate::campaign::Outcome::files) that a report points to:
    /// a label and the name of each.
    const NAMED_FILES: &'static [(&'static str, &'static str)] = &[];
    /// The other names that a run may add to its folder: of files, and of the folders of
    /// [variants](super::Describe::try_variants). They are removed before another run is written there.
    #[doc(hidden)]
    const OTHER_FILES: &'static [&'static str] = &[];

    /// The command of quorate that opens a saved run in a browser, to steer it.
    #[doc(hidden)]
    const STEER_COMMAND: Option<&'static str> = None;

    /// The subject's name, and the seed that generated the schedule.
    fn origin(&self) -> (&str, Seed);

    /// The name of its run in reports and folders.
    fn run_name(&self) -> RunName {
        RunName::Seed(self.origin().1)
    }

    /// The same schedule under a name that a campaign gives it. The schedules of a
    /// [guided](super::Guide) subject should keep it, since their seeds do not tell them apart.
    #[must_use]
    fn with_run_name(self, _name: RunName) -> Self {
        self
    }

    /// The contents of the schedule's file: usually [`repro::encode`](crate::campaign::repro::encode).
    fn to_text(&self, expected: &Expected) -> String;

    /// The schedule as a file in `folder` holds it. A schedule that names other files makes their
    /// paths relative here.
    #[must_use]
    fn saved_in(&self, _folder: &Path) -> Cow<'_, Self> {
        Cow::Borrowed(self)
    }

    /// Undoes [`Store::saved_in`] for a schedule that was read from `file`.
    #[must_use]
    fn read_from(self, _file: &Path) -> Self {
        self
    }

    /// Learns the secrets of the files that a repro file names, before its `text` becomes a schedule.
    #[doc(hidden)]
    fn read_secrets(_repro: &Path, _text: &str, _files: &BTreeMap<String, String>) {}

    /// The command that replays the schedule's file.
    fn replay_command(&self, file: &Path) -> String {
        format!("quorate replay {}", shell_path(file))
    }
}
