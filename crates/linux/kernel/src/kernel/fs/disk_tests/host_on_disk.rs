//! A disk with the host's files, compared with the same calls on a real copy of them.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use nix::errno::Errno;
use quorate_world::{NoiseSeed, Stream};
use tempfile::TempDir;

use super::machine::{FileStep, Machine};
use crate::changed_files::{ChangedFiles, FileVersion};
use crate::kernel::fs::{Actor, Attribute, InodeKind, Replacement, SyncKind};
use crate::loss_states::LossState;
use crate::machine_settings::FileSystem::{Ext4, Posix, Xfs};

const PATHS: [&str; 11] = ["a", "b", "c", "f", "g", "a/a", "a/f", "b/f", "b/g", "c/f", "a/a/f"];

#[derive(Clone, Copy, Debug)]
enum Call {
    Write(u8),
    Protect,
    MakeFolder,
    Remove,
    RemoveFolder,
    RenameTo(&'static str),
    LinkAs(&'static str),
}

fn project() -> io::Result<TempDir> {
    let folder = tempfile::tempdir_in(std::env::temp_dir().canonicalize()?)?;
    for name in ["f", "a/f", "a/g", "a/a/f", "b/f"] {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap_or(&path))?;
        fs::write(path, name)?;
    }
    fs::hard_link(folder.path().join("f"), folder.path().join("b/g"))?;
    Ok(folder)
}

impl Call {
    fn draw(chance: &mut Stream, letter: u8) -> Call {
        match chance.below(10) {
            0..=1 => Call::Write(letter),
            2 => Call::Protect,
            3 => Call::MakeFolder,
            4 => Call::Remove,
            5 => Call::RemoveFolder,
            6 => Call::LinkAs(chance.pick::<&str>(&PATHS)),
            _ => Call::RenameTo(chance.pick::<&str>(&PATHS)),
        }
    }

    /// New files get their modes whatever the umask.
    fn on_linux(self, folder: &Path, name: &str) -> io::Result<()> {
        let path = folder.join(name);
        let set_mode = |mode| fs::set_permissions(&path, Permissions::from_mode(mode));
        match self {
            Call::Write(letter) if path.exists() => fs::write(&path, [letter]),
            Call::Write(letter) => fs::write(&path, [letter]).and_then(|()| set_mode(0o644)),
            Call::Protect => set_mode(0o700),
            Call::MakeFolder => fs::create_dir(&path).and_then(|()| set_mode(0o755)),
            Call::Remove => fs::remove_file(&path),
            Call::RemoveFolder => fs::remove_dir(&path),
            Call::RenameTo(new) => fs::rename(&path, folder.join(new)),
            Call::LinkAs(new) => fs::hard_link(&path, folder.join(new)),
        }
    }

