//! Load statistics of nodes and shards, as reported by the nodes. The load of a node that does not
//! respond is null, never 0.

use std::collections::BTreeMap;

use actors_runtime::pace::{CommitPercentiles, Minute, Pace, ShardActivity};
use node_gateway::cluster_operations::NodeReport;
use node_gateway::json::time;
use schema_api::cluster::{CommitTime, NodeLoad, NodeMinute, ShardLoad, Waiting};
use schema_api::{Number, Time};
use schema_types::time::Timestamp;
use serde_json::{Map, Value};

/// Converts thousandths to a decimal number: 1500 becomes 1.5.
fn thousandths(number: u64) -> Number {
    let (whole, rest) = (number / 1_000, number % 1_000);
    let text = format!("{whole}.{rest:03}");
    text.trim_end_matches('0').trim_end_matches('.').parse().unwrap_or_else(|_| Number::from(whole))
}

/// Returns the rate per second, in thousandths.
fn rate(count: u64, over_ms: u64) -> u64 {
    count.saturating_mul(1_000_000).checked_div(over_ms).unwrap_or(0)
}

/// Converts a rate in thousandths per second to a number, rounding off insignificant digits.
fn rounded_rate(rate: u64) -> Number {
    let step = match rate {
        0..1_000 => 1,
        1_000..10_000 => 10,
        _ => 100,
    };
    thousandths((rate + step / 2) / step * step)
}

/// Converts microseconds to milliseconds, rounded to two significant digits.
fn milliseconds(micros: u64) -> Number {
    let step = 10_u64.pow(micros.max(10).ilog10() - 1);
    thousandths((micros + step / 2) / step * step)
}

fn commit(durable: CommitPercentiles) -> CommitTime {
    let CommitPercentiles { median_micros, p99_micros } = durable;
    CommitTime { median_ms: milliseconds(median_micros), p99_ms: milliseconds(p99_micros) }
}

/// Converts thousandths of a CPU to percent.
fn percent(processor: u64) -> Number {
    thousandths(processor * 100)
}

fn minute(minute: &Minute) -> NodeMinute {
    let at = time(Timestamp::from_unix_micros(minute.at));
    NodeMinute {
        at: Time(at.as_str().unwrap_or_default().to_owned()),
        processor_percent: minute.processor.map(percent),
        commit: minute.commits.map(commit),
    }
}

fn sum(pace: &Pace, of: impl Fn(&ShardActivity) -> u64) -> u64 {
    pace.shards.values().map(of).sum()
}

/// Returns the load of a node. `total` is the access rate of all nodes, if available.
pub(super) fn of_node(pace: &Pace, total: Option<u64>) -> NodeLoad {
    let accesses = rate(sum(pace, |shard| shard.accesses), pace.over_ms);
    let share = total.and_then(|total| accesses.saturating_mul(1_000).checked_div(total));
    NodeLoad {
        share_percent: share.map(percent),
        changes_per_second: rounded_rate(rate(sum(pace, |shard| shard.changes), pace.over_ms)),
        accesses_per_second: rounded_rate(accesses),
        over_seconds: pace.over_ms / 1_000,
        processor_percent: pace.processor.map(percent),
        memory_bytes: pace.memory_bytes,
        commit: pace.commits.map(commit),
        minutes: pace.minutes.iter().map(minute).collect(),
        waiting: Waiting {
            awake: sum(pace, |shard| shard.patients + shard.devices + shard.facilities),
            commands: pace.in_flight,
            commands_max: pace.in_flight_max,
            messages: pace.between,
            turned_away: pace.turned_away,
            commits: pace.batches,
            committed: pace.units,
        },
    }
}

/// Returns the load of a standalone node.
pub(super) fn standalone_load(pace: &Pace) -> Value {
    let total = rate(sum(pace, |shard| shard.accesses), pace.over_ms);
    value(Some(of_node(pace, Some(total))))
}

fn value(load: Option<impl serde::Serialize>) -> Value {
    load.map_or(Value::Null, |load| serde_json::to_value(load).unwrap_or_default())
}

/// Adds each node's own report to the list of cluster nodes.
pub(super) fn add_to_nodes(nodes: &mut [Value], told: &BTreeMap<u64, NodeReport>) {
    let accesses = |pace: &Pace| rate(sum(pace, |shard| shard.accesses), pace.over_ms);
    let living =
        nodes.iter().filter(|node| matches!(node["state"].as_str(), Some("up" | "draining")));
    let paces = living.map(|node| told.get(&node["id"].as_u64()?)?.pace.as_ref());
    let total: Option<u64> = paces.map(|pace| pace.map(accesses)).sum();
    for node in nodes {
        let told = node["id"].as_u64().and_then(|id| told.get(&id));
        let Some(map) = node.as_object_mut() else { continue };
        let load = told.and_then(|told| told.pace.as_ref()).map(|pace| of_node(pace, total));
        map.insert("role".to_owned(), Value::from(told.and_then(|told| told.role.clone())));
        map.insert("behind".to_owned(), Value::from(told.and_then(|told| told.behind)));
        map.insert("load".to_owned(), value(load));
    }
}

