//! Eunoe's speed rests on work that is shared or avoided. These tests count it, so they hold on a machine of any
//! speed.

use eunoe_client::desk_types::{InboxFilter, WatchInboxResponse};
use eunoe_client::types::ParticipantKind;
use eunoe_client::{Feed, InboxWatch, StreamOptions, TailEvent, TailStart, input};
use eunoe_tests::cluster::{Cluster, Setup};
use eunoe_tests::exposition;
use eunoe_tests::wait::{WAIT_TIMEOUT, until_true};
use futures::future::join_all;

use crate::common::rights::start_of;
use crate::common::tenant::Tenant;
use crate::common::tenant::until_upgraded;
use crate::erasure::{PURPOSE, TENANT, URGENT_REKEYS_ONLY, create_chat, visitor};
use crate::rights::start_cluster;

const MESSAGES: u32 = 4_096;
/// The least average number of messages for each sync. Without batching it is 1.
const MESSAGES_PER_SYNC_MIN: u32 = 4;

const SYNCS: &str = "eunoe_log_syncs_total";

/// Sets the test switch for remote groups, regardless of the environment. Rounds and live messages are shared only
/// with a node's own replicas.
fn routes(are_remote: bool) -> Setup {
    let value = if are_remote { "1" } else { "0" };
    Setup {
        environment: vec![("EUNOE_TEST_REMOTE_GROUPS", value.into())],
        ..Setup::default()
    }
}

async fn count(cluster: &Cluster, node: u64, name: &str) -> f64 {
    let families = exposition::parse(&cluster.metrics(node).await).unwrap();
    // A counter appears with its first count.
    families.get(name).map_or(0.0, |family| family.sum(name, &[]))
}

#[tokio::test(flavor = "multi_thread")]
async fn streamed_appends_share_syncs_on_every_node() {
    let cluster = Cluster::start().await;
    let client = cluster.client(TENANT).await;
    let id = create_chat(&client, "anna").await;
    let mut before = Vec::new();
    for node in cluster.nodes() {
        before.push((node, count(&cluster, node, SYNCS).await));
    }
    let mut stream = client.stream_append(StreamOptions::default());
    let mut acks = Vec::new();
    for _ in 0..MESSAGES {
        let message = input::text_message(&id, visitor("anna"), PURPOSE, "hello");
        acks.push(stream.send(message).await.unwrap());
    }
    for ack in acks {
        ack.await.unwrap();
    }
    for (node, before) in before {
        let syncs = count(&cluster, node, SYNCS).await - before;
        let allowed = 1.0..=f64::from(MESSAGES / MESSAGES_PER_SYNC_MIN);
        assert!(
            allowed.contains(&syncs),
            "node {node} made {syncs} syncs for {MESSAGES} messages"
        );
    }
}

const ROUNDS: &str = "eunoe_raft_rounds_total";
const FRAMES: &str = "eunoe_raft_frames_total";
const LOOKUPS: &str = "eunoe_state_lookups_total";
const SCANS: &str = "eunoe_state_scans_total";
const ROWS: &str = "eunoe_state_written_rows_total";
const DECRYPTIONS: &str = "eunoe_decrypted_messages_total";
const RECORDS: &str = "eunoe_log_records_total";

/// Returns the rounds, frames and log records of the leader, and the most syncs of any node, for a load on all groups.
async fn count_rounds(data_groups: usize) -> [f64; 4] {
    let cluster = Cluster::start_with(Setup {
        data_groups: Some(data_groups),
        ..routes(false)
    })
    .await;
    let client = cluster.client_of(1, TENANT).await;
    let names = Vec::from_iter((0..64).map(|number| format!("person-{number}")));
    let ids = join_all(names.iter().map(|name| create_chat(&client, name))).await;
    until_true("node 1 leads all groups over its links", async || {
        let message = input::text_message(&ids[0], visitor(&names[0]), PURPOSE, "hello");
        client.append(message).await.unwrap();
        let groups = cluster.status_of(1).await.groups;
        groups.iter().all(|group| group.leader == Some(1)) && count(&cluster, 1, FRAMES).await > 0.0
    })
    .await;
    let counts = async || {
        let named = [
            (1, ROUNDS),
            (1, FRAMES),
            (1, RECORDS),
            (1, SYNCS),
            (2, SYNCS),
            (3, SYNCS),
        ];
        join_all(named.map(|(node, name)| count(&cluster, node, name))).await
    };
    let before = counts().await;
    for _ in 0..100 {
        let messages = ids
            .iter()
            .zip(&names)
            .map(|(id, name)| input::text_message(id, visitor(name), PURPOSE, "hello"));
        assert!(
            client
                .append_many(messages.collect())
                .await
                .iter()
                .all(Result::is_ok)
        );
    }
    let counted = Vec::from_iter(
        counts()
            .await
            .into_iter()
            .zip(before)
            .map(|(after, before)| after - before),
    );
    [
        counted[0],
        counted[1],
        counted[2],
        counted[3..].iter().copied().fold(0.0, f64::max),
    ]
}

