//! Benchmarks quorate's checker against Porcupine on the same histories, on one thread each. It
//! compares the CPU time for a verdict, excluding the time to read the file.
//!
//! The arguments are history files. The default is Porcupine's test data, which is not in this
//! repository: it is read from `QUORATE_PORCUPINE_DATA` or `../shared/data/porcupine`.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the benchmark reads the files that its arguments name"
)]

use std::error::Error;
use std::fs::{self, File};
use std::io::{BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::Duration;

use cpu_time::ProcessTime;
use quorate_checker::{Options, check};
use quorate_history::{History, write_event, write_header};

/// The report shows the fastest of this many runs.
const REPETITIONS: usize = 25;
/// Porcupine answers "unknown" after this time.
const PORCUPINE_TIMEOUT: &str = "60s";

/// The verdicts and times for one file: quorate's, then Porcupine's.
struct Row {
    file: PathBuf,
    verdicts: [String; 2],
    times: [Duration; 2],
}

impl Row {
    fn ratio(&self) -> f64 {
        ratio(self.times)
    }
}

/// quorate's time divided by Porcupine's, so lower is better.
fn ratio([ours, theirs]: [Duration; 2]) -> f64 {
    ours.as_secs_f64() / theirs.as_secs_f64().max(1e-9)
}

fn main() -> ExitCode {
    let Err(error) = compare() else { return ExitCode::SUCCESS };
    let _ = writeln!(std::io::stderr(), "error: {error}");
    ExitCode::FAILURE
}

fn compare() -> Result<(), Box<dyn Error>> {
    let manifest_dir = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut files: Vec<PathBuf> = std::env::args().skip(1).map(PathBuf::from).collect();
    if files.is_empty() {
        files = test_data(manifest_dir)?;
    }
    let folder = tempfile::tempdir()?;
    let porcupine = folder.path().join("porcupine");
    let built = Command::new("go")
        .args(["build", "-o"])
        .arg(&porcupine)
        .current_dir(manifest_dir.join("porcupine"))
        .status()
        .map_err(|error| format!("Porcupine needs Go: {error}"))?;
    if !built.success() {
        return Err("Porcupine could not be built".into());
    }

    let mut rows = Vec::new();
    for file in files {
        let name = file.display().to_string();
        let history = History::read_any(BufReader::new(File::open(&file)?), None, &name)?;
        let copy = folder.path().join("history.jsonl");
        write(&history, &copy)?;
        let (theirs, their_time) = run_porcupine(&porcupine, &copy)?;
        let (ours, our_time) = run_quorate(&history);
        rows.push(Row { file, verdicts: [ours, theirs], times: [our_time, their_time] });
    }
    print(&rows)
}

/// Lists Porcupine's test histories, except for one empty file.
fn test_data(manifest_dir: &Path) -> Result<Vec<PathBuf>, Box<dyn Error>> {
    let named = std::env::var_os("QUORATE_PORCUPINE_DATA").filter(|name| !name.is_empty());
    let repository = manifest_dir.ancestors().nth(3).ok_or("cannot find the repository's root")?;
    let data = named.map_or_else(|| repository.join("../shared/data/porcupine"), PathBuf::from);
    let mut files = Vec::new();
    for folder in ["jepsen", "kv"].map(|set| data.join(set)) {
        let entries = fs::read_dir(&folder).map_err(|error| {
            format!(
                "nothing was measured, since Porcupine's test data is missing: {}: {error}. Name \
                 its folder in QUORATE_PORCUPINE_DATA, or name histories as arguments",
                folder.display()
            )
        })?;
        for entry in entries {
            let file = entry?.path();
            if fs::metadata(&file)?.len() > 0 {
                files.push(file);
            }
        }
    }
    files.sort();
    Ok(files)
}

fn write(history: &History, to: &Path) -> std::io::Result<()> {
    let mut out = BufWriter::new(File::create(to)?);
    write_header(&mut out, history.header())?;
    for event in history.events() {
        write_event(&mut out, event)?;
    }
    out.flush()
}

fn run_quorate(history: &History) -> (String, Duration) {
    let mut best = Duration::MAX;
    let mut verdict = String::new();
    for _ in 0..REPETITIONS {
        let start = ProcessTime::now();
        let report = check(history, &Options::default());
        best = best.min(start.elapsed());
        report.verdict.name().clone_into(&mut verdict);
    }
    (verdict, best)
}

fn run_porcupine(porcupine: &Path, file: &Path) -> Result<(String, Duration), Box<dyn Error>> {
    let output = Command::new(porcupine)
        .args([&REPETITIONS.to_string(), PORCUPINE_TIMEOUT])
        .arg(file)
        .output()?;
    let text = String::from_utf8(output.stdout)?;
    let Some((verdict, nanoseconds)) = text.trim().split_once('\t') else {
        let error = String::from_utf8_lossy(&output.stderr);
        return Err(format!("Porcupine did not judge {}: {error}", file.display()).into());
    };
    Ok((verdict.to_owned(), Duration::from_nanos(nanoseconds.parse()?)))
}

/// Prints each folder's totals, then its files. Of a large folder it prints only the files whose
/// verdicts differ, and the one with the worst ratio.
fn print(rows: &[Row]) -> Result<(), Box<dyn Error>> {
    let mut out = std::io::stdout().lock();
    for rows in rows.chunk_by(|one, other| one.file.parent() == other.file.parent()) {
        let folder = rows[0].file.parent().and_then(Path::file_name).unwrap_or_default();
        let sum = |side: usize| rows.iter().map(|row| row.times[side]).sum::<Duration>();
        let times = [sum(0), sum(1)];
        writeln!(
            out,
            "{}: {} files, quorate {:.1?}, Porcupine {:.1?}: {:.5} × Porcupine's time",
            folder.display(),
            rows.len(),
            times[0],
            times[1],
            ratio(times)
        )?;
        let slowest = rows.iter().max_by(|one, other| one.ratio().total_cmp(&other.ratio()));
        for row in rows {
            let [ours, theirs] = &row.verdicts;
            let differs = ours != theirs;
            if differs || rows.len() < 12 || slowest.is_some_and(|slowest| slowest.file == row.file)
            {
                let file = row.file.file_name().unwrap_or_default();
                let [our_time, their_time] = row.times;
                writeln!(
                    out,
                    "  {}: {ours} in {our_time:.1?}, {theirs} in {their_time:.1?}: {:.5} ×",
                    file.display(),
                    row.ratio()
                )?;
            }
        }
    }
    Ok(())
}
