//! The rules that generate mutants: each makes a small mistake of the kind that people make.
//!
//! They leave out tests, constants, macros (and so assertions and texts), and implementations of `Debug` and
//! `Display`. They do not know whether a mutant compiles; the build finds out.

use std::collections::BTreeMap;
use std::ops::Range;

use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{
    Arm, Attribute, BinOp, Block, Expr, ExprBinary, ExprLit, ExprMacro, ExprMethodCall, ExprUnary,
    GenericArgument, ImplItemConst, ImplItemFn, ItemConst, ItemFn, ItemImpl, ItemMod, ItemStatic,
    ItemTrait, Lit, Pat, Path, PathArguments, ReturnType, Signature, Stmt, TraitItemConst,
    TraitItemFn, Type, UnOp, Variant,
};

/// Operators and methods that people confuse, in either direction.
const COUNTERPARTS: [(&str, &str); 27] = [
    ("<", "<="),
    (">", ">="),
    ("==", "!="),
    ("&&", "||"),
    ("+", "-"),
    ("*", "/"),
    ("<<", ">>"),
    ("&", "|"),
    ("+=", "-="),
    ("&=", "|="),
    ("is_some", "is_none"),
    ("is_ok", "is_err"),
    ("is_some_and", "is_none_or"),
    ("any", "all"),
    ("min", "max"),
    ("min_by_key", "max_by_key"),
    ("first", "last"),
    ("front", "back"),
    ("next", "next_back"),
    ("push_front", "push_back"),
    ("pop_front", "pop_back"),
    ("pop_first", "pop_last"),
    ("first_key_value", "last_key_value"),
    ("checked_add", "checked_sub"),
    ("saturating_add", "saturating_sub"),
    ("wrapping_add", "wrapping_sub"),
    ("starts_with", "ends_with"),
];

/// A change of one place of the code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mutant {
    pub(crate) file: String,
    /// The function that is changed, below its type: `Window::accept`.
    pub(crate) function: String,
    pub(crate) line: usize,
    /// A description that is unique within the function, so that it still identifies the mutant when lines
    /// have moved.
    pub(crate) change: String,
    /// The bytes of the file that are replaced.
    pub(crate) place: Range<usize>,
    /// The code that replaces them.
    pub(crate) code: String,
    pub(crate) rule: Rule,
}

impl Mutant {
    /// What files call it. Unlike its number, that stays when other code changes.
    pub(crate) fn name(&self) -> String {
        mutant_name(&self.file, &self.function, &self.change)
    }

    /// Whether the place is one of a statement, not of an expression.
    pub(crate) fn is_statement(&self) -> bool {
        matches!(self.rule, Rule::EarlyReturn | Rule::DroppedStatement)
    }
}

pub(crate) fn mutant_name(file: &str, function: &str, change: &str) -> String {
    format!("{file} {function}: {change}")
}

/// The kind of a mutant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// `<` for `<=`, and the like, at these bytes of the file.
    Boundary {
        operator: Range<usize>,
    },
    Condition,
    DroppedStatement,
    EarlyReturn,
    Method,
    Operator,
    SwappedArguments,
}

impl Rule {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Rule::Boundary { .. } => "boundary",
            Rule::Condition => "condition",
            Rule::DroppedStatement => "dropped statement",
            Rule::EarlyReturn => "early return",
            Rule::Method => "other method",
            Rule::Operator => "other operator",
            Rule::SwappedArguments => "swapped arguments",
        }
    }
}

/// All mutants of a file, in the order of their places.
pub(crate) fn mutants(file: &str, text: &str) -> syn::Result<Vec<Mutant>> {
    let mut finder = Finder { file, text, scope: Vec::new(), found: Vec::new() };
    finder.visit_file(&syn::parse_file(text)?);
    let mut found = finder.found;
    found.sort_by_key(|mutant| (mutant.place.start, usize::MAX - mutant.place.end));
    let mut times = BTreeMap::new();
    for mutant in &mut found {
        let times = times.entry((mutant.function.clone(), mutant.change.clone())).or_insert(0);
        *times += 1;
        if *times > 1 {
            mutant.change += &format!(" (no. {times})");
        }
    }
    Ok(found)
}

