//! Reads and writes that reach the medium: direct, synchronous, in place, and verified by reading back.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{Advice, FallocateFlags, OFlags};
use zeroize::Zeroize;

use super::layout::{BLOCK_BYTES, FILE_BYTES, HEADER_OFFSETS};
use crate::VaultError;

const OWNER_ONLY: u32 = 0o600;

/// A buffer aligned for direct I/O, wiped when dropped.
pub(super) struct Block {
    memory: Vec<u8>,
    start: usize,
    len: usize,
}

impl Block {
    pub(super) fn zeroed(len: usize) -> Self {
        let memory = vec![0; len + BLOCK_BYTES];
        let address = memory.as_ptr().addr();
        Self {
            start: address.next_multiple_of(BLOCK_BYTES) - address,
            memory,
            len,
        }
    }
}

impl AsRef<[u8]> for Block {
    fn as_ref(&self) -> &[u8] {
        &self.memory[self.start..self.start + self.len]
    }
}

impl AsMut<[u8]> for Block {
    fn as_mut(&mut self) -> &mut [u8] {
        &mut self.memory[self.start..self.start + self.len]
    }
}

impl Drop for Block {
    fn drop(&mut self) {
        self.memory.zeroize();
    }
}

/// The vault's file, locked against other processes.
pub(super) struct Disk {
    file: File,
    path: PathBuf,
    direct: bool,
}

impl Disk {
    /// Creates a full-size file of zeros that contains `header`. The file has a temporary name until it is
    /// durable and accepted.
    pub(super) fn create(
        path: &Path,
        header: &Block,
        accept: impl FnOnce(&File) -> Result<(), VaultError>,
    ) -> Result<(), VaultError> {
        let unfinished = path.with_extension("unfinished");
        // A file left here by a crash never held a secret, so unlinking it is enough.
        match std::fs::remove_file(&unfinished) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err(VaultError::io("removing an unfinished vault")(error));
            }
            _ => {}
        }
        let file = OpenOptions::new()
            .write(true)
            .create_new(true)
            .mode(OWNER_ONLY)
            .open(&unfinished)
            .map_err(VaultError::io("creating the vault's file"))?;
        accept(&file)?;
        write_whole(&file, header).map_err(VaultError::io("preallocating the vault's file"))?;
        // Unlike a rename, a hard link never replaces an existing vault.
        std::fs::hard_link(&unfinished, path)
            .map_err(VaultError::io("linking the vault's file into place"))?;
        std::fs::remove_file(&unfinished).map_err(VaultError::io("removing an unfinished vault"))?;
        sync_directory_of(path).map_err(VaultError::io("syncing the vault's directory"))
    }

    pub(super) fn open(path: &Path) -> Result<Self, VaultError> {
        let (file, direct) = match open_direct(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(VaultError::Missing(path.to_owned()));
            }
            opened => opened.map_err(VaultError::io("opening the vault's file"))?,
        };
        match file.try_lock() {
            Ok(()) => {}
            Err(std::fs::TryLockError::WouldBlock) => return Err(VaultError::InUse),
            Err(error) => return Err(VaultError::io("locking the vault's file")(error)),
        }
        finish_creation(path, &file)?;
        check_metadata(&file)?;
        Ok(Self {
            file,
            path: path.to_owned(),
            direct,
        })
    }

    /// Fails if the path does not refer to the open file.
    pub(super) fn check_path(&self) -> Result<(), VaultError> {
        let own = self
            .file
            .metadata()
            .map_err(VaultError::io("inspecting the vault's file"))?;
        match std::fs::metadata(&self.path) {
            Ok(at_path) if (at_path.dev(), at_path.ino()) == (own.dev(), own.ino()) => Ok(()),
            Ok(_) | Err(_) => Err(VaultError::Gone(self.path.clone())),
        }
    }

    pub(super) fn file(&self) -> &File {
        &self.file
    }

    pub(super) fn is_direct(&self) -> bool {
        self.direct
    }

    pub(super) fn read(&self, offset: u64, block: &mut Block) -> Result<(), VaultError> {
        if !self.direct {
            // This is only advisory, but it is the closest available to reading the medium itself.
            let whole = std::num::NonZero::new(FILE_BYTES);
            rustix::fs::fadvise(&self.file, 0, whole, Advice::DontNeed)
                .map_err(VaultError::io("dropping the vault's cached pages"))?;
        }
        self.file
            .read_exact_at(block.as_mut(), offset)
            .map_err(VaultError::io("reading the vault"))
    }

    /// Writes durably in place, and verifies by reading back.
    pub(super) fn write(&self, offset: u64, block: &Block) -> Result<(), VaultError> {
        self.file
            .write_all_at(block.as_ref(), offset)
            .map_err(VaultError::io("writing the vault"))?;
        let mut read_back = Block::zeroed(block.len);
        self.read(offset, &mut read_back)?;
        if read_back.as_ref() == block.as_ref() {
            Ok(())
        } else {
            Err(VaultError::ReadBack)
        }
    }
}

