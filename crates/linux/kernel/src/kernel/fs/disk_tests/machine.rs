//! A machine with a few files in its data directory, and the states in which a loss of power can
//! leave them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use quorate_world::{Nanos, NodeId, NoiseSeed, Stream};

use crate::DATA_DIRECTORY;
use crate::kernel::config::Config;
use crate::kernel::fs::{
    Actor, Allocation, Contents, Directory, Entry, FileSync, Follow, InodeId, InodeKind, Lookup,
    Mounts, Replacement, Storage, SyncKind, SyncScope, WHOLE_FILE, Walked,
};
use crate::kernel::ids::FileId;
use crate::kernel::world::World;
use crate::loss_states::{LossState, LossStates};
use crate::machine_settings::FileSystem;

/// More than a tick of Linux's coarse clock.
pub(super) const STEP_MILLIS: u64 = 12;
const FILE: FileId = FileId(1);

/// The contents of the files, by their names.
pub(super) type State = BTreeMap<String, Vec<u8>>;

/// What happens to a file between its opening, which may create it, and its closing.
#[derive(Clone, Debug)]
pub(super) enum FileStep {
    /// Fills these bytes with a letter.
    Write(Range<u64>, u8),
    Append(u64, u8),
    /// With `O_DSYNC`.
    WriteAndSync(Range<u64>, u8),
    /// Truncates the file, and writes this many bytes.
    Rewrite(u64, u8),
    /// The same for an empty file, with `O_TRUNC`.
    Fill(u64, u8),
    Truncate(u64),
    Allocate(Range<u64>, Allocation),
    Sync(SyncKind),
    SyncDirectory,
    StartWriteBack,
    RenameTo(&'static str),
    Remove,
}

#[derive(Clone)]
pub(super) struct Machine {
    pub(super) storage: Storage,
    pub(super) world: World,
    /// Names are relative to it.
    folder: PathBuf,
}

impl Machine {
    pub(super) fn new(file_system: FileSystem) -> Machine {
        Machine::of(Config { file_system, ..Config::for_tests(1) }, DATA_DIRECTORY.as_ref())
    }

    /// Its disk has the host's files too.
    pub(super) fn on_host(file_system: FileSystem, folder: &Path) -> Machine {
        let mut config = Config { file_system, has_host_on_disk: true, ..Config::for_tests(1) };
        // The folder may lie below one that the machine has to itself.
        config.view.host_entries = folder.ancestors().map(Path::to_owned).collect();
        Machine::of(config, folder)
    }

    /// Its file `a` durably holds two pages before the steps.
    pub(super) fn with_old_file(file_system: FileSystem, steps: &[(&str, FileStep)]) -> Machine {
        let mut machine = Machine::new(file_system);
        machine.take_all(&[("a", FileStep::Append(8192, b'o'))]);
        machine.storage.write_back();
        machine.take_all(steps);
        machine
    }

    fn of(config: Config, folder: &Path) -> Machine {
        let storage = Storage::new(NodeId(0), &config);
        Machine { storage, world: World::new(config), folder: folder.to_owned() }
    }

    pub(super) fn mounts(&self) -> Mounts {
        Mounts::new(&self.world.config)
    }

    pub(super) fn look_up(&mut self, name: &str) -> Result<Entry, Errno> {
        let mounts = self.mounts();
        let path = self.folder.join(name);
        let lookup = &mut Lookup::new(Actor::default(), Follow::Yes);
        match self.storage.tree.follow(&mounts, &|_| false, &Directory::root(), &path, lookup)? {
            Walked::Entry(entry) => Ok(entry),
            other => panic!("{other:?}"),
        }
    }

    fn entry(&mut self, name: &str) -> Entry {
        self.look_up(name).expect("its directory exists")
    }

    pub(super) fn inode(&mut self, name: &str) -> InodeId {
        let (entry, kind) = (self.entry(name), InodeKind::File(Contents::default()));
        entry
            .node
            .unwrap_or_else(|| self.storage.create(&mut self.world, &entry, kind, 0o644).unwrap())
    }

    pub(super) fn sync(
        &mut self,
        inode: InodeId,
        file: FileId,
        bytes: Range<u64>,
        kind: SyncKind,
    ) -> bool {
        let scope = SyncScope::Files(vec![FileSync { inode, file, bytes, kind }]);
        self.storage.make_durable(&mut self.world, &scope)
    }

