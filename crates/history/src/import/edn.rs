//! Parses EDN, Clojure's data notation, which Jepsen and Porcupine's test data use. It also parses
//! JSON, which has strings for keywords, and colons where EDN has blanks.
//!
//! A [`Form`] is a validated slice of the input with its offset, for error messages. It allocates
//! nothing: the items of a collection are parsed on demand.

use std::borrow::Cow;

use quorate_history_events::as_whole;

use super::ImportError;

/// No history nests deeper, and unlimited nesting would overflow the stack.
const MAX_DEPTH: usize = 100;

/// A value in the input.
#[derive(Clone, Copy, Debug)]
pub(super) struct Form<'a> {
    /// The byte offset in the input.
    pub(super) at: usize,
    /// The source text.
    pub(super) text: &'a str,
    pub(super) kind: Kind,
    /// The length of the tag, such as `#uuid`, at the start of `text`.
    tag_bytes: u32,
    is_json: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Nil,
    Bool,
    Number,
    Text,
    Keyword,
    /// A vector or a list.
    Sequence,
    Set,
    Map,
    /// A symbol, a var, a character or a regular expression.
    Other,
}

impl<'a> Form<'a> {
    /// Stands for a value that the text omits.
    pub(super) const fn nil(at: usize) -> Self {
        Self { at, text: "nil", kind: Kind::Nil, tag_bytes: 0, is_json: false }
    }

    pub(super) fn tag(self) -> &'a str {
        self.text[..self.tag_bytes as usize].trim_end()
    }

    /// The text after the tag.
    #[inline]
    pub(super) fn body(self) -> &'a str {
        &self.text[self.tag_bytes as usize..]
    }

    /// The text between the brackets of a collection. Other forms have none.
    #[inline]
    pub(super) fn inside(self) -> &'a str {
        let body = self.body();
        match self.kind {
            Kind::Sequence | Kind::Map => &body[1..body.len() - 1],
            Kind::Set => &body[2..body.len() - 1],
            _ => "",
        }
    }

    /// The forms in a collection.
    #[inline]
    pub(super) fn items(self) -> impl Iterator<Item = Self> {
        let inside = self.inside();
        let offset = self.at + self.text.len() - 1 - inside.len();
        let mut forms = Forms { is_json: self.is_json, ..Forms::from(inside, 0) };
        std::iter::from_fn(move || {
            let item = forms.form(0).expect("the collection was checked when it was read")?;
            Some(Form { at: offset + item.at, ..item })
        })
    }

    /// The keys and values of a map.
    pub(super) fn entries(self) -> impl Iterator<Item = (Self, Self)> {
        let mut items = self.items().take_while(move |_| self.kind == Kind::Map);
        std::iter::from_fn(move || items.next().zip(items.next()))
    }

    /// Parses the first form of another text in the same notation, EDN or JSON.
    pub(super) fn parse_alike(self, text: &'a str) -> Option<Self> {
        Forms { is_json: self.is_json, ..Forms::from(text, 0) }.next()?.ok()
    }

    /// Looks up a keyword in a map.
    pub(super) fn get(self, name: &str) -> Option<Self> {
        self.entries().find(|(key, _)| key.word() == Some(name)).map(|(_, value)| value)
    }

    /// The items of a vector or a list of length `N`.
    #[inline]
    pub(super) fn tuple<const N: usize>(self) -> Option<[Self; N]> {
        let (mut items, mut tuple) = (self.items(), [self; N]);
        for item in &mut tuple {
            *item = items.next()?;
        }
        (self.kind == Kind::Sequence && items.next().is_none()).then_some(tuple)
    }

    pub(super) fn pair(self) -> Option<(Self, Self)> {
        self.tuple().map(|[first, second]| (first, second))
    }

    /// A keyword without its colon, or the string that stands for it in JSON.
    #[inline]
    pub(super) fn word(self) -> Option<&'a str> {
        let body = self.body();
        match self.kind {
            Kind::Keyword => Some(&body[1..]),
            Kind::Text => Some(&body[1..body.len() - 1]),
            _ => None,
        }
    }

    /// The content of a string, unescaped.
    pub(super) fn string(self) -> Option<Cow<'a, str>> {
        let written = self.word().filter(|_| self.kind == Kind::Text)?;
        match written.contains('\\') {
            true => unescape(written, 0).ok().map(Cow::Owned),
            false => Some(written.into()),
        }
    }

    pub(super) fn integer(self) -> Option<i64> {
        let body = self.body();
        // The suffix `N` marks a big integer.
        let digits = body.strip_suffix('N').unwrap_or(body);
        // A spreadsheet or a script may have appended `.0` to an integer.
        let decimal = || body.parse().ok().filter(|_| self.is_json).and_then(as_whole);
        digits.parse().ok().or_else(decimal)
    }

    /// Whether this is a keyword, or a natural number in its canonical spelling.
    #[inline]
    pub(super) fn is_canonical(self) -> bool {
        match self.text.as_bytes() {
            [b':', ..] | [b'0'] => true,
            [b'1'..=b'9', rest @ ..] => rest.iter().all(u8::is_ascii_digit),
            _ => false,
        }
    }

    pub(super) const fn is_nil(self) -> bool {
        matches!(self.kind, Kind::Nil)
    }

    /// Whether this is a vector, a list, a set, or `nil`, which stands for an empty one.
    pub(super) const fn is_collection(self) -> bool {
        matches!(self.kind, Kind::Nil | Kind::Sequence | Kind::Set)
    }

    /// An error at this form.
    pub(super) fn error(self, message: impl Into<String>) -> ImportError {
        ImportError::new(self.at, message)
    }
}

