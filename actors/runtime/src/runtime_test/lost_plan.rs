//! Tests that the shard layout is recovered from the store when a cluster's plan is lost.

use schema_types::cluster::Epoch;
use schema_types::ids::ShardId;

use super::moves::{all, config, grant, node, open_all, range};
use super::world::{World, patient, potassium, state, submit, timer_rows, until, verified_shards};
use crate::{RuntimeConfig, ShardGrant};

/// The plan is lost after the claim that applied a split or merge, but before the new owner has
/// moved the timers.
#[tokio::test(start_paused = true)]
async fn the_layout_is_read_from_the_store_when_the_plan_is_lost_live_1() {
    let world = World::new();
    let a = node(&world, "a").await;
    open_all(&a, 1).await;
    let patients: Vec<_> = (0..32).map(|number| patient(&format!("p{number}"))).collect();
    for entity in &patients {
        submit(&a, entity, "m1", potassium(75, 1)).await.unwrap();
    }
    let timers = timer_rows(&a).await;
    let (low, high) = range(ShardId(0)).split_at(1 << 61).unwrap();
    let merged = range(ShardId(1)).join(range(ShardId(2))).unwrap();
    let claim = |shard, range, epoch| ShardGrant { range, shard, ..grant(ShardId(0), epoch) };
    let claims = [
        claim(ShardId(0), low, 2),
        claim(ShardId(4), high, 2),
        ShardGrant { retires: vec![ShardId(2)], ..claim(ShardId(1), merged, 2) },
    ];
    for shard in all() {
        a.close_shard(shard, 1_000).await;
    }
    for claim in &claims {
        a.open_shard(claim).await.unwrap();
    }
    a.shut_down(1_000).await;

    let b = node(&world, "b").await;
    let layout = b.take_over().await.unwrap();
    let wanted = [(0, low), (4, high), (1, merged), (3, range(ShardId(3)))];
    assert_eq!(layout.ranges, wanted.map(|(shard, range)| (ShardId(shard), range)));
    assert_eq!((layout.next_id, layout.epoch, layout.is_as_at_first), (5, Epoch(2), false));
    for (shard, range) in layout.ranges {
        b.open_shard(&claim(shard, range, 3)).await.unwrap();
    }
    assert_eq!(timer_rows(&b).await, timers);
    let fired = b.metrics().timers_fired.get();
    world.clock.advance_micros(3_600_000_000);
    let wanted = u64::try_from(patients.len()).unwrap();
    until(|| async { b.metrics().timers_fired.get() - fired >= wanted }).await;
    b.shut_down(1_000).await;

    // A node with exclusive use of the store opens the same shards.
    let alone = RuntimeConfig { opens_all_shards: true, ..config("a") };
    let alone = world.start_with(alone).await;
    assert_eq!(alone.open_shards().len(), 4);
    for entity in &patients {
        assert_eq!(state(&alone, entity).await.observations_total, 1);
    }
    verified_shards(&alone, 0..=4).await;
}
