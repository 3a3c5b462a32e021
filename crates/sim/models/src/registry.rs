//! The list of models, the bounds of their sizes, and the ways to run one.

use std::fmt;
use std::net::SocketAddr;

use crate::default_search::{DefaultSearch, Extent, enclosing_sizes};
use crate::frames::Frames;
use crate::raft_implementation::liveness::Liveness;
use crate::raft_implementation::per_message_model::Core;
use crate::raft_implementation::per_round_model::Rounds;
use crate::report::{Outcome, Replay, Report};
use crate::run_options::{Planted, Request, RunOptions};
use crate::search::{self, Model};
use crate::size_parameter::{Bounds, Parameter, Sizes};
#[cfg(feature = "stateright")]
use crate::with_stateright::{self, election};
use crate::{atomic_spec, message_spec};

/// A model of the registry.
#[derive(Debug)]
pub struct ModelInfo {
    /// The name by which [`run`] and [`explore`] know it.
    pub name: &'static str,
    /// A description in one line.
    pub summary: &'static str,
    /// What kind of properties it checks, and so what its mistakes break.
    pub checks: Checks,
    /// The parameters of its size, with their bounds.
    pub sizes: &'static [(Parameter, Bounds)],
    /// The mistakes that can be planted in it, to test that a search finds them.
    pub mistakes: &'static [Planted],
    /// The default searches, each with the sizes that differ from the defaults in `sizes`.
    searches: &'static [(&'static [(Parameter, u8)], Extent)],
    runner: &'static dyn Runner,
}

/// The kind of a model's properties.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checks {
    /// Nothing bad ever happens. The proof covers this at every size.
    Safety,
    /// The cluster recovers. The proof says nothing about this.
    Liveness,
}

/// Builds a model and runs it. The defaults are those of a build without the feature `stateright`.
trait Runner: fmt::Debug + Send + Sync {
    fn run(&self, _: &Request, _: &RunOptions) -> Result<Report, Error> {
        Err(Error::NeedsStateright)
    }

    fn replay(&self, _: &Request, _steps: &[String]) -> Result<Replay, Error> {
        Err(Error::NeedsStateright)
    }

    fn frames(&self, _: &Request, _: &[String], _violated: Option<&str>) -> Result<Frames, Error> {
        Err(Error::NeedsStateright)
    }

    /// Serves the Explorer until the process ends.
    fn explore(&self, _: &Request, _: SocketAddr) -> Result<(), Error> {
        Err(Error::NeedsStateright)
    }
}

/// Whether stateright does this search. It has no walks, and the other models are too large for it.
fn is_by_stateright(model: &str, options: &RunOptions) -> bool {
    model == "election"
        || cfg!(feature = "stateright") && model == "joint" && options.walk.is_none()
}

/// The models that implement our own trait, each built by this function.
struct Searched<M>(fn(&Request) -> M);

impl<M> fmt::Debug for Searched<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Searched")
    }
}

impl<M: Model> Runner for Searched<M> {
    fn run(&self, request: &Request, options: &RunOptions) -> Result<Report, Error> {
        #[cfg(feature = "stateright")]
        if is_by_stateright(request.model, options) {
            return Ok(with_stateright::run(request, self.0, options));
        }
        Ok(search::run(request, (self.0)(request), options))
    }

    fn replay(&self, request: &Request, steps: &[String]) -> Result<Replay, Error> {
        Ok(search::replay(&(self.0)(request), steps))
    }

    fn frames(
        &self,
        request: &Request,
        steps: &[String],
        violated: Option<&str>,
    ) -> Result<Frames, Error> {
        let model = (self.0)(request);
        Ok(model.frames(&search::follow(&model, steps), violated))
    }

    #[cfg(feature = "stateright")]
    fn explore(&self, request: &Request, address: SocketAddr) -> Result<(), Error> {
        with_stateright::explore(request.model, (self.0)(request), address)
            .map_err(|source| Error::Address { address, source })
    }
}

/// The model `election`, which stateright searches.
#[derive(Debug)]
struct Election;

#[cfg(not(feature = "stateright"))]
impl Runner for Election {}

