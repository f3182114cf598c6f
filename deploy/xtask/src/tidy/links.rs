//! Checks that links between Markdown pages resolve to an existing file, directory or heading.
//! External links are not checked.

use std::collections::BTreeSet;

use super::Finding;
use crate::repository::Repository;

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in repository.texts().filter(|(path, _)| path.ends_with(".md")) {
        for (line, text) in prose(text) {
            for target in targets(text).filter(|target| !link_resolves(repository, path, target)) {
                findings.push(Finding::new(path, line, format!("broken link to {target}")));
            }
        }
    }
    findings
}

/// Returns the lines outside code blocks, with their line numbers.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut is_code = false;
    text.lines().zip(1..).filter_map(move |(line, number)| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        (!is_code && !is_fence).then_some((number, line))
    })
}

/// Returns the link targets on a line, excluding external URLs.
fn targets(line: &str) -> impl Iterator<Item = &str> {
    let ends = line.split("](").skip(1).filter_map(|rest| rest.split_once(')'));
    // A link may have a title after its target.
    let ends = ends.map(|(link, _)| link.split_once(" \"").map_or(link, |(target, _)| target));
    ends.filter(|target| !target.contains("://") && *target != "...")
}

fn link_resolves(repository: &Repository, from: &str, target: &str) -> bool {
    let (file, heading) = target.split_once('#').unwrap_or((target, ""));
    let path = if file.is_empty() { from.to_owned() } else { resolve_relative(from, file) };
    if heading.is_empty() {
        return repository.files.contains_key(&path) || repository.has_folder(&path);
    }
    let text = repository.text(&path).unwrap_or_default();
    headings(text).contains(heading)
}

/// Resolves `relative` against the directory of the file `from`.
fn resolve_relative(from: &str, relative: &str) -> String {
    let mut parts: Vec<&str> = from.split('/').collect();
    parts.pop();
    for part in relative.trim_end_matches('/').split('/') {
        match part {
            "." => {}
            ".." => drop(parts.pop()),
            other => parts.push(other),
        }
    }
    parts.join("/")
}

/// Returns the anchors of a page: its headings and explicit `id` attributes.
fn headings(text: &str) -> BTreeSet<String> {
    let titles = prose(text).filter(|(_, line)| line.starts_with('#'));
    let titles = titles.map(|(_, line)| line.trim_start_matches('#'));
    let marks = text.split("id=\"").skip(1).filter_map(|rest| rest.split_once('"'));
    titles.map(anchor).chain(marks.map(|(mark, _)| mark.to_owned())).collect()
}

fn anchor(title: &str) -> String {
    let lower = title.trim().to_lowercase();
    let kept = lower.chars().filter(|letter| letter.is_alphanumeric() || " -_".contains(*letter));
    kept.map(|letter| if letter == ' ' { '-' } else { letter }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn findings(link: &str) -> usize {
        let page = format!("# One\n[x]({link})\n```\n[y](nowhere.md)\n```\n");
        let other = ("a/other.md", "## 2. `Two` words\n");
        check(&Repository::in_memory(&[("a/b/page.md", page.as_str()), other])).len()
    }

    #[test]
    fn canaries_are_caught() {
        for link in
            ["#one", "../other.md", "../other.md#2-two-words", "../b", "https://a.example/b"]
        {
            assert_eq!(findings(link), 0, "{link}");
        }
        for link in ["#two", "other.md", "../other.md#two", "../c", "../../a/c.md"] {
            assert_eq!(findings(link), 1, "{link}");
        }
    }
}
