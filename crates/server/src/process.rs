//! Memory settings that the process applies before it holds any secret.

use std::fs::read_to_string;
use std::io;
use std::path::Path;

use rustix::process::{DumpableBehavior, Resource, Rlimit, set_dumpable_behavior, setrlimit};
use rustix::thread::disable_transparent_huge_pages;

/// Permanently disables core dumps and debugger attachment by the same user. A development node does not call
/// this, so that it can be debugged.
pub fn protect_memory() -> io::Result<()> {
    let none = Rlimit {
        current: Some(0),
        maximum: Some(0),
    };
    setrlimit(Resource::Core, none)?;
    set_dumpable_behavior(DumpableBehavior::NotDumpable)?;
    Ok(())
}

/// The default block cache of a node with 4 GiB.
const HUGE_PAGES_CACHE_BYTES_MIN: usize = 512 << 20;

/// Disables transparent huge pages for a node with small caches. The allocator requests them, and they cost
/// memory. With large caches they save CPU time, because most lookups otherwise miss the TLB.
pub fn choose_page_size(block_cache_bytes: usize) -> io::Result<()> {
    if block_cache_bytes < HUGE_PAGES_CACHE_BYTES_MIN {
        disable_transparent_huge_pages(true)?;
    }
    Ok(())
}

/// Whether this process's memory may be swapped out: the machine has swap, and no enclosing cgroup disables
/// it. Long-lived keys are never swapped, but decrypted messages and shares in transit would be. If the swap
/// table cannot be read, the machine is assumed to have no swap.
pub fn may_be_swapped() -> bool {
    read_to_string("/proc/swaps").is_ok_and(|table| has_device(&table))
        && !read_to_string("/proc/self/cgroup")
            .is_ok_and(|groups| cgroup_disables_swap(&groups, Path::new(CGROUPS)))
}

/// Where systemd and container runtimes mount cgroup v2.
const CGROUPS: &str = "/sys/fs/cgroup";

/// Whether this process's cgroup, or one of its ancestors, disables swap.
fn cgroup_disables_swap(groups: &str, mount: &Path) -> bool {
    let Some(own) = groups.lines().find_map(|line| line.strip_prefix("0::/")) else {
        return false;
    };
    let own = mount.join(own);
    let mut ancestors = own.ancestors().take_while(|dir| dir.starts_with(mount));
    ancestors.any(|dir| read_to_string(dir.join("memory.swap.max")).is_ok_and(|max| max.trim() == "0"))
}

/// Whether `/proc/swaps` lists a device. Its first line is the header.
fn has_device(table: &str) -> bool {
    table.lines().skip(1).any(|line| !line.trim().is_empty())
}

#[cfg(test)]
mod tests {
    use rustix::process::{dumpable_behavior, getrlimit};

    use super::*;

    #[test]
    fn a_protected_process_leaves_no_core_and_cannot_be_read_by_others() {
        protect_memory().unwrap();
        let core = getrlimit(Resource::Core);
        assert_eq!((core.current, core.maximum), (Some(0), Some(0)));
        assert_eq!(dumpable_behavior().unwrap(), DumpableBehavior::NotDumpable);
        // The node can still read its own `/proc` entries.
        assert!(std::fs::read_dir("/proc/self/fd").is_ok());
    }

    #[test]
    fn huge_pages_are_disabled_only_for_small_caches() {
        disable_transparent_huge_pages(false).unwrap();
        for (cache_bytes, are_disabled) in [(512 << 20, false), (256 << 20, true)] {
            choose_page_size(cache_bytes).unwrap();
            assert_eq!(
                rustix::thread::transparent_huge_pages_are_disabled(),
                Ok(are_disabled)
            );
        }
    }

    #[test]
    fn swap_devices_are_found_in_the_swap_table() {
        let heading = "Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority\n";
        assert!(!has_device(heading));
        assert!(has_device(&format!(
            "{heading}/swap.img file\t8388604\t\t0\t\t-2\n"
        )));
        assert!(!has_device(""));
    }

    #[test]
    fn a_cgroup_without_swap_covers_its_descendants() {
        let mount = tempfile::tempdir().unwrap();
        let group = mount.path().join("system.slice/eunoed.service");
        std::fs::create_dir_all(&group).unwrap();
        let cgroup_disables_swap = |groups| cgroup_disables_swap(groups, mount.path());
        let own = "0::/system.slice/eunoed.service\n";
        assert!(!cgroup_disables_swap(own));
        std::fs::write(group.join("memory.swap.max"), "max\n").unwrap();
        assert!(!cgroup_disables_swap(own));
        std::fs::write(mount.path().join("system.slice/memory.swap.max"), "0\n").unwrap();
        assert!(cgroup_disables_swap(own));
        assert!(!cgroup_disables_swap("0::/\n"));
        // cgroup v1 entries are ignored.
        assert!(!cgroup_disables_swap("4:memory:/system.slice/eunoed.service\n"));
    }
}