#[cfg(feature = "stateright")]
impl Runner for Election {
    fn run(&self, request: &Request, options: &RunOptions) -> Result<Report, Error> {
        Ok(election::run(request, options))
    }

    fn replay(&self, request: &Request, steps: &[String]) -> Result<Replay, Error> {
        Ok(election::replay(request, steps))
    }

    fn frames(
        &self,
        request: &Request,
        steps: &[String],
        violated: Option<&str>,
    ) -> Result<Frames, Error> {
        Ok(election::frames(request, steps, violated))
    }

    fn explore(&self, request: &Request, address: SocketAddr) -> Result<(), Error> {
        election::explore(request, address).map_err(|source| Error::Address { address, source })
    }
}

/// Why a model could not be run. Each message says what to do instead.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// No model of that name is registered.
    #[error("there is no model named {name:?}; the models are: {known}")]
    UnknownModel {
        /// The unknown name.
        name: String,
        /// The registered names, separated by commas.
        known: String,
    },
    /// A size is outside the model's bounds.
    #[error("model {model} takes {min} to {max} {parameter}, not {asked}")]
    Size {
        /// The model's name.
        model: &'static str,
        /// The parameter.
        parameter: Parameter,
        /// The requested size.
        asked: u8,
        /// Smallest size allowed.
        min: u8,
        /// Largest size allowed.
        max: u8,
    },
    /// The model does not have this parameter.
    #[error("model {model} has no size {parameter}; 'quorate model' lists what it has")]
    NoSuchSize {
        /// The model's name.
        model: &'static str,
        /// The parameter.
        parameter: Parameter,
    },
    /// The model has no mistake of that name.
    #[error("model {model} knows no mistake {name:?}; its mistakes are: {known}")]
    UnknownMistake {
        /// The model's name.
        model: &'static str,
        /// The unknown name.
        name: String,
        /// The names of its mistakes, separated by commas.
        known: String,
    },
    /// The model has no property of that name.
    #[error("model {model} has no property {name:?} at this size; its properties are: {known}")]
    UnknownProperty {
        /// The model's name.
        model: &'static str,
        /// The unknown name.
        name: String,
        /// The names of its properties, separated by commas.
        known: String,
    },
    /// The model runs the shipped code, in which only canaries can plant mistakes.
    #[error(
        "model {model} is the shipped code, and makes no mistakes of its own; \
         tests/canaries/README.md tells how to plant some"
    )]
    NoMistakes {
        /// The model's name.
        model: &'static str,
    },
    /// Our own search runs in one thread, and the caller asked for several.
    #[error("model {model} is searched in one thread: leave the others out")]
    OneThread {
        /// The model's name.
        model: &'static str,
    },
    /// Stateright searches the model, and it has no random walks that keep their first discovery.
    #[error("model {model} can only be searched: leave the walk out")]
    NoWalks {
        /// The model's name.
        model: &'static str,
    },
    /// This build lacks stateright.
    #[error(
        "the model election and the explorer need stateright, and this program was built without it: \
         build it with the feature stateright"
    )]
    NeedsStateright,
    /// The Explorer's address cannot be listened on.
    #[error("cannot serve the explorer on {address}: {source}; choose another address or port")]
    Address {
        /// The address.
        address: SocketAddr,
        /// The error of the operating system.
        source: std::io::Error,
    },
}

/// All models, in the order in which a list should show them.
pub fn registry() -> &'static [ModelInfo] {
    MODELS
}

const fn bounds(default: u8, min: u8, max: u8) -> Bounds {
    Bounds { default, min, max }
}

/// A mistake that the search finds in the model's first default size.
const fn planted(name: &'static str) -> Planted {
    Planted { name, sizes: &[] }
}

/// With one more election few spaces can be searched whole, but harm lies near their start.
const MAX_STATES_FOR_HARM: u64 = 1_000_000;

/// Only with more than three servers can a repeated vote complete a quorum.
const FIVE_SERVERS: &[(Parameter, u8)] = &[(Parameter::Servers, 5), (Parameter::Terms, 1)];
/// One term appends a change, the second truncates it, and the third goes by the stale group.
const THREE_TERMS: &[(Parameter, u8)] = &[(Parameter::Terms, 3), (Parameter::Entries, 2)];

