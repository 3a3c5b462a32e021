//! Clients log in while members lag, and show their tokens to each member much later.
//!
//! However a member has lagged, a token lives there for little more than its TTL. And a member that
//! nothing has disturbed honours it for all that time.

use quorate_auth::{Request as Auth, Response as AuthResponse};
use quorate_drill_kit::verdict::require;
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Privilege, Request, RequestToken, ResponseBody};

use super::faults::{Faults, slow_cluster};
use crate::harness::{Cluster, CommittedLog, SECOND, USER, auth_setup};

const STEPS: u32 = 50;
const MEMBERS: usize = 3;
/// After a fault, members have an election and catch up within this time.
const RECOVERY: u64 = 6 * SECOND;

struct Token {
    text: String,
    /// For each member, when the token expires at the earliest and at the latest.
    expiries: [(u64, u64); MEMBERS],
}

struct Logins {
    cluster: Cluster,
    log: CommittedLog,
    faults: Faults,
    disturbed_at: Option<u64>,
    asked: Vec<(usize, RequestToken)>,
    tokens: Vec<Token>,
    ttl: u64,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let ttl = drill.pick(&[2, 5, 9]) * SECOND;
    let mut cluster = slow_cluster(MEMBERS, &|config| config.auth_token_ttl_ns = ttl);
    cluster.start_all();
    auth_setup(Vec::new()).for_each(|request| drop(cluster.call(0, request)));
    cluster.note(drill, || format!("tokens live for {} s", ttl / SECOND));
    let mut logins = Logins {
        cluster,
        log: CommittedLog::new(),
        faults: Faults::default(),
        disturbed_at: None,
        asked: Vec::new(),
        tokens: Vec::new(),
        ttl,
    };
    logins.follow();
    while drill.next_step(STEPS) {
        logins.take_step(drill);
        logins.advance(SECOND);
        logins.show_tokens(drill)?;
    }
    Ok(())
}

impl Logins {
    fn take_step(&mut self, drill: &mut Drill) {
        let node = drill.below(MEMBERS as u64) as usize;
        match drill.below(20) {
            0..=3 if self.faults.is_empty() => self.faults.begin(node, &mut self.cluster, drill),
            4 | 5 => self.faults.end_all(&mut self.cluster, drill),
            6 if drill.one_in(2) => {
                self.cluster.note(drill, || format!("n{node} restarts"));
                self.cluster.restart(node);
                self.disturbed_at = Some(self.cluster.now);
                self.tokens.iter_mut().for_each(|token| token.expiries[node].0 = 0);
            }
            _ => {
                self.cluster.note(drill, || format!("a client logs in at n{node}"));
                let checked = self.log.model.present().auth.revision();
                let login = Auth::Authenticate { name: USER.into(), checked, nonce: "t".into() };
                self.asked.push((node, self.cluster.request(node, Request::Auth(login))));
            }
        }
    }

    fn advance(&mut self, duration: u64) {
        let deadline = self.cluster.now + duration;
        loop {
            self.cluster.settle();
            self.follow();
            if !self.cluster.fire_next_timer(deadline) {
                return;
            }
        }
    }

    /// Notes the tokens that have just been issued, or handed to their clients.
    fn follow(&mut self) {
        let Logins { cluster, log, tokens, ttl, .. } = self;
        cluster.records.clear();
        let now = cluster.now;
        if !self.faults.is_empty() {
            self.disturbed_at = Some(now);
        }
        let is_calm = self.disturbed_at.is_none_or(|at| at + RECOVERY < now);
        let known = log.model.last_index();
        (0..MEMBERS).for_each(|node| log.follow(cluster.member(node)));
        // As `docs/guarantees.md` says.
        let max_age = (*ttl / 10).max(4 * cluster.nodes[0].config.election_timeout_ns);
        let expiry = (if is_calm { now + *ttl } else { 0 }, now + max_age + *ttl);
        let issued = log.model.tokens.iter().filter(|(_, (made, _))| *made > known);
        tokens.extend(
            issued.map(|(text, _)| Token { text: text.clone(), expiries: [expiry; MEMBERS] }),
        );
        self.asked.retain(|(node, request)| {
            let Some(reply) = cluster.replies.remove(request) else { return true };
            if let Ok(ResponseBody::Auth { response: AuthResponse::Token(text), .. }) =
                reply.map(|response| response.body)
                && let Some(token) = tokens.iter_mut().find(|token| token.text == text)
            {
                token.expiries[*node] = (now + *ttl, now + *ttl);
            }
            false
        });
    }

    /// Showing a token renews it, so one that may be alive is shown seldom.
    fn show_tokens(&mut self, drill: &mut Drill) -> Checked {
        let now = self.cluster.now;
        drill.set_time(now);
        for Token { text, expiries } in &mut self.tokens {
            for (node, expiry) in expiries.iter_mut().enumerate() {
                let (earliest, latest) = *expiry;
                if now <= latest && !drill.one_in(16) {
                    continue;
                }
                let verdict = self
                    .cluster
                    .with_member(node, |member, _| member.authorize(Some(text), Privilege::Login));
                let is_honoured = verdict == Some(Ok(()));
                require(!is_honoured || now <= latest, "token-revived", || {
                    format!("a member honours a token that has long expired\nn{node}, {text}")
                })?;
                require(is_honoured || now >= earliest, "token-forgotten", || {
                    format!("a member refuses a token within its TTL\nn{node}, {text}")
                })?;
                if is_honoured {
                    drill.note(|| format!("n{node} honours the token {text}"));
                    *expiry = (now + self.ttl, now + self.ttl);
                }
            }
        }
        Ok(())
    }
}
