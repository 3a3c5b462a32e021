//! Fills the placeholders of a page.

use std::io::{self, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_base::secrets;
use serde::Serialize;

/// Writes `page` with each part in place of the comment that has its name. They come in this order.
pub(crate) fn fill(page: &str, parts: &[(&str, &str)], out: &mut impl Write) -> io::Result<()> {
    let mut rest = page;
    for (name, part) in parts {
        let mark = format!("<!--{name}-->");
        let (before, behind) =
            rest.split_once(&mark).expect("the page has a placeholder for each part");
        out.write_all(before.as_bytes())?;
        out.write_all(part.as_bytes())?;
        rest = behind;
    }
    out.write_all(rest.as_bytes())
}

/// Data as `unpack` in `common.js` reads it. No text in it can become markup.
pub(crate) fn pack(data: &impl Serialize) -> io::Result<String> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    // The writer of files cannot see into what is compressed.
    packed.write_all(&secrets::known().mask_bytes(&serde_json::to_vec(data)?))?;
    Ok(STANDARD.encode(packed.finish()?))
}

/// Keeps a user's text from becoming markup.
pub(crate) fn escaped(text: &str) -> String {
    maud::html! { (text) }.into_string()
}
