//! An inbox that is kept only from a watch equals a fresh listing, with whole entries and with updates.

use std::collections::BTreeMap;
use std::time::Duration;

use eunoe_client::desk_types::{InboxEntry, InboxFilter, ListInboxRequest, WatchInboxResponse};
use eunoe_client::types::ParticipantKind;
use eunoe_client::{Client, InboxWatch, input};

use crate::cluster::run;
use crate::common::desk::open;
use crate::common::tenant::Tenant;

/// A watch that is silent for this long has sent everything. The cluster's time is simulated.
const SILENCE: Duration = Duration::from_secs(1);

type Entries = BTreeMap<String, InboxEntry>;

struct Kept {
    name: &'static str,
    client: Client,
    filter: InboxFilter,
    watch: InboxWatch,
    entries: Entries,
    updates: usize,
}

fn by_id(entries: Vec<InboxEntry>) -> impl Iterator<Item = (String, InboxEntry)> {
    let id = |entry: &InboxEntry| entry.conversation.as_ref().unwrap().id.clone();
    entries.into_iter().map(move |entry| (id(&entry), entry))
}

async fn list(client: &Client, filter: &InboxFilter) -> (Entries, String) {
    let request = ListInboxRequest {
        filter: Some(filter.clone()),
        ..Default::default()
    };
    let page = client.list_inbox(request).await.unwrap();
    (by_id(page.entries).collect(), page.position)
}

impl Kept {
    async fn start(name: &'static str, client: Client, assignee: &str, wants_updates: bool) -> Self {
        let filter = InboxFilter {
            purpose: "support".to_owned(),
            assignee: assignee.to_owned(),
            ..Default::default()
        };
        let (entries, position) = list(&client, &filter).await;
        let watch = client.watch_inbox(filter.clone(), position);
        Self {
            name,
            watch: if wants_updates {
                watch.with_updates()
            } else {
                watch
            },
            client,
            filter,
            entries,
            updates: 0,
        }
    }

    async fn apply(&mut self, response: WatchInboxResponse) {
        self.entries.extend(by_id(response.entries));
        for update in response.updates {
            let entry = self
                .entries
                .get_mut(&update.conversation_id)
                .expect("the stream has sent the entry");
            entry.conversation.as_mut().unwrap().head_seq = update.head_seq;
            entry.activity_time = update.activity_time;
            entry.preview = update.preview;
            entry.preview_author = update.preview_author;
            entry.preview_private = update.preview_private;
            entry.unread = update.unread;
            self.updates += 1;
        }
        for id in response.removed_ids.iter().chain(&response.erased_ids) {
            self.entries.remove(id);
        }
        if response.reload {
            self.entries = list(&self.client, &self.filter).await.0;
        }
    }

    async fn assert_current(&mut self, after: &str) {
        while let Ok(response) = tokio::time::timeout(SILENCE, Box::pin(self.watch.next())).await {
            self.apply(response.unwrap().unwrap()).await;
        }
        let listed = list(&self.client, &self.filter).await.0;
        let brief =
            |entries: &Entries| Vec::from_iter(entries.values().map(|it| (it.preview.clone(), it.unread)));
        assert_eq!(
            brief(&self.entries),
            brief(&listed),
            "{} after {after}",
            self.name
        );
        assert!(self.entries == listed, "{} after {after}", self.name);
    }
}

async fn assert_current(all: &mut [Kept], after: &str) {
    futures::future::join_all(all.iter_mut().map(|kept| kept.assert_current(after))).await;
}

/// Each is followed by messages, which the watches then report from what they have remembered.
const CHANGES: [&str; 16] = [
    "conversation assign --ref anna ida",
    "append --ref anna --from agent --text answered",
    "conversation mark-read --ref anna ida",
    "append --ref anna --from agent --private --text note",
    "append --ref anna --from agent --event transferred",
    "redact --ref anna --seq 4 --reason other",
    "conversation assign --ref bert ida",
    "conversation assign --ref anna otto",
    "conversation assign --ref anna ida",
    "subject restrict bert --ground accuracy",
    "subject lift bert --informed",
    "subject restrict otto --ground accuracy",
    "conversation close --ref bert",
    "conversation reopen --ref bert",
    "subject erase otto",
    "subject erase bert",
];

#[test]
fn an_inbox_that_is_kept_from_a_watch_equals_a_listing() {
    run(async |cluster| {
        let tenant = Tenant::with_policy(cluster, "kept").await;
        let anna = open(&tenant, "anna", "hello").await;
        let bert = open(&tenant, "bert", "hello").await;
        let platform = cluster.client("kept").await;
        let ida = tenant.client_of("agent", "ida").await;
        let mut all = [
            Kept::start("all entries", platform.clone(), "", false).await,
            Kept::start("all updates", platform.clone(), "", true).await,
            Kept::start("updates of an assignee", platform.clone(), "ida", true).await,
            Kept::start("updates of a former assignee", platform.clone(), "otto", true).await,
            Kept::start("an agent's updates", ida.clone(), "", true).await,
            Kept::start("an agent's entries", ida, "", false).await,
        ];
        let message = |id: &str, name: &str, text: &str| {
            input::text_message(
                id,
                input::participant(ParticipantKind::Visitor, name),
                "support",
                text,
            )
        };
        for change in CHANGES {
            tenant.run(change).await;
            assert_current(&mut all, change).await;
            for text in [change, " ", "more"] {
                platform.append(message(&anna, "anna", text)).await.unwrap();
                let _refused_at_times = platform.append(message(&bert, "bert", text)).await;
                assert_current(&mut all, &format!("{change} and {text:?}")).await;
            }
        }
        // The count stops at 100, also where single messages take it past that.
        let many = (0..60).map(|_| message(&anna, "anna", "many"));
        assert!(
            platform
                .append_many(many.collect())
                .await
                .iter()
                .all(Result::is_ok)
        );
        for _ in 0..8 {
            platform.append(message(&anna, "anna", "one")).await.unwrap();
            assert_current(&mut all, "many").await;
        }
        assert_eq!(all[4].entries[&anna].unread, 100);
        let got_updates = all.each_ref().map(|kept| kept.updates > 0);
        assert_eq!(got_updates, [false, true, true, true, true, false]);

        // An agent who is removed or erased gets no later message, although their stream remembers the conversation.
        for (agent, change) in [
            ("uma", "conversation remove --ref anna uma"),
            ("vic", "subject erase vic"),
        ] {
            tenant
                .run(&format!("conversation assign --ref anna {agent}"))
                .await;
            let mut own = Kept::start(agent, tenant.client_of("agent", agent).await, "", true).await;
            while own.updates == 0 {
                platform.append(message(&anna, "anna", "before")).await.unwrap();
                own.assert_current("the assignment").await;
            }
            tenant.run(change).await;
            platform.append(message(&anna, "anna", "after")).await.unwrap();
            while let Ok(Some(Ok(response))) = tokio::time::timeout(SILENCE, Box::pin(own.watch.next())).await
            {
                assert!(
                    response.entries.is_empty() && response.updates.is_empty(),
                    "{change}"
                );
            }
        }
    });
}
