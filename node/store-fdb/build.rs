//! With the `fdb` feature, builds `libfdb_c.a`: a stub that the linker finds in place of the
//! FoundationDB client, and that loads the real `libfdb_c.so` on first use. As a result,
//! FoundationDB is not needed to build or to start the program.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rerun-if-changed=shim/fdb_c.c");
    #[cfg(feature = "fdb")]
    build_client_stub();
}

#[cfg(feature = "fdb")]
fn build_client_stub() {
    cc::Build::new()
        .file("shim/fdb_c.c")
        .warnings(true)
        .extra_warnings(true)
        .warnings_into_errors(true)
        // foundationdb-sys passes `-lfdb_c` itself, so only the search path is emitted here. It
        // precedes that crate's search paths because this package depends on it.
        .cargo_metadata(false)
        .compile("fdb_c");
    if let Some(folder) = std::env::var_os("OUT_DIR") {
        println!("cargo:rustc-link-search=native={}", folder.to_string_lossy());
    }
    println!("cargo:rustc-link-lib=dylib=dl");
    println!("cargo:rustc-link-lib=dylib=pthread");
}
