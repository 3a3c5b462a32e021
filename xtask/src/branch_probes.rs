//! Puts a probe into each branch of the core's source, which prints the branch's number when it is first taken.
//!
//! LLVM's coverage would need tools of just the compiler's version, and a nightly compiler for branches.

use std::collections::BTreeSet;

use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{Arm, Block, Expr, ExprIf, ImplItemFn, ItemFn, ItemMod, LocalInit, Signature};

use crate::Error;
use crate::source_tree_copy::Files;

const CRATES: [&str; 4] = ["raft", "wal", "mvcc", "member"];
/// The beginning of a probe's line on the standard error.
pub(crate) const TAKEN: &str = "takes branch ";
const MAX_CODE_CHARS: usize = 70;

/// A function's entry, a side of an `if` or a `let … else`, or an arm of a `match`.
#[derive(Debug)]
pub(crate) struct Branch {
    pub(crate) file: String,
    pub(crate) line: usize,
    pub(crate) function: String,
    pub(crate) code: String,
}

/// Inserts the probes, and returns their branches by number.
pub(crate) fn insert(files: &mut Files) -> Result<Vec<Branch>, Error> {
    let (mut branches, mut roots) = (Vec::new(), BTreeSet::new());
    for (file, content) in files.iter_mut() {
        let Some(name) =
            CRATES.iter().find(|it| file.starts_with(&format!("crates/store/{it}/src/")))
        else {
            continue;
        };
        if file.ends_with(".rs") && !file.contains("tests") {
            *content = probed(file, &String::from_utf8_lossy(content), &mut branches)?.into_bytes();
            roots.insert(format!("crates/store/{name}/src/lib.rs"));
        }
    }
    for root in roots {
        files.entry(root).or_default().extend(probe_function(branches.len()).into_bytes());
    }
    Ok(branches)
}

fn probed(file: &str, source: &str, branches: &mut Vec<Branch>) -> Result<String, Error> {
    let parsed =
        syn::parse_file(source).map_err(|error| Error::Build(format!(": {file}: {error}")))?;
    let mut prober = Prober { file, source, function: None, branches, insertions: Vec::new() };
    prober.visit_file(&parsed);
    // The sort is stable, and what closes an inner branch was noted before what closes an outer one.
    prober.insertions.sort_by_key(|(at, _)| *at);
    let (mut text, mut end) = (String::new(), 0);
    for (at, code) in prober.insertions {
        text += &source[std::mem::replace(&mut end, at)..at];
        text += &code;
    }
    Ok(text + &source[end..])
}

fn probe_function(count: usize) -> String {
    format!(
        "
#[inline]
pub(crate) fn take(branch: usize) {{
    use std::sync::atomic::{{AtomicBool, Ordering::Relaxed}};
    static IS_TAKEN: [AtomicBool; {count}] = [const {{ AtomicBool::new(false) }}; {count}];
    #[cold]
    fn report(branch: usize) {{
        IS_TAKEN[branch].store(true, Relaxed);
        eprint!(\"{{}}\", format!(\"{TAKEN}{{branch}}\\n\"));
    }}
    if !IS_TAKEN[branch].load(Relaxed) {{
        report(branch);
    }}
}}
"
    )
}

struct Prober<'a> {
    file: &'a str,
    source: &'a str,
    /// `None` in constants, which cannot call a probe.
    function: Option<String>,
    branches: &'a mut Vec<Branch>,
    insertions: Vec<(usize, String)>,
}

impl Prober<'_> {
    /// The call of a new probe; nothing for a branch that only panics, which no correct run takes.
    fn probe(&mut self, word: &str, condition: &impl Spanned, body: &str) -> String {
        let panics = ["unreachable!", "panic!"]
            .iter()
            .any(|it| body.trim_start_matches(['{', ' ', '\n']).starts_with(it));
        let Some(function) = self.function.clone().filter(|_| !panics) else {
            return String::new();
        };
        let words = Vec::from_iter(self.source[condition.span().byte_range()].split_whitespace());
        let code = format!("{word} {:.MAX_CODE_CHARS$}", words.join(" "));
        let (file, line) = (self.file.to_owned(), condition.span().start().line);
        self.branches.push(Branch { file, line, function, code });
        format!(" crate::take({}); ", self.branches.len() - 1)
    }

    fn probe_block(&mut self, word: &str, condition: &impl Spanned, block: &Block) {
        let probe = self.probe(word, condition, &self.source[block.span().byte_range()]);
        self.insertions.push((block.brace_token.span.open().byte_range().end, probe));
    }

    fn probe_function(&mut self, signature: &Signature, body: &Block) {
        let name = signature.constness.is_none().then(|| signature.ident.to_string());
        let outer = std::mem::replace(&mut self.function, name);
        self.probe_block("fn", &signature.ident, body);
        self.visit_block(body);
        self.function = outer;
    }
}

impl<'ast> Visit<'ast> for Prober<'_> {
    fn visit_item_fn(&mut self, function: &'ast ItemFn) {
        self.probe_function(&function.sig, &function.block);
    }

    fn visit_impl_item_fn(&mut self, function: &'ast ImplItemFn) {
        self.probe_function(&function.sig, &function.block);
    }

    fn visit_item_mod(&mut self, module: &'ast ItemMod) {
        if !module.ident.to_string().contains("tests") {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_item_const(&mut self, _: &'ast syn::ItemConst) {}

    fn visit_expr_if(&mut self, branch: &'ast ExprIf) {
        self.probe_block("if", &branch.cond, &branch.then_branch);
        match branch.else_branch.as_ref().map(|(_, other)| &**other) {
            Some(Expr::Block(other)) => self.probe_block("unless", &branch.cond, &other.block),
            Some(_) => {}
            None => {
                let probe = self.probe("unless", &branch.cond, "");
                self.insertions
                    .push((branch.span().byte_range().end, format!(" else {{{probe}}}")));
            }
        }
        visit::visit_expr_if(self, branch);
    }

    fn visit_local_init(&mut self, init: &'ast LocalInit) {
        if let Some(Expr::Block(other)) = init.diverge.as_ref().map(|(_, other)| &**other) {
            self.probe_block("without", &init.expr, &other.block);
        }
        visit::visit_local_init(self, init);
    }

    fn visit_arm(&mut self, arm: &'ast Arm) {
        let body = arm.body.span().byte_range();
        let probe = self.probe("match", &arm.pat, &self.source[body.clone()]);
        self.insertions.push((body.start, format!("{{{probe}")));
        visit::visit_arm(self, arm);
        self.insertions.push((body.end, " }".to_owned()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_branch_gets_a_probe_and_the_source_stays_rust() {
        let source = "const fn no() { if true {} }
            fn f(x: Option<u8>) { let Some(y) = x else { return };
                match y { 0 => if y > 1 { g() }, 1 => unreachable!(), _ => if y > 2 {} else if y > 3 {} else {} } }";
        let mut branches = Vec::new();
        let text = probed("a.rs", source, &mut branches).unwrap();
        syn::parse_file(&text).unwrap();
        let codes = Vec::from_iter(branches.iter().map(|it| it.code.as_str()));
        let expected = [
            "fn f",
            "without x",
            "match 0",
            "if y > 1",
            "unless y > 1",
            "match _",
            "if y > 2",
            "if y > 3",
            "unless y > 3",
        ];
        assert_eq!(codes, expected);
        assert_eq!(text.matches("crate::take(").count(), expected.len());
    }
}
