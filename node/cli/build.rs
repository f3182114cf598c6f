//! Embeds the documentation page of every error code in the binary, for `medulla explain`.

use std::fmt::Write as _;
use std::path::Path;

const PAGES: &str = "../../deploy/runbooks/errors";

fn main() -> std::io::Result<()> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join(PAGES).canonicalize()?;
    let pages = std::fs::read_dir(&folder)?.map(|entry| Ok(entry?.path()));
    let mut pages = pages.collect::<std::io::Result<Vec<_>>>()?;
    pages.sort();
    let mut table = String::from("&[\n");
    for page in pages.iter().filter(|page| page.extension().is_some_and(|end| end == "md")) {
        let code = page.file_stem().unwrap_or_default().to_string_lossy();
        // Writing to a string does not fail.
        let _written = writeln!(table, "    ({code:?}, include_str!({page:?})),");
    }
    table.push(']');
    let out = std::env::var_os("OUT_DIR").unwrap_or_default();
    std::fs::write(Path::new(&out).join("error_pages.rs"), table)?;
    println!("cargo::rerun-if-changed={}", folder.display());
    Ok(())
}
