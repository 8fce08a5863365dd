//! The live chat on PostgreSQL. As in its users' deployments, a pool of connections writes, and gateways
//! listen on one channel and pass each notification to their subscriber. A channel for each conversation
//! would be slower, because a backend searches its channels one by one. One more gateway serves all agents' inboxes,
//! because each notification wakes every listening backend.

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use eunoe_benches::live_chat::deliveries::{Deliveries, SUBSCRIBERS, text};
use eunoe_benches::live_chat::inboxes::{AGENTS, Inboxes, Shown};
use eunoe_benches::live_chat::load::{Chat, Load};
use tokio::sync::Semaphore;
use tokio_postgres::types::ToSql;
use tokio_postgres::{AsyncMessage, Client, Row, Statement};

use super::postgres_batches::{Batched, Store};
use super::postgres_wal;
use crate::plan::Plan;
use crate::postgres::{Cluster, Links};
use crate::system::{Failure, NODES, PAGE, wait_until_serving};
use crate::tls::Certificates;

/// Enough for group commit. More backends only compete for the cores.
const POOL: usize = 32;
/// Each session waits a round trip for each commit. These allow about 9,000 messages per second at 20 ms.
const DISTANT_POOL: usize = 192;
const SETTINGS: &str = "jit = off\nrandom_page_cost = 1.1\ncheckpoint_timeout = 30min\n\
                        plan_cache_mode = force_generic_plan\n";
const STANDBYS: &str = "SELECT pid FROM pg_stat_replication JOIN pg_stat_ssl USING (pid) \
                        WHERE ssl AND sync_state = 'quorum' AND replay_lsn >= pg_current_wal_flush_lsn()";

pub(super) struct PostgresChat {
    idle: Mutex<Vec<Session>>,
    /// One permit for each idle session.
    permits: Semaphore,
    next_person: AtomicI64,
}

struct Session {
    client: Client,
    append: Statement,
    append_many: Statement,
    page: Statement,
    create: Statement,
}

/// A populated cluster, with a load that commits each message alone and one that shares transactions.
pub(super) struct Postgres {
    pub(super) single: Load<PostgresChat>,
    pub(super) batched: Load<Batched<PostgresChat>>,
    _gateways: Vec<Client>,
    pub(super) cluster: Cluster,
}

impl Postgres {
    pub(super) async fn start(
        certificates: &Certificates,
        plan: &Plan,
        links: Links,
    ) -> Result<Self, Failure> {
        let cluster = Cluster::start_with_tls(SETTINGS, certificates, links).await?;
        let primary = cluster.connect_with_tls(certificates).await?;
        populate(&primary, plan).await?;
        postgres_wal::preallocate(&cluster, &primary).await?;
        let pool = match links {
            Links::Direct => POOL,
            Links::Delayable => DISTANT_POOL,
        };
        let mut sessions = Vec::with_capacity(pool);
        for _ in 0..pool {
            sessions.push(Session::prepare(cluster.connect_with_tls(certificates).await?).await?);
        }
        let deliveries = Arc::new(Deliveries::new(plan.conversations, plan.history()));
        let mut gateways = Vec::new();
        for subscriber in 0..SUBSCRIBERS {
            let own = Arc::clone(&deliveries);
            let deliver = move |payload: &str| {
                let (conversation, seq, text) = parse(payload)?;
                own.deliver(conversation, subscriber, seq, text);
                Some(())
            };
            gateways.push(listen(certificates, cluster.port(), "messages", &deliveries, deliver).await?);
        }
        let inboxes = Arc::new(Inboxes::new(plan.conversations));
        let own = Arc::clone(&inboxes);
        let show = move |payload: &str| parse_entry(payload).map(|shown| own.show(&shown));
        gateways.push(listen(certificates, cluster.port(), "inboxes", &deliveries, show).await?);
        let chat = Arc::new(PostgresChat {
            idle: Mutex::new(sessions),
            permits: Semaphore::new(pool),
            next_person: AtomicI64::new(plan.conversations.try_into()?),
        });
        Ok(Self {
            batched: Load {
                chat: Arc::new(Batched::start(Arc::clone(&chat))),
                deliveries: Arc::clone(&deliveries),
                inboxes: Some(Arc::clone(&inboxes)),
                pids: cluster.pids(),
            },
            single: Load {
                chat,
                deliveries,
                inboxes: Some(inboxes),
                pids: cluster.pids(),
            },
            _gateways: gateways,
            cluster,
        })
    }
}

/// Stores the conversations and their history, and waits until both standbys have replayed them over TLS.
async fn populate(client: &Client, plan: &Plan) -> Result<(), Failure> {
    client
        .batch_execute(&include_str!("schema.sql").replace(":agents", &AGENTS.to_string()))
        .await?;
    let numbers = format!("generate_series(0, {}) AS number", plan.conversations - 1);
    let create =
        format!("SELECT count(create_conversation(number)) FROM {numbers}; ANALYZE subjects, conversations");
    client.batch_execute(&create).await?;
    let store = format!("SELECT count((store_message(number, $1, $2)).last_seq) FROM {numbers}");
    for seq in 1..=plan.history() {
        client
            .execute(&store, &[&request_id(0, seq), &text(0, seq)])
            .await?;
    }
    client.batch_execute("VACUUM ANALYZE").await?;
    wait_until_serving("a standby", || async {
        let is_complete = client.query(STANDBYS, &[]).await?.len() == NODES - 1;
        is_complete
            .then_some(())
            .ok_or_else(|| "it lags, lacks TLS or is not in the quorum".into())
    })
    .await
}

