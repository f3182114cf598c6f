//! Measures how early historical outbreaks are detected, and the false alarm rate on series without
//! outbreaks.

use std::collections::BTreeMap;

use actors_trends::alarms::{Method, Settings};
use actors_trends::table::{Absent, DuplicateRows, TableOptions, read};
use actors_trends::{Series, Step};
use chrono::{Days, NaiveDateTime};

use crate::{Chance, corpus, date};

/// The number of zero counts prepended to a data set that starts at its first case. Real
/// surveillance data would include them.
const LEADING_ZERO_COUNTS: usize = 28;

fn after_quiet(series: &Series) -> Series {
    let step = series.step();
    let back = u64::try_from(LEADING_ZERO_COUNTS).unwrap() * if step == Step::Week { 7 } else { 1 };
    let start = series.time_of(0).checked_sub_days(Days::new(back)).unwrap();
    let mut values = vec![Some(0.0); LEADING_ZERO_COUNTS];
    values.extend(series.values());
    Series::counts(series.name(), start, step, values).unwrap()
}

/// Returns, for each method, how many steps before the first peak the outbreak was detected.
fn lead_times(series: &Series, peak: NaiveDateTime) -> BTreeMap<Method, Option<usize>> {
    let series = after_quiet(series);
    let peak = (0..series.values().len()).find(|at| series.time_of(*at) == peak).unwrap();
    let methods = [Method::C1, Method::C2, Method::C3, Method::Cusum];
    let leads = |settings: Settings| {
        let leads = methods.map(|method| {
            let alarms = method.alarms(&series, &settings).unwrap();
            let first = alarms.first().map(|alarm| alarm.at_index);
            (method, first.and_then(|first| peak.checked_sub(first)))
        });
        let least = settings.deviation_min;
        println!("peak {}, deviation_min {least}: {leads:?}", series.time_of(peak).date());
        BTreeMap::from(leads)
    };
    leads(Settings { deviation_min: 0.5, ..Settings::default() });
    leads(Settings::default())
}

#[schema_testing::requires(corpus)]
#[test]
fn historical_outbreaks_are_detected_before_their_peak() {
    let influenza = corpus("surveillance/outbreak-influenza_england_1978_school.csv");
    let choice = TableOptions { count: Some("in_bed"), ..TableOptions::default() };
    let influenza = read(&influenza, &choice).unwrap();
    let leads = lead_times(&influenza[0], date(1978, 1, 27));
    assert!(leads.values().all(|before| before.is_some_and(|before| before >= 4)));

    let zika = corpus("surveillance/outbreak-zika_yap_2007.csv");
    let zika = read(&zika, &TableOptions::default()).unwrap();
    let leads = lead_times(&zika[0], date(2007, 5, 27));
    assert!(leads.values().all(|before| before.is_some_and(|before| before >= 1)));

    // The file has one column per transmission route; sum them by day.
    let text = String::from_utf8(corpus("surveillance/outbreak-sars_canada_2003.csv"));
    let text = text.unwrap();
    let mut rows = vec!["date,cases".to_owned()];
    for line in text.lines().skip(1) {
        let (day, counts) = line.split_once(',').unwrap();
        rows.extend(counts.split(',').map(|count| format!("{day},{count}")));
    }
    let choice = TableOptions { doubled: DuplicateRows::AddUp, ..TableOptions::default() };
    let sars = read(rows.join("\n").as_bytes(), &choice).unwrap();
    let leads = lead_times(&sars[0], date(2003, 3, 19));
    assert!(leads.values().all(|before| before.is_some_and(|before| before >= 2)));

    // The file has one row per pupil, with the day of onset. Day 1 is mapped to a fixed calendar
    // date.
    let text = corpus("surveillance/outbreak-norovirus_derbyshire_2001_school.csv");
    let text = String::from_utf8(text).unwrap();
    let begun = text.lines().skip(1).filter_map(|line| line.split(',').nth(2)?.parse().ok());
    let days = begun.filter(|day| *day > 0).map(|day| date(2001, 5, 1) + Days::new(day));
    let rows: Vec<String> = days.map(|day| format!("{},1", day.date())).collect();
    let choice = TableOptions {
        doubled: DuplicateRows::AddUp,
        absent: Absent::Zero,
        ..TableOptions::default()
    };
    let text = format!("date,ill\n{}", rows.join("\n"));
    let norovirus = read(text.as_bytes(), &choice).unwrap();
    let leads = lead_times(&norovirus[0], date(2001, 5, 17));
    assert!(leads.values().all(|before| before.is_some()));
}

