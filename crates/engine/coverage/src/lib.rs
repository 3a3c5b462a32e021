//! What a run has reached. A simulator observes that, and a campaign searches by it and reports it.
//! With these types between them, the simulated Linux needs to know nothing of campaigns.

mod fault_points;
mod features;
mod source_lines;

pub use fault_points::{PointClass, PointName};
pub use features::{BranchPoint, Coverage, Feature, FeatureKind, MAX_VALUES, ids_of, name_of};
pub use source_lines::{FileCoverage, LineHits, SourceCoverage, SourceFile};