    fn write(&mut self, id: InodeId, bytes: &Range<u64>, letter: u8) -> Result<(), Errno> {
        let letters = vec![letter; (bytes.end - bytes.start) as usize];
        let written = self.storage.write(&mut self.world, id, bytes.start, &letters)?;
        if written == letters.len() as u64 { Ok(()) } else { Err(Errno::EAGAIN) }
    }

    /// A short write gives `EAGAIN`.
    pub(super) fn take(&mut self, name: &str, step: &FileStep) -> Result<(), Errno> {
        self.world.now = self.world.now + Nanos::from_millis(STEP_MILLIS);
        self.take_at_once(name, step)
    }

    /// Within the tick of the step before.
    pub(super) fn take_at_once(&mut self, name: &str, step: &FileStep) -> Result<(), Errno> {
        let (id, entry) = (self.inode(name), self.entry(name));
        let (len, directory) = (self.storage.tree[id].len(), self.inode("."));
        let synced = |has_succeeded| if has_succeeded { Ok(()) } else { Err(Errno::EIO) };
        self.storage.copy_up(&self.mounts(), id, len)?;
        self.storage.open(FILE, id);
        let result = match step.clone() {
            FileStep::Write(bytes, letter) => self.write(id, &bytes, letter),
            FileStep::Append(count, letter) => self.write(id, &(len..len + count), letter),
            FileStep::WriteAndSync(bytes, letter) => self
                .write(id, &bytes, letter)
                .and_then(|()| synced(self.sync(id, FILE, bytes, SyncKind::Data))),
            FileStep::Rewrite(count, letter) => self
                .storage
                .set_len(&mut self.world, id, 0)
                .and_then(|()| self.write(id, &(0..count), letter)),
            FileStep::Fill(count, letter) => {
                self.storage.truncate_empty_file(id, 0);
                self.write(id, &(0..count), letter)
            }
            FileStep::Truncate(len) => self.storage.set_len(&mut self.world, id, len),
            FileStep::Allocate(bytes, how) => {
                self.storage.allocate(&mut self.world, id, bytes, how)
            }
            FileStep::Sync(kind) => synced(self.sync(id, FILE, WHOLE_FILE, kind)),
            FileStep::SyncDirectory => {
                synced(self.sync(directory, FILE, WHOLE_FILE, SyncKind::Full))
            }
            FileStep::StartWriteBack => {
                self.storage.start_write_back(id, &WHOLE_FILE);
                Ok(())
            }
            FileStep::RenameTo(new) => {
                let new = self.entry(new);
                self.storage.rename(&mut self.world, &entry, &new, Replacement::Replace)
            }
            FileStep::Remove => self.storage.unlink(&mut self.world, &entry, false),
        };
        self.storage.close(FILE);
        self.storage.tree.free_unused();
        result
    }

    pub(super) fn take_all(&mut self, steps: &[(&str, FileStep)]) {
        steps.iter().for_each(|(name, step)| self.take(name, step).unwrap());
    }

    pub(super) fn state(&mut self) -> State {
        let mut state = State::new();
        for (path, id) in self.storage.tree.walk(InodeId::ROOT) {
            if let (Ok(name), Some(file)) =
                (path.strip_prefix(DATA_DIRECTORY), self.storage.tree.file(id))
            {
                state.insert(name.display().to_string(), file.read(0, usize::MAX));
            }
        }
        state
    }

    pub(super) fn losses(&self, bound: usize) -> LossStates {
        self.storage.loss_states(&self.world.config, bound, |_| false)
    }

    pub(super) fn listed_states(&self, bound: usize) -> BTreeSet<State> {
        self.losses(bound).states.iter().map(|loss| self.after(loss.state).state()).collect()
    }

    pub(super) fn after(&self, loss: LossState) -> Machine {
        let mut clone = self.clone();
        clone.storage.disk().chosen_loss = Some(loss);
        clone.storage.lose_power(&mut clone.world, &[]);
        clone
    }

    pub(super) fn after_loss_of_power(&self, seed: u64) -> State {
        let mut clone = self.clone();
        clone.storage.disk().chance = Stream::new(NoiseSeed(seed), "test", 0, 0);
        clone.storage.lose_power(&mut clone.world, &[]);
        clone.state()
    }
}

/// Runs of equal bytes, as in `3a 4093_ 10b`. A zero is `_`.
pub(super) fn describe(bytes: &[u8]) -> String {
    let run =
        |run: &[u8]| format!("{}{}", run.len(), if run[0] == 0 { '_' } else { run[0].into() });
    Vec::from_iter(bytes.chunk_by(|one, next| one == next).map(run)).join(" ")
}