const MODELS: &[ModelInfo] = &[
    ModelInfo {
        name: "election",
        summary: "Raft's leader election, one message at a time, with crashes and an unreliable \
                  network",
        checks: Checks::Safety,
        sizes: &[
            (Parameter::Servers, bounds(3, 3, 5)),
            (Parameter::Terms, bounds(2, 1, 4)),
            (Parameter::Crashes, bounds(1, 1, 3)),
        ],
        mistakes: &[
            planted("forgets-vote"),
            planted("forgets-term"),
            planted("votes-twice"),
            planted("answers-before-persisting"),
            planted("asks-before-persisting"),
            planted("skips-log-check"),
            planted("compares-length-only"),
            planted("accepts-older-term"),
            planted("counts-older-votes"),
            Planted { name: "counts-repeated-votes", sizes: FIVE_SERVERS },
            planted("small-quorum"),
        ],
        searches: &[(&[], Extent::Whole), (FIVE_SERVERS, Extent::Whole)],
        runner: &Election,
    },
    ModelInfo {
        name: "raft",
        summary: "Raft's elections, log replication and commits, each as one atomic step",
        sizes: &[
            (Parameter::Servers, bounds(3, 3, 5)),
            (Parameter::Terms, bounds(4, 2, 4)),
            (Parameter::Entries, bounds(2, 1, 3)),
        ],
        mistakes: &[
            planted("skips-log-check"),
            planted("compares-length-only"),
            planted("votes-twice"),
            planted("commits-older-term"),
        ],
        ..ATOMIC
    },
    ModelInfo {
        name: "joint",
        summary: "Raft in atomic steps, while joint consensus changes the voters from n0 n1 n2 \
                  to n2 n3 n4",
        mistakes: &[
            planted("joint-only-new"),
            planted("joint-only-old"),
            Planted { name: "keeps-group-on-truncation", sizes: THREE_TERMS },
            planted("skips-joint-group"),
        ],
        searches: &[(&[], Extent::Whole), (THREE_TERMS, Extent::Whole)],
        ..ATOMIC
    },
    ModelInfo {
        name: "growth",
        summary: "Raft in atomic steps, while a cluster of three adds two voters, one at a time",
        sizes: &[(Parameter::Terms, bounds(2, 2, 4)), (Parameter::Entries, bounds(3, 3, 3))],
        mistakes: &[planted("changes-while-changing")],
        ..ATOMIC
    },
    ModelInfo {
        name: "rivals",
        summary: "Raft in atomic steps, while rival leaders of a cluster of four add or remove a \
                  voter",
        sizes: &[(Parameter::Terms, bounds(3, 2, 4)), (Parameter::Entries, bounds(2, 2, 3))],
        mistakes: &[planted("changes-before-own-commit")],
        ..ATOMIC
    },
    ModelInfo {
        name: "messages",
        summary: "Raft with a read, one message at a time, with crashes, slow disks and an \
                  unreliable network",
        sizes: &[
            (Parameter::Servers, bounds(3, 3, 5)),
            (Parameter::Terms, bounds(4, 2, 4)),
            (Parameter::Entries, bounds(2, 1, 3)),
            (Parameter::Crashes, bounds(1, 0, 3)),
        ],
        mistakes: &[
            planted("skips-log-check"),
            planted("compares-length-only"),
            planted("votes-twice"),
            planted("forgets-vote"),
            planted("commits-older-term"),
            planted("counts-unsynced"),
            planted("truncates-always"),
            planted("commits-unmatched"),
            planted("reads-before-own-commit"),
        ],
        ..MESSAGES
    },
    ModelInfo {
        name: "handover",
        summary: "Raft one message at a time, while joint consensus changes the voters from n0 \
                  to n1 n2",
        mistakes: &[planted("joint-only-new")],
        ..MESSAGES
    },
    ModelInfo {
        name: "core-raft",
        summary: "The store's Raft code, with each election or exchange with a follower as one \
                  atomic step",
        sizes: &[
            (Parameter::Servers, bounds(3, 3, 5)),
            (Parameter::Elections, bounds(4, 1, 5)),
            (Parameter::Entries, bounds(1, 0, 3)),
            (Parameter::Crashes, bounds(0, 0, 3)),
            (Parameter::Snapshots, bounds(0, 0, 3)),
        ],
        searches: &[(&[], Extent::Whole)],
        ..CORE_ROUNDS
    },
    ModelInfo {
        name: "core-joint",
        summary: "The store's Raft code, while joint consensus changes the voters from n0 n1 n2 \
                  to n2 n3 n4",
        ..CORE_ROUNDS
    },
    ModelInfo {
        name: "core-growth",
        summary: "The store's Raft code, while a cluster of three adds two voters, one at a time",
        ..CORE_ROUNDS
    },
    ModelInfo {
        name: "core-rivals",
        summary: "The store's Raft code, while rival leaders of a cluster of four add or remove \
                  a voter",
        // Two canaries need a snapshot. They need no second election, which would multiply the space.
        searches: &[
            (&[], Extent::Whole),
            (&[(Parameter::Elections, 1), (Parameter::Snapshots, 1)], Extent::Whole),
            (ONE_WRITE, Extent::Whole),
        ],
        ..CORE_ROUNDS
    },
    ModelInfo {
        name: "core-learners",
        summary: "The store's Raft code, while a cluster of three adds two learners and promotes \
                  them",
        ..CORE_ROUNDS
    },
    ModelInfo {
        name: "core-messages",
        summary: "The store's Raft code, one message at a time, with crashes, slow disks and \
                  snapshots",
        sizes: &[
            (Parameter::Servers, bounds(3, 3, 5)),
            (Parameter::Elections, bounds(2, 1, 4)),
            (Parameter::Entries, bounds(0, 0, 3)),
            (Parameter::Crashes, bounds(0, 0, 3)),
            (Parameter::Snapshots, bounds(0, 0, 3)),
        ],
        ..CORE_MESSAGES
    },
    ModelInfo {
        name: "core-handover",
        summary: "The store's Raft code, one message at a time, while the voters change from n0 \
                  to n1 n2",
        ..CORE_MESSAGES
    },
    ModelInfo {
        name: "core-liveness",
        summary: "The store's Raft code has to recover from every state, once all but one of three \
                  servers stay connected",
        mistakes: &[planted("skips-pre-vote"), planted("skips-check-quorum")],
        searches: &[
            (&[(Parameter::Elections, 3), (Parameter::Entries, 1)], Extent::Whole),
            (&[(Parameter::Crashes, 1), (Parameter::Snapshots, 1)], Extent::Whole),
        ],
        ..CORE_LIVENESS
    },
    ModelInfo {
        name: "core-liveness-joint",
        summary: "The store's Raft code has to recover, while joint consensus changes the voters \
                  from n0 n1 n2 to n1 n2 n3",
        mistakes: &[planted("only-voters-stand"), planted("drops-auto-leave")],
        ..CORE_LIVENESS
    },
];

