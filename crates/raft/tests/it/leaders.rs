//! Leadership, acknowledgements and read consistency.

use std::assert_matches;
use std::time::{Duration, Instant};

use eunoe_raft::{CallKind, ProposeError, RaftConfig, ReadError};
use eunoe_types::limits::COMMAND_BYTES_MAX;
use eunoe_types::{NodeId, Outcome};

use crate::support::{MemCluster as Cluster, TIMEOUT, command, config, eventually, peer, within};

const SHORT: Duration = Duration::from_millis(300);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reader_on_any_node_sees_everything_acknowledged_before() {
    for count in [1, 3] {
        let cluster = Cluster::start(count, config()).await;
        let leader = cluster.leader().await;
        for round in 0..20 {
            let commands = (0..10).map(|at| command(round * 10 + at, 50)).collect();
            let replies = cluster.group(leader).propose_many(commands).await;
            for (at, reply) in replies.into_iter().enumerate() {
                let position = round * 10 + at as u64;
                assert_eq!(
                    reply.unwrap().to_vec(),
                    position.to_be_bytes(),
                    "replies are in proposal order"
                );
            }
            let reader = 1 + round % count;
            assert_eq!(cluster.read(reader).await.len() as u64, (round + 1) * 10);
        }
        cluster.assert_all_contain(0..200).await;
        cluster.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proposals_to_followers_and_oversized_ones_are_rejected() {
    let cluster = Cluster::start(3, config()).await;
    let leader = cluster.leader().await;
    let other = 1 + leader % 3;
    // A heartbeat names the leader, but only the first entry has its address.
    assert!(cluster.read(other).await.is_empty());
    assert_eq!(
        cluster.group(other).propose(command(1, 0)).await,
        Err(ProposeError::NotLeader {
            leader: Some((NodeId(leader), peer(leader)))
        })
    );
    assert_eq!(
        cluster.group(leader).propose(command(1, COMMAND_BYTES_MAX)).await,
        Err(ProposeError::TooLarge {
            max: COMMAND_BYTES_MAX
        })
    );
    cluster.acknowledge(&[1, 2, 3], 2, COMMAND_BYTES_MAX - 8).await;
    cluster.assert_all_contain([2]).await;
    assert_eq!(cluster.read(1).await, [2]);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_cut_off_confirms_nothing() {
    let cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 50).await;
    let old = cluster.leader().await;
    let others: Vec<u64> = cluster.ids().into_iter().filter(|id| *id != old).collect();
    cluster.isolate(old);

    let orphan = tokio::spawn({
        let group = cluster.group(old);
        async move { group.propose(command(666, 50)).await }
    });
    assert_eq!(
        cluster.group(old).read_barrier(SHORT).await,
        Err(ReadError::Timeout)
    );
    let new = cluster.leader_among(&others).await;
    assert_ne!(new, old);
    for number in 2..10 {
        cluster.acknowledge(&others, number, 50).await;
    }
    // The old leader still believes that it leads, and must not serve its state as current.
    assert_eq!(
        cluster.group(old).read_barrier(SHORT).await,
        Err(ReadError::Timeout)
    );

    cluster.net.heal();
    let orphan = within("the orphan's outcome", orphan).await.unwrap();
    let error = orphan.expect_err("it never reached a majority");
    assert_matches!(
        error,
        ProposeError::Unknown | ProposeError::NotLeader { .. },
        "{error}"
    );
    cluster.leader().await;
    cluster.assert_all_contain(1..10).await;
    if error.outcome() == Outcome::NoEffect {
        assert!(!cluster.read(old).await.contains(&666));
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_commands_survive_leader_changes() {
    let cluster = Cluster::start(3, config()).await;
    let mut next = 0;
    for round in 0..4 {
        let old = cluster.leader().await;
        // Proposals are in flight while the leader is partitioned. In every other round only one direction is
        // cut.
        let group = cluster.group(old);
        let first = next;
        let in_flight = tokio::spawn(async move {
            let commands = (first..first + 100).map(|number| command(number, 200)).collect();
            group.propose_many(commands).await
        });
        next += 100;
        let others: Vec<u64> = cluster.ids().into_iter().filter(|id| *id != old).collect();
        if round % 2 == 0 {
            cluster.isolate(old);
        } else {
            others.iter().for_each(|other| cluster.net.cut(old, *other));
        }
        cluster.leader_among(&others).await;
        for _ in 0..10 {
            cluster.acknowledge(&others, next, 200).await;
            next += 1;
        }
        cluster.net.heal();
        let outcomes = within("all outcomes", in_flight).await.unwrap();
        let acknowledged = outcomes
            .iter()
            .zip(first..)
            .filter(|(outcome, _)| outcome.is_ok());
        let acknowledged: Vec<u64> = acknowledged.map(|(_, number)| number).collect();
        cluster.leader().await;
        cluster
            .assert_all_contain(acknowledged.into_iter().chain(next - 10..next))
            .await;
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_was_away_does_not_depose_the_leader() {
    let cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 50).await;
    let leader = cluster.leader().await;
    let term = cluster.group(leader).leadership().term;
    let away = 1 + leader % 3;
    cluster.isolate(away);
    // The isolated node sends several pre-votes, none of which succeeds.
    eventually("pre-votes", || {
        cluster.net.calls(away, leader, CallKind::PreVote) >= 3
    })
    .await;
    assert_eq!(
        cluster.net.calls(away, leader, CallKind::Vote),
        0,
        "the isolated node ran for election"
    );
    assert_eq!(cluster.group(away).leadership().term, term);
    cluster.acknowledge(&[leader, 6 - leader - away], 2, 50).await;
    cluster.net.heal();
    assert_eq!(cluster.read(away).await, [1, 2]);
    let now = cluster.group(leader).leadership();
    assert_eq!((now.term, now.is_leader), (term, true));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_is_transferred_on_request() {
    let cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 50).await;
    let old = cluster.leader().await;
    let new = 1 + old % 3;
    cluster
        .group(old)
        .transfer_leader(NodeId(new), TIMEOUT)
        .await
        .unwrap();
    eventually("the new leader leads", || {
        cluster.group(new).leadership().is_leader
    })
    .await;
    assert!(cluster.net.calls(old, new, CallKind::TransferLeader) > 0);
    cluster.acknowledge(&[1, 2, 3], 2, 50).await;
    cluster.assert_all_contain([1, 2]).await;
    assert!(
        cluster
            .group(old)
            .transfer_leader(NodeId(9), TIMEOUT)
            .await
            .is_err()
    );
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn proposals_in_flight_are_bounded_and_capacity_recovers() {
    let config = RaftConfig {
        proposals_in_flight_max: 4,
        ..config()
    };
    let cluster = Cluster::start(3, config).await;
    let old = cluster.leader().await;
    cluster.isolate(old);
    let group = cluster.group(old);
    let waiting: Vec<_> = (0..4)
        .map(|number| {
            let group = group.clone();
            tokio::spawn(async move { group.propose(command(number, 50)).await })
        })
        .collect();
    // The spawned proposals acquire their permits as soon as they run.
    let refused = within("a refusal", async {
        loop {
            let attempt = tokio::time::timeout(SHORT, group.propose(command(9, 50))).await;
            if let Ok(refused) = attempt {
                return refused;
            }
        }
    });
    assert_eq!(refused.await, Err(ProposeError::Overloaded));
    cluster.net.heal();
    for outcome in waiting {
        // A proposal is rejected if the probe took its permit. The others get an outcome.
        drop(within("an outcome", outcome).await.unwrap());
    }
    cluster.leader().await;
    for number in 10..20 {
        cluster.acknowledge(&[1, 2, 3], number, 50).await;
    }
    cluster.assert_all_contain(10..20).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_confirms_its_own_read_where_two_are_a_majority() {
    for (count, is_confirmed) in [(3, true), (5, false)] {
        // No election happens during the test.
        let cluster = Cluster::start(count, without_timeouts()).await;
        cluster.acknowledge(&cluster.ids(), 1, 50).await;
        cluster.assert_all_contain([1]).await;
        let leader = cluster.leader().await;
        let follower = 1 + leader % count;
        let others = cluster
            .ids()
            .into_iter()
            .filter(|id| ![leader, follower].contains(id));
        others.for_each(|id| cluster.isolate(id));
        let heartbeats = || cluster.net.calls(leader, follower, CallKind::Heartbeat);
        let before = heartbeats();
        let started = Instant::now();
        if is_confirmed {
            for _ in 0..100 {
                assert_eq!(cluster.read(follower).await, [1]);
            }
            let periodic = started.elapsed().div_duration_f64(config().heartbeat_interval) as u64 + 5;
            assert!(heartbeats() - before <= periodic, "reads triggered heartbeats");
        } else {
            assert_eq!(
                cluster.group(follower).read_barrier(SHORT).await,
                Err(ReadError::Timeout)
            );
        }
        cluster.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn startup_campaign_elects_early_and_does_not_disrupt_a_leader() {
    let mut cluster = Cluster::start(3, without_timeouts()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 50).await;
    cluster.assert_all_contain([1]).await;
    for id in 1..=3 {
        cluster.crash(id).await;
    }
    for id in 1..=3 {
        cluster.open(id).await;
    }
    cluster.acknowledge(&[1, 2, 3], 2, 50).await;
    cluster.assert_all_contain([1, 2]).await;
    let leader = cluster.leader().await;
    let before = cluster.group(leader).leadership();
    let follower = 1 + leader % 3;
    cluster.crash(follower).await;
    cluster.net.cut(leader, follower);
    let pre_votes = |cluster: &Cluster| cluster.net.calls(follower, 1 + follower % 3, CallKind::PreVote);
    let pre_votes_before = pre_votes(&cluster);
    cluster.open(follower).await;
    eventually("the follower campaigns", || {
        pre_votes(&cluster) > pre_votes_before + 2
    })
    .await;
    cluster.net.heal();
    cluster.acknowledge(&[1, 2, 3], 3, 50).await;
    cluster.assert_all_contain([1, 2, 3]).await;
    assert_eq!(cluster.group(leader).leadership(), before);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_leader_passes_a_leader_barrier() {
    let cluster = Cluster::start(3, without_timeouts()).await;
    let leader = cluster.leader().await;
    for id in cluster.ids() {
        let passed = cluster.group(id).leader_barrier(TIMEOUT).await;
        assert_eq!(passed.is_ok(), id == leader, "node {id}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reads_do_not_block_an_election_after_a_failed_transfer() {
    let cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 50).await;
    cluster.assert_all_contain([1]).await;
    let old = cluster.leader().await;
    let group = cluster.group(old);
    let successor = 1 + old % 3;
    // The leader knows that the successor has caught up only once it has acknowledged.
    eventually("all have caught up", || {
        group.status().replication.iter().all(|peer| peer.lag == 0)
    })
    .await;
    let before = group.leadership();
    cluster.isolate(successor);
    assert!(
        group
            .transfer_leader(NodeId(successor), SHORT / 10)
            .await
            .is_err()
    );
    within("another election", async {
        while group.leadership().term == before.term {
            let _result = group.read_barrier(SHORT).await;
        }
    })
    .await;
    cluster.acknowledge(&[old, 1 + successor % 3], 2, 50).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_cannot_be_called_transfers_leadership_and_learns_the_result() {
    let cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 50).await;
    cluster.assert_all_contain([1]).await;
    let old = cluster.leader().await;
    let group = cluster.group(old);
    let successor = 1 + old % 3;
    cluster.net.refuse_calls_to(old);
    group.transfer_leader(NodeId(successor), TIMEOUT).await.unwrap();
    assert!(!group.leadership().is_leader);
    cluster.acknowledge(&[successor, 1 + successor % 3], 2, 50).await;
    cluster.net.heal();
    cluster.assert_all_contain([1, 2]).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_defers_elections_runs_only_if_no_other_node_wins() {
    let mut cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 50).await;
    cluster.assert_all_contain([1]).await;
    let old = cluster.leader().await;
    let deferring = 1 + old % 3;
    let other = 1 + deferring % 3;
    let group = cluster.group(deferring);
    let since = Some(tokio::time::Instant::now());
    // Only the deferring node gets this entry, so the other one cannot win.
    cluster.net.isolate(old, [other]);
    cluster.acknowledge(&[old, deferring], 2, 50).await;
    group.defer_elections(since);
    let pre_votes = |cluster: &Cluster, from, to| cluster.net.calls(from, to, CallKind::PreVote);
    let before = (
        pre_votes(&cluster, deferring, other),
        pre_votes(&cluster, other, deferring),
    );
    cluster.crash(old).await;
    eventually("the other node runs for election", || {
        pre_votes(&cluster, other, deferring) > before.1 + 2
    })
    .await;
    assert_eq!(pre_votes(&cluster, deferring, other), before.0);
    eventually("the deferring node leads", || {
        group.defer_elections(since);
        group.leadership().is_leader
    })
    .await;
    cluster.assert_all_contain([1, 2]).await;
    cluster.shutdown().await;
}

/// Returns settings with election timeouts longer than any test waits.
fn without_timeouts() -> RaftConfig {
    RaftConfig {
        election_timeout_min: 10 * TIMEOUT,
        election_timeout_max: 20 * TIMEOUT,
        ..config()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_leader_is_confirmed_without_a_quorum() {
    let cluster = Cluster::start(3, config()).await;
    let leader = cluster.leader().await;
    let all_confirm = |expected: Option<u64>| {
        (1..=3).all(|id| cluster.group(id).confirmed_leader() == expected.map(NodeId))
    };
    eventually("all confirm the leader", || all_confirm(Some(leader))).await;
    (1..=3).for_each(|id| cluster.isolate(id));
    eventually("none confirms a leader", || all_confirm(None)).await;
    assert!(cluster.group(leader).leads_without_quorum());
    cluster.net.heal();
    eventually("all confirm one leader again", || {
        (1..=3).any(|id| all_confirm(Some(id)))
    })
    .await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_hears_no_response_is_replaced_although_it_is_asked_for_reads() {
    let cluster = Cluster::start(3, config()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 50).await;
    cluster.assert_all_contain([1]).await;
    let old = cluster.leader().await;
    let others = [1 + old % 3, 1 + (old + 1) % 3];
    for other in others {
        cluster.net.cut(other, old);
    }
    let read = async {
        loop {
            assert_eq!(
                cluster.group(old).read_barrier(SHORT).await,
                Err(ReadError::Timeout)
            );
        }
    };
    tokio::select! {
        () = cluster.acknowledge(&others, 2, 50) => {}
        () = read => {}
    }
    cluster.net.heal();
    cluster.assert_all_contain([1, 2]).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn responses_that_take_several_heartbeat_intervals_confirm_the_leader() {
    let config = RaftConfig {
        append_timeout: config().election_timeout_min,
        ..config()
    };
    let cluster = Cluster::start(3, config.clone()).await;
    cluster.acknowledge(&[1, 2, 3], 1, 50).await;
    cluster.net.delay_calls(3 * config.heartbeat_interval);
    // Without entries, only heartbeats can confirm the leader for this long.
    tokio::time::sleep(2 * config.election_timeout_max).await;
    cluster.acknowledge(&[1, 2, 3], 2, 50).await;
    cluster.assert_all_contain([1, 2]).await;
    cluster.shutdown().await;
}
