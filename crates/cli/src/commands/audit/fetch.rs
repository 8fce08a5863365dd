//! Incrementally updates a local copy of the transparency log. The serving node may be malicious, so fetched
//! tiles join the copy only if they are consistent with each other and extend the existing log.

use std::fs;
use std::path::{Path, PathBuf};

use eunoe_cli_common::evidence::{read_checkpoint, unproved};
use eunoe_cli_common::failure::Failure;
use eunoe_cli_common::files::{self, Access};
use eunoe_cli_common::options::Global;
use eunoe_cli_common::output;
use eunoe_client::Client;
use eunoe_evidence::merkle::{Hash, leaf_hash, root_at};
use eunoe_evidence::{
    Checkpoint, SignedCheckpoint, TileId, TileKind, decode_entries, encode_hashes, tile_hashes, tiles_between,
};
use serde_json::json;

use super::monitor::saved_checkpoints;

/// Staging directory for tiles that are fetched but not yet verified.
const STAGING_DIR: &str = ".eunoe-fetch";

/// Fetches the new entries. Fails if there are more than `new_max`, because a node could serve an endless
/// log.
pub(super) async fn fetch(global: &Global, client: &Client, dir: &Path, new_max: u64) -> Result<(), Failure> {
    let checkpoint = client.audit().checkpoint().await?;
    let signed = SignedCheckpoint::parse(checkpoint.as_bytes())
        .map_err(|error| Failure::local(format!("the cluster returned an invalid checkpoint: {error}")))?;
    let remote = signed.checkpoint();
    let local = local_checkpoint(dir, remote.origin())?;
    let local = local.as_ref().map(SignedCheckpoint::checkpoint);
    let before = local.map_or(0, Checkpoint::size);
    let new = remote.size().saturating_sub(before);
    if new > new_max {
        return Err(Failure::usage(format!(
            "the cluster's log has {new} more entries than {}: raise --new-max to fetch them",
            dir.display()
        )));
    }

    // A lagging node may serve a shorter log than the local copy.
    let size = remote.size().max(before);
    let mut copy = LogMirror::of(client, dir)?;
    let mut leaves: Vec<Hash> = Vec::new();
    let (bundles, hashes): (Vec<_>, Vec<_>) =
        tiles_between(0, size).partition(|tile| tile.kind() == TileKind::Entries);
    for tile in bundles {
        let bundle = copy.tile(&tile).await?;
        let Ok(entries) = decode_entries(&tile, &bundle) else {
            return copy.refuse(&signed);
        };
        leaves.extend(entries.into_iter().map(leaf_hash));
    }
    let has_entries_of = |checkpoint: &Checkpoint| {
        root_at(&leaves[..], checkpoint.size()).is_ok_and(|root| root == *checkpoint.root())
    };
    if !(has_entries_of(remote) && local.is_none_or(has_entries_of)) {
        return copy.refuse(&signed);
    }
    for tile in hashes {
        let content = copy.tile(&tile).await?;
        if !tile_hashes(&leaves[..], &tile).is_ok_and(|hashes| encode_hashes(&hashes) == content) {
            return copy.refuse(&signed);
        }
    }
    let fetched = copy.commit()?;
    if remote.size() >= before {
        files::write(&dir.join("checkpoint"), &checkpoint, Access::Public)?;
    }
    let json = json!({"origin": remote.origin(), "size": size, "fetched": fetched});
    output::result(global.output, &json, || {
        format!("the local copy has {size} entries; fetched {fetched} new files")
    })
}

/// Returns the checkpoint of the local copy, if there is one. Fails if its origin differs: a restored cluster
/// has a new log whose tiles have the same paths, so one directory would mix the two.
fn local_checkpoint(dir: &Path, origin: &str) -> Result<Option<SignedCheckpoint>, Failure> {
    if !dir.join("checkpoint").exists() {
        return Ok(None);
    }
    let local = read_checkpoint(dir)?;
    let other = local.checkpoint().origin();
    if other == origin {
        return Ok(Some(local));
    }
    Err(Failure::usage(format!(
        "{} contains the log {other}, but the cluster's log is {origin}: fetch it into another directory",
        dir.display()
    )))
}

/// A local directory of tiles, and the tiles staged for it.
struct LogMirror<'a> {
    client: &'a Client,
    dir: &'a Path,
    new: PathBuf,
    fetched: Vec<TileId>,
}

impl<'a> LogMirror<'a> {
    fn of(client: &'a Client, dir: &'a Path) -> Result<Self, Failure> {
        let new = dir.join(STAGING_DIR);
        // Remove the leftovers of an interrupted run.
        files::remove_dir(&new)?;
        Ok(Self {
            client,
            dir,
            new,
            fetched: Vec::new(),
        })
    }

    /// Returns a tile from the local copy, or fetches and stages it.
    async fn tile(&mut self, tile: &TileId) -> Result<Vec<u8>, Failure> {
        let path = tile.to_string();
        let local = self.dir.join(&path);
        if local.exists() {
            return files::read_bytes(&local);
        }
        let content = self.client.audit().tile(&path).await?;
        write(&self.new.join(path), &content)?;
        self.fetched.push(*tile);
        Ok(content)
    }

    /// Moves the staged tiles into the local copy, and returns their number.
    fn commit(self) -> Result<usize, Failure> {
        for tile in &self.fetched {
            let new = self.new.join(tile.to_string());
            let target = self.dir.join(tile.to_string());
            create_parent_dir(&target)?;
            fs::rename(&new, &target).map_err(|error| Failure::file("write", &target, &error))?;
        }
        files::remove_dir(&self.new)?;
        Ok(self.fetched.len())
    }

    /// Discards the staged tiles and saves the cluster's checkpoint next to the unchanged local copy.
    /// Together they may prove a fork.
    fn refuse(self, signed: &SignedCheckpoint) -> Result<(), Failure> {
        files::remove_dir(&self.new)?;
        let refused = saved_checkpoints::store_rejected(self.dir, signed)?;
        let dir = self.dir.display();
        let refused = refused.display();
        let problem = format!(
            "the entries in {dir} and those from the cluster do not match the cluster's checkpoint: the \
             log has forked, or a file is corrupt. The local copy is unchanged, and the checkpoint is \
             saved in {refused} for the monitor. Also fetch the cluster's log into another directory"
        );
        Err(unproved("entries", &problem))
    }
}

fn write(path: &Path, content: &[u8]) -> Result<(), Failure> {
    create_parent_dir(path)?;
    files::write_bytes(path, content, Access::Public)
}

fn create_parent_dir(path: &Path) -> Result<(), Failure> {
    path.parent().map_or(Ok(()), files::create_dir)
}
