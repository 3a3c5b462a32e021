//! Turns what `schemars` derives for a configuration file into its JSON Schema in `docs/schemas`,
//! and into its page in `docs/reference`.
//!
//! A field's doc comment is its description. If the last paragraph begins with `Default:`, it gives
//! the default: in words, or as a value in backticks, which [`assert_defaults`] tries out. Serde's
//! own defaults of integers, booleans and enums need no such paragraph. `schemars` ignores serde's
//! aliases, so a field repeats its alias as `x-alias`.

mod defaults;
mod fields;
mod for_editors;
mod normalize;
mod page;

pub use defaults::assert_defaults;
pub use fields::{field_mut, for_each_schema};
pub use for_editors::assert_schema_file;
pub use normalize::normalize;
pub use page::{assert_page, render_fields, render_file};
