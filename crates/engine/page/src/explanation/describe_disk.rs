//! Words the operations on a file: `writes and syncs 1.wal`.

use super::causal_links::CausalLinks;
use super::tokens::list;
use crate::trace::{DiskAction, DiskOperation, DiskOutcome};

/// A series of operations is told in at most so many clauses.
const MAX_CLAUSES: usize = 5;
/// A report quotes so much of a write, which is a record or two. The page has the rest.
const MAX_QUOTE_CHARS: usize = 80;

/// The clauses for the operations of a machine in these events, around those of the `main` event, and
/// whether later ones are left out. `offset` is the place that matters in the text of its write.
pub(super) fn of_series(
    events: &[usize],
    main: usize,
    offset: Option<usize>,
    links: &CausalLinks<'_>,
) -> (Vec<String>, bool) {
    let all = Vec::from_iter(
        events.iter().flat_map(|at| links.events[*at].disk.iter().map(move |it| (*at, it))),
    );
    let outcome = |at: usize| links.undone.get(&at).map(|(_, fate)| *fate);
    let stands_alone =
        |it: &DiskOperation| matches!(it.action, DiskAction::Read | DiskAction::SetLen);
    let groups = all.chunk_by(|(at, one), (next_at, next)| {
        one.path == next.path
            && outcome(*at) == outcome(*next_at)
            && one.to.is_none()
            && !stands_alone(one)
            && !stands_alone(next)
    });
    let groups = Vec::from_iter(groups);
    let own = groups.iter().position(|group| group.iter().any(|(at, _)| *at == main)).unwrap_or(0);
    let end = (own + MAX_CLAUSES.div_ceil(2)).max(MAX_CLAUSES).min(groups.len());
    let clauses = groups[end.saturating_sub(MAX_CLAUSES)..end].iter().map(|group| {
        let mut operations = Vec::from_iter(group.iter().map(|(_, it)| *it));
        operations.dedup_by_key(|it| it.action);
        // A file that is written and synced in a loop needs only the last rounds.
        let last = &operations[operations.len().saturating_sub(MAX_CLAUSES)..];
        let quote = quote_of_group(group, main, offset).unwrap_or_default();
        text(last, true) + &quote + outcome(group[0].0).map_or("", DiskOutcome::remark)
    });
    let ellipsis = (end > MAX_CLAUSES).then(|| "…".to_owned());
    (ellipsis.into_iter().chain(clauses).collect(), end < groups.len())
}

/// Quotes a deciding write around its `offset`. Any other is quoted only if it is the group's only
/// one and is short, since an arbitrary part of a database's page tells nothing.
fn quote_of_group(
    group: &[(usize, &DiskOperation)],
    main: usize,
    offset: Option<usize>,
) -> Option<String> {
    let (_, own) = group.iter().find(|(at, _)| *at == main)?;
    let operations = group.iter().map(|(_, it)| it);
    let writes = Vec::from_iter(operations.filter(|it| it.action == DiskAction::Write));
    match (offset, &writes[..]) {
        (Some(offset), [_]) => Some(quote(&around(own.text()?, offset))),
        (Some(offset), _) => Some(quote(&around(own.text()?, offset)) + " among other writes"),
        (None, [only]) => only.text().filter(|it| it.chars().count() <= MAX_QUOTE_CHARS).map(quote),
        (None, _) => None,
    }
}

pub(super) fn quote(written: &str) -> String {
    format!(": “{written}”")
}

fn around(text: &str, offset: usize) -> String {
    let len = text.chars().count();
    let middle = text.char_indices().take_while(|(at, _)| *at < offset).count();
    let end = (middle + MAX_QUOTE_CHARS / 2).max(MAX_QUOTE_CHARS).min(len);
    let start = end.saturating_sub(MAX_QUOTE_CHARS);
    let mut shown = String::from_iter((start > 0).then_some('…'));
    shown.extend(text.chars().take(end).skip(start));
    shown.extend((end < len).then_some('…'));
    shown
}

/// Describes operations on one file that have one outcome; there has to be at least one. A reader does
/// not know where a program keeps its files, so those of a machine are named with their folder.
pub(super) fn text(all: &[&DiskOperation], is_of_machine: bool) -> String {
    let first = all[0];
    let name = if is_of_machine { name_with_folder } else { file_name };
    let path = name(&first.path);
    let join = |word: fn(DiskAction) -> &'static str| {
        list(&Vec::from_iter(all.iter().map(|it| word(it.action))), " and ")
    };
    let to = all.iter().find_map(|it| it.to.as_deref());
    let to = to.map_or_else(String::new, |to| format!(" to {}", name(to)));
    match (first.fate, first.offset.zip(first.bytes)) {
        (None, _) => {
            let detailed = with_length(first, &path).filter(|_| is_of_machine && all.len() == 1);
            detailed.unwrap_or_else(|| format!("{} {path}{to}", join(DiskAction::verb)))
        }
        (Some(DiskOutcome::Damaged), Some((offset, 1))) => {
            format!("has byte {offset} of {path} changed")
        }
        (Some(DiskOutcome::Damaged), Some((offset, bytes))) => {
            let last = offset.saturating_add(bytes).saturating_sub(1);
            format!("has bytes {offset} to {last} of {path} changed")
        }
        (Some(DiskOutcome::Lost), Some((_, bytes))) => {
            format!("loses {bytes} unsynced {} of {path}", unit_of(bytes))
        }
        (Some(DiskOutcome::Lost), None) => {
            format!("loses the unsynced {} of {path}{to}", join(DiskAction::noun))
        }
        (Some(DiskOutcome::Cancelled), _) => {
            format!("never finishes the {} of {path}", join(DiskAction::noun))
        }
        (Some(_), _) => {
            let error = first.error.as_ref().map_or_else(String::new, |it| format!(" with {it}"));
            format!("fails in the {} of {path}{error}", join(DiskAction::noun))
        }
    }
}

/// Describes an operation whose length matters.
fn with_length(operation: &DiskOperation, path: &str) -> Option<String> {
    let bytes = operation.bytes?;
    Some(match operation.action {
        DiskAction::SetLen => format!("resizes {path} to {bytes} {}", unit_of(bytes)),
        DiskAction::Read => format!("reads {bytes} {} of {path}", unit_of(bytes)),
        _ => {
            let (requested, offset) = operation.requested.zip(operation.offset)?;
            format!("writes only {bytes} of {requested} bytes at offset {offset} of {path}")
        }
    })
}

const fn unit_of(bytes: u64) -> &'static str {
    if bytes == 1 { "byte" } else { "bytes" }
}

fn name_with_folder(path: &str) -> String {
    match path.rsplit('/').nth(1) {
        Some(folder) => format!("{folder}/{}", file_name(path)),
        None if path == "." => "the data directory".to_owned(),
        None => file_name(path),
    }
}

/// The last part of a path, without the zeros that pad its numbers.
pub(super) fn file_name(path: &str) -> String {
    let name = path.rsplit('/').next().filter(|name| !name.is_empty()).unwrap_or("its directory");
    let parts = name.split_inclusive(|letter: char| !letter.is_ascii_alphanumeric());
    let unpadded = parts.map(|part| match part.trim_start_matches('0') {
        rest if part.len() - rest.len() < 4 => part,
        rest if rest.starts_with(|letter: char| letter.is_ascii_alphanumeric()) => rest,
        rest => &part[part.len() - rest.len() - 1..],
    });
    unpadded.collect()
}
