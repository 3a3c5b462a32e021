//! Every combination of evidence, against rules that are stated another way than the table's.

use super::*;

fn everything() -> Vec<Evidence> {
    let mut all = Vec::new();
    for rest in [Rest::Zeros, Rest::Data, Rest::NoHeader] {
        for beyond in [Beyond::Nothing, Beyond::NextSegment, Beyond::Missing] {
            for seal in [NextSeal::None, NextSeal::Own, NextSeal::OwnComplete, NextSeal::Later] {
                for tear in [Tear::Explains, Tear::RuledOut] {
                    for has_witness in [false, true] {
                        all.push(Evidence { rest, beyond, seal, tear, has_witness });
                    }
                }
            }
        }
    }
    all
}

/// Whether nothing shows that the rest was ever durable.
fn may_be_unfinished(evidence: &Evidence) -> bool {
    evidence.rest == Rest::Data
        && evidence.beyond == Beyond::Nothing
        && matches!(evidence.seal, NextSeal::None | NextSeal::Own)
}

#[test]
fn every_combination_has_a_row_and_every_row_a_combination() {
    let used = Vec::from_iter(everything().iter().map(|evidence| judge(evidence).because));
    assert!(TABLE.iter().all(|row| used.contains(&row.because)));
}

#[test]
fn a_loss_of_power_is_never_damage() {
    for evidence in everything().into_iter().filter(may_be_unfinished) {
        let is_cut_off = judge(&evidence).decision == Decision::CutOff;
        assert!(is_cut_off || evidence.tear != Tear::Explains, "{evidence:?}");
    }
}

#[test]
fn bytes_are_dropped_in_silence_only_if_an_interrupted_write_explains_them() {
    for evidence in everything() {
        let is_explained = match judge(&evidence).decision {
            Decision::NextSegment | Decision::End => {
                evidence.rest == Rest::Zeros && evidence.beyond != Beyond::Missing
            }
            Decision::CutOff => may_be_unfinished(&evidence) && evidence.tear != Tear::RuledOut,
            Decision::Damaged | Decision::EndLost | Decision::Refuse => true,
        };
        assert!(is_explained, "{evidence:?}");
    }
}

#[test]
fn a_log_is_refused_only_if_neither_a_seal_nor_the_witness_has_the_vote() {
    for evidence in everything() {
        let has_seal = evidence.seal != NextSeal::None;
        let has_witness = evidence.has_witness;
        let is_right = match judge(&evidence).decision {
            Decision::Damaged => has_seal,
            Decision::EndLost => !has_seal && has_witness,
            Decision::Refuse => !has_seal && !has_witness,
            Decision::NextSegment | Decision::End | Decision::CutOff => true,
        };
        assert!(is_right, "{evidence:?}");
    }
}
