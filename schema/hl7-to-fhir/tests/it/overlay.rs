//! Tests of site overrides of the built-in maps.

use schema_hl7_to_fhir::Maps;
use serde_json::json;

use crate::fixture::{mapped_by, only};

const ORDER: &str = "MSH|^~\\&|CPOE|NORTH|LAB|NORTH|20261120090000||ORM^O01|1|P|2.3
    PID|1||4711
    ORC|XY|P1||||||||||||||^Ward note
    OBR|1|||CRP^C-reactive protein^L||||||||||||||||||||||ZZ
    ZOR|1|CHART-7^^^ARCHIVE|urgent";

#[test]
fn a_site_reads_its_own_segments_fields_and_codes() {
    let maps = Maps::standard();
    let plain = only(&mapped_by(&maps, ORDER), "ServiceRequest");
    assert_eq!(plain["status"], "active");
    assert_eq!(plain.get("priority"), None);
    let site = maps
        .with(
            r#"
            [codes.priority]
            URGENT = "urgent"

            [codes.order-control]
            XY = "draft"

            [resource.order.elements]
            "identifier[chart]" = "ZOR-2 as number(MR) if MSH-3=CPOE"
            priority = "ZOR-3 as code by priority"
            status = ["ORC-1 as code by order-control", "? 'active'"]
            code = false
            "#,
        )
        .unwrap();
    let order = only(&mapped_by(&site, ORDER), "ServiceRequest");
    assert_eq!(order["status"], "draft");
    assert_eq!(order["priority"], "urgent");
    assert_eq!(order["identifier"][1]["value"], "CHART-7");
    assert_eq!(order.get("code"), None, "the site map removes the element");
    assert_eq!(order["intent"], "order", "other elements are unchanged");
}

#[test]
fn site_defines_its_own_resources() {
    let site = Maps::standard()
        .with(
            r#"
            [resource.flag]
            type = "Flag"
            messages = ["ORM^O01"]
            begins = "ZFL"

            [resource.flag.names]
            flag = "ZFL-1"

            [resource.flag.elements]
            status = "'active'"
            code = "ZFL-2 as concept"
            subject = "patient"
            "period.start" = "ZFL-3 as time"
            "#,
        )
        .unwrap();
    let text = format!("{ORDER}\nZFL|7|INF^Isolation^L|20261120");
    let flag = only(&mapped_by(&site, &text), "Flag");
    assert_eq!(flag["period"], json!({ "start": "2026-11-20" }));
    assert!(site.has_map_for("ORM", "O01") && !site.has_map_for("QBP", "Q22"));
}
