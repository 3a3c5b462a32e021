//! Prints for all commands: data to standard output, everything else to standard error. This module
//! owns the colors, keeps all other escape codes from the terminal, and handles a closed pipe.

use crate::excerpt::Excerpt;
use std::env;
use std::fmt;
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::panic::Location;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use clap::{Args, ValueEnum};
use quorate_base::clipping::with_clipped_lines;
use quorate_base::user_text::printable;
use quorate_base::{Error, secrets};

use crate::help::heading::REPORTING;
pub use quorate_judge::text::Paint;
use serde::Serialize;

/// The options that every command takes.
#[derive(Clone, Copy, Debug, Args)]
pub struct GlobalArgs {
    /// When to use colors; auto: on a terminal, unless NO_COLOR is set
    #[arg(long, global = true, value_enum, value_name = "WHEN", help_heading = REPORTING)]
    #[arg(default_value_t, hide_default_value = true)]
    pub color: ColorWhen,
    /// Print text for people, or one JSON object per line
    #[arg(long, global = true, value_enum, value_name = "FORMAT", help_heading = REPORTING)]
    #[arg(default_value_t, hide_default_value = true)]
    pub format: Format,
}

/// When to use colors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum ColorWhen {
    #[default]
    Auto,
    Always,
    Never,
}

/// The format of the output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Format {
    #[default]
    Text,
    Json,
}

/// Writes a line of a server's log from a level, a place in the source, a message and a remedy.
pub type Log = fn(&str, &Location<'_>, &str, Option<&str>);

/// Standard output and standard error.
pub struct Output {
    format: Format,
    /// Takes the messages if standard error is a log in JSON.
    json_log: Option<Log>,
    data: Paint,
    messages: Paint,
    /// The reader of standard output is gone (`quorate … | head`).
    reader_gone: AtomicBool,
    /// The first other error while writing to standard output.
    failed: Mutex<Option<io::Error>>,
}

impl Output {
    pub fn new(format: Format, color: ColorWhen) -> Self {
        Self {
            format,
            json_log: None,
            data: Paint::new(colored(color, &io::stdout())),
            messages: Paint::new(colored(color, &io::stderr())),
            reader_gone: AtomicBool::new(false),
            failed: Mutex::new(None),
        }
    }

    /// Sends the messages to a server's log in JSON, if there is one.
    pub fn with_json_log(self, json_log: Option<Log>) -> Self {
        Self { json_log, ..self }
    }

    /// Whether each message is a line of JSON.
    pub fn logs_json(&self) -> bool {
        self.json_log.is_some()
    }

    /// Whether data is one JSON object a line.
    pub fn is_json(&self) -> bool {
        self.format == Format::Json
    }

    /// Colors for data in text.
    pub const fn paint(&self) -> Paint {
        self.data
    }

    /// Writes one or more lines of data.
    pub fn data(&self, lines: impl fmt::Display) {
        let mut text = filtered(&lines.to_string(), self.data);
        if !text.ends_with('\n') {
            text.push('\n');
        }
        self.write(text.as_bytes());
    }

    /// Writes one JSON object as a line of data.
    pub fn json(&self, object: &impl Serialize) {
        self.data(serde_json::to_string(object).expect("reports serialize to JSON"));
    }

    /// Writes bytes as they are, so they must hold no text of a user's. An error is kept for [`Self::close`].
    pub fn write(&self, bytes: &[u8]) {
        if self.reader_gone() {
            return;
        }
        let mut out = io::stdout().lock();
        match out.write_all(bytes).and_then(|()| out.flush()) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                self.reader_gone.store(true, Relaxed);
            }
            Err(error) => {
                let mut failed = self.failed.lock().expect("the lock is not poisoned");
                failed.get_or_insert(error);
            }
        }
    }

    /// Whether standard output is a closed pipe, so that work for it may stop.
    pub fn reader_gone(&self) -> bool {
        self.reader_gone.load(Relaxed)
    }

    /// Writes a message for people.
    #[track_caller]
    pub fn message(&self, line: impl fmt::Display) {
        self.log("info", "", line);
    }

    /// Writes a warning.
    #[track_caller]
    pub fn warning(&self, line: impl fmt::Display) {
        self.log("warn", "warning: ", line);
    }

    #[track_caller]
    fn log(&self, level: &str, prefix: &str, line: impl fmt::Display) {
        if let Some(log) = self.json_log {
            return log(level, Location::caller(), &line.to_string(), None);
        }
        let line = filtered(&line.to_string(), self.messages);
        // If standard error is gone, there is nowhere left to report that.
        let _ = writeln!(io::stderr().lock(), "{prefix}{line}");
    }

    /// Writes an error with its remedy.
    #[track_caller]
    pub fn error(&self, error: &Error) {
        let paint = self.messages;
        if let Some(log) = self.json_log {
            log("fatal", Location::caller(), &error.what, error.remedy.as_deref());
        } else {
            // A secret that has been cut would no longer be known.
            let short = |text| with_clipped_lines(&secrets::mask(text));
            self.message(format_args!("{} {}", paint.bold_red("error:"), short(&error.what)));
            if let Some(excerpt) = error.place.as_deref().and_then(Excerpt::of) {
                self.message(excerpt);
            }
            if let Some(remedy) = &error.remedy {
                self.message(format_args!("{}  {}", paint.bold("help:"), short(remedy)));
            }
        }
        error.others.iter().for_each(|other| self.error(other));
    }

    /// Reports whether all data was written.
    ///
    /// # Errors
    /// The first write error other than a closed pipe.
    pub fn close(&self) -> Result<(), Error> {
        match self.failed.lock().expect("the lock is not poisoned").take() {
            None => Ok(()),
            Some(error) => Err(Error::new(format!("cannot write to standard output: {error}"))),
        }
    }
}

