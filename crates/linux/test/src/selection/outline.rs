//! Finds the tests in a source file, and the blocks and helpers around them.
//!
//! A definition reaches as far as its lines are indented. That needs no parser for each language, and
//! survives syntax that it does not know. Two versions of a file are compared by their definitions and
//! not by their lines, so a test that has only moved, or has a new comment, is unchanged.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex_lite::Regex;

use super::source_lines::{Language, Line, is_misread, lines_of};

/// It stands for the computed part of a title.
pub(super) const ANY_TEXT: char = '…';
/// The table of `it.each` lies between the call and its title.
const MAX_LINES_OF_STATEMENT: usize = 200;
/// A new test brings its imports along, and changes no other by that. So they are a helper that no code
/// can name.
const IMPORTS: &str = "the imports";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    /// A class, a module, a `describe`, or the file itself.
    Group,
    Test,
    /// A function, a type or a value that tests may name.
    Helper,
    /// What runs around each test of its group, and so counts as the group's code.
    Setup,
}

/// The names of the groups around a definition, and its own.
pub(super) type Names = Vec<String>;

pub(super) struct Definition {
    pub(super) kind: Kind,
    /// That of a group lacks the definitions within it.
    pub(super) code: String,
}

pub(super) struct Outline(pub(super) BTreeMap<Names, Definition>);

/// A definition whose lines are being read.
struct Open {
    indentation: usize,
    names: Names,
    is_group: bool,
}

/// The first of a language's patterns that matches a line decides. Its group has the name.
#[rustfmt::skip]
const PATTERNS: [(Language, Kind, &str); 24] = {
    use Kind::{Group, Helper, Setup, Test};
    use Language::{Go, Java, JavaScript, Python, Rust};
    [
        (Go, Setup, r"func (TestMain|init)\("),
        (Go, Test, r"func ((?:Test|Example|Fuzz)(?:[^\sa-z(][^\s(]*)?)\("),
        // A method is part of its type, by which a test names a suite of testify.
        (Go, Helper, r"func \((?:\w+ )?\*?(\w+)"),
        (Go, Helper, r"(?:func|var|const|type) (\w+)"),
        // One of several within `var (`, `const (` or `type (`.
        (Go, Helper, r"(\w+)(?:$|,| +[^ (])"),
        (Rust, Group, r"(?:#\[.*?\] *)*(?:pub\S* )?mod (\w+)"),
        (Rust, Helper, r"(?:#\[.*?\] *)*(?:(?:pub\S*|const|async|unsafe) )*fn (?:r#)?(\w+)"),
        (Rust, Helper, r"(?:pub\S* )?(?:const|static(?: mut| ref)?|struct|enum|type|trait|macro_rules!) (\w+)"),
        (Rust, Helper, r"impl\b.*?(\w+)(?:<[^{]*>)? *(?:\{|$)"),
        (Python, Group, r"class (\w+)"),
        (Python, Setup, r"(?:async )?def ((?i:(?:async)?(?:setup|teardown)_?(?:class|module|method|function)?))\("),
        (Python, Setup, r"(pytestmark) *="),
        (Python, Test, r"(?:async )?def (test[^\s(]*)"),
        (Python, Helper, r"(?:async )?def (\w+)"),
        (Python, Helper, r"(\w+) *(?::[^=]+)?="),
        (Java, Group, r"(?:@?[\w.]+(?:\(.*?\))? +)*?(?:class|interface|record|object) (\w+)"),
        (Java, Helper, r"(?:@?[\w.]+(?:\(.*?\))? +)*?fun `([^`]+)`"),
        (Java, Helper, r"(?:@[\w.]+(?:\(.*?\))? +)*(?:[\w.<>\[\],?]+ +)+(\w+) *[(=;:]"),
        (JavaScript, Group, r"(?:describe|context|suite)()(?:\.\w+)* *[(`<]"),
        (JavaScript, Test, r"(?:it|test|specify)()(?:\.\w+)* *[(`<]"),
        (JavaScript, Setup, r"((?:before|after)(?:Each|All)?|setup|teardown|suiteSetup|suiteTeardown) *\("),
        (JavaScript, Setup, r"((?:jest|vi)\.mock)\("),
        (JavaScript, Helper, r"(?:export )?(?:async )?function\*? (\w+)"),
        (JavaScript, Helper, r"(?:export )?(?:const|let|var|class|type|interface|enum) (\w+)"),
    ]
};

