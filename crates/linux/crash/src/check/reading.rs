//! What the command of `--read` has to show after a fault, as learnt from runs without one.
//!
//! It knows no format. A line is a record, and a word that only one line has is that record's key.
//!
//! Lines that vary with the time do not count. If the command prints a key several times, the last
//! one acknowledges the change. A line that names a file before any operation on that file may only
//! announce the work, as those of `cp -v` do, or be a promise that comes too early. No run can tell
//! these apart, so one that lacks such a change is undecided.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::finding::Ending;
use super::reference::{Experiment, Reference, shell_command};
use crate::survey::Demands;
use crate::wrong_line::WrongLine;

/// How often each line occurs. The order of a store's records may depend on its history.
type Lines = BTreeMap<String, usize>;

pub(crate) struct Reading {
    pub(super) words: Vec<String>,
    /// It may fail for as long as the command has not created its files.
    pub(super) works_before: bool,
    before: Lines,
    /// Without the lines that depend on the time or on random bytes.
    after: Lines,
    /// How many lines there are after the command, with those.
    lines_after: usize,
    /// The words of changed lines that stay. A reader may print all of its data in one line.
    kept_words: BTreeMap<String, String>,
    acknowledgements: Vec<Acknowledgement>,
}

/// A change that counts once the command has printed a line.
struct Acknowledgement {
    key: String,
    printed: String,
    /// How often it has to be printed.
    times: usize,
    /// The reader's line that it is about.
    line: String,
    change: Change,
    /// The file that the printed line names before the command touches it.
    announced_file: Option<PathBuf>,
}

enum Change {
    /// This word is new. The rest of its line may change again.
    Added(String),
    Overwritten,
    Removed,
}

impl Reading {
    /// `after` is how the reader has ended after the undisturbed command.
    pub(crate) fn new(line: &str, reference: &Reference, after: &Ending) -> Reading {
        let words = shell_command(line);
        // As an experiment's first command the reader might get a terminal, and print otherwise.
        let alone = Experiment { later: vec![words.clone()], ..Experiment::of(shell_command(":")) };
        let before = reference.try_once(&alone).and_then(|mut run| run.later.pop());
        let variation = Experiment { later: vec![words.clone()], ..reference.variation() };
        let varied = reference.try_once(&variation).and_then(|mut run| run.later.pop());
        let varied = varied.filter(Ending::is_success);
        let before = before.filter(Ending::is_success);
        let printed = &reference.once.end.ending;
        let varied = varied.as_ref().unwrap_or(after);
        let mut reading = Reading::of_runs(words, before.as_ref(), after, varied, printed);
        let announced = announced_files(reference);
        for it in &mut reading.acknowledgements {
            it.announced_file = announced.get(it.key.as_str()).map(|path| path.to_path_buf());
        }
        reading
    }

    fn of_runs(
        words: Vec<String>,
        before: Option<&Ending>,
        after: &Ending,
        varied: &Ending,
        printed: &Ending,
    ) -> Reading {
        let old = before.map(lines_of).unwrap_or_default();
        let new = lines_of(after);
        let varied = lines_of(varied);
        let new_words = word_counts(&new);
        let varied_words = word_counts(&varied);
        let mut kept_words = BTreeMap::new();
        for line in
            old.keys().filter(|line| !new.contains_key(*line) || !varied.contains_key(*line))
        {
            // Equal numbers are mostly a coincidence.
            let kept = words_of(line).filter(|word| {
                has_letter(word) && new_words.contains_key(word) && varied_words.contains_key(word)
            });
            kept_words.extend(kept.map(|word| (word.to_owned(), line.clone())));
        }
        Reading {
            words,
            works_before: before.is_some(),
            after: common(&new, &varied),
            lines_after: total(&new).min(total(&varied)),
            kept_words,
            acknowledgements: acknowledgements(&old, &new, &varied, printed),
            before: old,
        }
    }

