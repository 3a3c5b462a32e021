//! Prints for all commands: data to standard output, everything else to standard error. This module
//! owns the colors and handles a closed pipe.

use std::env;
use std::fmt;
use std::io::{self, ErrorKind, IsTerminal, Write};
use std::panic::Location;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use clap::ValueEnum;
pub(crate) use quorate_judge::text::Paint;
use serde::Serialize;

use crate::error::Error;
use crate::logging::{JsonLine, LogFormat};

/// When to use colors.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum ColorWhen {
    #[default]
    Auto,
    Always,
    Never,
}

/// The format of the output.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    #[default]
    Text,
    Json,
}

/// Standard output and standard error.
pub(crate) struct Output {
    format: Format,
    /// The format of standard error.
    log_format: LogFormat,
    data: Paint,
    messages: Paint,
    /// The reader of standard output is gone (`quorate … | head`).
    reader_gone: AtomicBool,
    /// The first other error while writing to standard output.
    failed: Mutex<Option<io::Error>>,
}

impl Output {
    pub(crate) fn new(format: Format, color: ColorWhen) -> Self {
        Self {
            format,
            log_format: LogFormat::Console,
            data: Paint::new(colored(color, &io::stdout())),
            messages: Paint::new(colored(color, &io::stderr())),
            reader_gone: AtomicBool::new(false),
            failed: Mutex::new(None),
        }
    }

    /// Sets the format of standard error, which is a server's log.
    pub(crate) fn with_log_format(self, log_format: LogFormat) -> Self {
        Self { log_format, ..self }
    }

    /// Whether each message is a line of JSON.
    pub(crate) fn logs_json(&self) -> bool {
        self.log_format == LogFormat::Json
    }

    /// Whether data is one JSON object a line.
    pub(crate) fn is_json(&self) -> bool {
        self.format == Format::Json
    }

    /// Colors for data in text.
    pub(crate) const fn paint(&self) -> Paint {
        self.data
    }

    /// Writes one or more lines of data.
    pub(crate) fn data(&self, lines: impl fmt::Display) {
        let mut text = lines.to_string();
        if !text.ends_with('\n') {
            text.push('\n');
        }
        self.write(text.as_bytes());
    }

    /// Writes one JSON object as a line of data.
    pub(crate) fn json(&self, object: &impl Serialize) {
        self.data(serde_json::to_string(object).expect("reports serialize to JSON"));
    }

    /// Writes bytes of data as they are. An error is kept for [`Self::close`].
    pub(crate) fn write(&self, bytes: &[u8]) {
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
    pub(crate) fn reader_gone(&self) -> bool {
        self.reader_gone.load(Relaxed)
    }

    /// Writes a message for people.
    #[track_caller]
    pub(crate) fn message(&self, line: impl fmt::Display) {
        self.log("info", "", line);
    }

    /// Writes a warning.
    #[track_caller]
    pub(crate) fn warning(&self, line: impl fmt::Display) {
        self.log("warn", "warning: ", line);
    }

    #[track_caller]
    fn log(&self, level: &str, prefix: &str, line: impl fmt::Display) {
        if self.logs_json() {
            let mut json = JsonLine::at(level, Location::caller());
            json.add("msg", line.to_string());
            return json.write();
        }
        // If standard error is gone, there is nowhere left to report that.
        let _ = writeln!(io::stderr().lock(), "{prefix}{line}");
    }

    /// Writes an error with its remedy.
    #[track_caller]
    pub(crate) fn error(&self, error: &Error) {
        let paint = self.messages;
        if self.logs_json() {
            let mut json = JsonLine::at("fatal", Location::caller());
            json.add("msg", error.what.as_str());
            error.remedy.iter().for_each(|remedy| json.add("help", remedy.as_str()));
            json.write();
        } else {
            self.message(format_args!("{} {}", paint.bold_red("error:"), error.what));
            if let Some(excerpt) = &error.excerpt {
                self.message(excerpt);
            }
            if let Some(remedy) = &error.remedy {
                self.message(format_args!("{}  {remedy}", paint.bold("help:")));
            }
        }
        error.others.iter().for_each(|other| self.error(other));
    }

    /// Reports whether all data was written.
    ///
    /// # Errors
    /// The first write error other than a closed pipe.
    pub(crate) fn close(&self) -> Result<(), Error> {
        match self.failed.lock().expect("the lock is not poisoned").take() {
            None => Ok(()),
            Some(error) => Err(Error::new(format!("cannot write to standard output: {error}"))),
        }
    }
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
