//! Backup sets: files in a directory or in S3 from which a realm can be restored
//! (docs/design/erasure.md#backup-and-restore).
//!
//! A backup set consists of snapshots in the format that nodes send to each other: encrypted bytes and a hash
//! of each file. There are two kinds. *Data* holds the states of the data groups and is usable at any age.
//! *Keys* holds the state of the control group, including the key trees. Only the newest of those is usable,
//! because the shares that decrypt older ones are destroyed. No backup set holds a root or a readable
//! share, so an attacker with all of them can read nothing.
//!
//! ```text
//! <kind>/<name>/REALM               written first, so that an unfinished or damaged set has an owner too
//! <kind>/<name>/group-<id>/<files>
//! <kind>/<name>/MANIFEST            written last: a backup set without it is unfinished and is never restored;
//!                                   replaced first when the backup set is removed
//! ```
//!
//! Scheduled sets share their files, and have another layout (`series`).
#![forbid(unsafe_code)]

mod damage;
mod destination;
mod directory;
mod error;
#[cfg(feature = "fuzzing")]
pub mod fuzzing;
mod listing;
mod manifest;
mod removal;
mod s3;
mod series;
mod transfer;
mod unchanged;
mod upload_id;

pub use damage::Damage;
pub use destination::{Destination, DestinationLocation};
pub use error::{BackupError, FULL};
pub use listing::{ListedBackupSet, newest_if_damaged};
pub use manifest::{Header, Part, SetManifest, Shared, SharedPart, sha256};
pub use s3::{KeyFiles, KeyId, S3Credentials, S3Location, read_secret};
pub use series::{Base, Removal, Reuse, Segment, SegmentName, SeriesContents, SeriesIndex};
pub use transfer::{Source, Stored, WrittenBackupSet};
pub use upload_id::UploadId;
