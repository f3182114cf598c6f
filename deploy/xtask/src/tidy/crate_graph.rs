//! Checks dependencies between crates. Each crate has a level, some dependencies are forbidden
//! regardless of level, some third-party crates are restricted to specific workspace crates, and
//! core crates must not perform I/O. Only direct dependencies are checked, since transitive ones
//! consist of direct ones.

use super::Finding;
use crate::repository::{Dependency, Package, Repository};

/// The level of each crate. A crate may depend only on crates at lower levels.
const LEVELS: [(&str, u8); 66] = [
    ("schema-testing", 0),
    ("schema-env", 0),
    ("schema-budget", 1),
    ("schema-types", 1),
    ("schema-api", 1),
    ("schema-wire", 2),
    ("schema-hl7", 2),
    ("schema-fhir-r4", 1),
    ("schema-fhir", 2),
    ("schema-conversion", 2),
    ("schema-hl7-to-fhir", 3),
    ("schema-ccda", 3),
    ("schema-x12", 3),
    ("schema-table", 3),
    ("schema-wearable", 3),
    ("schema-dicom", 3),
    ("schema-views", 3),
    ("actors-core", 3),
    ("actors-store", 3),
    ("actors-risk", 3),
    ("actors-trends", 3),
    ("actors-matching", 3),
    ("actors-audit", 3),
    ("actors-audit-verifier", 0),
    ("consensus-control", 3),
    ("consensus-placement", 4),
    ("actors-patient", 4),
    ("actors-device", 4),
    ("actors-facility", 4),
    // `sim-checks` has a low level so that it cannot depend on the runtime or the node, whose
    // behaviour it checks. The chaos runner also uses it.
    ("sim-checks", 5),
    ("actors-runtime", 5),
    ("consensus-raft", 5),
    ("node-store-embedded", 5),
    ("node-store-fdb", 5),
    ("node-store-remote", 6),
    ("node-store-sealed", 6),
    ("node-client", 5),
    ("node-auth", 5),
    ("node-bucket", 6),
    ("node-deidentify", 1),
    ("node-query", 6),
    ("node-gateway", 7),
    ("node-repository", 8),
    ("node-files", 9),
    ("node-hl7", 10),
    ("node-rest", 11),
    ("node-outbound", 11),
    ("node-fhir", 12),
    ("node-api", 13),
    ("node-http", 14),
    ("node-imaging", 16),
    ("node-mqtt", 16),
    ("node-lake", 16),
    ("node-warehouse", 17),
    ("node-rpc", 16),
    ("node-console", 16),
    ("node-app", 17),
    ("sim-world", 19),
    ("sim-runner", 20),
    ("node-bench", 18),
    ("node-cli", 18),
    ("node-server", 19),
    ("node-demo", 20),
    ("node-medulla", 21),
    ("chaos-runner", 7),
    ("deploy-xtask", 0),
];

/// Forbidden dependencies as (from, to, reason). A pattern is a crate name or a prefix followed by
/// `*`.
const FORBIDDEN: [(&str, &str, &str); 20] = [
    ("actors-*", "consensus-*", "actors and consensus share only values of schema-types"),
    ("consensus-*", "actors-*", "actors and consensus share only values of schema-types"),
    ("actors-patient", "actors-device", "entities communicate only through messages"),
    ("actors-patient", "actors-facility", "entities communicate only through messages"),
    ("actors-device", "actors-patient", "entities communicate only through messages"),
    ("actors-device", "actors-facility", "entities communicate only through messages"),
    ("actors-facility", "actors-patient", "entities communicate only through messages"),
    ("actors-facility", "actors-device", "entities communicate only through messages"),
    ("schema-types", "schema-env", "domain types must not depend on other workspace crates"),
    ("schema-*", "actors-*", "schema crates must not depend on business logic"),
    ("schema-fhir-r4", "*-*", "the FHIR R4 definitions must not depend on their users"),
    ("schema-api", "*-*", "clients link this crate, so it must not pull in product crates"),
    ("node-*", "sim-*", "production code must not include the simulator"),
    ("node-*", "chaos-*", "production code must not include chaos tests"),
    ("actors-*", "chaos-*", "production code must not include chaos tests"),
    ("chaos-*", "node-app", "chaos tests run real node processes and must not link the node"),
    (
        "actors-audit-verifier",
        "*-*",
        "the independent verifier must share no code with the product",
    ),
    ("deploy-xtask", "*-*", "xtask must build even when the product does not"),
    ("*-*", "deploy-xtask", "no crate may depend on xtask"),
    ("*-*", "node-bench", "benchmarks must not be part of production programs"),
];

