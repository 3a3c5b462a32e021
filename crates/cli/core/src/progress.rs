//! Shows the progress of a command: a bar on a terminal, which disappears at the end, or a line
//! every half minute without one. It never carries data.

use std::borrow::Cow;
use std::io::{self, IsTerminal, Write as _};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::thread;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use quorate_base::user_text::printable;

/// The maximum refresh rate of the bar.
const DRAWS_PER_SECOND: u8 = 10;

/// The time between two progress lines without a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(30);

static DETAIL: OnceLock<fn() -> Option<String>> = OnceLock::new();

/// A bar, or a spinner where the amount of work is not known, on standard error.
pub struct Progress {
    bar: ProgressBar,
    message: Message,
    /// Dropping it ends the thread that draws the bar or prints the lines.
    _timer: Sender<()>,
}

/// The text beside the bar.
#[derive(Clone, Default)]
struct Message(Arc<Mutex<String>>);

impl Message {
    fn set(&self, text: String) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = text;
    }

    fn with_detail(&self) -> String {
        // The detail comes first, since a narrow terminal cuts the end off.
        let detail = DETAIL.get().and_then(|detail| detail());
        let mut text = detail.map(|detail| detail + "; ").unwrap_or_default();
        text += &self.0.lock().unwrap_or_else(PoisonError::into_inner);
        printable(&text).into_owned()
    }
}

impl Progress {
    /// Starts to show progress through `total` pieces of work. The bar is redrawn even without an
    /// update, so that its clock moves on.
    pub fn new(total: Option<u64>) -> Self {
        let template = match total {
            Some(_) => "{elapsed:>5} {bar:30} {percent:>3} %  {wide_msg}",
            None => "{elapsed:>5} {spinner} {wide_msg}",
        };
        let style = ProgressStyle::with_template(template).expect("the template is well formed");
        let bar = ProgressBar::with_draw_target(total, draw_target());
        bar.set_style(style.progress_chars("━╸ "));
        let message = Message::default();
        Self { _timer: show_regularly(bar.clone(), message.clone()), bar, message }
    }

    /// From now on all progress of this process begins with what `detail` says at that moment.
    pub fn add_detail(detail: fn() -> Option<String>) {
        let _ = DETAIL.set(detail);
    }

    /// Sets how many pieces are done, and the text beside the bar.
    pub fn update(&self, done: u64, message: impl Into<Cow<'static, str>>) {
        self.message.set(message.into().into_owned());
        self.bar.set_message(self.message.with_detail());
        // A campaign may go on beyond its plan.
        self.bar.set_position(done.min(self.bar.length().unwrap_or(u64::MAX)));
    }

    /// Hides the bar while `print` writes lines.
    pub fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.bar.suspend(print)
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

/// A thread does that, since a build or a single run can take minutes without an update.
fn show_regularly(bar: ProgressBar, message: Message) -> Sender<()> {
    let (sender, receiver) = mpsc::channel();
    let is_terminal = io::stderr().is_terminal();
    let draw_interval = Duration::from_secs(1) / u32::from(DRAWS_PER_SECOND);
    let interval = if is_terminal { draw_interval } else { LINE_INTERVAL };
    // Progress is optional, so neither a lack of threads nor a write error matters.
    let _ = thread::Builder::new().spawn(move || {
        while receiver.recv_timeout(interval) == Err(RecvTimeoutError::Timeout) {
            let text = message.with_detail();
            if is_terminal {
                bar.set_message(text);
                bar.tick();
            } else {
                let line = line(bar.elapsed(), bar.position(), bar.length(), &text);
                let _ = writeln!(io::stderr(), "{line}");
            }
        }
    });
    sender
}

/// The percentage comes first: after a number of failures, it would read as a failure rate.
fn line(elapsed: Duration, done: u64, total: Option<u64>, message: &str) -> String {
    let share = total.map(|all| format!("{} % done, ", 100 * done / all.max(1)));
    format!("after {} s: {}{message}", elapsed.as_secs(), share.unwrap_or_default())
}

fn draw_target() -> ProgressDrawTarget {
    if io::stderr().is_terminal() {
        ProgressDrawTarget::stderr_with_hz(DRAWS_PER_SECOND)
    } else {
        ProgressDrawTarget::hidden()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_says_what_its_percentage_means() {
        assert_eq!(line(LINE_INTERVAL, 1, Some(6), "1 run"), "after 30 s: 16 % done, 1 run");
        assert_eq!(line(LINE_INTERVAL, 1, None, "1 run"), "after 30 s: 1 run");
    }
}
