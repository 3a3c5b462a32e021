//! What the pages of campaigns share.

use std::path::Path;

use maud::{DOCTYPE, Markup, PreEscaped, html};
use quorate_engine::campaign::Finding;
use quorate_page::THEME;

const STYLE: &str = "body{max-width:70rem;margin:1rem auto;\
    padding:0 1rem}table{border-collapse:collapse;margin:.3rem 0 1rem}td,th{padding:.1rem .8rem .1rem 0;text-align:left}\
    table{display:block;overflow-x:auto}td.n{text-align:right;font-variant-numeric:tabular-nums}.bar{background:var(--ok);height:.7rem;min-width:1px}\
    article{border-left:4px solid var(--wrong);padding-left:.8rem;margin:.8rem 0}.never{color:var(--failing)}h2{margin-top:1.6rem}\
    code,pre{white-space:pre-wrap;overflow-wrap:anywhere}details details,details pre{margin:0 0 0 1rem}";

/// A whole page.
pub(super) fn document(title: &str, own_style: &str, body: &Markup) -> String {
    let page = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                link rel="icon" href="data:,";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "quorate: " (title) }
                style { (PreEscaped([THEME, STYLE, own_style].concat())) }
            }
            body { (body) }
        }
    };
    page.into_string() + "\n"
}

/// A page that shows a report as the terminal does, with its first line as the heading.
pub fn page_of_text(text: &str) -> String {
    let (headline, rest) = text.split_once('\n').unwrap_or((text, ""));
    let body = html! { h1 { (headline) } pre { (rest) } };
    document(headline, "pre{white-space:pre;overflow-x:auto}", &body)
}

/// The address of a failure's page, for a page in the directory `from`.
pub(super) fn link_to_failure(finding: &Finding, from: &Path) -> Option<String> {
    let page = finding.repro.as_ref()?.with_file_name("index.html");
    Some(url_of(page.strip_prefix(from).unwrap_or(&page)))
}

/// A path as a link, in which `#`, `?`, `%` and `:` would have a meaning.
fn url_of(path: &Path) -> String {
    let encode = |byte: &u8| match byte.is_ascii_alphanumeric() || b"/._-".contains(byte) {
        true => char::from(*byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    path.as_os_str().as_encoded_bytes().iter().map(encode).collect()
}
