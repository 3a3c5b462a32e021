//! Runs unchanged Linux programs under a seed.
//!
//! A file describes a [`Cluster`], a seed draws a [`Plan`] from it, and the plan runs. The two are a
//! subject and a schedule of `quorate-engine`, whose campaigns run, shrink and report them. A plan can
//! also be read from the repro file of any failure of `quorate run`, `quorate test` or `quorate crash`.
//!
//! That no run has failed is no pass yet. [`run_campaign`] also says what the campaign can show for one.

pub use quorate_run_core::{
    Choice, Cluster, ComposeFiles, FiguresLog, ImageSources, Plan, RunFigures, archive,
    run_campaign, check_machine, debug, way_between,
};
// A front end registers its table of repro files by being linked.
use quorate_run_crash as _;
use quorate_run_test as _;
