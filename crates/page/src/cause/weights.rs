//! The numbers of the [search](super::relevance) for a failure's steps.
//!
//! They are empirical: they were tuned on the failures of canaries. `canaries/README.md` says on which, and how
//! `xtask causes` measures a change.

// When the search goes on, and when it stops.

/// The search takes no event with a lower score.
pub(super) const MIN_SCORE: f64 = 0.1;
/// What a step in which the failure shows passes on.
pub(super) const ANCHOR_WEIGHT: f64 = 1.0;
/// The part of its score that any other chosen event passes on.
pub(super) const PASSED_SHARE: f64 = 0.4;
/// Lowers a score for each chosen event that reads alike.
pub(super) const ALIKE_FACTOR: f64 = 0.6;
/// The same, for a step of an endless repetition.
pub(super) const ALIKE_REPETITION_FACTOR: f64 = 0.2;
/// The part of its weight for a fact that a step loses when another step with that fact is chosen.
pub(super) const EXPLAINED_SHARE: f64 = 0.3;

// How unusual an event is.

/// Surprise falls with this power of the number of like events.
pub(super) const RARITY_EXPONENT: f64 = 0.4;
/// How much the rarest clause counts in that number, against the whole sentence.
pub(super) const RAREST_CLAUSE_SHARE: f64 = 0.5;
/// A last step with less surprise is routine.
pub(super) const MAX_ROUTINE_SURPRISE: f64 = 0.3;
/// The effect of a node's first start.
pub(super) const FIRST_BOOT_EFFECT: f64 = 0.1;
/// The effect of a client's step that only sends or only receives.
pub(super) const CLIENT_EFFECT: f64 = 0.1;
/// The effect of a client's step that receives and sends.
pub(super) const CLIENT_REACTION_EFFECT: f64 = 0.6;
/// The effect of a server's step that leaves nothing but messages.
pub(super) const SENDING_EFFECT: f64 = 0.8;
/// The effect of a server's step that ignores a message.
pub(super) const IGNORING_EFFECT: f64 = 0.5;
/// The effect of any other step that does nothing.
pub(super) const IDLE_EFFECT: f64 = 0.2;

// What the failure points at.

/// The weight of the facts in the violation's message.
pub(super) const VIOLATION_WEIGHT: f64 = 1.0;
/// The weight of the facts in the violated rule.
pub(super) const RULE_WEIGHT: f64 = 0.3;
/// The weight of a node's last step.
pub(super) const RECENT_STEP_WEIGHT: f64 = 0.5;
/// The part of it that an unusual step keeps from earlier ones.
pub(super) const RECENT_STEP_DECAY: f64 = 0.3;
/// Lowers the weights of a node that the failure is not about.
pub(super) const UNSUSPECTED_FACTOR: f64 = 0.3;
/// The weight of the last fault.
pub(super) const FAULT_WEIGHT: f64 = 2.0;
/// Lowers it from each fault to the one before.
pub(super) const EARLIER_FAULT_FACTOR: f64 = 0.8;
/// Lowers it for a fault that strikes no suspect.
pub(super) const UNSUSPECTED_FAULT_FACTOR: f64 = 0.5;

// Runs that have stopped making progress.

/// The weight of a step that repeats without end.
pub(super) const REPETITION_WEIGHT: f64 = 2.0;
/// It grows with this power of the number of repetitions.
pub(super) const REPETITION_COUNT_EXPONENT: f64 = 0.2;
/// It falls with this power of the number of nodes that take the step.
pub(super) const REPEATING_NODES_EXPONENT: f64 = 0.5;
/// It grows with this power of the node's suspicion.
pub(super) const REPETITION_SUSPICION_EXPONENT: f64 = 0.5;
/// Lowers it for a step that changes its node.
pub(super) const PROGRESS_FACTOR: f64 = 0.3;
/// Lowers the weights of facts and of last steps in such a run.
pub(super) const BEFORE_REPETITION_FACTOR: f64 = 0.5;

// Facts.

/// The worth of a name, against that of a noun with its number.
pub(super) const NAME_FACTOR: f64 = 1.0;
/// The worth of a bare number.
pub(super) const NUMBER_FACTOR: f64 = 0.4;
/// The worth of a word.
pub(super) const WORD_FACTOR: f64 = 0.4;
/// Lowers the weight of a fact at a node that is not asked about.
pub(super) const OTHER_NODE_FACTOR: f64 = 0.3;
/// The weight falls with this power of the number of steps that name the fact.
pub(super) const COMMON_FACT_EXPONENT: f64 = 0.4;
/// The part of it that an unusual step keeps from earlier ones.
pub(super) const MENTION_DECAY: f64 = 0.5;
/// What the step gets that brought the fact to the node.
pub(super) const FIRST_MENTION_SHARE: f64 = 0.5;
/// How far a rare fact of the violation makes up for a usual step.
pub(super) const RARE_FACT_EXPONENT: f64 = 0.8;
/// The same, for a fact of a chosen event.
pub(super) const PASSED_RARE_FACT_EXPONENT: f64 = 0.4;

// What a chosen event points at.

/// The step that caused it.
pub(super) const CAUSE_FACTOR: f64 = 2.0;
/// Lowers that from each cause to its own cause.
pub(super) const CAUSE_CHAIN_FACTOR: f64 = 0.5;
/// Lowers it for the step that armed a timer.
pub(super) const TIMER_FACTOR: f64 = 0.3;
/// The steps in which its messages arrived.
pub(super) const ARRIVAL_FACTOR: f64 = 0.3;
/// The steps whose writes it lost.
pub(super) const UNDONE_FACTOR: f64 = 2.0;
/// The next start of a process that it ended.
pub(super) const RESTART_FACTOR: f64 = 2.0;
/// The last steps of that process.
pub(super) const BEFORE_CRASH_FACTOR: f64 = 0.7;
/// The steps that dealt with its facts.
pub(super) const FACTS_FACTOR: f64 = 1.0;
