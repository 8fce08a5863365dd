//! Checks that the file system overwrites in place. One that keeps old blocks elsewhere cannot guarantee
//! erasure.

use std::fs::File;
use std::os::unix::fs::MetadataExt;

use rustix::fs::IFlags;

use crate::VaultError;

/// What the kernel reports about the file and its file system.
struct MediumInfo {
    magic: u64,
    /// The file system's own mount options, if the mount was found.
    options: Option<String>,
    /// Whether the file's own data is journalled, compressed or copied on write.
    relocates_data: bool,
}

/// File systems by the magic number of `statfs`. Those that overwrite in place come first.
const FILE_SYSTEMS: [(u64, &str); 12] = [
    (EXT, "ext4"),
    (0x5846_5342, "xfs"),
    (0x9123_683e, "btrfs"),
    (0x2fc1_2fc1, "zfs"),
    (0x794c_7630, "overlayfs"),
    (0xf2f5_2010, "f2fs"),
    (0x6969, "nfs"),
    (0xff53_4d42, "cifs"),
    (0xfe53_4d42, "smb2"),
    (0x6573_5546, "fuse"),
    (0x0102_1994, "tmpfs"),
    (0xca45_1a4e, "bcachefs"),
];
const EXT: u64 = 0xef53;
const IN_PLACE: &[&str] = &["ext4", "xfs"];

/// Rejects a file system where overwriting leaves the old bytes behind, or where nothing is durable.
pub(super) fn check(file: &File) -> Result<(), VaultError> {
    check_medium(&inspect(file)?).map_err(VaultError::Medium)
}

/// Describes the medium for the descriptor.
pub(super) fn describe(file: &File, direct: bool) -> Result<String, VaultError> {
    let how = if direct {
        "direct and synchronous"
    } else {
        "synchronous through the page cache"
    };
    Ok(format!("{}, {how}", name_of(inspect(file)?.magic)))
}

fn name_of(magic: u64) -> &'static str {
    FILE_SYSTEMS
        .iter()
        .find(|(known, _)| *known == magic)
        .map_or("unknown file system", |(_, name)| name)
}

fn check_medium(medium: &MediumInfo) -> Result<(), String> {
    let name = name_of(medium.magic);
    if !IN_PLACE.contains(&name) {
        return Err(format!("{name} does not overwrite in place on a disk"));
    }
    if medium.relocates_data {
        return Err("the file's data is journalled, compressed or copied on write".to_owned());
    }
    if medium.magic != EXT {
        return Ok(());
    }
    match medium.options.as_deref() {
        None => Err("the mount's journal mode is unknown".to_owned()),
        Some(options) if options.split(',').any(|option| option == "data=journal") => {
            Err("ext4 with data=journal copies data into its journal".to_owned())
        }
        Some(_) => Ok(()),
    }
}

fn inspect(file: &File) -> Result<MediumInfo, VaultError> {
    let statfs = rustix::fs::fstatfs(file).map_err(VaultError::io("querying the file system"))?;
    let device = file
        .metadata()
        .map_err(VaultError::io("inspecting the vault's file"))?
        .dev();
    let mounts =
        std::fs::read_to_string("/proc/self/mountinfo").map_err(VaultError::io("reading the mounts"))?;
    // Some file systems do not support these flags, but those that relocate data do.
    let relocating = IFlags::JOURNALING | IFlags::COMPRESSED;
    let relocates_data = rustix::fs::ioctl_getflags(file).is_ok_and(|flags| flags.intersects(relocating));
    let device = format!("{}:{}", rustix::fs::major(device), rustix::fs::minor(device));
    // If the constant is negative, only its low 32 bits are the magic number.
    let magic = statfs.f_type as u64 & 0xffff_ffff;
    Ok(MediumInfo {
        magic,
        options: super_options(&mounts, &device).map(str::to_owned),
        relocates_data,
    })
}

/// The file system's options of `device`'s mount (proc_pid_mountinfo(5)).
fn super_options<'a>(mountinfo: &'a str, device: &str) -> Option<&'a str> {
    let line = mountinfo
        .lines()
        .find(|line| line.split(' ').nth(2) == Some(device))?;
    line.split_once(" - ")?.1.split(' ').nth(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOUNTS: &str = "\
22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw,errors=remount-ro
31 22 8:17 / /vault rw,noatime - ext4 /dev/sdb1 rw,data=journal
40 22 0:25 / /run rw - tmpfs tmpfs rw,size=10k
";

    fn check_file_system(magic: u64, options: Option<&str>) -> Result<(), String> {
        check_medium(&MediumInfo {
            magic,
            options: options.map(str::to_owned),
            relocates_data: false,
        })
    }

    #[test]
    fn file_systems_that_keep_old_blocks_are_refused() {
        for magic in [
            0x9123_683e,
            0x2fc1_2fc1,
            0x794c_7630,
            0xf2f5_2010,
            0x6969,
            0x0102_1994,
            0x1234,
        ] {
            assert!(check_file_system(magic, Some("rw")).is_err(), "{magic:x}");
        }
        assert_eq!(check_file_system(EXT, Some("rw,errors=remount-ro")), Ok(()));
        assert_eq!(check_file_system(0x5846_5342, None), Ok(()));
    }

    #[test]
    fn ext4_that_journals_data_is_refused_by_mount_and_by_file() {
        assert_eq!(super_options(MOUNTS, "8:17"), Some("rw,data=journal"));
        assert!(check_file_system(EXT, super_options(MOUNTS, "8:17")).is_err());
        assert_eq!(check_file_system(EXT, super_options(MOUNTS, "8:1")), Ok(()));
        assert!(check_file_system(EXT, super_options(MOUNTS, "9:9")).is_err());
        assert!(
            check_medium(&MediumInfo {
                magic: EXT,
                options: Some("rw".to_owned()),
                relocates_data: true
            })
            .is_err()
        );
    }
}