/// The bytes that end a token, and all non-ASCII bytes, which may start white space.
const ENDS_TOKEN: [bool; 256] = table(b" \t\n\x0b\x0c\r()[]{}\",;");
/// The bytes that may open or close a form, or hide a bracket.
const IS_SYNTAX: [bool; 256] = table(b"()[]{}\";#\\");

/// Marks `bytes`, and all bytes beyond ASCII.
const fn table(bytes: &[u8]) -> [bool; 256] {
    let (mut table, mut at) = ([false; 256], 0);
    while at < 128 {
        table[128 + at] = true;
        table[bytes[at % bytes.len()] as usize] = true;
        at += 1;
    }
    table
}

/// Iterates over the top-level forms. If the whole input is one vector or list, over its items.
#[derive(Clone, Copy, Debug)]
pub(super) struct Forms<'a> {
    text: &'a str,
    at: usize,
    /// The offset of the outermost opening bracket, and the bracket that closes it.
    around: Option<(usize, u8)>,
    /// The iteration ends after an error.
    has_failed: bool,
    is_json: bool,
}

impl<'a> Forms<'a> {
    pub(super) fn of(text: &'a str) -> Self {
        Self::within(Self::from(text, 0))
    }

    /// Like [`Forms::of`], for JSON.
    pub(super) fn of_json(text: &'a str) -> Self {
        Self::within(Self { is_json: true, ..Self::from(text, 0) })
    }

    fn within(mut forms: Self) -> Self {
        forms.skip_blank();
        if let Some(open @ (b'[' | b'(')) = forms.peek() {
            forms.around = Some((forms.at, closing(open)));
            forms.at += 1;
        }
        forms
    }

    /// The forms from offset `at` on, without entering an outer vector.
    pub(super) const fn from(text: &'a str, at: usize) -> Self {
        Self { text, at, around: None, has_failed: false, is_json: false }
    }