    pub(crate) fn demands(&self) -> Demands {
        let (announced, certain): (Vec<_>, Vec<_>) =
            self.acknowledgements.iter().partition(|it| it.announced_file.is_some());
        let lines = BTreeSet::from_iter(certain.iter().map(|it| &it.printed));
        Demands {
            old_lines: total(&self.before).min(self.lines_after),
            acknowledgements: lines.len(),
            has_announcements: !announced.is_empty(),
        }
    }

    /// What is wrong with a `reader`'s output after a disturbed `command`. If that `is_complete`, all
    /// of its changes count.
    pub(super) fn wrong_lines(
        &self,
        reader: &Ending,
        command: &Ending,
        is_complete: bool,
    ) -> Vec<WrongLine> {
        let shown = shown_by(reader);
        let shown_words = word_counts(&shown);
        let kept = common(&self.before, &self.after);
        let due = if is_complete { &self.after } else { &kept };
        let mut lacking = BTreeSet::from_iter(missing(due, &shown));
        let lost_words =
            self.kept_words.iter().filter(|(word, _)| !shown_words.contains_key(word.as_str()));
        lacking.extend(lost_words.map(|(_, line)| line));
        // A record that changes has to be there in one form or the other.
        if lacking.is_empty() && total(&shown) < total(&self.before).min(self.lines_after) {
            lacking.extend(missing(&self.before, &shown));
        }
        let unkept = self.unkept(&shown, command).into_iter();
        let broken = unkept.filter(|it| it.announced_file.is_none());
        let mut wrong = Vec::from_iter(lacking.iter().map(|line| WrongLine::missing(line)));
        wrong.extend(broken.filter(|it| !lacking.contains(&it.line)).map(|it| WrongLine {
            line: it.line.clone(),
            is_back: matches!(it.change, Change::Removed),
            acknowledged_by: Some(it.printed.clone()),
        }));
        wrong.dedup_by(|next, previous| next.line == previous.line);
        wrong
    }

    /// The files that the `command` has named ahead of their changes, which the `reader` lacks.
    pub(super) fn doubtful_files(&self, reader: &Ending, command: &Ending) -> BTreeSet<PathBuf> {
        let unkept = self.unkept(&shown_by(reader), command);
        unkept.into_iter().filter_map(|it| it.announced_file.clone()).collect()
    }

    /// The changes that the `command` has printed, and that are not `shown`.
    fn unkept(&self, shown: &Lines, command: &Ending) -> Vec<&Acknowledgement> {
        let printed = lines_of(command);
        let shown_words = word_counts(shown);
        Vec::from_iter(self.acknowledgements.iter().filter(|it| {
            printed.get(&it.printed) >= Some(&it.times)
                && match &it.change {
                    Change::Added(word) => !shown_words.contains_key(word.as_str()),
                    Change::Overwritten => !shown.contains_key(&it.line),
                    Change::Removed => shown.contains_key(&it.line),
                }
        }))
    }

    /// Whether each line that a reader shows is one of those before or after the command. Any other
    /// may be a step on the way, or a default that stands in for lost data.
    pub(super) fn is_familiar(&self, reader: &Ending) -> bool {
        let others = reader
            .data_lines()
            .filter(|line| !self.before.contains_key(*line) && !self.after.contains_key(*line));
        others.count() <= self.lines_after - total(&self.after)
    }
}

/// The last line in which the command prints a key acknowledges the change of its record. An earlier
/// one may only announce it.
fn acknowledgements(
    old: &Lines,
    new: &Lines,
    varied: &Lines,
    command: &Ending,
) -> Vec<Acknowledgement> {
    let mut printed = Lines::new();
    let mut last_mentions = BTreeMap::new();
    for line in command.data_lines() {
        let times = printed.entry(line.to_owned()).or_default();
        *times += 1;
        last_mentions.extend(words_of(line).map(|word| (word, (line, *times))));
    }
    let changes = keyed_changes(old, new, varied).into_iter();
    Vec::from_iter(changes.filter_map(|(key, line, change)| {
        let (printed, times) = *last_mentions.get(key)?;
        let [key, printed, line] = [key, printed, line].map(str::to_owned);
        Some(Acknowledgement { key, printed, times, line, change, announced_file: None })
    }))
}

