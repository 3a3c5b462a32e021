use std::collections::BTreeSet;
use std::path::Path;

use nix::errno::Errno;
use quorate_world::NodeId;

use super::{
    Actor, Contents, Directory, Entry, FileSync, Follow, InodeId, InodeKind, Lookup, Mounts,
    Replacement, Storage, SyncKind, SyncScope, WHOLE_FILE, Walked,
};
use crate::DATA_DIRECTORY;
use crate::kernel::config::Config;
use crate::kernel::ids::FileId;
use crate::kernel::world::World;

struct Machine {
    storage: Storage,
    world: World,
}

impl Machine {
    fn new(seed: u64) -> Machine {
        let config = Config::for_tests(seed);
        Machine { storage: Storage::new(NodeId(0), &config), world: World::new(config) }
    }

    /// `path` begins in the data directory.
    fn entry(&mut self, path: &str) -> Result<Entry, Errno> {
        let (mounts, path) =
            (Mounts::new(&self.world.config), Path::new(DATA_DIRECTORY).join(path));
        match self.storage.tree.follow(
            &mounts,
            &|_| false,
            &Directory::root(),
            &path,
            &mut Lookup::new(Actor::default(), Follow::Yes),
        )? {
            Walked::Entry(entry) => Ok(entry),
            outside => panic!("{outside:?}"),
        }
    }

    fn create(&mut self, path: &str, kind: InodeKind) -> InodeId {
        let entry = self.entry(path).unwrap();
        self.storage.create(&mut self.world, &entry, kind, 0o644).unwrap()
    }

    fn write_and_sync(&mut self, path: &str, text: &str) -> InodeId {
        let inode = self.create(path, InodeKind::File(Contents::default()));
        self.storage.write(&mut self.world, inode, 0, text.as_bytes()).unwrap();
        self.sync(path);
        inode
    }

    fn sync(&mut self, path: &str) {
        let inode = self.entry(path).unwrap().inode().unwrap();
        let sync = FileSync { inode, file: FileId(0), bytes: WHOLE_FILE, kind: SyncKind::Full };
        assert!(self.storage.make_durable(&mut self.world, &SyncScope::Files(vec![sync])));
    }

    fn rename(&mut self, old: &str, new: &str) -> Result<(), Errno> {
        let (old, new) = (self.entry(old)?, self.entry(new)?);
        self.storage.rename(&mut self.world, &old, &new, Replacement::Replace)
    }

    fn text(&mut self, path: &str) -> Option<String> {
        let inode = self.entry(path).ok()?.node?;
        String::from_utf8(self.storage.tree[inode].contents()?.read(0, 100)).ok()
    }
}

/// What a file may hold after these steps and a loss of power.
fn outcomes(path: &str, steps: impl Fn(&mut Machine)) -> Vec<Option<String>> {
    let outcome = |seed| {
        let mut machine = Machine::new(seed);
        steps(&mut machine);
        machine.storage.lose_power(&mut machine.world, &[]);
        machine.storage.tree.free_unused();
        machine.text(path)
    };
    BTreeSet::from_iter((0..64).map(outcome)).into_iter().collect()
}

#[test]
fn a_rename_is_durable_once_its_directory_is_synced() {
    let replace = |machine: &mut Machine| {
        machine.write_and_sync("state", "old");
        machine.sync(".");
        machine.write_and_sync("next", "new");
        machine.rename("next", "state").unwrap();
    };
    assert_eq!(outcomes("state", replace), [Some("new".into()), Some("old".into())]);
    let synced = |machine: &mut Machine| {
        replace(machine);
        machine.sync(".");
    };
    assert_eq!(outcomes("state", synced), [Some("new".into())]);
}

#[test]
fn temporary_files_never_survive_a_loss_of_power() {
    assert_eq!(
        outcomes("/tmp/file", |machine| _ = machine.write_and_sync("/tmp/file", "text")),
        [None]
    );
}

#[test]
fn a_removed_file_is_freed_when_it_is_closed_and_its_removal_is_durable() {
    let mut machine = Machine::new(1);
    // The first lookup gives the host's root an inode, which stays.
    machine.entry(".").unwrap();
    let before = machine.storage.tree.inode_count();
    let inode = machine.write_and_sync("file", "text");
    machine.storage.open(FileId(1), inode);
    let entry = machine.entry("file").unwrap();
    machine.storage.unlink(&mut machine.world, &entry, false).unwrap();
    machine.sync(".");
    machine.storage.tree.free_unused();
    assert_eq!(machine.storage.read(&mut machine.world, FileId(1), None, 9).unwrap(), b"text");
    machine.storage.close(FileId(1));
    machine.storage.tree.free_unused();
    assert_eq!(machine.storage.tree.inode_count(), before);
}

#[test]
fn paths_follow_links_and_end_at_files_and_loops() {
    let mut machine = Machine::new(1);
    machine.create("folder", InodeKind::Directory([].into()));
    machine.write_and_sync("folder/file", "text");
    machine.create("link", InodeKind::Link("folder".into()));
    machine.create("loop", InodeKind::Link("loop".into()));
    assert_eq!(machine.text("link/../folder/file").as_deref(), Some("text"));
    let errors = ["link/file/more", "missing/file", "loop"].map(|path| machine.entry(path).err());
    assert_eq!(errors, [Errno::ENOTDIR, Errno::ENOENT, Errno::ELOOP].map(Some));
    assert_eq!(machine.rename("folder", "link/inner"), Err(Errno::EINVAL));
    assert_eq!(machine.rename("folder", "/tmp/folder"), Err(Errno::EXDEV));
}

#[test]
fn a_snapshot_has_what_programs_wrote_through_a_mapping() {
    use std::os::unix::fs::FileExt as _;

    let mut contents = Contents::of(b"before");
    contents.copy_for_mapping("test", true).unwrap().write_all_at(b"mapped", 0).unwrap();
    let snapshot = contents.snapshot();
    contents.write(0, b"later!");
    assert_eq!(snapshot.read(0, 9), b"mapped");
}

#[test]
fn an_unnamed_file_can_get_a_first_name_only_once_and_only_if_it_is_linkable() {
    let mut machine = Machine::new(1);
    for (is_linkable, first) in [(true, Ok(())), (false, Err(Errno::ENOENT))] {
        let (folder, free) = (machine.entry(".").unwrap(), machine.entry("name").unwrap());
        let (Machine { storage, world, .. }, kind) =
            (&mut machine, InodeKind::File(Contents::default()));
        let inode = storage.create_unnamed(world, &folder, kind, 0o600, is_linkable).unwrap();
        assert_eq!(storage.link(world, inode, &free), first);
        let named = machine.entry("name").unwrap();
        assert_eq!(machine.storage.unlink(&mut machine.world, &named, false), first);
        assert_eq!(machine.storage.link(&mut machine.world, inode, &free), Err(Errno::ENOENT));
    }
}
