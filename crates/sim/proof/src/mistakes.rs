//! Mistakes in the protocol, each of which has to break an obligation. Otherwise the proof might
//! hold for a reason that has nothing to do with Raft.

/// A mistake that can be planted in the protocol.
#[derive(Debug)]
pub struct Mistake {
    /// Its name. A mistake that the models have too has the same name there.
    pub name: &'static str,
    /// What is wrong, in a sentence without its full stop.
    pub about: &'static str,
    /// The beginning of a step or a definition, the next text in it to replace, and the replacement.
    edit: (&'static str, &'static str, &'static str),
}

impl Mistake {
    /// All mistakes.
    pub const ALL: &[Mistake] = &[
        Mistake {
            name: "skips-log-check",
            about: "Voters do not compare logs",
            edit: ("step vote", "require !behind(b, log(n))", ""),
        },
        Mistake {
            name: "compares-length-only",
            about: "Voters take the longer log for the more recent one",
            edit: ("step vote", "!behind(", "!shorter("),
        },
        Mistake {
            name: "ignores-peers",
            about: "A server that may have forgotten votes for a log without a commit that a peer has reported",
            edit: ("step vote", "require !behind(b, expected(n))", ""),
        },
        Mistake {
            name: "votes-twice",
            about: "Voters vote more than once in a term",
            edit: ("step vote", "require forall M. !chose(term(n), n, M)", ""),
        },
        Mistake {
            name: "forgets-vote",
            about: "A server forgets its vote in a crash",
            edit: ("step crash", " when !voted(T, n, M)", ""),
        },
        Mistake {
            name: "forgets-term",
            about: "A server forgets its term in a crash",
            edit: ("step crash", "term(n) := saved_term(n)", "term(n) := last(l)"),
        },
        Mistake {
            name: "answers-before-persisting",
            about: "A server sends its vote, and crashes before it has written that",
            edit: ("step send_vote", "<= saved_term(n)", "<= saved_term(n) | n != m"),
        },
        Mistake {
            name: "asks-before-persisting",
            about: "A server asks for votes, and crashes before it has written its term",
            edit: ("step send_vote", "<= saved_term(n)", "<= saved_term(n) | n = m"),
        },
        Mistake {
            name: "accepts-older-term",
            about: "A server goes back to the term of an old message",
            edit: ("step enter", "term(n) < t", "term(n) != t"),
        },
        Mistake {
            name: "counts-older-votes",
            about: "A candidate counts the votes of earlier terms",
            edit: ("step win", "voted(term(n), M, n)", "exists T. voted(T, M, n)"),
        },
        Mistake {
            name: "counts-repeated-votes",
            about: "A candidate counts one vote as often as it arrives",
            edit: ("step win", "quorum(q, log(n))", "exists M. M in q & M != n"),
        },
        Mistake {
            name: "counts-pre-votes",
            about: "A candidate counts a late pre-vote as a vote",
            edit: (
                "step win",
                "voted(term(n), M, n)",
                "voted(term(n), M, n) | !behind(log(n), log(M))",
            ),
        },
        Mistake {
            name: "small-quorum",
            about: "A candidate wins with one vote less than a quorum",
            edit: ("step win", "quorum(q, log(n))", "exists R. quorum(R, log(n)) & near(q, R)"),
        },
        Mistake {
            name: "commits-older-term",
            about: "Leaders commit entries of earlier terms by counting",
            edit: ("step advance", "require last(e) = term(n)", ""),
        },
        Mistake {
            name: "counts-unsynced",
            about: "A leader counts itself before its entries are on its disk",
            edit: ("step advance", "-> accepted(", "-> M = n | accepted("),
        },
        Mistake {
            name: "acknowledges-unsynced",
            about: "A follower acknowledges entries before they are on its disk",
            edit: ("step acknowledge", " & l <= disk(n)", ""),
        },
        Mistake {
            name: "acknowledges-by-length",
            about: "A follower takes the entries of a replaced log on its disk for the new ones",
            edit: ("step acknowledge", "l <= disk(n)", "!shorter(disk(n), l)"),
        },
        Mistake {
            name: "writes-out-of-order",
            about: "An older write reaches the disk after a newer one",
            edit: ("step persist", "when !no_later(t, l, T, L)", "when T = t & L = l"),
        },
        Mistake {
            name: "truncates-always",
            about: "A follower truncates its log after the entries of an old message",
            edit: ("step accept", " when !(l <= log(n))", ""),
        },
        Mistake {
            name: "installs-always",
            about: "A follower drops the entries after a snapshot whose last entry it has",
            edit: ("step install", " when !(l <= log(n))", ""),
        },
        Mistake {
            name: "snapshots-uncommitted",
            about: "A snapshot has entries that are not committed",
            edit: ("step install", "known(l, k, term(n))", "sent(term(n), l) & k = l"),
        },
        Mistake {
            name: "commits-unmatched",
            about: "A follower takes a commit index for entries that may not be the leader's",
            edit: ("step learn", "require matched(term(n), n, a) & !shorter(a, l)", ""),
        },
        Mistake {
            name: "reads-before-own-commit",
            about: "A new leader answers reads before an entry of its term is committed",
            edit: ("step ask", " & has_committed(n)", ""),
        },
        Mistake {
            name: "confirms-from-later-term",
            about: "A server of a later term confirms a leader's read",
            edit: ("step confirm", "term(n) = read_term", "read_term <= term(n)"),
        },
        Mistake {
            name: "joint-only-new",
            about: "In a joint group the majority of the new voters is enough",
            edit: ("define quorum", " & (joint(L) -> majority(Q, outgoing(L)))", ""),
        },
        Mistake {
            name: "joint-only-old",
            about: "In a joint group the majority of the old voters is enough",
            edit: (
                "define quorum",
                "majority(Q, voters(L))",
                "(joint(L) | majority(Q, voters(L)))",
            ),
        },
        Mistake {
            name: "skips-joint-group",
            about: "Several voters change at once, without a joint group",
            edit: ("define follows", "near(voters(P), voters(C))", "true"),
        },
        Mistake {
            name: "leaves-to-another-group",
            about: "A joint group is left for other voters than its new ones",
            edit: ("define follows", " & voters(C) = voters(P)", ""),
        },
        Mistake {
            name: "changes-before-own-commit",
            about: "A change of one voter does not wait for a commit of the leader's term",
            edit: ("step reconfigure", "require joint(p) | joint(l) | has_committed(n)", ""),
        },
        Mistake {
            name: "changes-while-changing",
            about: "A leader changes the group before the last change is committed",
            edit: ("step reconfigure", "require p <= commit(n)", ""),
        },
        Mistake {
            name: "leaves-before-commit",
            about: "A leader leaves a joint group before that is committed",
            edit: ("step reconfigure", "p <= commit(n)", "p <= commit(n) | joint(p)"),
        },
        Mistake {
            name: "elects-by-committed-group",
            about: "A candidate counts votes in the latest committed group, not in the latest of its log",
            edit: ("step win", "quorum(q, log(n))", "quorum(q, commit(n))"),
        },
        Mistake {
            name: "keeps-group-on-truncation",
            about: "A server goes by a change that a later leader has removed from its log",
            edit: ("step win", "quorum(q, log(n))", "exists T X. accepted(T, n, X) & quorum(q, X)"),
        },
        Mistake {
            name: "votes-in-doubt",
            about: "A server in doubt votes for a log that may lack what it has lost",
            edit: ("step vote", "require covers_doubt(n, b)", ""),
        },
        Mistake {
            name: "doubts-length-only",
            about: "A server in doubt votes for any log that is as long as the one that it has lost",
            edit: ("step vote", "covers_doubt(n, b)", "!in_doubt(n) | !shorter(b, doubt(n))"),
        },
        Mistake {
            name: "doubts-too-briefly",
            about: "An entry of the damaged term ends a server's doubt",
            edit: ("define in_doubt", "<= doubt_term(N)", "< doubt_term(N)"),
        },
        Mistake {
            name: "commits-in-doubt",
            about: "A server in doubt trusts what it acknowledged before the damage",
            edit: ("step learn", "require !in_doubt(n) | a <= log(n)", ""),
        },
        Mistake {
            name: "forgets-earlier-damage",
            about: "A second damage lets a server forget what it lost to the first",
            edit: ("step damage", " | in_doubt(n) & excused(n, log(n), A)", ""),
        },
        Mistake {
            name: "stands-in-doubt",
            about: "A server in doubt stands with a log that may lack what it has lost",
            edit: ("step stand", "require covers_doubt(n, log(n))", ""),
        },
        Mistake {
            name: "succeeds-in-doubt",
            about: "A server in doubt stands if its leader asks for that",
            edit: (
                "step stand",
                "covers_doubt(n, log(n))",
                "covers_doubt(n, log(n)) | urged(u) & next(u, t)",
            ),
        },
        Mistake {
            name: "repairs-in-its-term",
            about: "A server replaces entries by a repair while their leader still counts on them",
            edit: ("step repair", "term(n) < t", "term(n) <= t"),
        },
        Mistake {
            name: "repairs-by-length",
            about: "A server takes a repaired log that is longer than its own, but less recent",
            edit: ("step repair", "behind(", "shorter("),
        },
        Mistake {
            name: "votes-while-loyal",
            about: "A server votes for another, although it has just heard its leader",
            edit: ("step vote", "require !loyal(n) | urged(u) & next(u, term(n))", ""),
        },
        Mistake {
            name: "forgets-loyalty",
            about: "A server may vote at once after a restart, while its leader has a lease",
            edit: ("step crash", "saved_term(n) != zero", "false"),
        },
        Mistake {
            name: "new-term-ends-loyalty",
            about: "A server may vote at once when it learns of a later term, while its leader has a lease",
            edit: ("step enter", "term(n) := t", "term(n) := t\n  loyal(n) := false"),
        },
        Mistake {
            name: "keeps-lease-in-transfer",
            about: "A leader reads by its lease after it has asked a successor to stand",
            edit: ("define lease_is_open", " & !urged(lease_term)", ""),
        },
        Mistake {
            name: "lease-ignores-drift",
            about: "A lease may outlast the election timeout of a follower with a fast clock",
            edit: ("step time_out", "!(heard(n) & lease_runs)", "true"),
        },
    ];

    pub(crate) fn plant_in(&self, text: &str) -> String {
        let (place, old, new) = self.edit;
        let start = ['(', ' '].iter().find_map(|next| text.find(&format!("\n{place}{next}")));
        let start = start.expect("the proof has this step or definition");
        let (before, rest) = text.split_at(start);
        before.to_owned() + &rest.replacen(old, new, 1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Proof;

    #[test]
    fn each_mistake_changes_an_obligation_in_a_way_of_its_own() {
        let queries = |mistake| {
            let proof = Proof::new(mistake);
            // Each obligation of a step has the whole step, and writing them all takes long.
            let mut obligations = proof.obligations();
            obligations.dedup_by_key(|it| it.name.split(' ').next().map(str::to_owned));
            Vec::from_iter(obligations.iter().map(|it| it.to_smt_lib()))
        };
        let mut seen = vec![queries(None)];
        for mistake in Mistake::ALL {
            let changed = queries(Some(mistake));
            assert!(!seen.contains(&changed), "{}", mistake.name);
            seen.push(changed);
        }
    }
}
