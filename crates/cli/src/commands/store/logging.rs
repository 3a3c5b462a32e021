//! The server's log: one timestamped line on standard error for each event, as text or in etcd's
//! JSON format.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::ffi::OsString;
use std::fmt::{self, Debug, Display};
use std::io::{self, Write as _};
use std::panic::{self, Location};

use clap::ValueEnum;
use quorate_base::user_text::printable;
use serde_json::{Value, json};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::layer::{Layer as _, SubscriberExt as _};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::util::SubscriberInitExt as _;

/// The lowest level that is logged, with etcd's names.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum LogLevel {
    Debug,
    Info,
    Warn,
    Error,
    Panic,
    Fatal,
}

/// The format of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum LogFormat {
    Console,
    Json,
}

impl LogFormat {
    /// Finds the last `--log-format` before the command line is parsed, since usage errors go to
    /// the log too.
    pub(crate) fn named_in(line: &[OsString]) -> Option<LogFormat> {
        line.iter().enumerate().rev().find_map(|(at, word)| {
            let flag = word.to_str()?.strip_prefix('-')?.trim_start_matches('-');
            let name = match flag.strip_prefix("log-format")? {
                "" => line.get(at + 1)?.to_str()?,
                joined => joined.strip_prefix('=')?,
            };
            LogFormat::from_str(name, false).ok()
        })
    }
}

/// Starts to log the events of quorate's own crates, and not those of its dependencies.
pub(crate) fn init(level: LogLevel, format: LogFormat) {
    let level = match level {
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Error | LogLevel::Panic | LogLevel::Fatal => LevelFilter::ERROR,
    };
    let ours = Targets::new().with_target("quorate", level);
    let lines = tracing_subscriber::fmt::layer()
        .with_writer(|| PrintableStderr)
        .with_target(false)
        .with_ansi(false)
        // If standard error is gone, there is nowhere left to report that.
        .log_internal_errors(false);
    let registry = tracing_subscriber::registry();
    match format {
        LogFormat::Console => registry.with(lines.with_filter(ours)).init(),
        LogFormat::Json => {
            registry.with(lines.event_format(JsonFormatter).with_filter(ours)).init()
        }
    }
}

/// Standard error for whole lines, which may quote what clients and peers have sent.
struct PrintableStderr;

impl io::Write for PrintableStderr {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        io::stderr().write_all(printable(&String::from_utf8_lossy(line)).as_bytes())?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Writes a message of the command line as a line of JSON.
pub(crate) fn log_in_json(level: &str, at: &Location<'_>, message: &str, remedy: Option<&str>) {
    let mut line = JsonLine::at(level, at);
    line.add("msg", message);
    remedy.iter().for_each(|remedy| line.add("help", *remedy));
    line.write();
}

/// Makes each panic a line of JSON.
pub(crate) fn log_panics_in_json() {
    panic::set_hook(Box::new(|panic| {
        let payload = panic.payload();
        let text = payload.downcast_ref::<String>().map(String::as_str);
        let text = text.or(payload.downcast_ref::<&str>().copied()).unwrap_or("panicked");
        let mut line = JsonLine::at("panic", panic.location().unwrap_or(Location::caller()));
        line.add("msg", text);
        let backtrace = Backtrace::capture();
        if backtrace.status() == BacktraceStatus::Captured {
            line.add("stacktrace", backtrace.to_string());
        }
        line.write();
    }));
}

/// A line of the log in JSON. As in etcd, it begins with `level`, `ts` and `caller`.
struct JsonLine(Vec<(&'static str, Value)>);

impl JsonLine {
    fn at(level: &str, location: &Location<'_>) -> JsonLine {
        JsonLine::new(level, location.file(), location.line())
    }

    fn new(level: &str, file: &str, line: u32) -> JsonLine {
        let mut time = String::new();
        SystemTime
            .format_time(&mut Writer::new(&mut time))
            .expect("writing to a String cannot fail");
        // The crate's folder and the path below its `src`, without the path of the machine that
        // built it.
        let caller = match file.rsplit_once("/src/") {
            Some((folder, path)) => format!("{}/{path}", folder.rsplit('/').next().unwrap_or("")),
            None => file.to_owned(),
        };
        let caller = format!("{caller}:{line}");
        JsonLine(vec![("level", json!(level)), ("ts", json!(time)), ("caller", json!(caller))])
    }

    fn add(&mut self, name: &'static str, value: impl Into<Value>) {
        self.0.push((if name == "message" { "msg" } else { name }, value.into()));
    }

    /// Writes the line in one call, so that the lines of threads do not interleave.
    fn write(&self) {
        // If standard error is gone, there is nowhere left to report that.
        let _ = PrintableStderr.write_all(format!("{self}\n").as_bytes());
    }
}

impl Display for JsonLine {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fields = self.0.iter().map(|(name, value)| format!("{}:{value}", json!(name)));
        write!(formatter, "{{{}}}", fields.collect::<Vec<_>>().join(","))
    }
}

/// Writes each event as a [`JsonLine`].
struct JsonFormatter;

impl<S, N> FormatEvent<S, N> for JsonFormatter
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let about = event.metadata();
        let level = match *about.level() {
            Level::ERROR => "error",
            Level::WARN => "warn",
            Level::INFO => "info",
            _ => "debug",
        };
        let file = about.file().unwrap_or(about.target());
        let mut line = JsonLine::new(level, file, about.line().unwrap_or(0));
        event.record(&mut line);
        writeln!(writer, "{line}")
    }
}

impl Visit for JsonLine {
    fn record_debug(&mut self, field: &Field, value: &dyn Debug) {
        self.add(field.name(), format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.add(field.name(), value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.add(field.name(), value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.add(field.name(), value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.add(field.name(), value);
    }
}

#[cfg(test)]
mod tests {
    use std::env;
    use std::process::Command;

    use super::*;

    /// The hook belongs to the whole process, so the test runs itself once more to panic.
    #[test]
    fn a_panic_is_one_line_of_json() {
        const TO_PANIC: &str = "QUORATE_TEST_PANICS";
        if env::var_os(TO_PANIC).is_some() {
            log_panics_in_json();
            panic!("two\n{}", "lines".to_owned());
        }
        let again = Command::new(env::current_exe().expect("the test is a program"))
            .args(["logging::tests::a_panic", "--nocapture"])
            .envs([(TO_PANIC, "1"), ("RUST_BACKTRACE", "1")])
            .output();
        let said = String::from_utf8(again.expect("it starts").stderr).expect("it is UTF-8");
        assert_eq!(said.lines().count(), 1, "{said}");
        let line: Value = serde_json::from_str(&said).expect(&said);
        assert_eq!((&line["level"], &line["msg"]), (&json!("panic"), &json!("two\nlines")));
        assert!(
            line["caller"].to_string().starts_with("\"cli/commands/store/logging.rs:"),
            "{line}"
        );
        assert!(line["stacktrace"].is_string());
    }
}