/// Returns the load of a shard summed over all nodes, because a shard that moved in the last minute
/// ran on two nodes. Returns `None` if a node in `needed` did not respond.
pub(super) fn of_shard<'a>(
    shard: u16,
    needed: impl IntoIterator<Item = Option<&'a Pace>>,
    paces: impl Iterator<Item = &'a Pace>,
) -> Option<ShardLoad> {
    needed.into_iter().collect::<Option<Vec<_>>>()?;
    let (mut changes, mut accesses, mut patients, mut devices) = (0, 0, 0, 0);
    for pace in paces {
        let Some(here) = pace.shards.get(&shard) else { continue };
        changes += rate(here.changes, pace.over_ms);
        accesses += rate(here.accesses, pace.over_ms);
        (patients, devices) = (patients + here.patients, devices + here.devices);
    }
    let (changes_per_second, accesses_per_second) = (rounded_rate(changes), rounded_rate(accesses));
    Some(ShardLoad { changes_per_second, accesses_per_second, patients, devices })
}

/// Adds the load that the owners report to the list of shards.
pub(super) fn add_to_shards(
    shards: &mut [Value],
    nodes: &[Value],
    told: &BTreeMap<u64, NodeReport>,
) {
    let staying = nodes.iter().filter(|node| node["state"] != "left");
    let ids: BTreeMap<&str, u64> =
        staying.filter_map(|node| Some((node["node"].as_str()?, node["id"].as_u64()?))).collect();
    for shard in shards {
        let number = shard["shard"].as_u64().and_then(|number| u16::try_from(number).ok());
        let owner = shard["owner"].as_str().and_then(|owner| ids.get(owner));
        let pace = owner.and_then(|owner| told.get(owner)?.pace.as_ref());
        let paces = told.values().filter_map(|told| told.pace.as_ref());
        let load = number.and_then(|number| of_shard(number, [pace], paces));
        insert(shard, "load", value(load));
    }
}

/// Inserts a field into a JSON object.
pub(super) fn insert(object: &mut Value, name: &str, value: Value) {
    if let Some(map) = object.as_object_mut() {
        let _before: Option<Value> = Map::insert(map, name.to_owned(), value);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn told(over_ms: u64, shards: &[(u16, u64, u64)]) -> NodeReport {
        let shards = shards.iter().map(|(shard, changes, accesses)| {
            let pace = ShardActivity {
                changes: *changes,
                accesses: *accesses,
                ..ShardActivity::default()
            };
            (*shard, pace)
        });
        let pace = Pace { over_ms, shards: shards.collect(), ..Pace::default() };
        NodeReport { pace: Some(pace), role: Some("follower".to_owned()), behind: Some(0) }
    }

    #[test]
    fn numbers_are_rounded_to_significant_digits() {
        let rendered = [0, 17, 1_500, 60_000].map(|number| thousandths(number).to_string());
        assert_eq!(rendered, ["0", "0.017", "1.5", "60"]);
        let rendered =
            [0, 87, 1_936, 14_400, 2_345_678].map(|micros| milliseconds(micros).to_string());
        assert_eq!(rendered, ["0", "0.087", "1.9", "14", "2300"]);
    }

    #[test]
    fn shares_cover_all_live_nodes_and_are_null_if_one_is_unresponsive() {
        let list = || {
            let node =
                |id: u64, state: &str| json!({ "node": id.to_string(), "id": id, "state": state });
            vec![node(1, "up"), node(2, "draining"), node(3, "down")]
        };
        let (mut nodes, busy) = (list(), told(60_000, &[(0, 300, 450)]));
        let mut answers = BTreeMap::from([(1, busy), (2, told(30_000, &[(1, 0, 75)]))]);
        add_to_nodes(&mut nodes, &answers);
        assert_eq!(nodes[0]["load"]["share_percent"], json!(75));
        assert_eq!(nodes[0]["load"]["changes_per_second"], json!(5));
        assert_eq!(nodes[1]["load"]["share_percent"], json!(25));
        assert_eq!((&nodes[2]["load"], &nodes[2]["role"]), (&Value::Null, &Value::Null));
        answers.remove(&2);
        let mut nodes = list();
        add_to_nodes(&mut nodes, &answers);
        assert_eq!(nodes[0]["load"]["share_percent"], Value::Null);
        assert_eq!(nodes[1]["load"], Value::Null);
    }

    #[test]
    fn shard_load_survives_a_move_and_is_null_if_owner_is_unresponsive() {
        let nodes = [json!({ "node": "a", "id": 1 }), json!({ "node": "b", "id": 2 })];
        let shard = |number: u64, owner: &str| json!({ "shard": number, "owner": owner });
        let mut shards = vec![shard(0, "a"), shard(1, "b"), shard(2, "")];
        let answers =
            BTreeMap::from([(1, told(60_000, &[(0, 60, 60)])), (2, NodeReport::default())]);
        add_to_shards(&mut shards, &nodes, &answers);
        assert_eq!(shards[0]["load"]["changes_per_second"], json!(1));
        assert_eq!((&shards[1]["load"], &shards[2]["load"]), (&Value::Null, &Value::Null));
        let both = BTreeMap::from([
            (1, told(60_000, &[(0, 60, 60)])),
            (2, told(60_000, &[(0, 120, 180)])),
        ]);
        add_to_shards(&mut shards, &nodes, &both);
        assert_eq!(shards[0]["load"]["accesses_per_second"], json!(4));
        assert_eq!(shards[1]["load"]["accesses_per_second"], json!(0));
    }
}
