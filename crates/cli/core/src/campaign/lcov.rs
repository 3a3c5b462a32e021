//! Writes coverage as a tracefile of LCOV, whose format is in the manual page `geninfo(1)`.

use std::fmt::Write as _;
use std::path::Path;

use quorate_base::{Error, files};
use quorate_engine::campaign::SourceFile;

use super::coverage::{Covered, Share};
use crate::output::Output;

/// A count is 1 for all that was reached, since runs do not count how often.
pub fn format(covered: &Covered) -> String {
    let mut files = Vec::from_iter(&covered.files);
    files.sort_by_key(|file| &file.name);
    files.into_iter().map(record).collect()
}

/// The file on this machine. If the campaign ran elsewhere, the path counts from the project's folder.
pub fn local_path(file: &SourceFile) -> &str {
    if Path::new(&file.path).is_file() { &file.path } else { &file.name }
}

/// Empties the file. So a wrong path shows at once, and a killed job leaves no earlier result behind.
pub(super) fn clear(path: &Path) -> Result<(), Error> {
    files::write(path, b"").map_err(|error| Error::unwritable(path, &error))
}

pub(super) fn write(path: &Path, covered: &Covered, output: &Output) -> Result<(), Error> {
    if covered.files.is_empty() {
        output.warning(format_args!(
            "{} is empty, since no source file was measured; docs/guides/campaigns.md#coverage says what that needs",
            path.display()
        ));
    }
    files::write(path, format(covered).as_bytes()).map_err(|error| Error::unwritable(path, &error))
}

fn record(file: &SourceFile) -> String {
    let mut text = format!("TN:\nSF:{}\n", local_path(file).replace(char::is_control, "?"));
    let functions = &file.coverage.functions;
    let mut counts = String::new();
    for (line, (name, is_reached)) in functions {
        // Readers know a function by its name alone, and end that at a comma.
        let is_overloaded = functions.values().filter(|(other, _)| other == name).count() > 1;
        let suffix = if is_overloaded { format!("@{line}") } else { String::new() };
        let name = name.replace(',', ";").replace(char::is_control, "?") + &suffix;
        let _ = writeln!(text, "FN:{line},{name}");
        let _ = writeln!(counts, "FNDA:{},{name}", u8::from(*is_reached));
    }
    let Share { all, reached, .. } = Share::of_functions([file]);
    let _ = writeln!(text, "{counts}FNF:{all}\nFNH:{reached}");
    for (line, is_reached) in &file.coverage.lines {
        let _ = writeln!(text, "DA:{line},{}", u8::from(*is_reached));
    }
    let Share { all, reached, .. } = Share::of_lines([file]);
    text + &format!("LF:{all}\nLH:{reached}\nend_of_record\n")
}