/// The common parts of the models of liveness.
const CORE_LIVENESS: ModelInfo = ModelInfo {
    checks: Checks::Liveness,
    sizes: CORE_CHANGES,
    searches: &[(&[], Extent::Whole), (ONE_WRITE, Extent::Whole)],
    runner: &Searched(Liveness::of),
    ..ATOMIC
};

/// The common parts of the models with atomic steps.
const ATOMIC: ModelInfo = ModelInfo {
    name: "",
    summary: "",
    checks: Checks::Safety,
    sizes: &[(Parameter::Terms, bounds(2, 2, 4)), (Parameter::Entries, bounds(3, 2, 3))],
    mistakes: &[],
    searches: &[(&[], Extent::Whole)],
    runner: &Searched(atomic_spec::model),
};

/// The common parts of the models with messages.
const MESSAGES: ModelInfo = ModelInfo {
    sizes: &[
        (Parameter::Terms, bounds(2, 2, 4)),
        (Parameter::Entries, bounds(3, 2, 3)),
        (Parameter::Crashes, bounds(0, 0, 3)),
    ],
    runner: &Searched(message_spec::model),
    ..ATOMIC
};

/// The common parts of the shipped core's models in rounds.
const CORE_ROUNDS: ModelInfo = ModelInfo {
    sizes: CORE_CHANGES,
    searches: &[(&[], Extent::Whole), (ONE_WRITE, Extent::Whole)],
    runner: &Searched(Rounds::of),
    ..ATOMIC
};

