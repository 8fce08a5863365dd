//! Searches the same messages in PostgreSQL, which stores them and their index as plaintext.

use super::texts::{EACH, Query, Texts};
use super::{Failure, medians};
use crate::postgres::{Cluster, Links};

/// Messages that are inserted together.
const BATCH: usize = 10_000;
const SCAN: &str = "SELECT count(*) FROM messages WHERE body ILIKE '%' || $1 || '%'";
const INDEXED: &str =
    "SELECT count(*) FROM messages WHERE to_tsvector('simple', body) @@ plainto_tsquery('simple', $1)";

pub(super) struct Figures {
    pub(super) scans: Vec<f64>,
    pub(super) indexed: Vec<f64>,
    /// The index's bytes for each message.
    pub(super) bytes: f64,
}

/// Seeks what some conversations have with a scan, and what others have with a GIN index.
pub(super) async fn measure<Chats: Iterator<Item = usize> + Clone>(
    texts: &Texts,
    chats: usize,
    scanned: Chats,
    sought: Chats,
) -> Result<Figures, Failure> {
    let cluster = Cluster::start("", &[], Links::Direct)
        .await
        .map_err(|it| it.to_string())?;
    let client = cluster.connect().await.map_err(|it| it.to_string())?;
    client.batch_execute("CREATE TABLE messages (body text)").await?;
    for first in (0..chats * EACH).step_by(BATCH) {
        let numbers = first..(chats * EACH).min(first + BATCH);
        let batch = Vec::from_iter(numbers.map(|at| texts.text(at / EACH, at % EACH)));
        client
            .execute("INSERT INTO messages SELECT unnest($1::text[])", &[&batch])
            .await?;
    }
    client.batch_execute("VACUUM ANALYZE messages").await?;
    let count = async |statement: &str, query: Query, chat: usize| -> Result<usize, Failure> {
        let row = client.query_one(statement, &[&query.of(chat)]).await?;
        Ok(usize::try_from(row.get::<_, i64>(0))?)
    };
    let scans = medians(scanned, async |query, chat| count(SCAN, query, chat).await).await?;
    let create = "CREATE INDEX words ON messages USING gin (to_tsvector('simple', body)); ANALYZE messages";
    client.batch_execute(create).await?;
    let bytes: i64 = client
        .query_one("SELECT pg_relation_size('words')", &[])
        .await?
        .get(0);
    Ok(Figures {
        scans,
        indexed: medians(sought, async |query, chat| count(INDEXED, query, chat).await).await?,
        bytes: bytes as f64 / (chats * EACH) as f64,
    })
}
