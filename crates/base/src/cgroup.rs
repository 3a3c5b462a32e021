//! Reads the limits that cgroups of version 1 or 2 put on this process.
//!
//! A container mostly sees its own cgroup as the root. Slurm and systemd put a process deep into the
//! tree instead, and the limit is often on an ancestor. The tightest one counts.
#![expect(clippy::disallowed_methods, reason = "the system says it in files")]

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// Version 1 has no word for "unlimited", and shows nearly 2^63 bytes.
const MIN_UNLIMITED: u64 = 1 << 62;

/// The names that a version has for the figures of memory.
struct MemoryFiles {
    limit: &'static str,
    usage: &'static str,
    /// The lines of `memory.stat` that count cached files, with those of the descendants.
    cached: [&'static str; 2],
}

const MEMORY_FILES: [MemoryFiles; 2] = [
    MemoryFiles {
        limit: "memory.limit_in_bytes",
        usage: "memory.usage_in_bytes",
        cached: ["total_active_file", "total_inactive_file"],
    },
    MemoryFiles {
        limit: "memory.max",
        usage: "memory.current",
        cached: ["active_file", "inactive_file"],
    },
];

/// The folders of a process's cgroups, and of the ancestors that it can see.
#[derive(Debug)]
pub struct Cgroups(Vec<PathBuf>);

impl Cgroups {
    /// Those of this process. Other systems than Linux have none.
    pub fn own() -> &'static Cgroups {
        // A host of containers has thousands of mounts, and each check asks for the free memory.
        static OWN: OnceLock<Cgroups> = OnceLock::new();
        OWN.get_or_init(|| Cgroups::of(&read("/proc/self/cgroup"), &read("/proc/self/mountinfo")))
    }

    fn of(memberships: &str, mounts: &str) -> Cgroups {
        let mut folders = Vec::new();
        for mount in mounts.lines().filter_map(Mount::parse) {
            for own in memberships.lines().filter_map(|line| mount.folder_of(line)) {
                let visible = own.ancestors().take_while(|it| it.starts_with(&mount.point));
                folders.extend(visible.map(Path::to_owned));
            }
        }
        Cgroups(folders)
    }

    /// The lowest limit of memory, in bytes.
    pub fn memory_limit(&self) -> Option<u64> {
        MEMORY_FILES.iter().filter_map(|files| self.lowest(files.limit)).min()
    }

    /// The lowest limit of processes and threads.
    pub fn process_limit(&self) -> Option<u64> {
        self.lowest("pids.max")
    }

    /// The bytes that the process can take before one of the cgroups is full.
    pub fn memory_left(&self) -> Option<u64> {
        let left_in = |folder: &PathBuf| MEMORY_FILES.iter().find_map(|it| it.left_in(folder));
        self.0.iter().filter_map(left_in).min()
    }

    fn lowest(&self, file: &str) -> Option<u64> {
        self.0.iter().filter_map(|folder| number_in(folder, file)).min()
    }
}

impl MemoryFiles {
    fn left_in(&self, folder: &Path) -> Option<u64> {
        let limit = number_in(folder, self.limit)?;
        let statistics = read(folder.join("memory.stat"));
        let figures = statistics.lines().filter_map(|line| line.split_once(' '));
        let cached = figures.filter(|(name, _)| self.cached.contains(name));
        let cached_bytes = cached.filter_map(|(_, bytes)| bytes.parse::<u64>().ok()).sum();
        // The kernel gives cached files up before it kills a process.
        let used = number_in(folder, self.usage).unwrap_or(0).saturating_sub(cached_bytes);
        Some(limit.saturating_sub(used))
    }
}

/// A mounted hierarchy of cgroups.
struct Mount<'a> {
    /// The cgroup that is seen at `point`.
    root: PathBuf,
    point: PathBuf,
    /// In version 1 they name the hierarchy's controllers. Version 2 has one hierarchy without a name.
    options: &'a str,
}

impl Mount<'_> {
    /// Reads a line of `mountinfo`, which proc_pid_mountinfo(5) describes.
    fn parse(line: &str) -> Option<Mount<'_>> {
        let (of_mount, of_file_system) = line.split_once(" - ")?;
        let options = match Vec::from_iter(of_file_system.split(' '))[..] {
            ["cgroup", _, options] => options,
            ["cgroup2", ..] => "",
            _ => return None,
        };
        let mut paths = of_mount.split(' ').skip(3).map(unescape);
        Some(Mount { root: paths.next()?, point: paths.next()?, options })
    }

    /// The folder of a line `ID:CONTROLLERS:PATH`, if this mount shows that cgroup.
    fn folder_of(&self, membership: &str) -> Option<PathBuf> {
        let (controllers, path) = membership.split_once(':')?.1.split_once(':')?;
        let controller = controllers.split(',').next()?;
        let is_same_hierarchy = self.options.split(',').any(|option| option == controller);
        let below_root = Path::new(path).strip_prefix(&self.root).ok()?;
        // A cgroup outside of the process's namespace begins with `..`.
        (is_same_hierarchy && !below_root.starts_with("..")).then(|| self.point.join(below_root))
    }
}