/// Makes a text [`printable`], except for what `paint` has colored. It loses its secrets, since
/// logs are saved too.
fn filtered(text: &str, paint: Paint) -> String {
    let text = secrets::mask(text);
    let styles: [fn(Paint, char) -> String; 6] =
        [Paint::bold, Paint::dim, Paint::bold_green, Paint::green, Paint::yellow, Paint::bold_red];
    let samples = styles.map(|style| style(paint, ' '));
    let codes = samples.iter().filter_map(|sample| sample.split_once(' '));
    let mut shown = String::with_capacity(text.len());
    let mut reset = "";
    for (number, part) in text.split('\x1b').enumerate() {
        let is_next = |code: &str| code.strip_prefix('\x1b').is_some_and(|it| part.starts_with(it));
        if number > 0 {
            match codes.clone().find(|(on, off)| is_next(on) || is_next(off)) {
                Some((on, off)) => {
                    shown.push('\x1b');
                    reset = if is_next(on) { off } else { "" };
                }
                None => shown += &printable("\x1b"),
            }
        }
        shown += &printable(part);
    }
    // A user's text may have one of these codes too, and its color must not last.
    shown + reset
}

/// Prints clap's help or error, and exits. An error may quote an argument.
pub fn exit_with_usage(error: &clap::Error) -> ! {
    let words = Vec::from_iter(env::args_os().map(|word| word.to_string_lossy().into_owned()));
    let output = Output::new(Format::Text, ColorWhen::Never);
    if error.kind() == clap::error::ErrorKind::InvalidUtf8 {
        output.error(&Error::with_remedy(
            "a name on the command line is not UTF-8",
            "if it is that of a folder, run quorate in that folder; else rename the file",
        ));
    } else if error.use_stderr() && words.iter().any(|word| printable(word) != **word) {
        output.message(error.to_string().trim_end());
    } else {
        error.exit();
    }
    std::process::exit(error.exit_code())
}

fn colored(when: ColorWhen, stream: &impl IsTerminal) -> bool {
    let set = |name| env::var_os(name).is_some_and(|value| !value.is_empty());
    match when {
        ColorWhen::Always => true,
        ColorWhen::Never => false,
        ColorWhen::Auto => {
            let dumb = env::var_os("TERM").is_some_and(|term| term == "dumb");
            stream.is_terminal() && !set("NO_COLOR") && !dumb
        }
    }
}
