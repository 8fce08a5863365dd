//! The resources that this process may use, and the sizes of caches and limits that fit into them.

use std::fs::read_to_string;
use std::path::Path;

use eunoe_keyring::KeyringLimits;
use rustix::process::{Resource, getrlimit};
use rustix::thread::{CapabilitySet, capabilities};

const GIB: u64 = 1 << 30;
/// The largest value of a limit.
const COUNT_MAX: u64 = 1 << 20;
/// The most conversations that are cached by default. Each epoch wipes the caches, and DESTROYED waits for that.
const CONVERSATIONS_MAX: u64 = 1 << 17;
/// Locked memory for key tree pages and keys in use.
const UNCACHED_KEY_BYTES: u64 = 32 << 20;
/// Locked memory for one cached key. The caches of two epochs overlap during a re-key.
const CACHED_KEY_BYTES: u64 = 2 * 32;
/// Where systemd and container runtimes mount the cgroups.
const CGROUPS: &str = "/sys/fs/cgroup";

/// What a process may use. `None` means no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Machine {
    pub(super) memory_bytes: u64,
    pub(super) locked_bytes: Option<u64>,
    pub(super) open_files: Option<u64>,
}

/// The defaults that depend on the machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Sizes {
    pub(super) block_cache_bytes: usize,
    pub(super) conversations: usize,
    pub(super) search_index_bytes: usize,
    pub(super) connections: usize,
    pub(super) connections_per_address: usize,
    pub(super) tails: usize,
    pub(super) subscriptions: usize,
}

impl Machine {
    /// A smaller machine gets the same sizes as this one.
    pub(super) const SMALLEST: Self = Self {
        memory_bytes: GIB,
        locked_bytes: None,
        open_files: None,
    };

    /// Reads this process's limits. Memory that cannot be determined counts as the smallest.
    pub(super) fn detect() -> Self {
        let read = |path| read_to_string(path).unwrap_or_default();
        let installed = installed_bytes(&read("/proc/meminfo")).unwrap_or(GIB);
        let allowed = cgroup_bytes(&read("/proc/self/cgroup"), Path::new(CGROUPS));
        // The capability has no effect in a user namespace.
        let is_exempt = capabilities(None).is_ok_and(|sets| sets.effective.contains(CapabilitySet::IPC_LOCK))
            && read("/proc/self/uid_map")
                .split_whitespace()
                .eq(["0", "0", "4294967295"]);
        Self {
            memory_bytes: allowed.map_or(installed, |allowed| allowed.min(installed)),
            locked_bytes: getrlimit(Resource::Memlock).current.filter(|_| !is_exempt),
            open_files: getrlimit(Resource::Nofile).current,
        }
    }

    pub(super) fn sizes(self) -> Sizes {
        let memory_bytes = self.memory_bytes.clamp(GIB, 1 << 43);
        let per_gib = |count: u64| (memory_bytes / (GIB / count)).min(COUNT_MAX);
        let conversation_bytes = CACHED_KEY_BYTES * KeyringLimits::for_conversations(1).keys() as u64;
        let lockable = self.locked_bytes.map_or(u64::MAX, |bytes| {
            bytes.saturating_sub(UNCACHED_KEY_BYTES) / conversation_bytes
        });
        // RocksDB takes up to half of the files, and the Raft log and the peers need some.
        let openable = self
            .open_files
            .map_or(u64::MAX, |files| (files / 2).saturating_sub(256));
        let connections = per_gib(4_096).min(openable).max(4_096);
        let size = |size: u64| usize::try_from(size).unwrap_or(usize::MAX);
        Sizes {
            block_cache_bytes: size((memory_bytes / 8).max(256 << 20)),
            conversations: size(per_gib(16_384).min(lockable).clamp(8_192, CONVERSATIONS_MAX)),
            search_index_bytes: size(memory_bytes / 16),
            connections: size(connections),
            connections_per_address: size(per_gib(1_024).min(connections / 2)),
            tails: size(per_gib(4_096)),
            subscriptions: size(per_gib(32_768)),
        }
    }
}

fn installed_bytes(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    line.trim()
        .strip_suffix(" kB")?
        .parse::<u64>()
        .ok()?
        .checked_mul(1_024)
}

/// The lowest memory limit of this process's cgroups and their ancestors. In a container the process's own
/// cgroup is the root of the mount, whatever its name.
fn cgroup_bytes(groups: &str, mount: &Path) -> Option<u64> {
    let mut limits = Vec::new();
    for line in groups.lines() {
        let (root, files, own) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            ["0", "", own] => (mount.to_owned(), &["memory.max", "memory.high"][..], own),
            [_, "memory", own] => (mount.join("memory"), &["memory.limit_in_bytes"][..], own),
            _ => continue,
        };
        let own = root.join(own.trim_start_matches('/'));
        for dir in own.ancestors().take_while(|dir| dir.starts_with(&root)) {
            let texts = files
                .iter()
                .filter_map(|file| read_to_string(dir.join(file)).ok());
            limits.extend(texts.filter_map(|text| text.trim().parse::<u64>().ok()));
        }
    }
    limits.into_iter().min()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_gib(gib: u64) -> Machine {
        Machine {
            memory_bytes: gib * GIB,
            ..Machine::SMALLEST
        }
    }

    #[test]
    fn sizes_grow_with_the_memory_between_fixed_bounds() {
        assert_eq!(with_gib(0).sizes(), Machine::SMALLEST.sizes());
        let expected = Sizes {
            block_cache_bytes: 2 << 30,
            conversations: 131_072,
            search_index_bytes: 1 << 30,
            connections: 65_536,
            connections_per_address: 16_384,
            tails: 65_536,
            subscriptions: 524_288,
        };
        assert_eq!(with_gib(16).sizes(), expected);
        let largest = with_gib(1 << 20).sizes();
        assert_eq!(
            (largest.block_cache_bytes, largest.conversations),
            (1 << 40, 1 << 17)
        );
    }

    #[test]
    fn limits_on_locked_memory_and_files_bound_the_sizes() {
        for (locked_bytes, open_files, expected) in [
            (8 << 20, 1_024, (8_192, 4_096, 2_048)),
            (64 << 20, 65_536, (40_329, 32_512, 16_256)),
        ] {
            let machine = Machine {
                locked_bytes: Some(locked_bytes),
                open_files: Some(open_files),
                ..with_gib(16)
            };
            let sizes = machine.sizes();
            assert_eq!(
                (
                    sizes.conversations,
                    sizes.connections,
                    sizes.connections_per_address
                ),
                expected
            );
        }
    }

    #[test]
    fn the_lowest_limit_of_the_enclosing_cgroups_counts() {
        let mount = tempfile::tempdir().unwrap();
        for (file, limit) in [
            ("system.slice/memory.max", "3000\n"),
            ("system.slice/eunoed.service/memory.max", "max\n"),
            ("memory/memory.limit_in_bytes", "2000\n"),
        ] {
            let file = mount.path().join(file);
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, limit).unwrap();
        }
        for (groups, expected) in [
            ("0::/system.slice/eunoed.service\n", Some(3_000)),
            ("0::/\n", None),
            (
                "5:cpu:/system.slice\n4:memory:/kubepods/pod1\n0::/\n",
                Some(2_000),
            ),
            ("", None),
        ] {
            assert_eq!(cgroup_bytes(groups, mount.path()), expected, "{groups}");
        }
        assert_eq!(
            installed_bytes("MemTotal:       2048 kB\nMemFree: 1 kB\n"),
            Some(2 << 20)
        );
    }
}
