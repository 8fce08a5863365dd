//! Gives a new PostgreSQL cluster the spare WAL segments that an older one has from recycling. Without them,
//! commits wait while the nodes fill each new segment with zeros, and that wait would decide the p99.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::{MetadataExt as _, fchown};

use tokio_postgres::Client;

use crate::postgres::Cluster;
use crate::system::{Failure, NODES};

const SEGMENT_BYTES: u32 = 16 << 20;
/// 3 GiB on each node.
const SPARE_SEGMENTS: u32 = 192;

/// The cluster must be idle, so that it does not open a segment that is still incomplete.
pub(super) async fn preallocate(cluster: &Cluster, primary: &Client) -> Result<(), Failure> {
    let next_names = format!(
        "SELECT pg_walfile_name(pg_current_wal_lsn() + number::numeric * {SEGMENT_BYTES}) \
         FROM generate_series(1, {SPARE_SEGMENTS}) AS number"
    );
    let names = primary.query(&next_names, &[]).await?;
    for node in 0..NODES {
        let wal = cluster.dir().join(format!("data-{node}/pg_wal"));
        let owner = fs::metadata(&wal)?;
        for name in &names {
            let mut segment = match File::create_new(wal.join(name.try_get::<_, &str>(0)?)) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => continue,
                created => created?,
            };
            fchown(&segment, Some(owner.uid()), Some(owner.gid()))?;
            io::copy(&mut io::repeat(0).take(SEGMENT_BYTES.into()), &mut segment)?;
            segment.sync_all()?;
        }
    }
    Ok(())
}