static COMPILED: LazyLock<Vec<Regex>> =
    LazyLock::new(|| PATTERNS.iter().map(|(.., it)| regex(&format!("^{it}"))).collect());
/// As in `#[tokio::test]`, `#[rstest]` and `@ParameterizedTest`.
static TEST_ATTRIBUTE: LazyLock<Regex> =
    LazyLock::new(|| regex(r"#\[[\w:]*(?:test|quickcheck)|@[\w.]*Test(?:Factory|Template)?\b"));
static SETUP_ATTRIBUTE: LazyLock<Regex> =
    LazyLock::new(|| regex(r"autouse *= *True|@(?:Before|After|Rule|ClassRule|RegisterExtension)"));
/// The first argument of a macro of Rust is often the name of the test that it defines.
static MACRO_CALL: LazyLock<Regex> = LazyLock::new(|| regex(r"^\w+! *\( *([a-z_]\w*) *[,):]"));
static IMPORT: LazyLock<Regex> = LazyLock::new(|| {
    regex(
        r"^(?:(?:pub\S* )?(?:use|import|from|package) [^=]|(?:const|let|var) \{[^=]*= *require\()",
    )
});
static SUBCLASS: LazyLock<Regex> = LazyLock::new(|| regex(r"\bclass \w+(?:\(| : |.* extends )"));
static FIXTURE: LazyLock<Regex> = LazyLock::new(|| regex(r"(?m)^@(?:\w+\.)*fixture\b"));
static NAME_OF_FIXTURE: LazyLock<Regex> =
    LazyLock::new(|| regex(r#"\bfixture\([^@]*?\bname *= *["'](\w+)["'][^@]*\bdef "#));
static TITLE: LazyLock<Regex> = LazyLock::new(|| {
    regex(r#"^\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|`((?:[^`\\]|\\.)*)`)(\s*\+)?"#)
});
static END_OF_TABLE: LazyLock<Regex> = LazyLock::new(|| regex(r"[)`]\("));
static PLACEHOLDER: LazyLock<Regex> = LazyLock::new(|| regex(r"\$\{[^}]*\}|\$[\w.#]+|%[a-zO#$]"));
static ESCAPE: LazyLock<Regex> = LazyLock::new(|| regex(r"\\(.)"));

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("the pattern is valid")
}

impl Outline {
    pub(super) fn of(text: &str, language: Language) -> Outline {
        let lines = lines_of(text, language);
        let mut outline = Outline(BTreeMap::new());
        // If the definitions cannot be trusted, any change is one of the whole file.
        let unread = if is_misread(text, language) { text } else { "" };
        outline.append(Names::new(), Kind::Group, unread);
        let mut open: Vec<Open> = Vec::new();
        // The attributes and decorators of the next definition.
        let mut attributes: Vec<&Line> = Vec::new();
        for (at, line) in lines.iter().enumerate() {
            if attributes.first().is_some_and(|first| continues(line, first.indentation)) {
                attributes.push(line);
                continue;
            }
            while open.pop_if(|it| !continues(line, it.indentation)).is_some() {}
            let mut names = open.last().map(|it| it.names.clone()).unwrap_or_default();
            if open.last().is_some_and(|it| !it.is_group) {
                outline.append(names, Kind::Helper, &compared_code(line, language));
                continue;
            }
            attributes.push(line);
            let header = attributes.iter().map(|it| compared_code(it, language));
            let header = Vec::from_iter(header).join("\n");
            match definition_in(&lines[at..], &header, language).filter(|_| !line.is_in_string) {
                Some((kind, name)) => {
                    names.extend((kind != Kind::Setup).then_some(name));
                    outline.append(names.clone(), kind, &header);
                    let is_group = kind == Kind::Group;
                    open.push(Open { indentation: line.indentation, names, is_group });
                }
                None if line.code.starts_with('@') || line.code.starts_with("#[") => continue,
                None if names.is_empty() && !is_run_on_loading(line, language) => {}
                // A new test brings its brackets along, and changes no other by that.
                None if !line.code.contains(char::is_alphanumeric) => {}
                None => outline.append(names, Kind::Group, &header),
            }
            attributes.clear();
        }
        outline
    }

    /// Definitions of one name count as one, of the first one's kind.
    fn append(&mut self, names: Names, kind: Kind, code: &str) {
        let definition = self.0.entry(names).or_insert(Definition { kind, code: String::new() });
        definition.code += code;
        definition.code.push('\n');
    }

    /// The definitions that are new or differ, those that name such a helper, a deleted one or one of
    /// `changed_elsewhere`, and all within such a group. `is_test_code` tells the helpers of tests from
    /// the product.
    pub(super) fn changes_since(
        &self,
        old: &Outline,
        changed_elsewhere: &BTreeSet<String>,
        is_test_code: impl Fn(&Names) -> bool,
    ) -> BTreeSet<&Names> {
        let mut deleted = self.deleted_since(old);
        deleted.retain(|names| is_test_code(names));
        let mut changed_words = changed_elsewhere.clone();
        changed_words.extend(deleted.iter().filter_map(|names| names.last().cloned()));
        // A base in another file may call a method that its subclass no longer overrides.
        let owners = BTreeSet::from_iter(deleted.iter().map(|it| it[..it.len() - 1].to_vec()));
        let differs = |(names, new): &(&Names, &Definition)| {
            old.0.get(*names).is_none_or(|it| it.code != new.code)
                || new.words().any(|word| changed_words.contains(word))
                || owners.contains(*names) && SUBCLASS.is_match(&new.code)
        };
        let mut changed =
            BTreeSet::from_iter(self.0.iter().filter(differs).map(|(names, _)| names));
        // Unchanged code does not use a new helper, though it may have a variable of that name.
        let mut unfollowed = Vec::from_iter(changed.iter().copied());
        while let Some(names) = unfollowed.pop() {
            if is_test_code(names) {
                let users = self.users_of(names, old.0.contains_key(names));
                unfollowed.extend(users.filter(|user| changed.insert(*user)));
            }
        }
        let is_within_changed = |names: &&Names| {
            (0..=names.len()).any(|length| changed.contains(&names[..length].to_vec()))
        };
        self.0.keys().filter(is_within_changed).collect()
    }

    /// The helpers and classes that are gone from a group that is still there. Code that names one now
    /// gets another, such as an inherited method or a fixture of `conftest.py`.
    pub(super) fn deleted_since<'a>(&self, old: &'a Outline) -> Vec<&'a Names> {
        let mut deleted = Vec::new();
        for (names, definition) in &old.0 {
            let Some((own, group)) = names.split_last() else { continue };
            let is_class = definition.kind == Kind::Group && own.starts_with(char::is_uppercase);
            let is_gone = !self.0.contains_key(names) && self.0.contains_key(group);
            if is_gone && (is_class || definition.kind == Kind::Helper) {
                deleted.push(names);
            }
        }
        deleted
    }

    /// Those that name a helper or its class. A class of tests is used only by its subclasses.
    fn users_of<'a>(&'a self, used: &'a Names, is_old: bool) -> impl Iterator<Item = &'a Names> {
        let own = used.last().filter(|_| is_old && self.0[used].kind == Kind::Helper);
        let class = used.first().filter(|it| it.starts_with(char::is_uppercase));
        let class = class.filter(|it| self.0[&vec![(*it).clone()]].kind == Kind::Group);
        let has_tests = self.0.iter().any(|(at, it)| at.first() == class && it.kind == Kind::Test);
        let users = self.0.iter().filter(move |(names, definition)| {
            let may_use_class = names.first() != class
                && (!has_tests && is_old || definition.code.starts_with("class "));
            let is_used = |word: &str| {
                own.is_some_and(|it| it == word)
                    || may_use_class && class.is_some_and(|it| it == word)
            };
            definition.words().any(is_used)
        });
        users.map(|(names, _)| names)
    }
}