/// Third-party crates, each with the only workspace crates that may depend on it.
const RESTRICTED_CRATES: [(&str, &[&str]); 16] = [
    ("ractor", &["actors-runtime", "node-rpc"]),
    ("ractor_cluster", &["node-rpc"]),
    ("openraft", &["consensus-raft"]),
    // `node-medulla` is listed because its access control tests call every RPC method.
    ("capnp", &["schema-wire", "node-client", "node-rpc", "node-medulla"]),
    ("capnp-rpc", &["node-client", "node-rpc", "node-medulla"]),
    ("capnp-futures", &["node-client", "node-rpc"]),
    ("capnpc", &["deploy-xtask"]),
    ("foundationdb", &["node-store-fdb"]),
    ("getrandom", &["schema-env"]),
    (
        "axum",
        &[
            "node-gateway",
            "node-repository",
            "node-outbound",
            "node-rest",
            "node-fhir",
            "node-api",
            "node-http",
            "node-imaging",
            "node-console",
            "node-lake",
            "node-app",
            "node-warehouse",
        ],
    ),
    ("cedar-policy", &["node-auth"]),
    ("sqlparser", &["node-query", "node-lake"]),
    ("rmp-serde", &["actors-runtime"]),
    ("object_store", &["node-bucket"]),
    ("parquet", &["node-lake"]),
    ("datafusion", &["node-warehouse"]),
];

/// Crates of business logic and types, which must not use an async runtime, sockets or their own
/// randomness.
const PURE: [&str; 24] = [
    "schema-budget",
    "schema-types",
    "schema-conversion",
    "schema-hl7-to-fhir",
    "schema-ccda",
    "schema-x12",
    "schema-table",
    "schema-wearable",
    "schema-dicom",
    "schema-api",
    "schema-wire",
    "schema-hl7",
    "schema-fhir-r4",
    "schema-fhir",
    "actors-core",
    "actors-store",
    "actors-risk",
    "actors-audit",
    "actors-patient",
    "actors-device",
    "actors-facility",
    "consensus-control",
    "consensus-placement",
    "sim-checks",
];
const IMPURE: [&str; 9] =
    ["tokio", "async-std", "smol", "mio", "socket2", "hyper", "rand", "uuid", "getrandom"];
/// Serialisation crates that domain types must not depend on. Domain types may use the serde data
/// model, for calls between nodes on adjacent releases. Stored data is encoded by `schema/wire`.
const FORMATS: [&str; 8] =
    ["serde_json", "serde_bytes", "rmp-serde", "ciborium", "postcard", "capnp", "prost", "bincode"];

/// The `schema-env` features that provide an environment implementation, and the crates that may
/// enable them.
const ENV_FEATURES: [(&str, &[&str]); 3] = [
    (
        "real",
        &[
            "node-cli",
            "node-server",
            "node-demo",
            "node-medulla",
            "node-bench",
            "node-client",
            "node-warehouse",
            "chaos-runner",
        ],
    ),
    ("fake", &["sim-world"]),
    ("squeeze", &["sim-world", "sim-runner"]),
];

/// Crates that are exempt from the rules above when listed in `[dev-dependencies]`.
const DEV_EXEMPT: [&str; 4] = ["schema-env", "schema-testing", "tempfile", "proptest"];

pub(super) fn check(repository: &Repository) -> Vec<Finding> {
    let mut findings = Vec::new();
    for package in &repository.packages {
        let Some(level) = level_of(&package.name) else {
            let message = "has no level in `LEVELS` (deploy/xtask/src/tidy)";
            findings.push(Finding::new(&package.folder, 0, message));
            continue;
        };
        for dependency in &package.dependencies {
            // A crate's tests may enable a feature of the crate itself.
            let is_free =
                dependency.name == package.name || DEV_EXEMPT.contains(&dependency.name.as_str());
            if dependency.is_dev && is_free {
                continue;
            }
            for message in violated_rules(package, level, dependency) {
                let manifest = format!("{}/Cargo.toml", package.folder);
                let arrow = format!("{} -> {}: {message}", package.name, dependency.name);
                findings.push(Finding::new(&manifest, 0, arrow));
            }
        }
    }
    findings
}