/// The nodes' timers propose outside rounds, and a group that gets no CPU for 10 ms misses its sync. A quarter is
/// allowed for both.
async fn assert_rounds_are_shared(data_groups: usize) {
    let [rounds, frames, records, syncs] = Box::pin(count_rounds(data_groups)).await;
    let counted = format!("{rounds} rounds, {frames} frames, {records} entries, {syncs} syncs");
    assert!((100.0..=1.25 * rounds).contains(&syncs), "{counted}");
    assert!((100.0..=1.25 * 2.0 * rounds).contains(&frames), "{counted}");
    assert!(records >= rounds * data_groups as f64 / 3.0, "{counted}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_of_one_group_has_one_sync_and_one_frame_for_each_peer() {
    assert_rounds_are_shared(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_of_four_groups_has_one_sync_and_one_frame_for_each_peer() {
    assert_rounds_are_shared(4).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_of_sixteen_groups_has_one_sync_and_one_frame_for_each_peer() {
    assert_rounds_are_shared(16).await;
}

/// Subscriptions of each of two feeds.
const SUBSCRIPTIONS: u32 = 32;
const LIVE_MESSAGES: u32 = 100;

async fn total(cluster: &Cluster, name: &str) -> f64 {
    let mut sum = 0.0;
    for node in cluster.nodes() {
        sum += count(cluster, node, name).await;
    }
    sum
}

async fn receive(feed: &mut Feed, seq: u64) {
    for _ in 0..SUBSCRIPTIONS {
        let next = tokio::time::timeout(WAIT_TIMEOUT, Box::pin(feed.next())).await;
        let event = next.unwrap().unwrap().1;
        assert!(
            matches!(event, Ok(TailEvent::Message(message)) if message.seq == seq && !message.parts.is_empty())
        );
    }
}

/// Returns how much counters of all nodes grow for each message, while messages are delivered one at a time.
async fn count_live_chat<const N: usize>(names: [&str; N], are_remote: bool) -> [f64; N] {
    let cluster = Cluster::start_with(Setup {
        arguments: URGENT_REKEYS_ONLY,
        ..routes(are_remote)
    })
    .await;
    until_upgraded(&cluster).await;
    let tenant = Tenant::with_policy(&cluster, "live").await;
    tenant.consent("anna").await;
    let client = cluster.client("live").await;
    let anna = input::participant(ParticipantKind::Visitor, "anna");
    let agent = input::participant(ParticipantKind::Agent, "bert");
    let opened = input::support("chat", agent.clone(), "marketing");
    let id = client.create_conversation(opened).await.unwrap().conversation.id;
    let send = async |author, is_private| {
        let mut message = input::text_message(&id, author, "marketing", "hello");
        message.private = is_private;
        client.append(message).await.unwrap().seq
    };
    send(anna.clone(), false).await;
    // The visitor's numbers then differ from the stored ones.
    send(agent.clone(), true).await;
    let mut staff = client.feed();
    let mut own = tenant.client_of("subject", "anna").await.feed();
    for _ in 0..SUBSCRIPTIONS {
        staff.subscribe(input::by_id(&id), "marketing", TailStart::AfterSeq(2));
        own.subscribe(input::by_id(&id), "marketing", TailStart::AfterSeq(1));
    }
    let mut chat = async |messages| {
        for author in [anna.clone(), agent.clone()].into_iter().cycle().take(messages) {
            let seq = send(author, false).await;
            tokio::join!(receive(&mut staff, seq), receive(&mut own, seq - 1));
        }
    };
    // The feeds move to the leader meanwhile.
    chat(20).await;
    let totals = async || join_all(names.map(|name| total(&cluster, name))).await;
    let before = totals().await;
    chat(LIVE_MESSAGES as usize).await;
    let after = totals().await;
    std::array::from_fn(|at| (after[at] - before[at]) / f64::from(LIVE_MESSAGES))
}

/// The nodes' timers start rounds too. A barrier for each delivery would make two or three for each message.
#[tokio::test(flavor = "multi_thread")]
async fn a_live_delivery_has_no_barrier_of_its_own() {
    let [rounds] = Box::pin(count_live_chat([ROUNDS], false)).await;
    assert!((1.0..1.75).contains(&rounds), "{rounds} rounds for each message");
}

/// Each replica writes the message, the head and its applied position. For the 58 messages beyond the ids that the head
/// keeps, it also looks up and writes a row for the id. The rest is allowed for the nodes' timers.
#[tokio::test(flavor = "multi_thread")]
async fn a_live_message_takes_few_lookups_and_rows_and_one_decryption() {
    let counted = Box::pin(count_live_chat([LOOKUPS, ROWS, DECRYPTIONS], false)).await;
    for (count, allowed) in counted.into_iter().zip([1.0..=4.0, 4.0..=11.9, 1.0..=1.1]) {
        assert!(
            allowed.contains(&count),
            "{counted:?} lookups, rows and decryptions"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_stage_of_a_live_message_is_timed() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        ..routes(false)
    })
    .await;
    let client = cluster.client(TENANT).await;
    let created = client.create_conversation(input::support("chat", visitor("anna"), PURPOSE));
    let id = created.await.unwrap().conversation.id;
    let mut feed = client.feed();
    for _ in 0..SUBSCRIPTIONS {
        feed.subscribe(input::by_id(&id), PURPOSE, TailStart::AfterSeq(0));
    }
    for seq in 1..=3 {
        let message = input::text_message(&id, visitor("anna"), PURPOSE, "hello");
        client.append(message).await.unwrap();
        receive(&mut feed, seq).await;
    }
    let name = "eunoe_message_stage_duration_seconds";
    let family = &exposition::parse(&cluster.metrics(1).await).unwrap()[name];
    for stage in ["encrypt", "round", "sync", "replicate", "apply", "feed"] {
        assert!(
            family.sum(&format!("{name}_count"), &[("stage", stage)]) >= 1.0,
            "{stage}"
        );
    }
}

/// It also shows that the test switch has an effect.
#[tokio::test(flavor = "multi_thread")]
async fn a_delivery_from_a_remote_group_is_read() {
    let [counted] = Box::pin(count_live_chat([LOOKUPS], true)).await;
    assert!(counted > f64::from(2 * SUBSCRIPTIONS), "{counted} lookups");
}

/// The ledger and the nodes' timers add entries too, so this takes the median of many chats.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_chat_takes_three_entries() {
    let cluster = start_cluster().await;
    let client = cluster
        .client_of(1, Tenant::with_policy(&cluster, "new").await.name)
        .await;
    let entries = async || {
        let mut newest = Vec::new();
        for node in cluster.nodes() {
            let groups = cluster.status_of(node).await.groups;
            newest.resize(groups.len(), 0);
            newest
                .iter_mut()
                .zip(groups)
                .for_each(|(index, group)| *index = group.applied.max(*index));
        }
        newest.into_iter().sum::<u64>()
    };
    let mut counts = Vec::new();
    for number in 0..15 {
        let before = entries().await;
        assert!(
            client
                .start_conversation(start_of(&format!("{number}")))
                .await
                .unwrap()
                .created
        );
        counts.push(entries().await - before);
    }
    counts.sort_unstable();
    assert_eq!(counts[counts.len() / 2], 3, "{counts:?}");
}

/// The node's timers and the ledger read and write too, so this takes the lowest counts of many chats. The rows include
/// the applied position of each of the three entries.
#[tokio::test(flavor = "multi_thread")]
async fn a_new_person_searches_each_name_once_and_writes_thirty_rows() {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        ..routes(false)
    })
    .await;
    until_upgraded(&cluster).await;
    let client = cluster
        .client(Tenant::with_policy(&cluster, "new").await.name)
        .await;
    let counts = async || join_all([LOOKUPS, ROWS].map(|name| count(&cluster, 1, name))).await;
    let mut lowest = [f64::MAX; 2];
    for number in 0..30 {
        let before = counts().await;
        let started = client.start_conversation(start_of(&format!("{number}"))).await;
        assert!(started.unwrap().created);
        let after = counts().await;
        lowest = std::array::from_fn(|at| lowest[at].min(after[at] - before[at]));
    }
    let [lookups, rows] = lowest;
    assert!(lookups <= 44.0 && rows <= 33.0, "{lookups} lookups, {rows} rows");
}

const WATCHERS: usize = 20;

/// Returns the decryptions, scans and lookups of the only node.
async fn counts(cluster: &Cluster) -> [f64; 3] {
    let families = exposition::parse(&cluster.metrics(1).await).unwrap();
    [DECRYPTIONS, SCANS, LOOKUPS].map(|name| families[name].sum(name, &[]))
}

/// Returns how much those counts grow for a call. A watch that a busy machine delays reads the message for itself, and the
/// node's timers read too. So this takes the lowest of many calls.
async fn lowest_counts(cluster: &Cluster, mut call: impl AsyncFnMut()) -> [f64; 3] {
    let mut lowest = [f64::MAX; 3];
    let mut of_scrape = lowest;
    for _ in 0..15 {
        let idle = counts(cluster).await;
        let before = counts(cluster).await;
        call().await;
        let after = counts(cluster).await;
        of_scrape = std::array::from_fn(|at| of_scrape[at].min(before[at] - idle[at]));
        lowest = std::array::from_fn(|at| lowest[at].min(after[at] - before[at]));
    }
    std::array::from_fn(|at| lowest[at] - of_scrape[at])
}

/// Returns the response that has a conversation's message.
async fn report_of(watch: &mut InboxWatch, seq: u64) -> WatchInboxResponse {
    loop {
        let next = tokio::time::timeout(WAIT_TIMEOUT, Box::pin(watch.next())).await;
        let response = next.unwrap().unwrap().unwrap();
        let entries = response.entries.iter().filter_map(|it| it.conversation.as_ref());
        let mut heads = entries
            .map(|it| it.head_seq)
            .chain(response.updates.iter().map(|it| it.head_seq));
        if heads.any(|head| head == seq) {
            return response;
        }
    }
}

/// Returns the counts for a message with twenty watches, and without any.
async fn count_watched(wants_updates: bool) -> [[f64; 3]; 2] {
    let cluster = Cluster::start_with(Setup {
        nodes: 1,
        ..routes(false)
    })
    .await;
    until_upgraded(&cluster).await;
    let client = cluster
        .client(Tenant::with_policy(&cluster, "watched").await.name)
        .await;
    let created = client.create_conversation(input::support("chat", visitor("anna"), PURPOSE));
    let id = created.await.unwrap().conversation.id;
    let message = || input::text_message(&id, visitor("anna"), PURPOSE, "hello");
    let unread = client.append_many((0..100).map(|_| message()).collect()).await;
    assert!(unread.iter().all(Result::is_ok));
    let position = client.list_inbox(Default::default()).await.unwrap().position;
    let unwatched = lowest_counts(&cluster, async || drop(client.append(message()).await.unwrap())).await;
    let mut watches = Vec::from_iter((0..WATCHERS).map(|number| {
        let watch = client.watch_inbox(InboxFilter::default(), position.clone());
        if wants_updates || number == 0 {
            watch.with_updates()
        } else {
            watch
        }
    }));
    let mut send = async || {
        let seq = client.append(message()).await.unwrap().seq;
        join_all(watches.iter_mut().map(|watch| report_of(watch, seq))).await
    };
    // The group's journal starts within a second of its index.
    let updated = async { while send().await[0].updates.is_empty() {} };
    tokio::time::timeout(WAIT_TIMEOUT, Box::pin(updated))
        .await
        .unwrap();
    let watched = lowest_counts(&cluster, async || {
        let reports = send().await;
        for report in reports {
            let unread = report
                .updates
                .iter()
                .map(|it| it.unread)
                .chain(report.entries.iter().map(|it| it.unread));
            assert_eq!(Vec::from_iter(unread), [100]);
        }
    })
    .await;
    [watched, unwatched]
}

#[tokio::test(flavor = "multi_thread")]
async fn twenty_watchers_of_updates_share_one_decryption_and_read_nothing() {
    let [watched, [_, _, lookups]] = Box::pin(count_watched(true)).await;
    assert_eq!(watched, [1.0, 0.0, lookups]);
}

/// Each reads the conversation's participants, and none its hundred unread messages.
#[tokio::test(flavor = "multi_thread")]
async fn twenty_watchers_of_whole_entries_share_one_decryption() {
    let [[decryptions, scans, _], _] = Box::pin(count_watched(false)).await;
    assert!(
        decryptions == 1.0 && scans <= WATCHERS as f64,
        "{decryptions} decryptions, {scans} scans"
    );
}
