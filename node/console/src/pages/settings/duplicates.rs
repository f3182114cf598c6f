//! The queue of potential duplicate patient records, for manual review.

use maud::{Markup, html};
use schema_api::duplicate::DuplicateList;

use crate::api::ApiFailure;
use crate::pages::people::People;
use crate::parts::{empty_state, error_state, panel};
use crate::visit::Visit;
use crate::words;

pub(super) async fn duplicates_panel(
    visit: &Visit,
    found: Result<DuplicateList, ApiFailure>,
) -> Markup {
    let title = "Potential duplicates";
    let found = match found {
        Ok(found) => found,
        Err(error) => {
            return panel(title, html! {}, error_state("Potential duplicates", &error));
        }
    };
    if found.duplicates.is_empty() {
        return panel(
            title,
            html! {},
            empty_state("ok", "No potential duplicates", "New ones appear automatically."),
        );
    }
    let keys = found.duplicates.iter().flat_map(|pair| &pair.patients).map(String::as_str);
    let people = People::of(&visit.api, keys).await.unwrap_or_default();
    panel(
        title,
        html! { span.dim { "Manual review required" } },
        html! {
            table { tbody { @for pair in &found.duplicates {
                tr {
                    @for key in &pair.patients { td { (people.chart_link(&visit.now, key)) } }
                    td.soft {
                        @for field in pair.fields.iter().filter(|field| field.weight.abs() >= 1.0) {
                            span.tag {
                                (words::capitalised(&field.field.replace('_', " ")))
                                ": " (field.agreement)
                            }
                            " "
                        }
                    }
                    td.num { (format!("{:.0} %", pair.probability * 100.0)) }
                    td.num {
                        @if let [one, other] = pair.patients.as_slice() {
                            (review_buttons(visit, one, other))
                        }
                    }
                }
            } } }
        },
    )
}

fn review_buttons(visit: &Visit, one: &str, other: &str) -> Markup {
    let form = |what: &str, word: &str, question: Option<&str>| {
        html! {
            form method="post" action={ "/console/do/" (what) } data-ask=[question] {
                (visit.csrf_field())
                input type="hidden" name="to" value=(visit.address());
                input type="hidden" name="patient" value=(one);
                input type="hidden" name="other" value=(other);
                button.btn { (word) }
            }
        }
    };
    html! {
        div."line tight" {
            (form("join", "Merge records…",
                Some("The second record will be merged into the first. This can be undone.")))
            (form("tell-apart", "Not a duplicate", None))
        }
    }
}
