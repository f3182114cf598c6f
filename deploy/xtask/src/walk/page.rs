//! Parses the code blocks of a documentation page and the `walk:` directives that describe implicit
//! reader actions. Each directive is an HTML comment on its own line before a block:
//!
//! | comment | what it means |
//! |---|---|
//! | `<!-- walk: skip, REASON -->` | the block is not run |
//! | `<!-- walk: file PATH -->` | the block is the content of this file |
//! | `<!-- walk: types TEXT -->` | a line that the reader types at a prompt |
//! | `<!-- walk: prints TEXT -->` | the block's output must contain this text |
//! | `<!-- walk: first COMMAND -->` | a setup command that is run before the block |
//!
//! `sh` blocks are run. Other blocks are used only as file content.

use anyhow::{Result, bail};

/// A documentation page that can be run as a walkthrough.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Page {
    pub(crate) path: String,
    pub(crate) blocks: Vec<Block>,
}

/// A code block and its directives.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Block {
    /// The 1-based line number of the block's first command.
    pub(crate) at: usize,
    pub(crate) lines: Vec<String>,
    pub(crate) is_skipped: bool,
    /// The path to write the block to, if it is file content instead of commands.
    pub(crate) file: Option<String>,
    pub(crate) typed: Vec<String>,
    pub(crate) printed: Vec<String>,
    pub(crate) first: Vec<String>,
}

impl Block {
    fn new() -> Self {
        Self {
            at: 0,
            lines: Vec::new(),
            is_skipped: false,
            file: None,
            typed: Vec::new(),
            printed: Vec::new(),
            first: Vec::new(),
        }
    }

    fn has_directives(&self) -> bool {
        let texts = [&self.typed, &self.printed, &self.first];
        self.is_skipped || self.file.is_some() || texts.iter().any(|texts| !texts.is_empty())
    }

    fn apply_directive(&mut self, what: &str) -> Result<(), String> {
        let (word, rest) = what.split_once([' ', ',']).unwrap_or((what, ""));
        let rest = rest.trim().to_owned();
        if rest.is_empty() {
            return Err(format!("`walk: {word}` needs an argument"));
        }
        match word {
            "skip" => self.is_skipped = true,
            "file" => self.file = Some(rest),
            "types" => self.typed.push(rest),
            "prints" => self.printed.push(rest),
            "first" => self.first.push(rest),
            other => return Err(format!("`walk: {other}` is not a known directive")),
        }
        Ok(())
    }
}

impl Page {
    /// Parses a page.
    ///
    /// # Errors
    /// Fails if a directive is invalid or is not followed by a block.
    pub(crate) fn read(path: &str, text: &str) -> Result<Self> {
        let (mut blocks, mut next) = (Vec::new(), Block::new());
        let mut open = None;
        for (index, line) in text.lines().enumerate() {
            let at = index + 1;
            let told = line.trim();
            if let Some(is_wanted) = open {
                if told != "```" {
                    next.lines.push(line.to_owned());
                    continue;
                }
                open = None;
                let block = std::mem::replace(&mut next, Block::new());
                if is_wanted {
                    blocks.push(block);
                }
            } else if let Some(language) = told.strip_prefix("```") {
                next.at = at + 1;
                open = Some(language == "sh" || next.has_directives());
            } else if let Some(mark) = told.strip_prefix("<!-- walk:") {
                let mark = mark.strip_suffix("-->").map(str::trim);
                let marked = mark.ok_or("the comment must end on the same line".to_owned());
                if let Err(problem) = marked.and_then(|mark| next.apply_directive(mark)) {
                    bail!("{path}:{at}: {problem}");
                }
            } else if !told.is_empty() && next.has_directives() {
                bail!("{path}:{at}: a block must follow the directive");
            }
        }
        if open.is_some() || next.has_directives() {
            bail!("{path}: a block does not end, or a directive has no block");
        }
        Ok(Self { path: path.to_owned(), blocks })
    }

    /// Returns the number of blocks that are not skipped.
    pub(crate) fn blocks_run(&self) -> usize {
        self.blocks.iter().filter(|block| !block.is_skipped).count()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_blocks_with_their_directives() {
        let text = "# T\n```sh\na\nb\n```\n\n<!-- walk: skip, it takes hours -->\n```sh\nc\n```\n\
            ```text\nno\n```\n<!-- walk: file x.toml -->\n```toml\nk = 1\n```\n\
            <!-- walk: types secret word -->\n<!-- walk: prints ok -->\n```sh\nd\n```\n";
        let page = Page::read("p.md", text).unwrap();
        let told: Vec<_> = page.blocks.iter().map(|one| (one.at, one.lines.join(";"))).collect();
        let expected = [(3, "a;b"), (9, "c"), (16, "k = 1"), (21, "d")];
        assert_eq!(told, expected.map(|(at, lines)| (at, lines.to_owned())));
        assert_eq!(page.blocks_run(), 3);
        assert_eq!(page.blocks[2].file.as_deref(), Some("x.toml"));
        assert_eq!(page.blocks[3].typed, ["secret word"]);
        assert_eq!(page.blocks[3].printed, ["ok"]);
    }

    #[test]
    fn invalid_directives_are_rejected() {
        for (text, wanted) in [
            (
                "<!-- walk: jump, x -->\n```sh\n```\n",
                "p.md:1: `walk: jump` is not a known directive",
            ),
            ("<!-- walk: skip -->\n```sh\n```\n", "p.md:1: `walk: skip` needs an argument"),
            ("<!-- walk: skip, x -->\ntext\n```sh\n```\n", "p.md:2: a block must follow"),
            ("```sh\na\n", "p.md: a block does not end"),
        ] {
            let told = Page::read("p.md", text).unwrap_err().to_string();
            assert!(told.starts_with(wanted), "{told}");
        }
    }
}
