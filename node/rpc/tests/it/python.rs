//! Runs the Python quickstart against a node, with the current schema and with the first version,
//! which must always keep working. Requires pycapnp.

use std::path::Path;
use std::process::Command;

use super::world::World;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

#[schema_testing::requires(python)]
#[tokio::test(flavor = "multi_thread")]
async fn the_quickstart_works_with_the_latest_and_the_first_schema() {
    let node = World::new().start().await;
    let address = node.address.to_string();
    for schema in ["schema/wire/schema/rpc.capnp", "schema/wire/golden/rpc-v1.capnp"] {
        let script = format!("{ROOT}/node/client/python/quickstart.py");
        let schema = Path::new(ROOT).join(schema).display().to_string();
        let address = address.clone();
        let ran = tokio::task::spawn_blocking(move || {
            Command::new("python3").args(["-B", &script, &address, &schema]).output().unwrap()
        });
        let output = ran.await.unwrap();
        let (stdout, stderr) =
            (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        assert!(output.status.success(), "{stdout}\n{stderr}");
        for expected in ["repeated False", "repeated True", "MED-CLIN-003", "heart-rate: 121.0"] {
            assert!(stdout.contains(expected), "{expected} is not in\n{stdout}\n{stderr}");
        }
        for expected in ["critical-potassium raised", "news2:", "patients:", "MED-PAT-001"] {
            assert!(stdout.contains(expected), "{expected} is not in\n{stdout}\n{stderr}");
        }
    }
    node.stop().await;
}