/// Without a client's entry, a search would never run the code that commits one. With two elections as
/// well, it would take too long for a default.
const ONE_WRITE: &[(Parameter, u8)] = &[(Parameter::Elections, 1), (Parameter::Entries, 1)];

/// The common parts of the shipped core's models with messages. Two elections already have
/// too many states, and an acknowledgement of an older term takes four to do harm.
const CORE_MESSAGES: ModelInfo = ModelInfo {
    sizes: CORE_CHANGES,
    searches: &[(
        &[(Parameter::Elections, 4), (Parameter::Entries, 2), (Parameter::Crashes, 1)],
        Extent::Walks(5_000_000),
    )],
    runner: &Searched(Core::of),
    ..ATOMIC
};

const CORE_CHANGES: &[(Parameter, Bounds)] = &[
    (Parameter::Elections, bounds(2, 1, 4)),
    (Parameter::Entries, bounds(0, 0, 3)),
    (Parameter::Crashes, bounds(0, 0, 3)),
    (Parameter::Snapshots, bounds(0, 0, 3)),
];

/// Searches the space of the model called `name` and reports on every property. Of several
/// default searches it returns the [deciding](Report::deciding) report.
///
/// # Errors
/// [`Error::UnknownModel`]; [`Error::Size`], [`Error::NoSuchSize`] or [`Error::UnknownMistake`] if
/// the model does not have the size or the mistake; [`Error::NeedsStateright`] for `election` in a
/// build without stateright.
pub fn run(name: &str, options: &RunOptions) -> Result<Report, Error> {
    Ok(Report::deciding(&run_each(name, options)?).clone())
}

/// Like [`run`], with a report for each search. Only the last one may be other than sound.
///
/// # Errors
/// Like [`run`].
pub fn run_each(name: &str, options: &RunOptions) -> Result<Vec<Report>, Error> {
    let model = find(name)?;
    let searches = match options.sizes.is_empty() && options.walk.is_none() {
        true => {
            let usual = model.default_searches().into_iter().map(|search| search.options(options));
            usual.chain(model.search_for_harm(options)).collect()
        }
        false => vec![model.with_one_size(options)],
    };
    model.check_properties(&model.with_one_size(options))?;
    let mut reports: Vec<Report> = Vec::new();
    for options in searches {
        if reports.iter().all(|report| report.outcome() == Outcome::Sound) {
            reports.push(model.runner.run(&model.request(&options)?, &options)?);
        }
    }
    Ok(reports)
}

/// Serves stateright's Explorer for the model called `name` as a web page on `address`, until the
/// process ends. Only `options.sizes` and `options.mistake` matter: the reader chooses the steps.
///
/// # Errors
/// Like [`run`]; [`Error::Address`] if the address cannot be listened on;
/// [`Error::NeedsStateright`] for every model in a build without stateright.
pub fn explore(name: &str, options: &RunOptions, address: SocketAddr) -> Result<(), Error> {
    let model = find(name)?;
    model.runner.explore(&model.request(&model.with_one_size(options))?, address)
}

/// Takes `steps` through the model called `name` again: those of a [`Trail`](crate::Trail). Only
/// `options.sizes` and `options.mistake` matter.
///
/// # Errors
/// Like [`run`].
pub fn replay(name: &str, options: &RunOptions, steps: &[String]) -> Result<Replay, Error> {
    let model = find(name)?;
    model.runner.replay(&model.request_for(steps, options)?, steps)
}