    /// The next form. If it is a map, `entry` gets its keys and values, which saves a second pass
    /// over it.
    pub(super) fn next_with(
        &mut self,
        mut entry: impl FnMut(Form<'a>, Form<'a>),
    ) -> Option<Result<Form<'a>, ImportError>> {
        if self.has_failed {
            return None;
        }
        self.skip_blank();
        let at = self.at;
        let form = if self.peek() == Some(b'{') {
            self.map(0, entry).map(|()| self.since(at, Kind::Map))
        } else {
            let form = self.advance().transpose()?;
            form.inspect(|tagged| tagged.entries().for_each(|(key, value)| entry(key, value)))
        };
        self.has_failed = form.is_err();
        Some(form)
    }

    fn advance(&mut self) -> Result<Option<Form<'a>>, ImportError> {
        if let Some(form) = self.form(0)? {
            return Ok(Some(form));
        }
        match (self.around.take(), self.peek()) {
            (None, None) => Ok(None),
            (Some((_, end)), Some(found)) if end == found => {
                self.at += 1;
                self.skip_blank();
                match self.peek() {
                    None => Ok(None),
                    Some(_) => Err(ImportError::new(
                        self.at,
                        "something follows the end of the history: it has to be one vector, or one \
                         operation after another",
                    )),
                }
            }
            (Some((open, _)), None) => Err(self.never_closed(open)),
            (_, Some(_)) => Err(self.closes_nothing()),
        }
    }

    /// The next form, or `None` before a closing bracket and at the end.
    #[inline(always)]
    fn form(&mut self, depth: usize) -> Result<Option<Form<'a>>, ImportError> {
        self.skip_blank();
        let at = self.at;
        let kind = match self.peek() {
            None | Some(b')' | b']' | b'}') => return Ok(None),
            Some(first @ (b':' | b'0'..=b'9')) => {
                self.skip_token();
                if first == b':' { Kind::Keyword } else { Kind::Number }
            }
            Some(b'"') => self.string().map(|()| Kind::Text)?,
            Some(open @ (b'(' | b'[')) => {
                self.list(closing(open), depth).map(|()| Kind::Sequence)?
            }
            Some(b'{') => self.map(depth, |_, _| {}).map(|()| Kind::Map)?,
            Some(b'#') if !self.follows("##") => return self.dispatch(depth),
            Some(_) => self.atom(),
        };
        Ok(Some(self.since(at, kind)))
    }

    #[inline]
    fn since(&self, at: usize, kind: Kind) -> Form<'a> {
        Form { at, text: &self.text[at..self.at], kind, tag_bytes: 0, is_json: self.is_json }
    }

    /// Parses a form that starts with `#`.
    #[cold]
    fn dispatch(&mut self, depth: usize) -> Result<Option<Form<'a>>, ImportError> {
        self.check_depth(depth)?;
        let at = self.at;
        if self.follows("#_") {
            while self.follows("#_") {
                self.at += 2;
                self.needed(self.at - 2, depth)?;
                self.skip_blank();
            }
            return self.form(depth);
        }
        self.at += 1;
        let kind = match self.peek() {
            Some(b'{') => self.list(b'}', depth).map(|()| Kind::Set)?,
            Some(b'"') => self.quoted().map(|_| Kind::Other)?,
            // Clojure prints a var as `#'name`.
            Some(b'\'') => {
                self.skip_token();
                Kind::Other
            }
            _ => {
                // A tag names a Clojure type. The form keeps the kind of the tagged value, so a
                // record is a map.
                self.skip_token();
                let tagged = self.needed(at, depth)?;
                let tag_bytes = u32::try_from(self.at - at - tagged.body().len())
                    .map_err(|_| ImportError::new(at, "this tag is too long"))?;
                return Ok(Some(Form { tag_bytes, ..self.since(at, tagged.kind) }));
            }
        };
        Ok(Some(self.since(at, kind)))
    }

    /// Parses the form that has to follow the tag or `#_` at `from`.
    fn needed(&mut self, from: usize, depth: usize) -> Result<Form<'a>, ImportError> {
        let form = self.form(depth + 1)?;
        form.ok_or_else(|| ImportError::new(from, "a value has to follow this"))
    }

    #[inline]
    fn check_depth(&self, depth: usize) -> Result<(), ImportError> {
        if depth > MAX_DEPTH {
            return Err(ImportError::new(
                self.at,
                format!("this is nested more than {MAX_DEPTH} deep"),
            ));
        }
        Ok(())
    }

    /// Skips a collection, from its opening bracket on. Plain tokens are always valid, so it
    /// tokenizes only after it meets other syntax.
    fn list(&mut self, end: u8, depth: usize) -> Result<(), ImportError> {
        self.check_depth(depth)?;
        let open = self.at;
        self.at += 1;
        loop {
            let from = self.at;
            match self.skip_to(&IS_SYNTAX) {
                Some(b'[') => self.list(b']', depth + 1)?,
                Some(b'"') => self.string()?,
                None | Some(b')' | b']' | b'}') => return self.close(open, end),
                Some(_) => {
                    self.at = from;
                    while self.form(depth + 1)?.is_some() {}
                }
            }
        }
    }

    fn map(
        &mut self,
        depth: usize,
        mut entry: impl FnMut(Form<'a>, Form<'a>),
    ) -> Result<(), ImportError> {
        self.check_depth(depth)?;
        let open = self.at;
        self.at += 1;
        while let Some(key) = self.form(depth + 1)? {
            let Some(value) = self.form(depth + 1)? else {
                self.close(open, b'}')?;
                return Err(key.error(format!("{} has no value in this map", key.text)));
            };
            entry(key, value);
        }
        self.close(open, b'}')
    }

    #[inline]
    fn close(&mut self, open: usize, end: u8) -> Result<(), ImportError> {
        match self.peek() {
            Some(found) if found == end => {
                self.at += 1;
                Ok(())
            }
            Some(_) => Err(self.closes_nothing()),
            None => Err(self.never_closed(open)),
        }
    }

    #[inline]
    fn string(&mut self) -> Result<(), ImportError> {
        let start = self.at + 1;
        if self.quoted()? {
            unescape(&self.text[start..self.at - 1], start)?;
        }
        Ok(())
    }

    /// Skips a quoted string, and returns whether it contains an escape.
    #[inline]
    fn quoted(&mut self) -> Result<bool, ImportError> {
        let (mut at, mut has_escape) = (self.at + 1, false);
        loop {
            match self.text.as_bytes().get(at) {
                None => return Err(self.never_closed(self.at)),
                Some(b'"') => break,
                Some(b'\\') => (at, has_escape) = (at + 2, true),
                Some(_) => at += 1,
            }
        }
        self.at = at + 1;
        Ok(has_escape)
    }

    /// A symbol, a character or a number with a sign.
    fn atom(&mut self) -> Kind {
        let at = self.at;
        if self.peek() == Some(b'\\') {
            // `\(` is a character, and opens nothing.
            self.at += 1;
            self.skip_char(|_| true);
        }
        self.skip_token();
        match &self.text.as_bytes()[at..self.at] {
            b"nil" => Kind::Nil,
            b"null" if self.is_json => Kind::Nil,
            b"true" | b"false" => Kind::Bool,
            [b'+' | b'-', b'0'..=b'9', ..] => Kind::Number,
            _ => Kind::Other,
        }
    }

    #[inline(always)]
    fn skip_token(&mut self) {
        while self.skip_to(&ENDS_TOKEN).is_some_and(|byte| !byte.is_ascii())
            && self.skip_char(|next| !next.is_whitespace())
        {}
    }

    /// Skips white space, commas, and comments from `;` to the end of the line.
    #[inline(always)]
    fn skip_blank(&mut self) {
        while let Some(byte) = self.peek() {
            if matches!(byte, b' ' | b',' | b'\t'..=b'\r') || self.is_json && byte == b':' {
                self.at += 1;
            } else if byte == b';' {
                while self.skip_char(|next| next != '\n') {}
            } else if byte.is_ascii() || !self.skip_char(char::is_whitespace) {
                return;
            }
        }
    }

    /// Goes to the next byte that a table marks, and returns it.
    #[inline(always)]
    fn skip_to(&mut self, table: &[bool; 256]) -> Option<u8> {
        let rest = &self.text.as_bytes()[self.at..];
        self.at += rest.iter().position(|byte| table[usize::from(*byte)]).unwrap_or(rest.len());
        self.peek()
    }

    /// Skips the next character if it `fits`, and returns whether it did.
    #[cold]
    fn skip_char(&mut self, fits: fn(char) -> bool) -> bool {
        let next = self.text[self.at..].chars().next().filter(|next| fits(*next));
        self.at += next.map_or(0, char::len_utf8);
        next.is_some()
    }

    fn peek(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    fn follows(&self, what: &str) -> bool {
        self.text[self.at..].starts_with(what)
    }

    fn never_closed(&self, open: usize) -> ImportError {
        let what = &self.text[open..=open];
        ImportError::new(
            open,
            format!("this {what} is never closed: if the file was cut off, copy it again"),
        )
    }

    fn closes_nothing(&self) -> ImportError {
        let what = &self.text[self.at..=self.at];
        ImportError::new(self.at, format!("this {what} closes nothing"))
    }
}

