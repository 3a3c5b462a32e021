//! Whether the user has named a file in the command's arguments.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// How clearly the arguments name a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mention {
    Absent,
    /// Its name is part of a path, which may begin anywhere, as in `$HOME/.config/x`.
    Name,
    /// Its path is spelled out, perhaps in a line for a shell, or after an option such as `--log`.
    Path,
    /// Its path is an argument of its own, and follows no option.
    Operand,
}

pub(super) struct Arguments(BTreeSet<Word>);

/// A part of an argument that may be a path.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Word {
    written: PathBuf,
    absolute: PathBuf,
    is_operand: bool,
}

impl Arguments {
    pub(super) fn of(command: &[String], folder: &Path) -> Arguments {
        let mut words = BTreeSet::new();
        for (previous, argument) in command.iter().zip(command.iter().skip(1)) {
            words.extend(parts_of(argument).map(|part| Word {
                written: part.into(),
                absolute: folder.join(part),
                is_operand: part == argument && !previous.starts_with('-'),
            }));
        }
        Arguments(words)
    }

    pub(super) fn mention_of(&self, path: &Path) -> Mention {
        self.0.iter().map(|word| word.mention_of(path)).max().unwrap_or(Mention::Absent)
    }
}

impl Word {
    fn mention_of(&self, path: &Path) -> Mention {
        if self.absolute == path {
            if self.is_operand { Mention::Operand } else { Mention::Path }
        } else if self.written.iter().any(|name| Some(name) == path.file_name()) {
            Mention::Name
        } else {
            Mention::Absent
        }
    }
}

/// The whole argument, and each of its words and quoted parts, since it may be a line for a shell.
fn parts_of(argument: &str) -> impl Iterator<Item = &str> {
    let words = argument.split(|it: char| it.is_whitespace() || ";&|<>()=".contains(it));
    words.chain(argument.split(['"', '\''])).chain([argument]).filter(|part| !part.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clearest_mention_counts_and_a_part_of_a_name_is_none() {
        for (command, expected) in [
            (["tool", "./.rc", "--log=.rc"], Mention::Operand),
            (["tool", "edit", "/project/.rc"], Mention::Operand),
            (["tool", "--log", ".rc"], Mention::Path),
            (["sh", "-c", "echo >.rc; true"], Mention::Path),
            (["python", "-c", "open('.rc', 'w')"], Mention::Path),
            (["sh", "-c", "touch \"$PWD/.rc/x\""], Mention::Name),
            ([".rc", "main.rc", ".rcignore"], Mention::Absent),
        ] {
            let arguments = Arguments::of(&command.map(str::to_owned), "/project".as_ref());
            assert_eq!(arguments.mention_of("/project/.rc".as_ref()), expected, "{command:?}");
        }
    }
}
