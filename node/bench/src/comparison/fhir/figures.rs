//! Search results for the report: the latency of each search at each store size, and its growth
//! with size.

use serde_json::{Map, Value};

use super::search_kind::SearchKind;
use crate::comparison::AnyCaller;
use crate::histogram::Observed;
use crate::report::{Report, as_float, ratio, rounded};

/// Returns a latency quantile, or null if no call succeeded.
fn latency(observed: &Observed, share: f64) -> Value {
    if observed.calls() == 0 { Value::Null } else { Value::from(observed.quantile(share)) }
}

/// Reports the latency of one kind of search, compared with PostgreSQL.
pub(super) fn search_report(all: &[(&str, AnyCaller, Observed)]) -> Report {
    let mut report = Report::default();
    let Some(((_, _, node), others)) = all.split_first() else { return report };
    report.set("searches", node.calls());
    report.set("p50_us", latency(node, 0.5));
    report.set("p99_us", latency(node, 0.99));
    if node.failures() > 0 {
        let by_code = node.errors.iter().map(|(code, count)| (code.clone(), Value::from(*count)));
        report.set("errors_by_code", by_code.collect::<Map<_, _>>());
    }
    for (name, _, other) in others {
        report.set(&format!("{name}_p50_us"), latency(other, 0.5));
        let over = if node.calls() == 0 {
            Value::Null
        } else {
            ratio(node.quantile(0.5), other.quantile(0.5))
        };
        report.set(&format!("p50_over_{name}"), over);
    }
    report
}

/// Adds each search to the report with its slowdown from the first size to the last, and the worst
/// values overall. The worst values are null if any search had no successful call.
pub(super) fn set_searches(report: &mut Report, sizes: &[u64], searches: Vec<Report>) {
    let (mut all, mut slowest, mut growths) = (Report::default(), Vec::new(), Vec::new());
    let (first, last) = (sizes.first(), sizes.last());
    for (question, mut figures) in SearchKind::ALL.iter().zip(searches) {
        let figure = |size: Option<&u64>, name: &str| {
            size.and_then(|size| figures.get(&size.to_string()).get(name)?.as_u64())
        };
        let grown = |name: &str| Some((figure(first, name)?, figure(last, name)?));
        let growth = |name: &str| {
            let grown = grown(name).filter(|_| first != last);
            grown.map(|(before, after)| as_float(after) / as_float(before.max(1)))
        };
        slowest.push(figure(last, "p99_us"));
        growths.push(growth("p50_us"));
        let both = ["p50_us", "p99_us", "postgresql_p50_us"].map(|name| (name, growth(name)));
        for (name, growth) in both {
            if let Some(growth) = growth {
                let name = name.trim_end_matches("_us");
                figures.set(&format!("{name}_growth"), rounded(growth));
            }
        }
        all.set(question.name(), figures.into_value());
    }
    let slowest: Option<Vec<u64>> = slowest.into_iter().collect();
    report.set("search_p99_us_max", slowest.and_then(|all| all.into_iter().max()));
    let growths: Option<Vec<f64>> = growths.into_iter().collect();
    let worst = growths.map(|all| rounded(all.into_iter().fold(0.0, f64::max)));
    report.set("search_growth_max", worst);
    report.set("search", all.into_value());
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn worst_search_is_reported_and_none_is_omitted() {
        let measured = |p50: u64| {
            let mut figures = Report::default();
            figures.set("1000", json!({ "p50_us": 100, "p99_us": 200 }));
            figures.set("10000", json!({ "p50_us": p50, "p99_us": 3 * p50 }));
            figures
        };
        let sizes = [1_000, 10_000];
        let mut report = Report::new("fhir");
        let searches = (0..7).map(|number| measured(100 + number * 10)).collect();
        set_searches(&mut report, &sizes, searches);
        assert_eq!(report.number("search_p99_us_max"), Some(480.0));
        assert_eq!(report.number("search_growth_max"), Some(1.6));
        assert_eq!(report.get("search")["identifier"]["p50_growth"], json!(1.3));
        let mut searches = vec![measured(100); 6];
        searches.push(Report::default());
        set_searches(&mut report, &sizes, searches);
        assert_eq!(report.get("search_p99_us_max"), &Value::Null);
    }
}