impl Definition {
    /// Those by which it may name a helper.
    fn words(&self) -> impl Iterator<Item = &str> {
        let words = self.code.split(|it: char| !it.is_alphanumeric() && it != '_');
        words.filter(|word| !["", "_"].contains(word))
    }
}

/// In Python the indentation says to which block a line belongs. It comes last here, because patterns
/// look at how a line begins.
fn compared_code(line: &Line, language: Language) -> String {
    let indentation = if language == Language::Python { line.indentation } else { 0 };
    format!("{}{}", line.code, " ".repeat(indentation))
}

/// A script may fill a table or loop over cases outside all definitions, and any of its tests may depend
/// on that. A docstring does nothing.
fn is_run_on_loading(line: &Line, language: Language) -> bool {
    let is_text = line.is_in_string || line.code.starts_with(['"', '\'']);
    [Language::Python, Language::JavaScript].contains(&language) && !is_text
}

/// Whether a line belongs to what has begun at this indentation.
fn continues(line: &Line, indentation: usize) -> bool {
    let goes_on = line.code.starts_with([')', ']', '}', '{', '`']) || line.code == "where";
    line.is_in_string
        || line.indentation > indentation
        || line.indentation == indentation && goes_on
}

/// The definition that the first of these lines begins. `header` is that line with its attributes.
fn definition_in(lines: &[Line], header: &str, language: Language) -> Option<(Kind, String)> {
    let code = &lines[0].code;
    if IMPORT.is_match(&statement_in(lines)) {
        return Some((Kind::Helper, IMPORTS.to_owned()));
    } else if let Some(call) = MACRO_CALL.captures(code).filter(|_| language == Language::Rust) {
        return Some((Kind::Test, call[1].to_owned()));
    }
    let mut patterns = PATTERNS.iter().zip(COMPILED.iter()).filter(|(it, _)| it.0 == language);
    let (kind, found) = patterns.find_map(|(it, regex)| Some((it.1, regex.captures(code)?)))?;
    Some(match kind {
        Kind::Group | Kind::Test if language == Language::JavaScript => (kind, title_in(lines)),
        Kind::Helper if TEST_ATTRIBUTE.is_match(header) => (Kind::Test, found[1].to_owned()),
        Kind::Helper | Kind::Test if SETUP_ATTRIBUTE.is_match(header) => {
            (Kind::Setup, String::new())
        }
        // The name of a fixture may begin with `test` too.
        Kind::Helper | Kind::Test if FIXTURE.is_match(header) => {
            (Kind::Helper, NAME_OF_FIXTURE.captures(header).unwrap_or(found)[1].to_owned())
        }
        _ => (kind, found[1].to_owned()),
    })
}