/// The picture of those steps that [`replay`] can take. `violated` is the property that they break,
/// if any.
///
/// # Errors
/// Like [`run`].
pub fn frames(
    name: &str,
    options: &RunOptions,
    steps: &[String],
    violated: Option<&str>,
) -> Result<Frames, Error> {
    let model = find(name)?;
    model.runner.frames(&model.request_for(steps, options)?, steps, violated)
}

fn find(name: &str) -> Result<&'static ModelInfo, Error> {
    registry().iter().find(|model| model.name == name).ok_or_else(|| Error::UnknownModel {
        name: name.to_owned(),
        known: registry().iter().map(|model| model.name).collect::<Vec<_>>().join(", "),
    })
}

impl ModelInfo {
    /// The searches of a run that names no size, in order. Together they find each of the model's
    /// mistakes, and each canary that names the model.
    pub fn default_searches(&self) -> Vec<DefaultSearch> {
        let defaults = self.sizes.iter().map(|(parameter, bounds)| (*parameter, bounds.default));
        let search = |&(sizes, extent): &(&[(Parameter, u8)], Extent)| DefaultSearch {
            sizes: defaults.clone().chain(sizes.iter().copied()).collect(),
            extent,
        };
        self.searches.iter().map(search).collect()
    }

    /// The default sizes are enough to break each rule. Harm takes another election after that.
    fn search_for_harm(&self, options: &RunOptions) -> Option<RunOptions> {
        let is_needed = options.only_harm && self.checks == Checks::Safety;
        let first = self.default_searches().into_iter().next().filter(|_| is_needed)?;
        let mut further = first.options(options);
        let counts_elections = |it: &&_| matches!(it, (Parameter::Elections | Parameter::Terms, _));
        let (parameter, bounds) = self.sizes.iter().find(counts_elections)?;
        let size = further.sizes.get_mut(parameter).filter(|size| **size < bounds.max)?;
        *size += 1;
        further.state_limit = further.state_limit.into_iter().chain([MAX_STATES_FOR_HARM]).min();
        Some(further)
    }

    /// Refuses to do without a property that the model does not have.
    fn check_properties(&self, options: &RunOptions) -> Result<(), Error> {
        for name in &options.without {
            let known = self.runner.replay(&self.request(options)?, &[])?.properties;
            if !known.contains(&name.as_str()) {
                let (name, known) = (name.clone(), known.join(", "));
                return Err(Error::UnknownProperty { model: self.name, name, known });
            }
        }
        Ok(())
    }

    /// A walk and the Explorer have one size, which need not be small.
    fn with_one_size(&self, options: &RunOptions) -> RunOptions {
        let mut options = options.clone();
        if options.sizes.is_empty() {
            options.sizes = enclosing_sizes(&self.default_searches());
        }
        options
    }

    /// Without sizes, the steps may be those of any default search.
    fn request_for(&self, steps: &[String], options: &RunOptions) -> Result<Request, Error> {
        if options.sizes.is_empty() {
            for search in self.default_searches() {
                let request = self.request(&search.options(options))?;
                if self.runner.replay(&request, steps)?.possible.is_none() {
                    return Ok(request);
                }
            }
        }
        self.request(&self.with_one_size(options))
    }

    fn request(&self, options: &RunOptions) -> Result<Request, Error> {
        let known = |parameter: &Parameter| self.sizes.iter().any(|(known, _)| known == parameter);
        if let Some(parameter) = options.sizes.keys().find(|parameter| !known(parameter)) {
            return Err(Error::NoSuchSize { model: self.name, parameter: *parameter });
        }
        let mistake = options.mistake.as_deref().map(|asked| {
            self.mistakes.iter().find(|known| known.name == asked).ok_or_else(|| {
                let known: Vec<_> = self.mistakes.iter().map(|known| known.name).collect();
                let (model, name, known) = (self.name, asked.to_owned(), known.join(", "));
                match known.is_empty() {
                    true => Error::NoMistakes { model },
                    false => Error::UnknownMistake { model, name, known },
                }
            })
        });
        let mistake = mistake.transpose()?;
        let mut sizes = Sizes::new();
        for &(parameter, Bounds { default, min, max }) in self.sizes {
            let asked = options.sizes.get(&parameter).copied().unwrap_or(default);
            if !(min..=max).contains(&asked) {
                return Err(Error::Size { model: self.name, parameter, asked, min, max });
            }
            sizes.insert(parameter, asked);
        }
        let is_by_stateright = is_by_stateright(self.name, options);
        if options.walk.is_some() && is_by_stateright {
            return Err(Error::NoWalks { model: self.name });
        }
        if options.threads.is_some_and(|threads| threads.get() > 1) && !is_by_stateright {
            return Err(Error::OneThread { model: self.name });
        }
        Ok(Request { model: self.name, sizes, mistake: mistake.map(|mistake| mistake.name) })
    }
}

