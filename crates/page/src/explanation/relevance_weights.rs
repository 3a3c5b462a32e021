//! The tuning constants of the [search](super::relevance) for a failure's steps.
//!
//! They are empirical: they were tuned on the failures of canaries.

// Choosing events, and stopping.

/// The search takes no event with a lower score.
pub(super) const MIN_SCORE: f64 = 0.1;
/// The weight passed on by a step in which the failure shows.
pub(super) const ANCHOR_WEIGHT: f64 = 1.0;
/// The part of its score that any other chosen event passes on.
pub(super) const PASSED_SHARE: f64 = 0.4;
/// Scales an event's score once for each chosen event with the same pattern.
pub(super) const ALIKE_FACTOR: f64 = 0.6;
/// Replaces `ALIKE_FACTOR` for a step of an endless repetition.
pub(super) const ALIKE_REPETITION_FACTOR: f64 = 0.2;
/// The share of a fact's weight that other steps lose when a step with that fact is chosen.
pub(super) const EXPLAINED_SHARE: f64 = 0.3;

// How unusual an event is.

/// Surprise falls with this power of an event's frequency.
pub(super) const RARITY_EXPONENT: f64 = 0.4;
/// The share of the rarest clause in an event's frequency; the whole sentence has the rest.
pub(super) const RAREST_CLAUSE_SHARE: f64 = 0.5;
/// A last step with less surprise is routine.
pub(super) const MAX_ROUTINE_SURPRISE: f64 = 0.3;
/// The effect of a node's first start.
pub(super) const FIRST_BOOT_EFFECT: f64 = 0.1;
/// The effect of a client's step that only sends or only receives.
pub(super) const CLIENT_EFFECT: f64 = 0.1;
/// The effect of a client's step that receives and sends.
pub(super) const CLIENT_REACTION_EFFECT: f64 = 0.6;
/// The effect of a server's step that only sends messages.
pub(super) const SENDING_EFFECT: f64 = 0.8;
/// The effect of a server's step that ignores a message.
pub(super) const IGNORING_EFFECT: f64 = 0.5;
/// The effect of any other step that does nothing.
pub(super) const IDLE_EFFECT: f64 = 0.2;

// Weights that come from the failure.

/// The weight of the facts that the failure is about.
pub(super) const VIOLATION_WEIGHT: f64 = 1.0;
/// The weight of a node's last step.
pub(super) const RECENT_STEP_WEIGHT: f64 = 0.5;
/// How much `RECENT_STEP_WEIGHT` decays at each unusual step, going back in time.
pub(super) const RECENT_STEP_DECAY: f64 = 0.3;
/// Scales the weights at a node that is no suspect.
pub(super) const UNSUSPECTED_FACTOR: f64 = 0.3;
/// The weight of the last fault.
pub(super) const FAULT_WEIGHT: f64 = 2.0;
/// Scales `FAULT_WEIGHT` from each fault to the one before.
pub(super) const EARLIER_FAULT_FACTOR: f64 = 0.8;
/// Scales the weight of a fault that strikes no suspect.
pub(super) const UNSUSPECTED_FAULT_FACTOR: f64 = 0.5;

// Runs that have stopped making progress.

/// The weight of a step that repeats without end.
pub(super) const REPETITION_WEIGHT: f64 = 2.0;
/// A repeated step's weight grows with this power of the number of repetitions.
pub(super) const REPETITION_COUNT_EXPONENT: f64 = 0.2;
/// A repeated step's weight falls with this power of the number of nodes that take it.
pub(super) const REPEATING_NODES_EXPONENT: f64 = 0.5;
/// A repeated step's weight grows with this power of its node's suspicion.
pub(super) const REPETITION_SUSPICION_EXPONENT: f64 = 0.5;
/// Scales the weight of a repeated step that changes its node's state.
pub(super) const PROGRESS_FACTOR: f64 = 0.3;
/// Scales the weights of facts and of recent steps in a run that is stuck.
pub(super) const BEFORE_REPETITION_FACTOR: f64 = 0.5;

// Facts.

/// The weight of a `Fact::Name`, relative to a `Fact::Numbered`.
pub(super) const NAME_FACTOR: f64 = 1.0;
/// The relative weight of a `Fact::Number`.
pub(super) const NUMBER_FACTOR: f64 = 0.4;
/// The relative weight of a `Fact::Word`.
pub(super) const WORD_FACTOR: f64 = 0.4;
/// Scales the weight of a fact at other nodes than those that the search follows.
pub(super) const OTHER_NODE_FACTOR: f64 = 0.3;
/// The weight falls with this power of the number of steps that name the fact.
pub(super) const COMMON_FACT_EXPONENT: f64 = 0.4;
/// How much a fact's weight decays at each unusual step, going back in time.
pub(super) const MENTION_DECAY: f64 = 0.5;
/// The share of a fact's weight for the step that mentions it first at a node.
pub(super) const FIRST_MENTION_SHARE: f64 = 0.5;
/// How far a rare fact of the violation compensates for a step's low surprise.
pub(super) const RARE_FACT_EXPONENT: f64 = 0.8;
/// Replaces `RARE_FACT_EXPONENT` for a fact of a chosen event.
pub(super) const PASSED_RARE_FACT_EXPONENT: f64 = 0.4;

// Factors for the weight that a chosen event passes on.

/// To the step that caused the event.
pub(super) const CAUSE_FACTOR: f64 = 2.0;
/// From each cause to its own cause.
pub(super) const CAUSE_CHAIN_FACTOR: f64 = 0.5;
/// A further factor for the step that armed a timer.
pub(super) const TIMER_FACTOR: f64 = 0.3;
/// To the steps in which the event's messages arrived.
pub(super) const ARRIVAL_FACTOR: f64 = 0.3;
/// To the steps whose writes the event undid.
pub(super) const UNDONE_FACTOR: f64 = 2.0;
/// To the next start of the process that the event ended.
pub(super) const RESTART_FACTOR: f64 = 2.0;
/// To the last steps of that process.
pub(super) const BEFORE_CRASH_FACTOR: f64 = 0.7;
/// To the steps that mention the event's facts.
pub(super) const FACTS_FACTOR: f64 = 1.0;