/// Whether an item is for tests only.
pub(crate) fn is_for_tests(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| match &attribute.meta {
        syn::Meta::List(list) => {
            list.path.is_ident("cfg") && list.tokens.to_string().contains("test")
        }
        meta => meta.path().is_ident("test"),
    })
}

struct Finder<'a> {
    file: &'a str,
    text: &'a str,
    /// The names of the type and the functions around the place.
    scope: Vec<String>,
    found: Vec<Mutant>,
}

impl<'a> Finder<'a> {
    fn source(&self, part: &impl Spanned) -> &'a str {
        &self.text[part.span().byte_range()]
    }

    /// What `part` is called in the description of a change.
    fn name(&self, part: &impl Spanned) -> String {
        shorten(self.source(part))
    }

    fn replace(&mut self, part: &impl Spanned, code: String, change: String, rule: Rule) {
        self.add(part.span().byte_range(), part.span().start().line, code, change, rule);
    }

    fn add(&mut self, place: Range<usize>, line: usize, code: String, change: String, rule: Rule) {
        let (file, function) = (self.file.to_owned(), self.scope.join("::"));
        self.found.push(Mutant { file, function, line, change, place, code, rule });
    }

    /// A function that returns at once.
    fn returns_early(&mut self, signature: &Signature, block: &Block) {
        let is_constructor = signature.ident == "new" || signature.ident == "default";
        let is_dropped = matches!(&block.stmts[..], [only] if is_droppable(only));
        if is_constructor || is_dropped || block.stmts.is_empty() {
            return;
        }
        let open = block.brace_token.span.open();
        let body = self.source(block).trim_matches(['{', '}']).trim();
        for value in simple_values(&signature.output).into_iter().filter(|value| value != body) {
            let end = open.byte_range().end;
            let code = format!("return {value};");
            let change = format!("returns {value} at once").replace("  ", " ");
            self.add(end..end, open.start().line, code, change, Rule::EarlyReturn);
        }
    }

    fn inverts(&mut self, condition: &Expr) {
        match condition {
            Expr::Binary(both) if has_let(condition) => {
                self.inverts(&both.left);
                self.inverts(&both.right);
            }
            // Another rule inverts these.
            Expr::Let(_) | Expr::Lit(_) | Expr::Macro(_) => {}
            Expr::Unary(ExprUnary { op: UnOp::Not(_), .. }) => {}
            Expr::Binary(ExprBinary { op: BinOp::Eq(_) | BinOp::Ne(_), .. }) => {}
            Expr::MethodCall(call) if call.args.is_empty() && call.method != "is_empty" => {
                if counterpart(&call.method.to_string()).is_none() {
                    self.invert(condition);
                }
            }
            _ => self.invert(condition),
        }
    }

    fn invert(&mut self, condition: &Expr) {
        let change = format!("{} becomes its opposite", self.name(condition));
        self.replace(condition, format!("!({})", self.source(condition)), change, Rule::Condition);
    }

    fn changes_operator(&mut self, whole: &Expr, both: &ExprBinary) {
        let Some(other) = counterpart(self.source(&both.op)).filter(|_| !has_let(whole)) else {
            return;
        };
        let (left, right) = (self.name(&both.left), self.name(&both.right));
        let operator = self.source(&both.op);
        let change = format!("{left} {operator} {right} becomes {left} {other} {right}");
        let rule = match operator {
            "<" | "<=" | ">" | ">=" => Rule::Boundary { operator: both.op.span().byte_range() },
            _ => Rule::Operator,
        };
        self.replace(whole, self.with(whole, &both.op, other), change, rule);
    }

    fn changes_method(&mut self, whole: &Expr, call: &ExprMethodCall) {
        let method = call.method.to_string();
        if let Some(other) = counterpart(&method) {
            let arguments: Vec<_> = call.args.iter().map(|argument| self.name(argument)).collect();
            let arguments = arguments.join(", ");
            let receiver = self.name(&call.receiver);
            let change = format!("{receiver}.{method}({arguments}) becomes {other}");
            self.replace(whole, self.with(whole, &call.method, other), change, Rule::Method);
        }
    }

    /// Neighbours change places; the compiler refuses those that are not of one type.
    fn swaps_arguments<'b>(
        &mut self,
        whole: &Expr,
        name: &str,
        arguments: impl Iterator<Item = &'b Expr>,
    ) {
        let arguments: Vec<&Expr> = arguments.collect();
        for pair in arguments.windows(2) {
            let [first, second] = [pair[0], pair[1]].map(|argument| self.source(argument));
            let are_closures = pair.iter().any(|argument| matches!(argument, Expr::Closure(_)));
            if first == second || are_closures {
                continue;
            }
            let (start, end) = (whole.span().byte_range().start, whole.span().byte_range().end);
            let (left, right) = (pair[0].span().byte_range(), pair[1].span().byte_range());
            let code = [
                &self.text[start..left.start],
                second,
                &self.text[left.end..right.start],
                first,
                &self.text[right.end..end],
            ];
            let (first, second) = (shorten(first), shorten(second));
            let change = format!("{name}({first}, {second}) becomes {name}({second}, {first})");
            self.replace(whole, code.concat(), change, Rule::SwappedArguments);
        }
    }

    /// The source of `whole` with another `part`.
    fn with(&self, whole: &impl Spanned, part: &impl Spanned, other: &str) -> String {
        let (whole, part) = (whole.span().byte_range(), part.span().byte_range());
        [&self.text[whole.start..part.start], other, &self.text[part.end..whole.end]].concat()
    }

    fn within(&mut self, name: String, look: impl FnOnce(&mut Self)) {
        self.scope.push(name);
        look(self);
        self.scope.pop();
    }
}