fn violated_rules(package: &Package, level: u8, dependency: &Dependency) -> Vec<String> {
    let (from, to) = (package.name.as_str(), dependency.name.as_str());
    let mut messages = Vec::new();
    if let Some(below) = level_of(to).filter(|&below| below >= level) {
        messages.push(format!("level {level} may not depend on level {below}"));
    }
    for (source, target, reason) in FORBIDDEN {
        if level_of(to).is_some() && matches(source, from) && matches(target, to) {
            messages.push(reason.to_owned());
        }
    }
    for (owned, owners) in RESTRICTED_CRATES {
        if owned == to && !owners.contains(&from) {
            messages.push(format!("only {} may depend on it", owners.join(", ")));
        }
    }
    for (feature, allowed) in ENV_FEATURES {
        let is_enabled = dependency.features.iter().any(|enabled| enabled == feature);
        if to == "schema-env" && is_enabled && !allowed.contains(&from) {
            messages.push(format!("only {} may enable feature {feature}", allowed.join(", ")));
        }
    }
    if PURE.contains(&from) && IMPURE.contains(&to) {
        messages.push("this crate is pure: no runtime, socket or randomness".to_owned());
    }
    if from == "schema-types" && FORMATS.contains(&to) {
        messages.push("domain types must not depend on a wire or disk format".to_owned());
    }
    messages
}

fn level_of(name: &str) -> Option<u8> {
    LEVELS.iter().find(|(known, _)| *known == name).map(|(_, level)| *level)
}

fn matches(pattern: &str, name: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some("*-") => name.contains('-'),
        Some(prefix) => name.starts_with(prefix),
        None => pattern == name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs the check on a single dependency. `to` is `name` or `name/feature`.
    fn findings(from: &str, to: &str, is_dev: bool) -> Vec<Finding> {
        let (name, feature) = to.split_once('/').unwrap_or((to, ""));
        let (name, features) = (name.to_owned(), vec![feature.to_owned()]);
        let dependencies = vec![Dependency { name, is_dev, features }];
        let folder = from.replacen('-', "/", 1);
        let package = Package { name: from.to_owned(), folder, dependencies };
        check(&Repository { packages: vec![package], ..Repository::default() })
    }

    #[test]
    fn canaries_are_caught() {
        let cases = [
            ("actors-patient", "consensus-control"),
            ("consensus-raft", "actors-store"),
            ("actors-patient", "actors-device"),
            ("actors-device", "actors-facility"),
            ("actors-patient", "ractor"),
            ("node-gateway", "openraft"),
            ("node-app", "capnp"),
            ("actors-store", "foundationdb"),
            ("node-medulla", "sim-world"),
            ("node-app", "chaos-runner"),
            ("chaos-runner", "node-app"),
            ("schema-types", "schema-wire"),
            ("schema-types", "serde_json"),
            ("schema-types", "rmp-serde"),
            ("node-app", "rmp-serde"),
            ("actors-risk", "tokio"),
            ("actors-core", "actors-runtime"),
            ("deploy-xtask", "schema-env"),
            ("actors-audit-verifier", "schema-types"),
            ("node-medulla", "deploy-xtask"),
            ("node-medulla", "node-bench"),
            ("node-newcomer", "thiserror"),
            ("node-app", "schema-env/real"),
            ("node-medulla", "schema-env/fake"),
            ("node-app", "schema-env/squeeze"),
            ("actors-store", "getrandom"),
        ];
        for (from, to) in cases {
            assert!(!findings(from, to, false).is_empty(), "{from} -> {to} went through");
        }
    }

    #[test]
    fn allowed_dependencies_pass() {
        let cases = [
            ("actors-runtime", "ractor", false),
            ("actors-runtime", "actors-patient", false),
            ("schema-wire", "capnp", false),
            ("node-medulla", "node-app", false),
            ("sim-runner", "sim-world", false),
            ("node-medulla", "schema-env/real", false),
            ("node-app", "schema-env/fake", true),
            ("schema-types", "schema-env", true),
            ("schema-types", "serde", false),
            ("actors-patient", "proptest", true),
        ];
        for (from, to, is_dev) in cases {
            assert_eq!(findings(from, to, is_dev), [], "{from} -> {to}");
        }
        assert!(!findings("actors-patient", "tokio", true).is_empty(), "dev is no way around");
    }
}