/// Uses ten years of random daily counts, with fewer cases at weekends, at three mean levels.
#[test]
fn false_alarms_are_rare_in_daily_series() {
    let mut chance = Chance(20);
    let settings = Settings::default();
    // For each mean daily count, the false alarm limits of CUSUM and of EARS C1, C2 and C3.
    let sizes = [(0.3, [0.5; 4]), (4.0, [2.0, 9.0, 9.0, 35.0]), (40.0, [1.0, 2.0, 2.0, 10.0])];
    for (mean, most) in sizes {
        let values = (0..3_650).map(|day| {
            let weekday = if day % 7 > 4 { 0.7 } else { 1.12 };
            Some(chance.count(mean * weekday))
        });
        let series = Series::counts("quiet", date(2014, 1, 6), Step::Day, values.collect());
        let series = series.unwrap();
        let methods = [Method::Cusum, Method::C1, Method::C2, Method::C3];
        for (method, most) in methods.into_iter().zip(most) {
            let alarms = method.alarms(&series, &settings).unwrap().len();
            let a_year = alarms as f64 / 10.0;
            println!("mean {mean}, {method:?}: {a_year} false alarms a year");
            assert!(a_year <= most, "mean {mean}, {method:?}");
        }
    }
}

/// A lower minimum deviation causes more false alarms when sporadic cases occur close together.
#[test]
fn more_sensitive_settings_raise_more_false_alarms() {
    let mut chance = Chance(20);
    let values = (0..3_650).map(|_| Some(chance.count(0.3)));
    let series = Series::counts("rare", date(2014, 1, 6), Step::Day, values.collect()).unwrap();
    let early = Settings { deviation_min: 0.5, ..Settings::default() };
    let a_year = |settings| Method::Cusum.alarms(&series, settings).unwrap().len() as f64 / 10.0;
    let (sure, early) = (a_year(&Settings::default()), a_year(&early));
    println!("0.3 a day, sure: {sure}, early: {early} false alarms a year");
    assert!(sure < 0.5 && early > sure && early < 10.0);
}

/// Generates ten years of random seasonal weekly counts and measures the false alarms of the
/// Farrington methods over five of them.
#[test]
fn false_alarms_are_rare_in_weekly_series() {
    let mut chance = Chance(21);
    for mean in [2.0, 20.0, 200.0] {
        let values = (0..10 * 52).map(|week| {
            let season = (f64::from(week) * std::f64::consts::TAU / 52.18).cos();
            Some(chance.count(mean * (1.0 + 0.4 * season)))
        });
        let series = Series::counts("quiet", date(2014, 1, 6), Step::Week, values.collect());
        let series = series.unwrap();
        for method in [Method::FarringtonFlexible, Method::Farrington] {
            let checked = method.check(&series, &Settings::default()).unwrap();
            let alarms = checked.iter().filter(|one| one.is_alarm()).count();
            let a_year = alarms as f64 / checked.len() as f64 * 52.0;
            println!("mean {mean}, {method:?}: {a_year:.2} false alarms a year");
            assert!(a_year <= 2.0, "mean {mean}, {method:?}");
        }
    }
}

/// Weekly deaths in the regions of England and Wales: the spring of 2020 stands out.
#[schema_testing::requires(corpus)]
#[test]
fn excess_deaths_in_spring_2020_are_detected() {
    let bytes = corpus("surveillance/ons-weekly-deaths.csv.gz");
    let text = String::from_utf8(bytes).unwrap();
    let regions = text.lines().filter(|line| line.starts_with("Region,") || line.contains("date"));
    let regions = regions.collect::<Vec<_>>().join("\n");
    let choice =
        TableOptions { count: Some("counts"), area: Some("category_2"), ..TableOptions::default() };
    let regions = read(regions.as_bytes(), &choice).unwrap();
    let (mut before, mut weeks) = (0, 0);
    for region in &regions {
        let checked = Method::FarringtonFlexible.check(region, &Settings::default()).unwrap();
        let is_2020 = |at: usize| region.time_of(at) >= date(2020, 3, 1);
        let first = checked.iter().find(|one| is_2020(one.at_index) && one.is_alarm()).unwrap();
        let first = region.time_of(first.at_index);
        println!("{}: {}", region.name(), first.date());
        assert!(first <= date(2020, 4, 3));
        let earlier = checked.iter().filter(|one| !is_2020(one.at_index));
        weeks += earlier.clone().count();
        before += earlier.filter(|one| one.is_alarm()).count();
    }
    let a_year = before as f64 / weeks as f64 * 52.0;
    println!("{} regions, {a_year:.2} alarms a year before", regions.len());
    assert!(a_year <= 4.0);
}