impl<'ast> Visit<'ast> for Finder<'_> {
    fn visit_expr(&mut self, whole: &'ast Expr) {
        match whole {
            Expr::If(choice) => self.inverts(&choice.cond),
            Expr::While(turns) => self.inverts(&turns.cond),
            Expr::Binary(both) => self.changes_operator(whole, both),
            Expr::MethodCall(call) => {
                self.changes_method(whole, call);
                self.swaps_arguments(whole, &call.method.to_string(), call.args.iter());
            }
            Expr::Call(call) => {
                self.swaps_arguments(whole, &self.name(&call.func), call.args.iter());
            }
            Expr::Unary(ExprUnary { op: UnOp::Not(_), expr: inner, .. }) => {
                let change = format!("{} loses its !", self.name(whole));
                self.replace(whole, self.source(inner).to_owned(), change, Rule::Condition);
            }
            Expr::Macro(ExprMacro { mac, .. }) if mac.path.is_ident("matches") => {
                self.invert(whole);
            }
            Expr::Lit(ExprLit { lit: Lit::Bool(literal), .. }) => {
                let change = format!("{} becomes {}", literal.value, !literal.value);
                self.replace(whole, (!literal.value).to_string(), change, Rule::Condition);
            }
            _ => {}
        }
        visit::visit_expr(self, whole);
    }

    fn visit_stmt(&mut self, statement: &'ast Stmt) {
        if is_droppable(statement) {
            let change = format!("{} is dropped", self.name(statement));
            let span = statement.span();
            self.add(
                span.byte_range(),
                span.start().line,
                String::new(),
                change,
                Rule::DroppedStatement,
            );
        }
        visit::visit_stmt(self, statement);
    }

    fn visit_arm(&mut self, arm: &'ast Arm) {
        if let Some((_, guard)) = arm.guard.as_ref().filter(|(_, guard)| !has_let(guard)) {
            for always in ["true", "false"] {
                let change = format!("the guard {} becomes {always}", self.name(&**guard));
                self.replace(&**guard, always.to_owned(), change, Rule::Condition);
            }
        }
        visit::visit_arm(self, arm);
    }

    fn visit_item_fn(&mut self, function: &'ast ItemFn) {
        if !is_for_tests(&function.attrs) && function.sig.constness.is_none() {
            self.within(function.sig.ident.to_string(), |finder| {
                finder.returns_early(&function.sig, &function.block);
                visit::visit_item_fn(finder, function);
            });
        }
    }

    fn visit_impl_item_fn(&mut self, function: &'ast ImplItemFn) {
        if !is_for_tests(&function.attrs) && function.sig.constness.is_none() {
            self.within(function.sig.ident.to_string(), |finder| {
                finder.returns_early(&function.sig, &function.block);
                visit::visit_impl_item_fn(finder, function);
            });
        }
    }

    fn visit_trait_item_fn(&mut self, function: &'ast TraitItemFn) {
        self.within(function.sig.ident.to_string(), |finder| {
            if let Some(block) = &function.default {
                finder.returns_early(&function.sig, block);
            }
            visit::visit_trait_item_fn(finder, function);
        });
    }

    fn visit_item_impl(&mut self, item: &'ast ItemImpl) {
        let implemented = item.trait_.as_ref().and_then(|(_, path, _)| path.segments.last());
        let prints = implemented.is_some_and(|of| of.ident == "Debug" || of.ident == "Display");
        if !prints && !is_for_tests(&item.attrs) {
            let of = match &*item.self_ty {
                Type::Path(of) => of.path.segments.last().map(|segment| segment.ident.to_string()),
                _ => None,
            };
            let of = of.unwrap_or_else(|| self.name(&item.self_ty));
            self.within(of, |finder| visit::visit_item_impl(finder, item));
        }
    }

    fn visit_item_trait(&mut self, item: &'ast ItemTrait) {
        self.within(item.ident.to_string(), |finder| visit::visit_item_trait(finder, item));
    }

    fn visit_item_mod(&mut self, item: &'ast ItemMod) {
        if !is_for_tests(&item.attrs) {
            visit::visit_item_mod(self, item);
        }
    }

    // The compiler evaluates these, or nothing does.
    fn visit_attribute(&mut self, _: &'ast Attribute) {}
    fn visit_impl_item_const(&mut self, _: &'ast ImplItemConst) {}
    fn visit_item_const(&mut self, _: &'ast ItemConst) {}
    fn visit_item_static(&mut self, _: &'ast ItemStatic) {}
    fn visit_pat(&mut self, _: &'ast Pat) {}
    fn visit_path(&mut self, _: &'ast Path) {}
    fn visit_trait_item_const(&mut self, _: &'ast TraitItemConst) {}
    fn visit_type(&mut self, _: &'ast Type) {}
    fn visit_variant(&mut self, _: &'ast Variant) {}
}

fn counterpart(word: &str) -> Option<&'static str> {
    COUNTERPARTS.iter().find_map(|&(one, other)| match word {
        _ if word == one => Some(other),
        _ if word == other => Some(one),
        _ => None,
    })
}

/// Whether a condition has a `let`, which stands beside `&&` only.
fn has_let(condition: &Expr) -> bool {
    match condition {
        Expr::Let(_) => true,
        Expr::Binary(both) => has_let(&both.left) || has_let(&both.right),
        _ => false,
    }
}

/// Whether a statement calls or assigns something, and so can be forgotten.
fn is_droppable(statement: &Stmt) -> bool {
    let Stmt::Expr(done, Some(_)) = statement else { return false };
    let done = if let Expr::Try(tried) = done { &tried.expr } else { done };
    matches!(done, Expr::Assign(_) | Expr::Call(_) | Expr::MethodCall(_))
}

/// Values that a function could return without doing anything.
fn simple_values(output: &ReturnType) -> Vec<String> {
    match output {
        ReturnType::Default => vec![String::new()],
        ReturnType::Type(_, output) => values_of(output),
    }
}

fn values_of(output: &Type) -> Vec<String> {
    let other = || vec!["Default::default()".to_owned()];
    match output {
        Type::Tuple(tuple) if tuple.elems.is_empty() => vec!["()".to_owned()],
        Type::ImplTrait(_) | Type::Never(_) => Vec::new(),
        Type::Path(output) => {
            let Some(last) = output.path.segments.last() else { return other() };
            let inner = match &last.arguments {
                PathArguments::AngleBracketed(arguments) => arguments.args.first(),
                _ => None,
            };
            match (last.ident.to_string().as_str(), inner) {
                ("bool", _) => vec!["true".to_owned(), "false".to_owned()],
                ("Option", _) => vec!["None".to_owned()],
                ("Result", Some(GenericArgument::Type(inner))) => {
                    values_of(inner).iter().map(|value| format!("Ok({value})")).collect()
                }
                _ => other(),
            }
        }
        _ => other(),
    }
}

/// Code on one line, without its middle if it is long.
fn shorten(code: &str) -> String {
    let words: Vec<&str> = code.split_whitespace().collect();
    let letters: Vec<char> = words.join(" ").chars().collect();
    if letters.len() <= 50 {
        return letters.iter().collect();
    }
    let (start, end) = (&letters[..30], &letters[letters.len() - 16..]);
    start.iter().chain(&[' ', '.', '.', ' ']).chain(end).collect()
}