/// As long as a random id in hexadecimal.
fn request_id(conversation: usize, seq: u64) -> String {
    format!("{conversation:016x}{seq:016x}")
}

/// Starts a gateway, which listens until the returned client is dropped. `receive` returns `None` for a malformed payload.
async fn listen(
    certificates: &Certificates,
    port: u16,
    channel: &str,
    deliveries: &Arc<Deliveries>,
    receive: impl Fn(&str) -> Option<()> + Send + 'static,
) -> Result<Client, Failure> {
    let deliveries = Arc::clone(deliveries);
    let (client, mut connection) = certificates.connect(port).await?;
    tokio::spawn(async move {
        while let Some(Ok(message)) = std::future::poll_fn(|context| connection.poll_message(context)).await {
            let AsyncMessage::Notification(notification) = message else {
                continue;
            };
            if receive(notification.payload()).is_none() {
                break;
            }
        }
        deliveries.lose("a listener lost its connection or got a malformed notification".to_owned());
    });
    client.batch_execute(&format!("LISTEN {channel}")).await?;
    Ok(client)
}

fn parse(payload: &str) -> Option<(usize, u64, &str)> {
    let mut fields = payload.splitn(3, ' ');
    Some((
        fields.next()?.parse().ok()?,
        fields.next()?.parse().ok()?,
        fields.next()?,
    ))
}

/// The payload has the agent and the unread count before that of a message.
fn parse_entry(payload: &str) -> Option<Shown<'_>> {
    let (agent, rest) = payload.split_once(' ')?;
    let (unread, rest) = rest.split_once(' ')?;
    let (conversation, head, preview) = parse(rest)?;
    Some(Shown {
        agent: agent.parse().ok()?,
        conversation,
        head,
        preview,
        unread: unread.parse().ok()?,
    })
}

impl Session {
    async fn prepare(client: Client) -> Result<Self, Failure> {
        // The visitor has the conversation's number, and their key encrypts all of it.
        let page = format!(
            "SELECT seq, sent, reference, decrypt_iv(body, (SELECT key FROM subjects WHERE id = $1), iv, 'aes-cbc') \
             FROM (SELECT * FROM messages WHERE conversation = $1 ORDER BY seq DESC LIMIT {PAGE}) AS page \
             JOIN subjects ON subjects.id = author ORDER BY seq DESC"
        );
        Ok(Self {
            append: client.prepare("CALL append_message($1, $2, $3, NULL)").await?,
            append_many: client.prepare("CALL append_messages($1, $2, $3, NULL)").await?,
            page: client.prepare(&page).await?,
            create: client.prepare("SELECT create_conversation($1)").await?,
            client,
        })
    }
}

impl PostgresChat {
    async fn query(
        &self,
        statement: fn(&Session) -> &Statement,
        parameters: &[&(dyn ToSql + Sync)],
    ) -> Result<Vec<Row>, Failure> {
        let idle = || self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        let _permit = self.permits.acquire().await?;
        let session = idle().pop().ok_or("the pool is empty")?;
        let rows = session.client.query(statement(&session), parameters).await;
        idle().push(session);
        // The driver's own message omits the server's.
        rows.map_err(|error| {
            error
                .as_db_error()
                .map_or(error.to_string(), ToString::to_string)
                .into()
        })
    }
}

impl Store for PostgresChat {
    async fn send_all(&self, messages: &[(usize, u64)]) -> Result<Vec<u64>, Failure> {
        let ids = messages
            .iter()
            .map(|(conversation, _)| i64::try_from(*conversation));
        let ids = ids.collect::<Result<Vec<_>, _>>()?;
        let each = |of: fn(usize, u64) -> String| Vec::from_iter(messages.iter().map(|it| of(it.0, it.1)));
        let requests = each(request_id);
        let texts = each(text);
        let rows = self
            .query(|session| &session.append_many, &[&ids, &requests, &texts])
            .await?;
        let seqs: Vec<i64> = rows.first().ok_or("a batch returned no row")?.try_get(0)?;
        Ok(seqs.into_iter().map(i64::unsigned_abs).collect())
    }
}

impl Chat for PostgresChat {
    async fn send(&self, conversation: usize, seq: u64) -> Result<u64, Failure> {
        let id = i64::try_from(conversation)?;
        let request = request_id(conversation, seq);
        let text = text(conversation, seq);
        let rows = self
            .query(|session| &session.append, &[&id, &request, &text])
            .await?;
        let seq: i64 = rows.first().ok_or("an append returned no row")?.try_get(0)?;
        Ok(seq.try_into()?)
    }

    async fn page(&self, conversation: usize) -> Result<usize, Failure> {
        let id = i64::try_from(conversation)?;
        Ok(self.query(|session| &session.page, &[&id]).await?.len())
    }

    async fn create(&self) -> Result<(), Failure> {
        let number = self.next_person.fetch_add(1, Ordering::Relaxed);
        self.query(|session| &session.create, &[&number]).await?;
        Ok(())
    }
}
