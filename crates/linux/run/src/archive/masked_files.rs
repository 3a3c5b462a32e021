//! Finds the parts of an archive's files that its run can do without.
//!
//! Tools read their files of credentials whether they need them or not. So a part that may be secret
//! becomes a row of `x` of the same length, and stays so if the archive still gives the same trace.
//! That has all that programs write, so a secret that reaches a file, a socket or the output is needed.
//!
//! No name decides what is masked: each private file of data is tried whole, and then value by
//! value. But an experiment cannot tell whether a needed part is secret. `credentials` judges that.

use std::collections::BTreeSet;
use std::io;
use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use quorate_base::secrets::Secrets;

use super::audience::{Audience, source_of};
use super::credentials::{Kind, credentials_in, is_unguessable, values_in};
use super::halving::accept_most;
use super::packed_image::Member;

/// For each sort of candidate. It is enough to find three needed ones among twenty.
const MAX_TRIALS: usize = 24;
/// A larger file has no settings, and the patterns would take minutes. It is still tried whole, and
/// searched for the credentials that other files and the variables have.
const MAX_SETTINGS_BYTES: usize = 4 << 20;

/// A part of the member at this position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Mask {
    pub(super) member: usize,
    range: Range<usize>,
}

impl Mask {
    /// Lines stay lines, and a number stays a number.
    pub(super) fn apply(&self, contents: &mut [u8]) {
        let part = contents.get_mut(self.range.clone()).unwrap_or_default();
        let filler = if part.iter().all(u8::is_ascii_digit) { b'1' } else { b'x' };
        part.iter_mut().filter(|byte| **byte != b'\n').for_each(|byte| *byte = filler);
    }
}

/// What may be masked, from the most urgent to the least.
#[derive(Default)]
pub(super) struct Candidates {
    /// The credentials that must not stay.
    forbidden: Vec<Mask>,
    /// Those that the repository has, or that the user has allowed.
    allowed: Vec<Mask>,
    files: Vec<Mask>,
    values: Vec<Mask>,
}

pub(super) struct Masking {
    pub(super) masks: Vec<Mask>,
    /// The members that keep a credential, as they may.
    pub(super) with_credentials: BTreeSet<usize>,
}

impl Candidates {
    /// `secrets` are the values that are known to be secret, wherever they occur.
    pub(super) fn among(
        members: &[Member],
        mut secrets: Secrets,
        is_allowed: impl Fn(&Member) -> bool,
    ) -> io::Result<Candidates> {
        let mut candidates = Candidates::default();
        let mut credentials = Vec::new();
        for (position, member) in members.iter().enumerate() {
            if member.audience == Audience::Public {
                continue;
            }
            let contents = std::fs::read(&member.real)?;
            let mask = |range| Mask { member: position, range };
            let head = &contents[..contents.len().min(MAX_SETTINGS_BYTES)];
            let mut found = credentials_in(&member.shown, head);
            if is_of_machine(&member.real) {
                // Such files come with examples, which must not keep an archive from being written.
                let is_real =
                    |it: &Range<usize>| is_unguessable(&String::from_utf8_lossy(&head[it.clone()]));
                candidates.values.extend(found.extract_if(.., |it| !is_real(it)).map(mask));
            } else if member.audience == Audience::Private
                && Kind::of(&member.shown, head) == Kind::Data
                && !contents.is_empty()
            {
                candidates.files.push(mask(0..contents.len()));
                candidates.values.extend(values_in(head).into_iter().map(mask));
            }
            credentials.extend(found.into_iter().map(mask));
            if member.audience == Audience::Private {
                let of_source = secrets_of_source(&member.real).unwrap_or_default();
                for secret in secrets_of(&member.shown, head).into_iter().chain(of_source) {
                    secrets.add("credential", None, &secret, true);
                }
            }
        }
        credentials.extend(occurrences(&secrets, members)?);
        credentials.sort_by_key(|it| (it.member, it.range.start, it.range.end));
        credentials.dedup();
        (candidates.allowed, candidates.forbidden) = credentials.into_iter().partition(|it| {
            let member = &members[it.member];
            member.audience == Audience::Repository || is_allowed(member)
        });
        Ok(candidates)
    }

    /// `replays` says whether an archive with these masks gives the same trace. The error has the
    /// members with a forbidden credential that the run needs.
    pub(super) fn try_all(
        mut self,
        replays: impl Fn(&[Mask]) -> bool,
    ) -> Result<Masking, BTreeSet<usize>> {
        let mut masks = Vec::new();
        let mut members_left = |candidates: &[Mask]| {
            let left = accept_most([candidates], MAX_TRIALS, |group| {
                let is_same = replays(&[&masks[..], group].concat());
                masks.extend(group.iter().filter(|_| is_same).cloned());
                is_same
            });
            BTreeSet::from_iter(left.into_iter().map(|it| it.member))
        };
        let needed = members_left(&self.forbidden);
        if !needed.is_empty() {
            return Err(needed);
        }
        let mut with_credentials = members_left(&self.allowed);
        let files = BTreeSet::from_iter(self.files.iter().map(|it| it.member));
        let gone = &files - &members_left(&self.files);
        with_credentials.retain(|member| !gone.contains(member));
        self.values.retain(|it| {
            !gone.contains(&it.member) && !self.forbidden.contains(it) && !self.allowed.contains(it)
        });
        members_left(&self.values);
        Ok(Masking { masks, with_credentials })
    }
}

/// Those credentials of a file that can be recognised in any other.
pub(super) fn secrets_of(path: &Path, contents: &[u8]) -> Vec<String> {
    let values = credentials_in(path, contents).into_iter().map(|range| &contents[range]);
    let texts = values.filter_map(|it| str::from_utf8(it).ok());
    texts.filter(|it| is_unguessable(it)).map(str::to_owned).collect()
}

/// Python reads a compiled module in place of its source, and that has the same strings.
fn secrets_of_source(compiled: &Path) -> Option<Vec<String>> {
    let source = source_of(compiled)?;
    Some(secrets_of(&source, &std::fs::read(&source).ok()?))
}

/// A build may have copied a secret into any file, even into a program.
fn occurrences(secrets: &Secrets, members: &[Member]) -> io::Result<Vec<Mask>> {
    let mut found = Vec::new();
    for (position, member) in members.iter().enumerate().filter(|_| !secrets.list().is_empty()) {
        let contents = std::fs::read(&member.real)?;
        let mut ranges = secrets.find(&contents);
        // A library may have a weak password among its words by chance.
        ranges.retain(|it| {
            member.audience == Audience::Private
                || is_unguessable(&String::from_utf8_lossy(&contents[it.clone()]))
        });
        found.extend(ranges.into_iter().map(|range| Mask { member: position, range }));
    }
    Ok(found)
}

/// Nearly every run needs some of the settings that all users of a machine can read.
fn is_of_machine(path: &Path) -> bool {
    path.starts_with("/etc") && path.metadata().is_ok_and(|it| it.mode() & 0o004 != 0)
}