#[cfg(test)]
mod tests {
    #[cfg(feature = "stateright")]
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn the_error_for_an_unknown_model_lists_all_models() {
        let error = run("elections", &RunOptions::default()).expect_err("no such model");
        assert_eq!(
            error.to_string(),
            "there is no model named \"elections\"; the models are: election, raft, joint, growth, \
             rivals, messages, handover, core-raft, core-joint, core-growth, core-rivals, \
             core-learners, core-messages, core-handover, core-liveness, core-liveness-joint"
        );
    }

    #[test]
    fn the_error_for_a_size_out_of_bounds_names_the_bounds() {
        let options = |parameter, size| RunOptions {
            sizes: [(parameter, size)].into(),
            ..RunOptions::default()
        };
        let error = run("election", &options(Parameter::Servers, 7)).expect_err("seven do not fit");
        assert_eq!(error.to_string(), "model election takes 3 to 5 servers, not 7");
        let error =
            run("joint", &options(Parameter::Crashes, 1)).expect_err("nobody crashes there");
        assert!(error.to_string().starts_with("model joint has no size crashes"), "{error}");
    }

    #[test]
    fn the_error_for_an_unknown_mistake_lists_the_known_ones() {
        let options = RunOptions { mistake: Some("haste".into()), ..RunOptions::default() };
        let error = run("growth", &options).expect_err("no such mistake");
        assert_eq!(
            error.to_string(),
            "model growth knows no mistake \"haste\"; its mistakes are: changes-while-changing"
        );
    }

    #[test]
    #[cfg(not(feature = "stateright"))]
    fn a_build_without_stateright_says_that_it_is_missing() {
        let address = ([127, 0, 0, 1], 0).into();
        let options = RunOptions::default();
        let searched = run("election", &options).expect_err("stateright is missing");
        let explored = explore("raft", &options, address).expect_err("stateright is missing");
        for error in [searched, explored] {
            assert!(error.to_string().contains("built without it"), "{error}");
        }
    }

    #[test]
    #[cfg(feature = "stateright")]
    fn an_address_in_use_is_an_error_and_no_panic() {
        let taken = TcpListener::bind("127.0.0.1:0").expect("some port is free");
        let address = taken.local_addr().expect("a bound socket has an address");
        let error = explore("election", &RunOptions::default(), address).expect_err("in use");
        assert!(matches!(error, Error::Address { .. }), "{error}");
    }

    #[test]
    #[cfg(feature = "stateright")]
    #[expect(
        clippy::disallowed_methods,
        reason = "the explorer serves until the process ends, so it needs a thread of its own"
    )]
    fn the_explorer_answers_on_its_address() {
        use std::io::{Read, Write};

        let free = TcpListener::bind("127.0.0.1:0").expect("some port is free");
        let address = free.local_addr().expect("a bound socket has an address");
        drop(free);
        std::thread::spawn(move || explore("election", &RunOptions::default(), address));
        let mut stream = (0..500)
            .find_map(|_| {
                std::thread::sleep(std::time::Duration::from_millis(10));
                std::net::TcpStream::connect(address).ok()
            })
            .expect("the explorer listens within five seconds");
        stream.write_all(b"GET /.states HTTP/1.0\r\n\r\n").expect("the explorer reads a request");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("the explorer answers in UTF-8");
        assert!(answer.starts_with("HTTP/1.0 200"), "{answer}");
        assert!(answer.contains("Diverged"), "an initial state is shown: {answer}");
    }
}
