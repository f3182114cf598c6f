//! Renders a run as a self-contained HTML page. It has one lane per host with time running
//! downwards, arrows for messages, markers for faults and starts, and the violations at the top.

use anyhow::Result;
use serde_json::Value;

use crate::plan::RunPlan;
use crate::report::RunReport;

const PAGE: &str = include_str!("trace.html");

/// Renders the page.
pub(crate) fn page(plan: &RunPlan, report: &RunReport, lines: &Value) -> Result<String> {
    let data = serde_json::json!({ "plan": plan, "report": report, "lines": lines });
    // Escape `<`, because inside a string it could end the script element.
    let data = serde_json::to_string(&data)?.replace('<', "\\u003c");
    Ok(PAGE.replace("/*DATA*/null", &data))
}
