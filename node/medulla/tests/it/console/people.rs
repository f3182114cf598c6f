//! Tests that each role sees only its own navigation entries, and that an administrator can add a
//! user in the console.

use serde_json::{Value, json};

use super::session::{Visitor, after};
use crate::secured::{Site, done};

#[test]
fn navigation_shows_only_what_the_role_may_use() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    let care = ["wards", "alerts", "population", "query"];
    let platform = ["sources", "nodes", "shards"];
    let (none, audit) = ([].as_slice(), ["audit"].as_slice());
    let all = [care.as_slice(), &platform, audit].concat();
    let roles =
        [("ada", care.as_slice()), ("olga", platform.as_slice()), ("udo", audit), ("vera", none)];
    for (user, expected) in roles {
        let (status, _, page) = Visitor::sign_in(&site, user).get("/console/keys");
        assert_eq!(status, 200, "{page}");
        let (_, frame) = page.split_once("<nav class=\"side\"").unwrap();
        let (frame, _) = frame.split_once("</nav>").unwrap();
        let has = |entry: &&&str| frame.contains(&format!("href=\"/console/{entry}\""));
        let shown: Vec<&str> = all.iter().filter(has).copied().collect();
        assert_eq!(shown, expected, "{user}");
        assert!(frame.contains("/console/settings"), "every role can change its password");
    }
}

#[test]
fn page_does_not_request_data_that_it_omits() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    let udo = Visitor::sign_in(&site, "udo");
    assert_eq!(udo.get("/console/").0, 200);
    // Opening the start page must not record denials, because a denial in the audit log should
    // indicate a real attempt at forbidden access.
    let denied = udo.get("/console/audit?user=udo&outcome=denied").2;
    assert!(denied.contains("No records found"), "{denied}");
    assert_eq!(udo.get("/console/nodes").0, 403);
}

#[test]
fn administrator_adds_a_user_whose_second_factor_is_shown_once() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    let vera = Visitor::sign_in(&site, "vera");
    let settings = vera.get("/console/settings").2;
    assert!(settings.contains("Add an account") && settings.contains("petra"), "{settings}");
    let password = "a long first one";
    let fields = [
        ("name", "tom"),
        ("password", password),
        ("role", "clinician"),
        ("facilities", "NORTH"),
        ("to", "/console/settings"),
    ];
    let (status, head, created) = vera.send("/console/do/add-account", &fields);
    assert_eq!(status, 200, "{created}");
    assert!(!head.contains("secret"), "the secret is not in a cookie: {head}");
    let secret = after(&created, "secret=").replace("&amp;issuer=medulla", "");
    let tom = Visitor::with(&site, "tom", password, &site.code_of(&secret));
    assert!(tom.get("/console/keys").2.contains("<bdi>tom</bdi>"));
    let again = vera.get("/console/settings").2;
    assert!(
        again.contains("<bdi>tom</bdi>") && !again.contains(&secret),
        "the secret is shown only once"
    );
    assert_eq!(tom.send("/console/do/add-account", &fields).0, 303);
    assert!(!tom.get("/console/settings").2.contains("Add an account"));
}

#[test]
fn accounts_can_be_managed_from_the_command_line() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    for user in ["ada", "vera", "udo"] {
        site.log_in(user);
    }
    let me = done(&site.run("ada", &["account", "me"]));
    assert_eq!((&me["name"], &me["facilities"]), (&json!("ada"), &json!(["NORTH"])));
    let factor = done(&site.run("vera", &["account", "factor", "hans"]));
    assert!(factor["otpauth"].as_str().unwrap().starts_with("otpauth://totp/"), "{factor}");
    done(&site.run("vera", &["account", "lock", "ada"]));
    assert_eq!(site.run("ada", &["account", "me"]).status.code(), Some(1));
    let all = done(&site.run("vera", &["account", "list"]));
    let all = all["accounts"].as_array().unwrap();
    let locked: Vec<&Value> = all.iter().filter(|one| one["locked"] == true).collect();
    assert_eq!((locked.len(), &locked[0]["name"]), (1, &json!("ada")));
    assert_eq!(site.run("udo", &["account", "unlock", "ada"]).status.code(), Some(1));
    for command in ["unusual", "emergencies"] {
        assert_eq!(done(&site.run("udo", &["audit", command]))["complete"], json!(true));
    }
}

#[test]
fn policy_dry_run_reports_the_line() {
    let folder = tempfile::tempdir().unwrap();
    let site = Site::start(folder.path());
    let vera = Visitor::sign_in(&site, "vera");
    let text = "permit (principal, action, resource);\npermit (principal, action resource);";
    let result = vera.send("/console/policy", &[("name", "site"), ("text", text)]).2;
    assert!(result.contains("Line 2") && !result.contains("Activate policy"), "{result}");
    assert!(result.contains("permit (principal, action resource);"), "the input is preserved");
    let open = "permit (principal, action, resource);";
    let result = vera.send("/console/policy", &[("name", "site"), ("text", open)]).2;
    assert!(result.contains("1 policies are valid"), "{result}");
}
