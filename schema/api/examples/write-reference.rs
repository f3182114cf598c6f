//! Prints the OpenAPI document, or the API reference if the argument is `markdown`. `cargo xtask
//! gen` runs this example because xtask itself links no product crate.
#![expect(clippy::print_stdout, reason = "a command-line tool writes to standard output")]

fn main() {
    let is_markdown = std::env::args().any(|argument| argument == "markdown");
    let text =
        if is_markdown { schema_api::reference::text() } else { schema_api::openapi::text() };
    print!("{text}");
}
