//! Finds the test that a case of a JUnit file stands for.
//!
//! Each tool divides a name into `classname` and `name` in its own way, and most can be configured.
//! But the words stay the same, so only those are compared.

use quorate_run_core::plan::test_harness::HarnessKind;

use super::junit_files::ReportedCase;
use super::listing::{Listing, words_of};
use super::{Likeness, Matches, best_of};
use crate::target::Target;

/// Packages of Go often have tests of the same name, and its tools always say which one is meant.
pub(super) fn may_be_in(case: &ReportedCase, target: &Target) -> bool {
    let Some(package) = target.package.as_deref().filter(|_| target.is_of_go()) else {
        return true;
    };
    have_same_ending(&words_of(package), &words_of(&case.classname))
}

pub(super) fn matches(case: &ReportedCase, target: &Target, listing: &Listing) -> Matches {
    let mut found = matches_of_name(case, target, listing);
    if found.is_empty() {
        found = matches_of_group(case, listing);
    }
    found
}

/// Only the best matches, and no whole group.
pub(super) fn surest_matches(
    case: &ReportedCase,
    target: &Target,
    listing: &Listing,
) -> Vec<usize> {
    if !may_be_in(case, target) {
        return Vec::new();
    }
    let mut found = matches_of_name(case, target, listing);
    // Crates often have tests of the same name, and the flake of one must not excuse another's.
    found.retain(|(_, likeness)| target.package.is_none() || *likeness > Likeness::SameTitle);
    best_of(found)
}

/// What unittest, GoogleTest and Surefire call the case in their output.
pub(super) fn dotted_name(case: &ReportedCase) -> String {
    match case.classname.as_str() {
        "" => case.name.clone(),
        class => format!("{class}.{}", case.name),
    }
}

fn matches_of_name(case: &ReportedCase, target: &Target, listing: &Listing) -> Matches {
    let of_go = target.harness.filter(|it| it.kind == HarnessKind::Go);
    let name = words_of(of_go.map_or(&case.name, |it| it.unit_of(&case.name)));
    // jest-junit gives both attributes the whole name.
    let class = if case.classname == case.name { Vec::new() } else { words_of(&case.classname) };
    let whole = [&class[..], &name].concat();
    let package = words_of(target.package.as_deref().unwrap_or_default());
    let likeness = |at: usize| {
        let words = &listing.words[at];
        let own = [&package[..], words].concat();
        let file = listing.tests[at].file.as_ref().map(|it| words_of(&it.to_string_lossy()));
        if own == whole {
            Some(Likeness::Same)
        } else if have_same_ending(&own, &whole) {
            Some(Likeness::SameEnding)
        } else {
            let is_of_file = file.is_some_and(|it| it.ends_with(&class)) && words.ends_with(&name);
            (*words == name || is_of_file).then_some(Likeness::SameTitle)
        }
    };
    let candidates = name.last().and_then(|last| listing.by_last_word.get(last));
    candidates.into_iter().flatten().filter_map(|&at| Some((at, likeness(at)?))).collect()
}

/// A hook or the import of a file can fail too. And Gradle has only the display name of a test.
fn matches_of_group(case: &ReportedCase, listing: &Listing) -> Matches {
    let group = if case.classname.is_empty() || case.classname == case.name {
        words_of(&case.name)
    } else if listing.is_partial || case.name.contains("\" hook") {
        words_of(&case.classname)
    } else {
        Vec::new()
    };
    let is_within = |words: &[String]| !group.is_empty() && words.starts_with(&group);
    let found = listing.words.iter().enumerate().filter(|(_, words)| is_within(words));
    found.map(|(at, _)| (at, Likeness::SameGroup)).collect()
}

fn have_same_ending(one: &[String], other: &[String]) -> bool {
    one.ends_with(other) || other.ends_with(one)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::findings::ListedTest;

    #[test]
    fn a_case_stands_surely_only_for_the_test_of_its_own_crate() {
        let name = "tests::it_works";
        let listing = Listing::new(vec![ListedTest::named(name)], false);
        let is_match = |classname: &str, package: &str| {
            let classname = classname.to_owned();
            let case = ReportedCase { classname, name: name.to_owned(), ..ReportedCase::default() };
            let target = Target { package: Some(package.to_owned()), ..Target::default() };
            !surest_matches(&case, &target, &listing).is_empty()
        };
        // Both nextest and quorate give a case the id of its program as its class.
        for id in ["shop", "shop::orders", "shop::bin/till"] {
            assert!(is_match(id, id), "{id}");
            assert!(!is_match("bank", id), "{id}");
        }
        assert!(!is_match("shop::orders", "shop"));
    }
}
