//! Finds the characters that word processors and web pages put in the place of ASCII ones.

/// A character that looks like a space, a quote or a hyphen, or like nothing at all.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lookalike {
    character: char,
    kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Space,
    Invisible,
    Quote,
    Dash,
}

impl Lookalike {
    /// The first one that a shell, TOML or YAML would read as a letter, although it stands where
    /// syntax does: outside of quotes and comments and, if it is visible, at the start of a word.
    pub fn as_syntax(text: &str) -> Option<Lookalike> {
        let mut quote = None;
        let mut begins_word = true;
        let mut characters = text.char_indices();
        while let Some((at, character)) = characters.next() {
            let rest = &text[at + character.len_utf8()..];
            match (quote, character) {
                (None | Some(('"', _)), '\\') => _ = characters.next(),
                (Some((open, _)), _) if open == character => quote = None,
                (Some(_), _) => {}
                (None, '"' | '\'') => quote = Some((character, rest)),
                (None, '#') if begins_word => _ = characters.find(|(_, it)| *it == '\n'),
                (None, _) => match Lookalike::of(character) {
                    Some(it) if !it.is_visible() => return Some(it),
                    Some(it)
                        if begins_word && (it.kind == Kind::Quote || !rest.starts_with(' ')) =>
                    {
                        return Some(it);
                    }
                    _ => {}
                },
            }
            begins_word = character.is_whitespace() || "=[{,".contains(character);
        }
        // A typographic quote may have been meant to close the one that is still open.
        quote?.1.chars().rev().filter_map(Lookalike::of).find(|it| it.kind == Kind::Quote)
    }

    /// The first one that a reader of the text cannot see.
    pub fn unseen_in(text: &str) -> Option<Lookalike> {
        text.chars().filter_map(Lookalike::of).find(|it| !it.is_visible())
    }

    pub(super) fn of(character: char) -> Option<Lookalike> {
        let kind = match character {
            '\u{a0}' | '\u{2000}'..='\u{200a}' | '\u{202f}' | '\u{205f}' | '\u{3000}' => {
                Kind::Space
            }
            '\u{ad}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' => {
                Kind::Invisible
            }
            '\u{2060}' | '\u{2066}'..='\u{2069}' | '\u{feff}' => Kind::Invisible,
            '\u{2018}'..='\u{201f}' | '«' | '»' | '′' | '″' | '´' | '＂' => Kind::Quote,
            '\u{2010}'..='\u{2015}' | '\u{2212}' => Kind::Dash,
            _ => return None,
        };
        Some(Lookalike { character, kind })
    }

    fn is_visible(self) -> bool {
        matches!(self.kind, Kind::Quote | Kind::Dash)
    }

    /// Its name with an article, and its code point.
    pub fn name(self) -> String {
        let name = match self.kind {
            Kind::Space if matches!(self.character, '\u{a0}' | '\u{202f}') => "a no-break space",
            Kind::Space => "a typographic space",
            Kind::Invisible => "an invisible character",
            Kind::Quote => "a typographic quote",
            Kind::Dash => "a typographic dash",
        };
        format!("{name} (U+{:04X})", u32::from(self.character))
    }

    /// What to type in its place.
    pub fn remedy(self) -> &'static str {
        match self.kind {
            Kind::Space => "replace it by a plain space",
            Kind::Invisible => "remove it",
            Kind::Quote => "replace it by a straight quote, \" or '",
            Kind::Dash => "replace it by - or --",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_those_in_the_place_of_syntax_count() {
        for (text, expected) in [
            ("serve\u{a0}--fast", Some('\u{a0}')),
            ("serve –fast", Some('–')),
            ("serve --mode=“a b”", Some('“')),
            ("a = \"b’s”", Some('”')),
            ("# it's\nfast\u{200b}", Some('\u{200b}')),
            ("echo '“a\u{a0}b”' \"\\\" –c\" # “d”", None),
            ("echo Bob’s a–b – c", None),
        ] {
            assert_eq!(Lookalike::as_syntax(text).map(|it| it.character), expected, "{text}");
        }
    }
}
