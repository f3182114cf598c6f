//! Converts a page to a bash script. Each script line records its source line in the page. System
//! paths are redirected into the walkthrough's directory.

use std::path::Path;

use super::page::{Block, Page};

/// The system directories that the pages refer to.
const SYSTEM_PATHS: [&str; 6] =
    ["/etc/medulla", "/var/lib/medulla", "/backup", "/mnt/keys", "/run/keys", "/tmp/"];

/// The start of every script. On exit it kills background jobs and prints the output of a failed
/// block.
const PROLOGUE: &str = r#"set -eE -o pipefail
exec 3>&1
# What a reader has set for `medulla` is not the page's.
export HOME="$PWD" XDG_CONFIG_HOME="$PWD/.config"
for set in $(compgen -e MEDULLA_ || true); do unset "$set"; done
output=/dev/null
ended() {
  local code=$?
  trap - ERR
  set +e
  if ((code != 0)); then echo "-- printed:" >&3; tail -n 60 "$output" >&3; fi
  local started; started="$(jobs -p)"
  if [[ -n "$started" ]]; then kill -KILL $started; wait $started; fi 2>/dev/null
  exit "$code"
}
trap ended EXIT
trap 'if [[ ! -s .walk-failed ]]; then echo "$LINENO" > .walk-failed; fi' ERR
# one_time_code NAME FILE: what the authenticator of an account shows now.
one_time_code() {
  python3 - "$1" "$2" <<'CODE'
import base64, hmac, re, struct, sys, time
account = open(sys.argv[2]).read().split('name = "%s"' % sys.argv[1])[1]
secret = re.search('codes = "(.*?)"', account)[1]
key = base64.b32decode(secret + "=" * (-len(secret) % 8))
digest = hmac.new(key, struct.pack(">Q", int(time.time()) // 30), "sha1").digest()
number = struct.unpack_from(">I", digest, digest[-1] & 15)[0] & 0x7FFFFFFF
print("%06d" % (number % 10**6))
CODE
}"#;

/// A line of the script.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Line {
    /// The source line number in the page.
    pub(super) at: usize,
    pub(super) text: String,
}

/// Generates the script that runs `page` in `folder`.
pub(super) fn lines(page: &Page, folder: &Path) -> Vec<Line> {
    let line = |at: usize, text: &str| Line { at, text: text.to_owned() };
    let mut lines: Vec<Line> = PROLOGUE.lines().map(|text| line(0, text)).collect();
    lines.push(line(0, "mkdir -p etc var/lib mnt run tmp"));
    for block in page.blocks.iter().filter(|block| !block.is_skipped) {
        write(block, &page.path, folder, &mut |at, text| lines.push(line(at, text)));
    }
    lines
}

pub(super) fn text(lines: &[Line]) -> String {
    lines.iter().map(|line| format!("{}\n", line.text)).collect()
}

fn write(block: &Block, path: &str, folder: &Path, add: &mut impl FnMut(usize, &str)) {
    let at = block.at;
    add(at, &format!("echo; echo '== {path}:{at}'; output=.walk-{at}"));
    for first in &block.first {
        add(at, &redirect_paths(first, folder));
    }
    let moved = || block.lines.iter().map(|text| redirect_paths(text, folder)).zip(at..);
    if let Some(file) = &block.file {
        let file = redirect_paths(file, folder);
        add(at, &format!("mkdir -p \"$(dirname {file})\"; cat > {file} <<'END-OF-BLOCK'"));
        moved().for_each(|(text, at)| add(at, &text));
        add(at, "END-OF-BLOCK");
        return;
    }
    add(at, "cat <<'END-OF-BLOCK'");
    block.lines.iter().zip(at..).for_each(|(text, at)| add(at, text));
    add(at, "END-OF-BLOCK");
    add(at, "{");
    moved().for_each(|(text, at)| add(at, &text));
    let typed: Vec<String> =
        block.typed.iter().map(|text| redirect_paths(&format!("echo {text};"), folder)).collect();
    let input = match typed.as_slice() {
        [] => String::new(),
        typed => format!(" < <({})", typed.join(" ")),
    };
    add(at, &format!("}} > \"$output\" 2>&1{input}"));
    add(at, "echo '--'; cat \"$output\"");
    for text in &block.printed {
        let quoted = text.replace('\'', r"'\''");
        add(at, &format!("grep -qF -- '{quoted}' \"$output\" # the block prints this"));
    }
}

/// Returns `text` with every system path prefixed with `folder`.
fn redirect_paths(text: &str, folder: &Path) -> String {
    let mut moved = String::with_capacity(text.len());
    let mut rest = text;
    while let Some(place) = rest.find('/') {
        let (before, from) = rest.split_at(place);
        moved.push_str(before);
        let is_begin =
            !moved.ends_with(|letter: char| letter.is_alphanumeric() || "./_-*}".contains(letter));
        if is_begin && SYSTEM_PATHS.iter().any(|known| from.starts_with(known)) {
            moved.push_str(&folder.display().to_string());
        }
        moved.push('/');
        rest = &from[1..];
    }
    moved + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn system_paths_are_redirected_into_the_folder() {
        let folder = Path::new("/w");
        for (text, wanted) in [
            ("cp /etc/medulla/a ./backup /backup/x", "cp /w/etc/medulla/a ./backup /w/backup/x"),
            ("data = \"/var/lib/medulla\"", "data = \"/w/var/lib/medulla\""),
            ("restore --data /tmp/then", "restore --data /w/tmp/then"),
            ("curl http://node/backup /etc/hosts", "curl http://node/backup /etc/hosts"),
        ] {
            assert_eq!(redirect_paths(text, folder), wanted);
        }
    }

    #[test]
    fn script_lines_record_their_page_line() {
        let page = Page::read("p.md", "# T\n<!-- walk: types a b -->\n```sh\nread x\nfalse\n```\n");
        let lines = lines(&page.unwrap(), Path::new("/w"));
        assert_eq!(lines.iter().find(|line| line.text == "false").unwrap().at, 5);
        assert!(text(&lines).contains("\n} > \"$output\" 2>&1 < <(echo a b;)\n"));
    }
}