fn write_whole(file: &File, header: &Block) -> io::Result<()> {
    rustix::fs::fallocate(file, FallocateFlags::empty(), 0, FILE_BYTES)?;
    // Write the blocks as well as allocating them, because the first write to an allocated block changes the
    // file system's extent map.
    let zeros = vec![0; BLOCK_BYTES * 16];
    for offset in (0..FILE_BYTES).step_by(zeros.len()) {
        let rest = usize::try_from(FILE_BYTES - offset)
            .unwrap_or(usize::MAX)
            .min(zeros.len());
        file.write_all_at(&zeros[..rest], offset)?;
    }
    for offset in HEADER_OFFSETS {
        file.write_all_at(header.as_ref(), offset)?;
    }
    file.sync_all()
}

fn sync_directory_of(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    File::open(parent.unwrap_or(Path::new(".")))?.sync_all()
}

/// Opens for direct I/O, or for synchronous I/O if the file system does not support direct I/O.
fn open_direct(path: &Path) -> io::Result<(File, bool)> {
    let open = |flags: OFlags| {
        let flags = (flags | OFlags::DSYNC | OFlags::NOFOLLOW).bits();
        OpenOptions::new()
            .read(true)
            .write(true)
            .custom_flags(flags.cast_signed())
            .open(path)
    };
    match open(OFlags::DIRECT) {
        Ok(file) => Ok((file, true)),
        Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok((open(OFlags::empty())?, false)),
        Err(error) => Err(error),
    }
}

/// Removes the temporary name, which a crash during creation may have left linked to the vault.
fn finish_creation(path: &Path, file: &File) -> Result<(), VaultError> {
    let inspecting = "inspecting the vault's file";
    let removing = "removing an unfinished vault";
    let vault = file.metadata().map_err(VaultError::io(inspecting))?;
    let unfinished = path.with_extension("unfinished");
    match std::fs::metadata(&unfinished) {
        Ok(other) if (other.dev(), other.ino()) == (vault.dev(), vault.ino()) => {
            std::fs::remove_file(&unfinished).map_err(VaultError::io(removing))
        }
        _ => Ok(()),
    }
}

fn check_metadata(file: &File) -> Result<(), VaultError> {
    let metadata = file
        .metadata()
        .map_err(VaultError::io("inspecting the vault's file"))?;
    let mode = metadata.mode() & 0o777;
    if mode != OWNER_ONLY {
        return Err(VaultError::Permissions(mode));
    }
    if metadata.nlink() > 1 {
        return Err(VaultError::Damaged("its file has several hard links"));
    }
    if metadata.len() != FILE_BYTES {
        return Err(VaultError::Damaged("its file has the wrong length"));
    }
    if metadata.blocks() * 512 < FILE_BYTES {
        return Err(VaultError::Damaged("its file is sparse"));
    }
    Ok(())
}
