//! Every combination of evidence, against rules that are stated another way than the table's.

use super::*;

const REGIONS: [Region; 3] = [Region::FirstHeader, Region::Header, Region::Batches];
const WITNESSES: [Witness; 5] =
    [Witness::None, Witness::Own, Witness::OwnComplete, Witness::Later, Witness::Unsealed];

fn everything() -> Vec<Evidence> {
    let mut all = Vec::new();
    for region in REGIONS {
        for followed in [false, true] {
            for rest in [Rest::Zeros, Rest::Data] {
                for witness in WITNESSES {
                    for tear in [Tear::Explains, Tear::RuledOut] {
                        all.push(Evidence { region, followed, rest, witness, tear });
                    }
                }
            }
        }
    }
    assert_eq!(all.len(), 120);
    all
}

/// Whether the bytes at this offset are known to have been durable.
fn was_durable(evidence: &Evidence) -> bool {
    evidence.followed || matches!(evidence.witness, Witness::Later | Witness::Unsealed)
}

/// Whether these bytes may have been durable.
fn may_have_been_durable(evidence: &Evidence) -> bool {
    let no_loss = evidence.tear == Tear::RuledOut || evidence.witness == Witness::OwnComplete;
    let written_as_a_whole = evidence.rest == Rest::Data && no_loss;
    was_durable(evidence) || written_as_a_whole || evidence.region == Region::FirstHeader
}

#[test]
fn every_combination_has_a_row_and_every_row_a_combination() {
    let mut used: Vec<_> = everything().iter().map(|evidence| judge(evidence).because).collect();
    used.sort_unstable();
    used.dedup();
    let mut rows: Vec<_> = TABLE.iter().map(|row| row.because).collect();
    rows.sort_unstable();
    assert_eq!(used, rows);
}

#[test]
fn records_that_may_be_durable_are_never_cut_off_or_taken_for_the_end() {
    for evidence in everything() {
        let decision = judge(&evidence).decision;
        let drops = matches!(decision, Decision::End | Decision::CutOff | Decision::RemoveSegment);
        assert_eq!(
            drops,
            !may_have_been_durable(&evidence)
                && evidence.region != Region::FirstHeader
                && !was_durable(&evidence),
            "{evidence:?}: {decision:?}"
        );
    }
}

#[test]
fn damage_is_passed_only_if_a_seal_says_what_was_in_it() {
    for evidence in everything() {
        let says = matches!(evidence.witness, Witness::Own | Witness::OwnComplete | Witness::Later);
        match judge(&evidence).decision {
            Decision::Damaged => assert!(says, "{evidence:?}"),
            // Recovery refuses only damage that it cannot skip. That includes the only header,
            // since nothing else identifies the log's owner.
            Decision::Refuse => assert!(
                !says || (evidence.region == Region::FirstHeader && !evidence.followed),
                "{evidence:?}"
            ),
            _ => {}
        }
    }
}

#[test]
fn a_segment_that_another_follows_ends_only_where_nothing_is_behind_it() {
    for evidence in everything() {
        let whole =
            evidence.followed && evidence.region == Region::Batches && evidence.rest == Rest::Zeros;
        assert_eq!(judge(&evidence).decision == Decision::NextSegment, whole, "{evidence:?}");
    }
}

#[test]
fn a_segment_is_taken_away_only_for_want_of_a_header_and_cut_off_only_behind_one() {
    for evidence in everything() {
        match judge(&evidence).decision {
            Decision::RemoveSegment => assert_eq!(evidence.region, Region::Header),
            Decision::CutOff => {
                assert_eq!((evidence.region, evidence.tear), (Region::Batches, Tear::Explains));
                assert_ne!(evidence.witness, Witness::OwnComplete);
            }
            Decision::End => {
                assert_eq!((evidence.region, evidence.rest), (Region::Batches, Rest::Zeros));
            }
            _ => {}
        }
    }
}
