//! What a sweep knows before its first fault, and needs for the assurance of a pass.

/// What the runs without a fault have shown.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Survey {
    /// How many paths the command leaves changed.
    pub changed_paths: usize,
    /// Whether they are all named like logs or caches.
    pub changes_only_incidental_files: bool,
    /// Whether it changes a file that has data both before and afterwards.
    pub changes_old_data: bool,
    /// Whether it has read its standard input, which is empty.
    pub reads_input: bool,
    /// The programs that were killed some time after its end.
    pub killed_programs: Vec<String>,
    /// The changed files that it has mapped for writing. A store into one is no point.
    pub mapped_files: Vec<String>,
    /// Whether its output counts as acknowledgements, and yet all comes after its file operations.
    pub holds_back_output: bool,
    /// Whether it fails if `/tmp` is on another disk, since it moves a file from there.
    pub needs_one_disk: bool,
    /// The result of the control. The default check has none.
    pub control: Option<Noticed>,
    /// `None` without a reader.
    pub demands: Option<Demands>,
}

/// The first way of destroying the command's files that the user's check or reader has noticed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Noticed {
    /// They have lost all of their bytes.
    EmptyFiles,
    /// Each of their bytes is another.
    GarbledFiles,
    /// They are gone, or removed ones are back.
    WrongNames,
    /// It has passed whatever became of them.
    Nothing,
}

/// What a reader has to show after a fault.
#[derive(Clone, Copy, Debug)]
pub struct Demands {
    /// How many of the lines before the command have to stay, in one form or another.
    pub old_lines: usize,
    /// The changes that count once the command has printed them.
    pub acknowledgements: usize,
    /// Whether it prints a further change only before it touches the file of that name.
    pub has_announcements: bool,
}
