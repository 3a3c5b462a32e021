//! The part of a campaign's page that says what its pass rests on.

use maud::{Markup, html};
use quorate_base::user_text::printable;
use quorate_engine::campaign::{Assurance, Standing};

pub(super) fn render(assurance: &Assurance) -> Markup {
    html! {
        @if !assurance.is_empty() {
            h2 { "What a pass rests on" }
            table {
                @for claim in assurance.all() {
                    @let class = (claim.standing != Standing::Shown).then_some("never");
                    tr {
                        th { (claim.condition.label()) }
                        td class=[class] { (claim.standing.prefix()) (printable(&claim.text)) }
                    }
                }
            }
        }
    }
}