    fn on_machine(self, machine: &mut Machine, name: &str) -> Result<(), Errno> {
        let mounts = machine.mounts();
        let entry = machine.look_up(name)?;
        let target = match self {
            Call::RenameTo(new) | Call::LinkAs(new) => machine.look_up(new)?,
            _ => entry.clone(),
        };
        let Machine { storage, world, .. } = machine;
        if let (Call::RemoveFolder | Call::RenameTo(_), Some(id)) = (self, target.node) {
            storage.tree.import_first_entry(&mounts, id)?;
        }
        match self {
            Call::Write(letter) => machine.take(name, &FileStep::Rewrite(1, letter)),
            Call::Protect => {
                let mode = Attribute::Mode(0o700);
                storage.tree.set_attribute(entry.inode()?, &Actor::default(), mode, 0)
            }
            Call::MakeFolder => {
                storage.create(world, &entry, InodeKind::Directory([].into()), 0o755).map(drop)
            }
            Call::Remove => storage.unlink(world, &entry, false),
            Call::RemoveFolder => storage.unlink(world, &entry, true),
            Call::RenameTo(_) => storage.rename(world, &entry, &target, Replacement::Replace),
            Call::LinkAs(_) => storage.link(world, entry.inode()?, &target),
        }
    }
}

fn changes(machine: &Machine) -> ChangedFiles {
    machine.storage.tree.changed_files(&machine.mounts())
}

/// What lies in a folder, at all paths of up to three names.
fn files_in(files: &ChangedFiles, folder: &Path) -> BTreeMap<PathBuf, FileVersion> {
    let mut paths = vec![PathBuf::new()];
    let mut all = BTreeMap::new();
    for _ in 0..3 {
        paths = paths
            .iter()
            .flat_map(|path| ["a", "b", "c", "f", "g"].map(|it| path.join(it)))
            .collect();
        all.extend(paths.iter().filter_map(|it| Some((it.clone(), files.get(&folder.join(it))?))));
    }
    all
}

fn real_files(folder: &TempDir) -> BTreeMap<PathBuf, FileVersion> {
    files_in(&ChangedFiles::default(), folder.path())
}

#[test]
fn random_calls_change_the_files_as_on_linux_and_leave_the_host_as_it_is() {
    let host = project().unwrap();
    for (seed, file_system) in (0..60).zip([Posix, Ext4, Xfs].into_iter().cycle()) {
        let copy = project().unwrap();
        let mut machine = Machine::on_host(file_system, host.path());
        let mut chance = Stream::new(NoiseSeed(seed), "calls", 0, 0);
        for letter in (b'a'..=b'z').take(1 + seed as usize % 26) {
            let name = *chance.pick(&PATHS);
            let call = Call::draw(&mut chance, letter);
            let works = call.on_linux(copy.path(), name).is_ok();
            assert_eq!(
                call.on_machine(&mut machine, name).is_ok(),
                works,
                "{seed}: {name} {call:?}"
            );
        }
        for files in [changes(&machine), changes(&machine.after(LossState::ALL_KEPT))] {
            assert!(files_in(&files, host.path()) == real_files(&copy), "seed {seed}");
            assert!(files.paths().all(|it| files.get(it) != files.original(it)), "seed {seed}");
        }
        let undone = machine.after(LossState::ALL_LOST);
        assert_eq!(changes(&undone).paths().next(), None, "seed {seed}");
        assert_eq!(
            undone.losses(1).states[0].digest,
            Machine::new(Ext4).losses(1).states[0].digest
        );
        for loss in machine.losses(8).states {
            assert_eq!(machine.after(loss.state).losses(1).states[0].digest, loss.digest, "{seed}");
        }
    }
    assert!(real_files(&host) == real_files(&project().unwrap()));
}

#[test]
fn the_changes_are_the_paths_that_differ_and_a_moved_folder_is_not_walked() {
    let host = project().unwrap();
    let mut machine = Machine::on_host(Ext4, host.path());
    let calls = [
        ("a", Call::RenameTo("c")),
        ("b/f", Call::Remove),
        ("f", Call::Write(b'f')),
        ("g", Call::Write(b'n')),
    ];
    calls.iter().for_each(|(name, call)| call.on_machine(&mut machine, name).unwrap());
    let expected = ["a", "b/f", "c", "g"].map(|name| host.path().join(name));
    assert_eq!(Vec::from_iter(changes(&machine).paths()), expected);
}

#[test]
fn no_loss_leaves_two_folders_within_each_other() {
    let host = project().unwrap();
    let mut machine = Machine::on_host(Posix, host.path());
    Call::RenameTo("c").on_machine(&mut machine, "a/a").unwrap();
    Call::RenameTo("c/a").on_machine(&mut machine, "a").unwrap();
    let outer = machine.inode("c");
    machine.storage.tree.commit_for(outer, SyncKind::Full);
    for loss in machine.losses(8).states {
        assert!(machine.after(loss.state).look_up("c/a/g").unwrap().node.is_some(), "{loss:?}");
    }
}

#[test]
fn a_file_that_the_machine_does_not_see_is_no_original() {
    let host = project().unwrap();
    let mut machine = Machine::on_host(Ext4, host.path());
    let path = host.path().join("f");
    Arc::make_mut(&mut machine.world.config).view.unlisted.push(path.clone());
    Call::Write(b'n').on_machine(&mut machine, "f").unwrap();
    assert_eq!(changes(&machine).original(&path), None);
}

#[test]
fn a_hard_link_counts_before_a_path_has_led_to_it() {
    let host = project().unwrap();
    let mut machine = Machine::on_host(Ext4, host.path());
    let id = machine.inode("f");
    assert_eq!(machine.storage.tree[id].links(), 2);
    Call::Remove.on_machine(&mut machine, "b/g").unwrap();
    assert_eq!(machine.storage.tree[id].links(), 1);
}

#[test]
fn a_file_moves_out_of_a_temporary_folder_only_within_the_hosts_device() {
    let host = project().unwrap();
    let device = |folder: &Path| folder.metadata().map(|it| it.dev()).ok();
    let is_near = device("/tmp".as_ref()) == device(host.path());
    for (name, moves) in [("/tmp/quorate-moved", is_near), ("/dev/shm/quorate-moved", false)] {
        let mut machine = Machine::on_host(Ext4, host.path());
        let expected = if moves { Ok(()) } else { Err(Errno::EXDEV) };
        assert_eq!(machine.take(name, &FileStep::RenameTo("f")), expected, "{name}");
    }
}

#[test]
fn a_new_time_and_mode_are_lost_unless_the_file_is_synced() {
    let host = project().unwrap();
    for file_system in [Posix, Ext4, Xfs] {
        let mut machine = Machine::on_host(file_system, host.path());
        let id = machine.inode("f");
        let attributes =
            |it: &Machine| (it.storage.tree[id].mode(), it.storage.tree[id].times.modified);
        for call in [Call::Write(b'n'), Call::Protect] {
            let old = attributes(&machine);
            call.on_machine(&mut machine, "f").unwrap();
            assert_ne!(attributes(&machine), old);
            assert_eq!(attributes(&machine.after(LossState::ALL_LOST)), old);
            machine.take_all(&[("f", FileStep::Sync(SyncKind::Full))]);
            assert_eq!(attributes(&machine.after(LossState::ALL_LOST)), attributes(&machine));
        }
    }
}
