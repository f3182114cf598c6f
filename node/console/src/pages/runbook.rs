//! The operator runbooks embedded in the binary, and the banner that links to them when the cluster
//! has lost its quorum.

use maud::{Markup, html};
use schema_api::cluster::Control;

use crate::api::ApiFailure;
use crate::frame::{Page, UpdateTrigger};
use crate::parts::{part, sign};
use crate::visit::Visit;

/// The runbooks, as pairs of name and Markdown text.
const PAGES: [(&str, &str); 2] = [
    ("lose-a-node", include_str!("../../../../deploy/docs/operations/lose-a-node.md")),
    ("lose-the-quorum", include_str!("../../../../deploy/docs/operations/lose-the-quorum.md")),
];

/// The pages that show the quorum banner.
const PLATFORM: [&str; 3] = ["sources", "nodes", "shards"];

pub(crate) fn address(name: &str) -> String {
    format!("/console/runbook/{name}")
}

pub(crate) fn page(name: &str) -> Result<Page, ApiFailure> {
    let found = PAGES.iter().find(|(known, _)| *known == name);
    let (_, text) = found.ok_or_else(|| ApiFailure::new(404, "Runbook not found"))?;
    let (title, text) = text.split_once('\n').unwrap_or((text, ""));
    let title = title.trim_start_matches('#').trim().to_owned();
    let main = html! { section.panel { div."pad runbook" { (render_markdown(text)) } } };
    let above = Some(("Nodes", "/console/nodes"));
    Ok(Page { title, above, at: "nodes", main, follows: UpdateTrigger::Nothing })
}

/// Adds a banner to a platform page if the cluster has no quorum.
pub(crate) async fn with_quorum_banner(visit: &Visit, page: Page) -> Page {
    if !PLATFORM.contains(&page.at) || visit.path.starts_with("runbook") {
        return page;
    }
    let control = visit.api.get::<Control>("/api/v1/control").await;
    let is_lost = control.is_ok_and(|control| control.raft.decides == Some(false));
    let line = html! {
        @if is_lost {
            div."note crit" role="alert" {
                (sign("crit"))
                div.grow {
                    b { "The cluster has no quorum. " }
                    "Shards that are being served remain available. Shard moves, node joins and \
                     other cluster changes need a majority. MED-CLUS-002"
                }
                a.btn href=(address("lose-the-quorum")) { "Open runbook" }
            }
        }
    };
    Page { main: html! { (part("quorum", line)) (page.main) }, ..page }
}

/// The kind of a Markdown line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MarkdownLine {
    Blank,
    Title,
    Item,
    Row,
    Text,
}

fn kind(line: &str) -> MarkdownLine {
    let text = line.trim_start();
    let number = text.trim_start_matches(|letter: char| letter.is_ascii_digit());
    match text.chars().next() {
        None => MarkdownLine::Blank,
        Some('#') => MarkdownLine::Title,
        Some('|') => MarkdownLine::Row,
        Some('-') if text.starts_with("- ") => MarkdownLine::Item,
        Some(_) if number.len() < text.len() && number.starts_with(". ") => MarkdownLine::Item,
        Some(_) => MarkdownLine::Text,
    }
}

/// Renders the subset of Markdown that the runbooks use.
fn render_markdown(text: &str) -> Markup {
    let mut blocks: Vec<Markup> = Vec::new();
    for (place, part) in text.split("```").enumerate() {
        if place % 2 == 1 {
            let code = part.split_once('\n').map_or(part, |(_, code)| code);
            blocks.push(html! { pre.mono { (code) } });
            continue;
        }
        let mut block: Option<(MarkdownLine, String)> = None;
        for line in part.lines().chain([""]) {
            let kind = kind(line);
            let continues = kind == MarkdownLine::Text && block.is_some();
            if continues && let Some((_, text)) = &mut block {
                text.push(' ');
                text.push_str(line.trim());
                continue;
            }
            if let Some((kind, text)) = block.take() {
                blocks.push(render_block(kind, &text));
            }
            if kind != MarkdownLine::Blank {
                block = Some((kind, line.trim().to_owned()));
            }
        }
    }
    html! { @for block in &blocks { (block) } }
}

fn render_block(kind: MarkdownLine, text: &str) -> Markup {
    match kind {
        MarkdownLine::Title => html! { h2 { (inline(text.trim_start_matches(['#', ' ']))) } },
        MarkdownLine::Item => html! { p.item { (inline(text.trim_start_matches("- "))) } },
        MarkdownLine::Row | MarkdownLine::Text | MarkdownLine::Blank => {
            html! { p { (inline(text)) } }
        }
    }
}

/// Renders inline code and bold text. Links are reduced to their text.
fn inline(text: &str) -> Markup {
    let mut plain = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("](") {
        let (lead, words) = before.rsplit_once('[').unwrap_or((before, ""));
        plain.push_str(lead);
        plain.push_str(words);
        rest = after.split_once(')').map_or("", |(_, rest)| rest);
    }
    plain.push_str(rest);
    html! {
        @for (place, part) in plain.split('`').enumerate() {
            @if place % 2 == 1 { code.mono { (part) } } @else {
                @for (place, part) in part.split("**").enumerate() {
                    @if place % 2 == 1 { b { (part) } } @else { (part) }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runbook_markdown_is_rendered() {
        let text = "## What *to* do\n\n1. **Leave** `a` alone,\n   see [this](x.md#y).\n- b\n\n\
                    ```text\n$ <x>\n```\n";
        let rendered = render_markdown(text).into_string();
        assert_eq!(
            rendered,
            "<h2>What *to* do</h2><p class=\"item\">1. <b>Leave</b> <code class=\"mono\">a</code> \
             alone, see this.</p><p class=\"item\">b</p><pre class=\"mono\">$ &lt;x&gt;\n</pre>"
        );
        for (name, _) in PAGES {
            assert!(!page(name).unwrap().title.is_empty());
        }
    }
}
