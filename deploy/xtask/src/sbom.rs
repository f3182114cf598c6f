//! `cargo xtask sbom`: generates the software bill of materials (SBOM) of a release as CycloneDX
//! 1.5 JSON, from the lock file and `cargo metadata`.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use crate::repository::metadata;

/// Prints the bill of materials.
pub(crate) fn print(root: &Path) -> Result<()> {
    println!("{}", serde_json::to_string_pretty(&build_sbom(root)?)?);
    Ok(())
}

fn build_sbom(root: &Path) -> Result<Value> {
    // Filter by platform: a fresh machine has not downloaded the packages for other platforms.
    let metadata = metadata(root, &["--locked", "--filter-platform", &platform()?])?;
    let packages = metadata["packages"].as_array().context("cargo metadata has no packages")?;
    let checksums = checksums(&std::fs::read_to_string(root.join("Cargo.lock"))?);
    let mut references = BTreeMap::new();
    let mut components = Vec::new();
    for package in packages {
        let text = |name: &str| package[name].as_str().unwrap_or_default();
        let (name, version) = (text("name"), text("version"));
        let reference = format!("pkg:cargo/{name}@{version}");
        references.insert(text("id"), reference.clone());
        let is_own = package["source"].is_null();
        let mut component = json!({
            "type": if is_own { "application" } else { "library" },
            "bom-ref": reference,
            "name": name,
            "version": version,
            "purl": reference,
        });
        if let Some(license) = package["license"].as_str() {
            // Some crates still use the deprecated `/` instead of `OR`.
            let expression = license.replace('/', " OR ");
            component["licenses"] = json!([{ "expression": expression }]);
        }
        if let Some(checksum) = checksums.get(&(name.to_owned(), version.to_owned())) {
            component["hashes"] = json!([{ "alg": "SHA-256", "content": checksum }]);
        }
        components.push(component);
    }
    let nodes = metadata["resolve"]["nodes"]
        .as_array()
        .context("cargo metadata has no dependency graph")?;
    let reference = |id: &Value| references.get(id.as_str()?).cloned();
    let dependencies = nodes.iter().filter_map(|node| {
        let needed = node["dependencies"].as_array()?;
        let needed: Vec<String> = needed.iter().filter_map(reference).collect();
        Some(json!({ "ref": reference(&node["id"])?, "dependsOn": needed }))
    });
    Ok(json!({
        "bomFormat": "CycloneDX",
        "specVersion": "1.5",
        "version": 1,
        "metadata": { "component": {
            "type": "application", "bom-ref": "medulla", "name": "medulla",
        } },
        "components": components,
        "dependencies": dependencies.collect::<Vec<_>>(),
    }))
}

/// Returns the target triple of releases, which is the host triple reported by rustc.
fn platform() -> Result<String> {
    let output = Command::new("rustc").arg("-vV").output().context("rustc")?;
    let told = String::from_utf8(output.stdout)?;
    let host = told.lines().find_map(|line| line.strip_prefix("host: "));
    host.map(str::to_owned).context("`rustc -vV` did not report a host triple")
}

/// Returns the SHA-256 checksums of the crate archives, keyed by name and version.
fn checksums(lock: &str) -> BTreeMap<(String, String), String> {
    let value = |package: &str, name: &str| {
        let line = package.lines().find_map(|line| line.strip_prefix(name))?;
        Some(line.trim_start_matches(" = ").trim_matches('"').to_owned())
    };
    let packages = lock.split("[[package]]").skip(1);
    packages
        .filter_map(|package| {
            let key = (value(package, "name")?, value(package, "version")?);
            Some((key, value(package, "checksum")?))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sbom_lists_every_locked_package_with_its_checksum() {
        let root = crate::repository::root();
        let bill = build_sbom(&root).unwrap();
        let components = bill["components"].as_array().unwrap();
        let find = |name: &str| components.iter().find(|one| one["name"] == name).unwrap();
        assert_eq!(find("openraft")["hashes"][0]["content"].as_str().unwrap().len(), 64);
        assert!(find("tokio")["licenses"][0]["expression"].is_string());
        assert_eq!(find("node-medulla")["type"], "application");
        let known: Vec<&Value> = components.iter().map(|one| &one["bom-ref"]).collect();
        for dependency in bill["dependencies"].as_array().unwrap() {
            assert!(known.contains(&&dependency["ref"]), "{dependency}");
        }
    }
}