/// The first of these lines, with those that continue it.
fn statement_in(lines: &[Line]) -> String {
    let own = lines[1..].iter().take_while(|line| continues(line, lines[0].indentation));
    let own = lines[..1].iter().chain(own).take(MAX_LINES_OF_STATEMENT);
    Vec::from_iter(own.map(|line| line.code.as_str())).join("\n")
}

/// The title of the `describe` or the `it` with which these lines begin.
fn title_in(lines: &[Line]) -> String {
    let text = statement_in(lines);
    let (call, arguments) = text.split_once(['(', '`']).unwrap_or_default();
    let has_table = [".each", ".for", "If"].iter().any(|it| call.contains(it));
    let found = match has_table {
        true => {
            END_OF_TABLE.find_iter(arguments).find_map(|it| TITLE.captures(&arguments[it.end()..]))
        }
        false => TITLE.captures(arguments),
    };
    let Some(found) = found else { return ANY_TEXT.to_string() };
    let literal = (1..=3).find_map(|group| found.get(group)).map_or("", |it| it.as_str());
    let mut title = ESCAPE.replace_all(literal, "$1").into_owned();
    if has_table || found.get(3).is_some() {
        title = PLACEHOLDER.replace_all(&title, ANY_TEXT.to_string()).into_owned();
    }
    title.extend(found.get(4).map(|_| ANY_TEXT));
    title
}
