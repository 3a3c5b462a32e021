//! Breaks a text into lines.

use textwrap::{Options, WordSplitter};

/// Lines of at most `width` columns. They break only at spaces, so a path or a flag can be copied whole.
pub fn wrapped(text: &str, width: usize) -> Vec<String> {
    let options = Options::new(width).break_words(false).word_splitter(WordSplitter::NoHyphenation);
    textwrap::wrap(text, options).into_iter().map(String::from).collect()
}