/// The words of the files' names that the command prints for the last time as a part of such a name,
/// and before it touches any of those files. Each has the first of them.
fn announced_files(reference: &Reference) -> BTreeMap<&str, &Path> {
    let mut first_uses = BTreeMap::new();
    for path in reference.once.history.paths() {
        let name = path.file_name().and_then(|it| it.to_str()).unwrap_or_default();
        let first = (reference.once.history.of(path).printed_before, name, path);
        for word in words_of(name) {
            first_uses.entry(word).and_modify(|it| *it = first.min(*it)).or_insert(first);
        }
    }
    let mut last_mentions = BTreeMap::new();
    let mut end = 0;
    for line in &reference.once.end.ending.output {
        end += line.len() + 1;
        last_mentions.extend(words_of(line).map(|word| (word, (end, line))));
    }
    first_uses.retain(|word, (printed, name, _)| {
        last_mentions.get(word).is_some_and(|(end, line)| end <= printed && line.contains(*name))
    });
    first_uses.into_iter().map(|(word, (.., path))| (word, path)).collect()
}

/// Each change with its key and its line.
fn keyed_changes<'a>(
    old: &'a Lines,
    new: &'a Lines,
    varied: &Lines,
) -> Vec<(&'a str, &'a str, Change)> {
    let old_words = word_counts(old);
    let new_words = word_counts(new);
    let mut changes = Vec::new();
    for line in new.keys().filter(|line| !old.contains_key(*line)) {
        for (position, word) in words_of(line).enumerate().filter(|(_, word)| new_words[word] == 1)
        {
            match old_words.get(word) {
                // A number further back is a value, and the command may print it as a count.
                None if position == 0 || has_letter(word) => {
                    changes.push((word, line.as_str(), Change::Added(word.to_owned())));
                }
                Some(1) if position == 0 && new.len() > 1 && varied.contains_key(line) => {
                    changes.push((word, line.as_str(), Change::Overwritten));
                }
                _ => {}
            }
        }
    }
    for line in old.keys() {
        let key =
            words_of(line).next().filter(|key| old_words[key] == 1 && !new_words.contains_key(key));
        changes.extend(key.map(|key| (key, line.as_str(), Change::Removed)));
    }
    changes
}

fn shown_by(reader: &Ending) -> Lines {
    if reader.is_success() { lines_of(reader) } else { Lines::new() }
}

fn lines_of(ending: &Ending) -> Lines {
    let mut lines = Lines::new();
    ending.data_lines().for_each(|line| *lines.entry(line.to_owned()).or_default() += 1);
    lines
}

fn total(lines: &Lines) -> usize {
    lines.values().sum()
}

fn common(one: &Lines, other: &Lines) -> Lines {
    one.iter()
        .filter_map(|(line, count)| Some((line.clone(), *count.min(other.get(line)?))))
        .collect()
}

fn missing<'a>(due: &'a Lines, shown: &'a Lines) -> impl Iterator<Item = &'a String> {
    due.iter().filter(|(line, count)| shown.get(*line) < Some(count)).map(|(line, _)| line)
}

fn words_of(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split(|it: char| !it.is_alphanumeric() && !"_-".contains(it));
    words.filter(|word| word.contains(char::is_alphanumeric))
}

/// In how many different lines each word occurs.
fn word_counts(lines: &Lines) -> BTreeMap<&str, usize> {
    let mut counts = BTreeMap::new();
    for word in lines.keys().flat_map(|line| BTreeSet::from_iter(words_of(line))) {
        *counts.entry(word).or_default() += 1;
    }
    counts
}

fn has_letter(word: &str) -> bool {
    word.contains(char::is_alphabetic)
}