impl<'a> Iterator for Forms<'a> {
    type Item = Result<Form<'a>, ImportError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_with(|_, _| {})
    }
}

const fn closing(open: u8) -> u8 {
    match open {
        b'(' => b')',
        b'[' => b']',
        _ => b'}',
    }
}

fn unescape(written: &str, start: usize) -> Result<String, ImportError> {
    let mut text = String::with_capacity(written.len());
    let mut rest = written;
    while let Some(at) = rest.find('\\') {
        text.push_str(&rest[..at]);
        let offset = start + written.len() - rest.len() + at;
        let wrong = || ImportError::new(offset, "EDN has no such escape");
        let mut after = rest[at + 1..].chars();
        let escaped = match after.next() {
            Some('n') => '\n',
            Some('t') => '\t',
            Some('r') => '\r',
            Some('b') => '\u{8}',
            Some('f') => '\u{c}',
            Some(same @ ('\\' | '"' | '\'' | '/')) => same,
            Some('u') => {
                let unit = |text: &str| u16::from_str_radix(text.get(..4)?, 16).ok();
                let first = unit(after.as_str()).ok_or_else(wrong)?;
                after = after.as_str()[4..].chars();
                // A character beyond 16 bits is a surrogate pair.
                let second = after.as_str().strip_prefix("\\u").and_then(unit);
                let second = second.filter(|it| (0xdc00..0xe000).contains(it));
                match char::decode_utf16([first].into_iter().chain(second)).next() {
                    Some(Ok(character)) => {
                        if character.len_utf16() == 2 {
                            after = after.as_str()[6..].chars();
                        }
                        character
                    }
                    _ => char::REPLACEMENT_CHARACTER,
                }
            }
            _ => return Err(wrong()),
        };
        text.push(escaped);
        rest = after.as_str();
    }
    text.push_str(rest);
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Vec<Form<'_>> {
        let forms: Result<Vec<_>, _> = Forms::of(text).collect();
        forms.unwrap_or_else(|error| panic!("{text}: {error:?}"))
    }

    #[test]
    fn forms_are_read_alike_one_by_one_and_as_one_vector() {
        for text in
            ["1 :a {:b \"c\"}", "[1, :a ; one\r\n {:b \"c\"}]\n", "(1 #_ [0] :a #x.Y{:b \"c\"})"]
        {
            let forms = read(text);
            assert_eq!(forms.len(), 3, "{forms:?}");
            assert!(forms[0].integer() == Some(1), "{forms:?}");
            assert!(forms[1].word() == Some("a"), "{forms:?}");
            let inner = forms[2].get("b").expect("the map has :b");
            assert_eq!(inner.string().as_deref(), Some("c"));
            assert_eq!(text.find('"'), Some(inner.at));
        }
    }

    #[test]
    fn every_kind_of_value_that_a_history_may_hold_is_told_from_the_others() {
        let text = r##"nil true -5 7N 1.5 \( \newline sym #{1 2} #inst "2020" ##Inf #"\d" "a\n\u0041\"" ()"##;
        let kinds: Vec<String> = read(text)
            .iter()
            .map(|form| match &form.kind {
                Kind::Sequence => format!("sequence of {}", form.items().count()),
                Kind::Set => format!("set of {}", form.items().count()),
                Kind::Text => format!("Text({:?})", form.string().unwrap()),
                Kind::Number => format!("Number({:?})", form.integer()),
                kind => format!("{kind:?}"),
            })
            .collect();
        let expected = [
            "Nil",
            "Bool",
            "Number(Some(-5))",
            "Number(Some(7))",
            "Number(None)",
            "Other",
            "Other",
            "Other",
            "set of 2",
            "Text(\"2020\")",
            "Other",
            "Other",
            "Text(\"a\\nA\\\"\")",
            "sequence of 0",
        ];
        assert_eq!(kinds, expected);
    }

    #[test]
    fn text_that_is_no_edn_is_refused_at_its_place() {
        let deep = "[".repeat(100_000);
        for (text, at, message) in [
            ("[{:a 1}", 0, "this [ is never closed"),
            ("{:a [1 2}", 8, "this } closes nothing"),
            ("1 2)", 3, "this ) closes nothing"),
            ("{:a 1 :b}", 6, ":b has no value"),
            ("[1] 2", 4, "something follows the end"),
            ("\"abc", 0, "this \" is never closed"),
            ("\"abc\\", 0, "this \" is never closed"),
            (r#""ab\q""#, 3, "EDN has no such escape"),
            (r#""ab\u12""#, 3, "EDN has no such escape"),
            ("{:a #tag}", 4, "a value has to follow"),
            (&deep, 102, "nested more than 100 deep"),
        ] {
            let error = Forms::of(text).find_map(Result::err).expect(message);
            let found = error.problem.to_string();
            assert!(found.contains(message), "{text:.20}: {found}, not {message}");
            assert_eq!(error.at, at, "{text:.20}: {found}");
        }
    }
}
