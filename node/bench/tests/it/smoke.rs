//! Short benchmark runs against a real node in a real folder.

use std::path::PathBuf;

use node_bench::comparison::fhir;
use node_bench::comparison::steady::{self, Steady};
use node_bench::load::Pace;
use node_bench::{Durability, Plan, Report, World, lake, security};

fn world() -> World {
    World::real(PathBuf::new(), PathBuf::new())
}

fn plan() -> Plan {
    Plan {
        patients: 20,
        concurrency: 8,
        measure_ms: 2_000,
        warm_up_ms: 100,
        in_process: true,
        ..Plan::default()
    }
}

fn check_counts(report: &Report, least_fsyncs: f64) {
    let number = |name: &str| report.number(name).unwrap_or_else(|| panic!("{name}: {report:?}"));
    assert!(number("operations") > 0.0, "{report:?}");
    assert!(number("errors") == 0.0, "{report:?}");
    assert!(number("fsyncs") >= least_fsyncs, "{report:?}");
    assert!(number("rows_per_op") >= 1.0, "{report:?}");
    assert!(number("audit_records") >= number("operations") * 0.5, "AUD-1: {report:?}");
    assert!(number("p50_us") <= number("p99_us") && number("p99_us") <= number("max_us"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn observations_are_durable_and_counted() {
    let report = Box::pin(steady::run(&world(), &plan(), Steady::Observe)).await.unwrap();
    check_counts(&report, 1.0);
    assert_eq!(report.get("durable"), true);
    assert!(report.number("events").unwrap() > 0.0, "{report:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn open_loop_does_not_exceed_the_requested_rate() {
    let plan = Plan { pace: Pace::Open { rate: 50 }, durability: Durability::None, ..plan() };
    let report = Box::pin(steady::run(&world(), &plan, Steady::Read)).await.unwrap();
    check_counts(&report, 0.0);
    assert_eq!(report.get("durable"), false);
    // The upper bound is two seconds at fifty requests per second, however fast the machine is.
    // There is no lower bound, because a slow machine completes fewer.
    assert!(report.number("operations").unwrap() <= 110.0, "{report:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn secured_node_does_the_same_work_as_an_unsecured_one() {
    let plan = Plan { in_process: false, measure_ms: 1_000, ..plan() };
    let report = Box::pin(security::run(&world(), &plan)).await.unwrap();
    let number = |name: &str| report.number(name).unwrap_or_else(|| panic!("{name}: {report:?}"));
    for work in ["observe", "read"] {
        assert!(number(&format!("{work}_rate_over_without")) > 0.0, "{report:?}");
        for errors in ["errors", "errors_without"] {
            assert!(number(&format!("{work}_{errors}")) == 0.0, "{report:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_and_resources_are_accepted() {
    let sockets = Plan { in_process: false, measure_ms: 1_000, ..plan() };
    for what in [Steady::Mllp, Steady::Fhir] {
        let report = Box::pin(steady::run(&world(), &sockets, what)).await.unwrap();
        check_counts(&report, 1.0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_fhir_server_is_searched_changed_and_exported() {
    let resources = vec![1_000, 1_100];
    let plan = Plan { in_process: false, resources, durability: Durability::None, ..plan() };
    let report = Box::pin(fhir::run(&world(), &plan, &|_| {})).await.unwrap();
    check_counts(&report, 0.0);
    // A search that finds nothing or is rejected records no latency, so a value here shows that
    // every kind of search succeeded.
    assert!(report.number("search_p99_us_max").unwrap() > 0.0, "{report:?}");
    assert!(report.number("search_growth_max").unwrap() > 0.0, "{report:?}");
    let searches = report.get("search").as_object().unwrap();
    assert!(searches.values().all(|one| one["1100"]["errors_by_code"].is_null()), "{report:?}");
    let exported = report.get("export");
    assert!(exported["resources"].as_u64() >= Some(1_100), "{exported}");
    assert_eq!(exported["lines"], exported["resources"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lake_is_written_and_a_node_with_a_lake_ingests_messages() {
    let plan = Plan { rows: 1_000, durability: Durability::None, ..plan() };
    let report = Box::pin(lake::run(&world(), &plan, &|_| {})).await.unwrap();
    let number = |name: &str| report.number(name).unwrap_or_else(|| panic!("{name}: {report:?}"));
    assert!(number("files") >= 30.0, "a file a day at least: {report:?}");
    assert!(number("rate_over_without") > 0.0 && number("errors") == 0.0, "{report:?}");
}
