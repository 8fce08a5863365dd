//! Remembers at the destination that a drill has found damage, so that every node knows it, also after a restart.
//!
//! A drill stops at the first damaged file, and later sets share or copy files without reading them. So every file of
//! that kind is in doubt until it has been uploaded again.

use eunoe_core::control::BackupSetKind;
use eunoe_types::TimeMs;
use object_store::ObjectStoreExt as _;
use object_store::path::Path;

use crate::{BackupError, Destination, SetManifest, UploadId};

const DAMAGED: &str = "DAMAGED";

/// The last uploads of a kind that are in doubt. The default has none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Damage {
    /// The last attempt of a scheduled set.
    pub upload: Option<UploadId>,
    /// When the last set with its own files was created.
    pub created: Option<TimeMs>,
}

impl Damage {
    /// Whether the files of this attempt are in doubt.
    pub fn covers_upload(self, upload: UploadId) -> bool {
        self.upload
            .is_some_and(|last| last.cluster == upload.cluster && upload <= last)
    }

    /// Whether any file of a set is in doubt.
    pub fn covers(self, set: &SetManifest) -> bool {
        match set.shared {
            Some(_) => set.shared_files().any(|(_, upload)| self.covers_upload(upload)),
            None => Some(set.header.created) <= self.created,
        }
    }

    fn encode(self) -> String {
        let upload = self.upload.map(|it| it.to_string()).unwrap_or_default();
        let created = self.created.map(|it| it.0.to_string()).unwrap_or_default();
        format!("{upload}\n{created}\n")
    }

    /// A line that is itself damaged puts nothing in doubt. The next drill writes it again.
    fn decode(text: &str) -> Self {
        let mut lines = text.lines();
        Self {
            upload: lines.next().and_then(UploadId::parse),
            created: lines.next().and_then(|line| line.parse().ok()).map(TimeMs),
        }
    }
}

impl Destination {
    fn damage_path(&self, kind: BackupSetKind) -> Path {
        self.series_root().join(kind.name()).join(DAMAGED)
    }

    /// Reads which uploads of a kind are in doubt.
    pub async fn damage(&self, kind: BackupSetKind) -> Result<Damage, BackupError> {
        let text = self.read(&self.damage_path(kind)).await?.unwrap_or_default();
        Ok(Damage::decode(&String::from_utf8_lossy(&text)))
    }

    /// Puts everything of a kind in doubt that the cluster with this bootstrap time has uploaded so far.
    pub async fn mark_damaged(&self, kind: BackupSetKind, cluster: u64) -> Result<(), BackupError> {
        let damage = Damage {
            upload: self.base(kind, cluster).await?.latest,
            created: self.latest(kind).await?,
        };
        self.store
            .put(&self.damage_path(kind), damage.encode().into())
            .await?;
        Ok(())
    }
}
