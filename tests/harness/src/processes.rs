//! CPU, memory and I/O usage of processes and their children, as reported by the kernel.

use std::collections::HashSet;
use std::error::Error;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

/// An error that can pass between tasks.
type Failure = Box<dyn Error + Send + Sync>;

/// User and system time of a process and its children, including children that have exited.
pub fn cpu(pid: u32) -> Result<Duration, Box<dyn Error>> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let after_name = stat.rsplit_once(") ").ok_or("malformed stat file")?.1;
    let fields = after_name.split_whitespace().skip(11).take(4);
    let ticks = fields.map(str::parse::<u64>).sum::<Result<u64, _>>()?;
    // USER_HZ is 100 on every Linux that this runs on.
    let own = Duration::from_millis(ticks * 10);
    // A child may exit between the two reads. Its time is then counted by the next call.
    let children = children(pid).into_iter().filter_map(|child| cpu(child).ok());
    Ok(own + children.sum::<Duration>())
}

/// Proportional set size of a process and its children, in bytes: a shared page is divided among its users.
pub fn memory_bytes(pid: u32) -> Result<u64, Box<dyn Error>> {
    let rollup = fs::read_to_string(format!("/proc/{pid}/smaps_rollup"))?;
    let line = rollup.lines().find_map(|line| line.strip_prefix("Pss:"));
    let kib: u64 = line
        .and_then(|line| line.trim().strip_suffix(" kB"))
        .ok_or("no Pss line in smaps_rollup")?
        .parse()?;
    let children = children(pid)
        .into_iter()
        .filter_map(|child| memory_bytes(child).ok());
    Ok(kib * 1024 + children.sum::<u64>())
}

/// The sum of [`cpu`] over processes.
pub fn total_cpu(pids: &[u32]) -> Result<Duration, Failure> {
    pids.iter()
        .map(|pid| cpu(*pid).map_err(|error| Failure::from(error.to_string())))
        .sum()
}

/// The sum of [`memory_bytes`] over processes.
pub fn total_memory_bytes(pids: &[u32]) -> Result<u64, Failure> {
    pids.iter()
        .map(|pid| memory_bytes(*pid).map_err(|error| Failure::from(error.to_string())))
        .sum()
}

/// The memory that the machine can still give to processes, in bytes.
pub fn available_bytes() -> Result<u64, Box<dyn Error>> {
    size_in(Path::new("/proc/meminfo"), "MemAvailable")
}

/// Reads one of a process's memory sizes, by its name in proc_pid_status(5).
pub fn status_bytes(pid: u32, name: &str) -> Result<u64, Box<dyn Error>> {
    size_in(Path::new(&format!("/proc/{pid}/status")), name)
}

/// Reads a line of the form `name: 12 kB` from a file in `/proc`, and returns bytes.
pub(crate) fn size_in(file: &Path, name: &str) -> Result<u64, Box<dyn Error>> {
    let status = fs::read_to_string(file)?;
    let line = status
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    let kib = line.and_then(|line| line.trim().strip_suffix(" kB"));
    Ok(kib
        .ok_or_else(|| format!("{} has no {name}", file.display()))?
        .parse::<u64>()?
        * 1024)
}

/// Reads one of a process's I/O counters, by its name in proc_pid_io(5).
pub fn io_count(pid: u32, name: &str) -> std::io::Result<u64> {
    let text = fs::read_to_string(format!("/proc/{pid}/io"))?;
    let line = text
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    let number = line.and_then(|number| number.trim().parse().ok());
    number.ok_or_else(|| std::io::Error::other(format!("/proc/{pid}/io has no {name}")))
}

fn children(pid: u32) -> Vec<u32> {
    let list = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap_or_default();
    list.split_whitespace()
        .filter_map(|pid| pid.parse().ok())
        .collect()
}

/// Disk usage of the files under a directory. A hard-linked file counts once, because snapshots share files
/// with the state that they were taken from.
pub fn disk_bytes(dir: &Path) -> Result<u64, Box<dyn Error>> {
    unvisited_bytes(dir, &mut HashSet::new())
}

fn unvisited_bytes(dir: &Path, visited: &mut HashSet<(u64, u64)>) -> Result<u64, Box<dyn Error>> {
    let mut bytes = 0;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        // Databases may delete files during the scan.
        let Ok(metadata) = entry.metadata() else { continue };
        if !visited.insert((metadata.dev(), metadata.ino())) {
            continue;
        }
        bytes += metadata.blocks() * 512;
        if metadata.is_dir() {
            bytes += unvisited_bytes(&entry.path(), visited).unwrap_or_default();
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hard_linked_file_is_counted_once() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path().join("state");
        let snapshot = dir.path().join("snapshot");
        fs::create_dir(&state).unwrap();
        fs::create_dir(&snapshot).unwrap();
        let file = state.join("table");
        fs::write(&file, vec![1_u8; 1 << 20]).unwrap();
        fs::File::open(&file).unwrap().sync_all().unwrap();
        let file_bytes = fs::metadata(&file).unwrap().blocks() * 512;
        let before = disk_bytes(dir.path()).unwrap();
        fs::hard_link(&file, snapshot.join("table")).unwrap();
        let after = disk_bytes(dir.path()).unwrap();
        assert!(
            file_bytes > 0 && after < before + file_bytes,
            "{file_bytes} {before} {after}"
        );
    }
}
