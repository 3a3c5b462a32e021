//! Says why a command or its check fails without any fault, and what to do about that.

use quorate_base::Error;
use quorate_base::advice::Setting;
use quorate_base::user_text::printable;
use quorate_linux::kernel::{RequestKind, UnmetRequest};
use quorate_run_core::failures::early_exit::LastLines;
use quorate_run_core::simulation::Context;

use super::check::Ending;
use super::report::stack_lines;

/// The exit codes by which a POSIX shell says that it could not start a program.
const NOT_EXECUTABLE: i32 = 126;
const NOT_FOUND: i32 = 127;

/// What a command has asked for, and the simulated machine lacks.
#[derive(Clone)]
pub(super) struct UnmetNeeds {
    input: bool,
    requests: Vec<UnmetRequest>,
}

impl UnmetNeeds {
    /// Those since the last call, so that a check is not blamed for those of the command.
    pub(super) fn take(cx: &mut Context<'_>) -> UnmetNeeds {
        UnmetNeeds {
            input: std::mem::take(&mut cx.kernel.world.has_wanted_input),
            requests: std::mem::take(&mut cx.kernel.world.unmet_requests),
        }
    }

    pub(super) fn has_input(&self) -> bool {
        self.input
    }

    /// Most programs have a fallback for a system call, but none for these.
    pub(super) fn has_input_or_network(&self) -> bool {
        self.input || self.last(RequestKind::Host).is_some()
    }

    fn last(&self, kind: RequestKind) -> Option<&UnmetRequest> {
        self.requests.iter().rfind(|it| it.kind == kind)
    }

    fn lines(&self) -> String {
        let mut text = String::new();
        if let Some(request) = self.last(RequestKind::Host) {
            text += &format!("\n  It asked for {}, but has no network.", request.what);
        }
        if self.input {
            text += "\n  It read its standard input, which is empty.";
        }
        if let Some(request) = self.last(RequestKind::Call) {
            text += &format!("\n  It {}.", request.action());
        }
        printable(&text).into_owned()
    }

    fn remedy(&self) -> Option<&'static str> {
        if self.last(RequestKind::Host).is_some() {
            return Some("download what it needs first, and tell it to work offline");
        }
        self.input.then_some("turn off its questions, or give it input with sh -c 'COMMAND < FILE'")
    }
}

pub(super) fn of_command(words: &[String], ending: &Ending, needs: &UnmetNeeds) -> Error {
    let is_shell_line = words[0].contains([' ', '=']);
    let remedy = match exit_code(ending) {
        Some(NOT_FOUND) if is_shell_line => "put sh -c before a line for the shell, in quotes",
        _ => {
            remedy(ending, needs).unwrap_or("make it succeed in this folder without quorate first")
        }
    };
    Error::with_remedy(describe("the command", ending, needs), remedy)
}

/// `judge` names the check or the reader.
pub(super) fn of_judge(judge: &str, ending: &Ending, needs: &UnmetNeeds) -> Error {
    let remedy =
        remedy(ending, needs).unwrap_or("make it pass on the files that the command leaves");
    Error::with_remedy(describe(judge, ending, needs), remedy)
}

fn describe(subject: &str, ending: &Ending, needs: &UnmetNeeds) -> String {
    let end = ending.status.map_or("does not end".to_owned(), |it| format!("ends with {it}"));
    let mut output = LastLines::default();
    ending.output.iter().for_each(|line| output.push(line));
    let stacks = String::from_iter(stack_lines(&ending.hang.stacks).map(|it| format!("\n{it}")));
    format!(
        "without any fault, {subject} {end}{}{}{}",
        printable(&stacks),
        needs.lines(),
        output.quoted()
    )
}

fn remedy(ending: &Ending, needs: &UnmetNeeds) -> Option<&'static str> {
    match exit_code(ending) {
        Some(NOT_FOUND) => Some("check the program's name and PATH; one in this folder needs ./"),
        Some(NOT_EXECUTABLE) => Some("make the program executable, or name its interpreter first"),
        _ if ending.status.is_some() => needs.remedy(),
        _ if Setting::TIMEOUT.is_flag() => {
            needs.remedy().or(Some("give one that ends by itself, or raise --timeout"))
        }
        _ => needs.remedy().or(Some("look for a wait or a loop that never ends")),
    }
}

fn exit_code(ending: &Ending) -> Option<i32> {
    ending.status?.code()
}
