//! Saves and deletes named queries.

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{IntoResponse, Redirect, Response};

use crate::address::safe_redirect_target;
use crate::form::Form;
use crate::saved_queries::{NAME_CHARS_MAX, QueryLanguage, SavedQuery, cookie_of};
use crate::session::{ActionNotice, with_cookie};
use crate::shell::Shell;

/// Handles `POST /console/keep`: saves a query under a name, or deletes the saved query if the text
/// is empty.
pub(crate) async fn handle_save_query(
    State(shell): State<Arc<Shell>>,
    request: Request,
) -> Response {
    let headers = request.headers().clone();
    let form = match Form::of(&shell, request).await {
        Ok(form) => form,
        Err(response) => return response,
    };
    let to = safe_redirect_target(form.field("to"));
    let language = QueryLanguage::of_page(&to);
    let mut saved = SavedQuery::of(&headers, language);
    let name: String = form.field("name").trim().chars().take(NAME_CHARS_MAX).collect();
    let question = form.field("q").trim().to_owned();
    saved.retain(|one| one.name != name);
    let words = if question.is_empty() { "Query deleted" } else { "Query saved" };
    if !question.is_empty() && !name.is_empty() {
        saved.insert(0, SavedQuery { name, question });
    }
    let notice = ActionNotice { is_done: true, words: words.to_owned() };
    let response = Redirect::to(&to).into_response();
    with_cookie(with_cookie(response, cookie_of(&saved, language)), notice.to_cookie())
}
