//! Plants many mistakes in one tree: each function that canaries change has its original body and theirs, and
//! an environment variable chooses the canary whose bodies run.
//!
//! So one build serves all canaries. For this, a canary may change only the bodies of functions.

use std::collections::BTreeMap;
use std::ops::Range;

use syn::visit::Visit;
use syn::{Block, ImplItemFn, ItemFn, TraitItemFn};

use crate::Error;
use crate::canary_patch::Canary;
use crate::source_tree_copy::Files;

/// Names the canary whose mistake the built program makes, or several with commas between them.
pub(crate) const CHOICE_VARIABLE: &str = "QUORATE_CANARY";

/// Plants all of `canaries` in `files`.
pub(crate) fn plant(files: &mut Files, canaries: &[Canary]) -> Result<(), Error> {
    // By file, the changed sources, each with the number of its canary.
    let mut changed: BTreeMap<String, Vec<(usize, Source)>> = BTreeMap::new();
    for (number, canary) in canaries.iter().enumerate() {
        for (target, content) in canary.apply(files)? {
            let wrong = |problem: &str| Error::Patch {
                file: canary.file.clone(),
                problem: format!("{target}: {problem}"),
            };
            let source = Source::parse(content).map_err(|error| wrong(&error.to_string()))?;
            if !source.differs_in_bodies_only(&Source::of(files, &target)?) {
                return Err(wrong("it changes more than the bodies of functions"));
            }
            changed.entry(target).or_default().push((number, source));
        }
    }
    for (target, variants) in &changed {
        let merged = merge(&Source::of(files, target)?, variants);
        files.insert(target.clone(), merged.into_bytes());
    }
    let names: Vec<&str> = canaries.iter().map(|canary| canary.name.as_str()).collect();
    let roots = changed.keys().filter_map(|target| target.split_once("/src/"));
    let mut roots: Vec<String> = roots.map(|(root, _)| format!("{root}/src/lib.rs")).collect();
    roots.dedup();
    for root in roots {
        files.entry(root).or_default().extend(choice(&names).into_bytes());
    }
    Ok(())
}

/// The code, for the root of a crate, that reads the choice of the canary.
fn choice(names: &[&str]) -> String {
    let count = names.len();
    format!(
        "
/// Whether the environment chooses the canary of this number.
pub(crate) fn is_planted(canary: usize) -> bool {{
    static CHOSEN: std::sync::LazyLock<[bool; {count}]> = std::sync::LazyLock::new(|| {{
        let chosen = std::env::var(\"{CHOICE_VARIABLE}\").unwrap_or_default();
        {names:?}.map(|known| chosen.split(',').any(|name| name == known))
    }});
    CHOSEN[canary]
}}
"
    )
}

/// The original source, in which each changed body stands beside the variants' bodies.
fn merge(original: &Source, variants: &[(usize, Source)]) -> String {
    let mut merged = String::new();
    let mut end = 0;
    for (index, body) in original.bodies.iter().enumerate() {
        let own = &original.text[body.clone()];
        let others = variants.iter().map(|(number, source)| (number, source.body(index)));
        let choices: String = others
            .filter(|(_, theirs)| *theirs != own)
            .map(|(number, theirs)| format!("if crate::is_planted({number}) {theirs} else "))
            .collect();
        merged += &original.text[end..body.start];
        merged +=
            &if choices.is_empty() { own.to_owned() } else { format!("{{ {choices}{own} }}") };
        end = body.end;
    }
    merged + &original.text[end..]
}

/// A source file, and the places of its functions' bodies. A nested function belongs to the outer body.
struct Source {
    text: String,
    bodies: Vec<Range<usize>>,
}

impl Source {
    fn parse(text: String) -> syn::Result<Source> {
        let mut bodies = Bodies::default();
        bodies.visit_file(&syn::parse_file(&text)?);
        Ok(Source { text, bodies: bodies.0 })
    }

    /// The file `target` as it is without canaries.
    fn of(files: &Files, target: &str) -> Result<Source, Error> {
        let text = String::from_utf8_lossy(&files[target]).into_owned();
        Source::parse(text).map_err(|error| Error::Build(format!(": {target}: {error}")))
    }

    fn body(&self, index: usize) -> &str {
        &self.text[self.bodies[index].clone()]
    }

    fn differs_in_bodies_only(&self, other: &Source) -> bool {
        self.without_bodies() == other.without_bodies()
    }

    fn without_bodies(&self) -> Vec<&str> {
        let starts = std::iter::once(0).chain(self.bodies.iter().map(|body| body.end));
        let ends = self.bodies.iter().map(|body| body.start).chain([self.text.len()]);
        starts.zip(ends).map(|(start, end)| &self.text[start..end]).collect()
    }
}

#[derive(Default)]
struct Bodies(Vec<Range<usize>>);

impl Bodies {
    fn add(&mut self, block: &Block) {
        let braces = block.brace_token.span;
        self.0.push(braces.open().byte_range().start..braces.close().byte_range().end);
    }
}

impl<'ast> Visit<'ast> for Bodies {
    fn visit_item_fn(&mut self, function: &'ast ItemFn) {
        self.add(&function.block);
    }

    fn visit_impl_item_fn(&mut self, function: &'ast ImplItemFn) {
        self.add(&function.block);
    }

    fn visit_trait_item_fn(&mut self, function: &'ast TraitItemFn) {
        function.default.iter().for_each(|block| self.add(block));
    }
}