/// systemd's names have backslashes, which `mountinfo` writes in octal, as it does white space.
fn unescape(path: &str) -> PathBuf {
    path.replace(r"\040", " ").replace(r"\011", "\t").replace(r"\134", r"\").into()
}

/// `None` if the file is missing, or says that there is no limit.
fn number_in(folder: &Path, file: &str) -> Option<u64> {
    read(folder.join(file)).trim().parse().ok().filter(|number| *number < MIN_UNLIMITED)
}

/// The name of an unrelated mount need not be UTF-8.
fn read(file: impl AsRef<Path>) -> String {
    String::from_utf8_lossy(&fs::read(file).unwrap_or_default()).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const VERSION_2: &str = "30 24 0:26 / TOP/unified rw shared:4 - cgroup2 cgroup2 rw,nsdelegate";

    /// The limit of memory, what is left of it, and the limit of processes.
    fn limits(memberships: &str, mounts: &[&str], files: &[(&str, &str)]) -> [Option<u64>; 3] {
        let top = tempfile::Builder::new().prefix("a space").tempdir().unwrap();
        for (name, text) in files {
            let file = top.path().join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(file, format!("{text}\n")).unwrap();
        }
        let escaped = top.path().to_str().unwrap().replace(' ', r"\040");
        let cgroups = Cgroups::of(memberships, &mounts.join("\n").replace("TOP", &escaped));
        [cgroups.memory_limit(), cgroups.memory_left(), cgroups.process_limit()]
    }

    #[test]
    fn the_tightest_ancestor_counts_and_cached_files_are_free() {
        let files = [
            ("memory.max", "1"),
            ("unified/other/memory.max", "2"),
            ("unified/slurm/memory.max", "9000"),
            ("unified/slurm/memory.current", "8900"),
            ("unified/slurm/memory.stat", "anon 8000\ninactive_file 20\nactive_file 3"),
            ("unified/slurm/pids.max", "64"),
            ("unified/slurm/job/memory.max", "1000"),
            ("unified/slurm/job/memory.current", "100"),
            ("unified/slurm/job/step:0/memory.max", "max"),
            ("unified/slurm/job/step:0/pids.max", "max"),
        ];
        let found = limits("0::/slurm/job/step:0", &[VERSION_2], &files);
        assert_eq!(found, [Some(1000), Some(123), Some(64)]);
    }

    #[test]
    fn each_hierarchy_of_version_1_has_its_own_path() {
        let mounts = [
            "40 36 0:36 / TOP/memory rw - cgroup cgroup rw,cpu,memory",
            "44 36 0:40 / TOP/pids rw - cgroup cgroup rw,pids",
            VERSION_2,
        ];
        let files = [
            ("memory/a/memory.limit_in_bytes", "1000"),
            ("memory/a/memory.usage_in_bytes", "600"),
            ("memory/a/memory.stat", "active_file 1\ntotal_active_file 50"),
            ("memory/b/memory.limit_in_bytes", "1"),
            ("pids/a/pids.max", "1"),
            ("pids/b/pids.max", "64"),
        ];
        let found = limits("8:pids:/b\n4:cpu,memory:/a\n0::/b", &mounts, &files);
        assert_eq!(found, [Some(1000), Some(450), Some(64)]);
    }

    #[test]
    fn a_container_has_its_cgroup_at_the_top_of_the_mount() {
        assert_eq!(limits("0::/", &[VERSION_2], &[("unified/memory.max", "7")])[0], Some(7));
        let mount = r"40 36 0:36 /docker/a\134x2db TOP ro - cgroup cgroup rw,memory";
        let files = [("memory.limit_in_bytes", "7")];
        assert_eq!(limits(r"4:memory:/docker/a\x2db", &[mount], &files)[0], Some(7));
    }

    #[test]
    fn an_unlimited_or_invisible_cgroup_has_no_limit() {
        let mount = "40 36 0:36 / TOP rw - cgroup cgroup rw,memory";
        let unlimited = [("memory.limit_in_bytes", "9223372036854771712")];
        assert_eq!(limits("4:memory:/", &[mount], &unlimited), [None; 3]);
        assert_eq!(limits("0::/../other", &[VERSION_2], &[("unified/memory.max", "7")]), [None; 3]);
        assert_eq!(limits("", &[], &[]), [None; 3]);
    }
}
