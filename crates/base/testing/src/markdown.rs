//! Divides a page of the manual into prose and fenced blocks.

const FENCE: &str = "```";

/// A part of a page.
#[derive(Debug, PartialEq)]
pub enum Part<'a> {
    /// A line outside of blocks.
    Prose(&'a str),
    /// A fenced block.
    Block {
        /// What follows the opening fence.
        language: &'a str,
        /// Its lines, without the fence's indentation.
        text: String,
    },
}

/// The parts of a page, each with the number of its first line.
pub fn parts(page: &str) -> Vec<(usize, Part<'_>)> {
    let mut parts = Vec::new();
    let mut lines = (1..).zip(page.lines());
    while let Some((number, line)) = lines.next() {
        let Some(language) = line.trim_start().strip_prefix(FENCE) else {
            parts.push((number, Part::Prose(line)));
            continue;
        };
        let indent = line.len() - line.trim_start().len();
        let block = lines.by_ref().take_while(|(_, line)| line.trim() != FENCE);
        let text = block.flat_map(|(_, line)| [line.get(indent..).unwrap_or_default(), "\n"]);
        parts.push((number, Part::Block { language, text: text.collect() }));
    }
    parts
}

/// The texts of a page's blocks in the `wanted` language.
pub fn blocks(page: &str, wanted: &str) -> Vec<String> {
    let texts = parts(page).into_iter().filter_map(|(_, part)| match part {
        Part::Block { language, text } if language == wanted => Some(text),
        _ => None,
    });
    texts.collect()
}

/// The path in a listing's first comment, if that has nothing else.
pub fn file_name(listing: &str) -> Option<String> {
    let first = listing.lines().find(|line| !line.starts_with("#!"))?;
    let name = first.strip_prefix("# ").or_else(|| first.strip_prefix("// "))?;
    (!name.contains(' ')).then(|| name.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_in_a_list_loses_its_indentation_and_the_lines_keep_their_numbers() {
        let page = "- Run:\n  ```sh\n  a\n\n    b\n  ```\nDone.";
        let block = Part::Block { language: "sh", text: "a\n\n  b\n".to_owned() };
        assert_eq!(
            parts(page),
            [(1, Part::Prose("- Run:")), (2, block), (7, Part::Prose("Done."))]
        );
    }
}
