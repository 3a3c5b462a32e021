//! Each state that a real ext4 or XFS has on its device is one that its model can give. For the
//! usual ways to save a file, the listed states are exactly those that the real one can be made to leave.
//!
//! A copy of a loop device's image has all that the device has received, as after a loss of power
//! that spares the device's cache. `xtask ext4` runs this as root, with mounts of its own.
//!
//! For each way to save a file, the test forces a commit after each call, with each combination of
//! write-backs. For random sequences the list may lack one image in a hundred, since several things
//! can be out of order at once.
//!
//! An image cannot show what a device's cache reorders or tears. Those states rest on the
//! assumption that only a sector of 512 bytes is written atomically.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use nix::libc;
use quorate_world::{NoiseSeed, Stream};
use rustix::fs::{Advice, FallocateFlags, fadvise, fallocate};

use super::machine::{FileStep, Machine, STEP_MILLIS, State, describe};
use crate::DATA_DIRECTORY;
use crate::kernel::fs::{Allocation, SyncKind};
use crate::machine_settings::FileSystem;

const SEQUENCES: u64 = 50;
const STEPS: u8 = 14;
/// How many losses of power the model gets to give a state.
pub(super) const MAX_LOSSES: u64 = 30_000;
/// How often a race between a write-back and a commit is tried. The commit wins about every second.
const MIN_RACES: u32 = 5;
const MAX_RACES: u32 = 40;
/// No sequence has so many states.
const NO_BOUND: usize = 100_000;

fn run(program: &str, options: &str, paths: &[&Path]) {
    let output = Command::new(program).args(options.split_whitespace()).args(paths).output();
    assert!(
        output.as_ref().is_ok_and(|output| output.status.success()),
        "NOT CHECKED: `{program}` has failed; this check needs root, loop devices, and e2fsprogs or xfsprogs: {output:?}"
    );
}

/// An image, for as long as it is mounted.
struct Mounted(PathBuf);

impl Mounted {
    fn copy_of(original: &Path, image: &Path, kind: FileSystem) -> Mounted {
        let folder = image.with_extension("mounted");
        fs::create_dir_all(&folder).unwrap();
        run("cp", "--sparse=always", &[original, image]);
        let options =
            if kind == FileSystem::Xfs { "-t xfs -o loop,nouuid" } else { "-t ext4 -o loop" };
        run("mount", options, &[image, &folder]);
        Mounted(folder)
    }

    fn state(&self) -> State {
        let entries = fs::read_dir(&self.0).unwrap().flatten().filter(|it| it.path().is_file());
        entries
            .map(|it| (it.file_name().display().to_string(), fs::read(it.path()).unwrap()))
            .collect()
    }

    fn take(&self, name: &str, step: &FileStep) -> std::io::Result<()> {
        std::thread::sleep(Duration::from_millis(STEP_MILLIS));
        self.take_at_once(name, step)
    }

    /// The write-backs of earlier steps may still be under way.
    fn take_at_once(&self, name: &str, step: &FileStep) -> std::io::Result<()> {
        let flags = match step {
            FileStep::WriteAndSync(..) => libc::O_DSYNC,
            FileStep::Fill(..) => libc::O_TRUNC,
            _ => 0,
        };
        let path = self.0.join(name);
        let file = File::options().write(true).custom_flags(libc::O_CREAT | flags).open(&path)?;
        let write = |at, count, letter| file.write_all_at(&vec![letter; count as usize], at);
        match step.clone() {
            FileStep::Write(bytes, letter) | FileStep::WriteAndSync(bytes, letter) => {
                write(bytes.start, bytes.end - bytes.start, letter)
            }
            FileStep::Append(count, letter) => write(file.metadata()?.len(), count, letter),
            FileStep::Rewrite(count, letter) => {
                file.set_len(0).and_then(|()| write(0, count, letter))
            }
            FileStep::Fill(count, letter) => write(0, count, letter),
            FileStep::Truncate(len) => file.set_len(len),
            FileStep::Allocate(bytes, how) => {
                let mut mode = FallocateFlags::empty();
                mode.set(FallocateFlags::KEEP_SIZE, !how.extends);
                mode.set(FallocateFlags::ZERO_RANGE, how.zeroes && how.reserves);
                mode.set(FallocateFlags::PUNCH_HOLE, !how.reserves);
                Ok(fallocate(&file, mode, bytes.start, bytes.end - bytes.start)?)
            }
            FileStep::Sync(SyncKind::Data) => file.sync_data(),
            FileStep::Sync(SyncKind::Full) => file.sync_all(),
            FileStep::SyncDirectory => File::open(&self.0)?.sync_all(),
            FileStep::StartWriteBack => Ok(fadvise(&file, 0, None, Advice::DontNeed)?),
            FileStep::RenameTo(new) => fs::rename(&path, self.0.join(new)),
            FileStep::Remove => fs::remove_file(&path),
        }
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        _ = Command::new("umount").arg(&self.0).status();
    }
}

pub(super) fn draw_step(chance: &mut Stream, letter: u8) -> (&'static str, FileStep) {
    let mut name = || *chance.pick(&["a", "a", "b", "c"]);
    let (name, other) = (name(), name());
    let (start, len) =
        (*chance.pick(&[0, 0, 100, 4096, 5000, 8192]), *chance.pick(&[50, 50, 4096, 6000]));
    let (bytes, extends) = (start..start + len, chance.chance(500_000));
    let step = match chance.below(22) {
        0..=2 => FileStep::Write(bytes, letter),
        3..=6 => FileStep::Append(len, letter),
        7 => FileStep::WriteAndSync(bytes, letter),
        8 => FileStep::Rewrite(len, letter),
        9..=10 => FileStep::Truncate(start),
        11 => FileStep::Allocate(
            bytes,
            Allocation { reserves: true, zeroes: chance.chance(300_000), extends },
        ),
        12 => {
            FileStep::Allocate(bytes, Allocation { reserves: false, zeroes: true, extends: false })
        }
        13..=14 => FileStep::Sync(SyncKind::Data),
        15..=16 => FileStep::Sync(SyncKind::Full),
        17 => FileStep::SyncDirectory,
        18 => FileStep::StartWriteBack,
        19..=20 => FileStep::RenameTo(other),
        _ => FileStep::Remove,
    };
    (name, step)
}

/// Returns how many states of a sequence are not listed, or the first that the model cannot give.
fn check_sequence(folder: &Path, kind: FileSystem, seed: u64) -> Result<u64, String> {
    let (image, mut steps) = (folder.join("used"), String::new());
    let (real, mut model) =
        (Mounted::copy_of(&folder.join("empty"), &image, kind), Machine::new(kind));
    let mut chance = Stream::new(NoiseSeed(seed), "steps", 0, 0);
    let mut unlisted = 0;
    for letter in b'a'..b'a' + STEPS {
        let (name, step) = draw_step(&mut chance, letter);
        steps += &format!("  {name}: {step:?}\n");
        real.take(name, &step).unwrap();
        model.take(name, &step).unwrap();
        let state = Mounted::copy_of(&image, &folder.join("copy"), kind).state();
        if !(0..MAX_LOSSES).any(|loss| model.after_loss_of_power(loss) == state) {
            return Err(format!("seed {seed}:\n{steps}leaves {}", shown(&state)));
        }
        unlisted += u64::from(!model.listed_states(NO_BOUND).contains(&state));
    }
    assert!(real.state() == model.state(), "seed {seed} reads otherwise without a loss of power");
    Ok(unlisted)
}

/// Takes a few steps at a time without any pause, and commits the journal right after them. The model
/// has to be able to give each state.
fn check_bursts(folder: &Path, kind: FileSystem, seed: u64) -> Result<(), String> {
    let image = folder.join("used");
    let real = Mounted::copy_of(&folder.join("empty"), &image, kind);
    // The real clock may tick between any two steps, and the sync that follows then commits early.
    let mut model = Machine::on_host(kind, DATA_DIRECTORY.as_ref());
    let mut chance = Stream::new(NoiseSeed(seed), "bursts", 0, 0);
    let mut steps = String::new();
    for letters in Vec::from_iter(b'a'..b'a' + STEPS).chunks(3) {
        let drawn = letters.iter().map(|letter| draw_step(&mut chance, *letter));
        let burst = Vec::from_iter(drawn.chain([("a", FileStep::SyncDirectory)]));
        burst.iter().for_each(|(name, step)| real.take_at_once(name, step).unwrap());
        burst.iter().for_each(|(name, step)| model.take_at_once(name, step).unwrap());
        steps += &format!("  {burst:?}\n");
        let state = settled_state(folder, kind);
        if !(0..MAX_LOSSES).any(|loss| model.after_loss_of_power(loss) == state) {
            return Err(format!("seed {seed}, without pauses:\n{steps}leaves {}", shown(&state)));
        }
    }
    Ok(())
}

/// The state of the image in use, once the device has nothing left to do.
fn settled_state(folder: &Path, kind: FileSystem) -> State {
    std::thread::sleep(Duration::from_millis(STEP_MILLIS));
    Mounted::copy_of(&folder.join("used"), &folder.join("copy"), kind).state()
}

fn shown(state: &State) -> String {
    format!("{:?}", Vec::from_iter(state.iter().map(|(name, bytes)| (name, describe(bytes)))))
}

/// Ways to save the file `a`, which exists. `Append(0, _)` only creates a file.
fn usual_saves() -> Vec<Vec<(&'static str, FileStep)>> {
    let new = || FileStep::Append(9, b'n');
    vec![
        vec![("a", FileStep::Rewrite(9, b'n')), ("b", new())],
        vec![("a", new()), ("b", new())],
        vec![("b", new()), ("b", FileStep::RenameTo("a"))],
        vec![("b", new()), ("b", FileStep::Sync(SyncKind::Full)), ("b", FileStep::RenameTo("a"))],
        vec![("b", new()), ("a", FileStep::Remove), ("b", FileStep::RenameTo("a"))],
        vec![("a", FileStep::RenameTo("b")), ("a", new()), ("b", FileStep::Remove)],
        vec![
            ("b", FileStep::Append(0, b'n')),
            ("b", FileStep::Fill(9, b'n')),
            ("a", FileStep::Remove),
        ],
    ]
}

fn check_save(folder: &Path, kind: FileSystem, steps: &[(&str, FileStep)]) -> std::io::Result<()> {
    let old = [("a", FileStep::Append(4096, b'o')), ("a", FileStep::Sync(SyncKind::Full))];
    let steps = [&old[..], steps].concat();
    let mut model = Machine::on_host(kind, DATA_DIRECTORY.as_ref());
    model.take_all(&steps);
    let mut forced = BTreeSet::new();
    for written in (0..1 << steps.len()).step_by(1 << old.len()) {
        forced.extend(forced_states(folder, kind, &steps, written)?);
    }
    let mut listed = model.listed_states(NO_BOUND);
    listed.retain(|state| !needs_reordering(&steps, state));
    for race in 0..MAX_RACES {
        if race < MIN_RACES || !listed.is_subset(&forced) {
            forced.extend(raced_states(folder, kind, &old, &steps[old.len()..])?);
        }
    }
    let [listed, forced] = [listed, forced].map(|all| Vec::from_iter(all.iter().map(shown)));
    assert_eq!(listed, forced, "{steps:?}");
    Ok(())
}

/// Whether the write-back of `b` has overtaken the earlier one of `a`. A disk may do that, but a loop
/// device does not.
fn needs_reordering(steps: &[(&str, FileStep)], state: &State) -> bool {
    let has_data = |name| state.get(name).is_some_and(|bytes| bytes.iter().any(|it| *it != 0));
    let is_rewritten = steps.iter().any(|step| matches!(step, ("a", FileStep::Rewrite(..))));
    is_rewritten && has_data("b") && !has_data("a")
}

/// Does what Linux may do at any time: it commits the journal after each step, and writes the file
/// back after those whose bits are set in `written`. Returns the images since the last sync.
fn forced_states(
    folder: &Path,
    kind: FileSystem,
    steps: &[(&str, FileStep)],
    written: u32,
) -> std::io::Result<Vec<State>> {
    let real = Mounted::copy_of(&folder.join("empty"), &folder.join("used"), kind);
    let mut states = Vec::new();
    for (index, (name, step)) in steps.iter().enumerate() {
        if let FileStep::Sync(_) = step {
            states.clear();
        }
        if let FileStep::Rewrite(count, letter) = *step {
            let file = File::create(real.0.join(name))?;
            states.push(committed_state(&real, folder, kind)?);
            file.write_all_at(&vec![letter; count as usize], 0)?;
        } else {
            real.take(name, step)?;
        }
        if written >> index & 1 == 1 && real.0.join(name).exists() {
            real.take(name, &FileStep::Sync(SyncKind::Data))?;
        }
        states.push(committed_state(&real, folder, kind)?);
    }
    Ok(states)
}

/// Commits the journal right after each step, while a write-back that it has begun is under way.
fn raced_states(
    folder: &Path,
    kind: FileSystem,
    old: &[(&str, FileStep)],
    steps: &[(&str, FileStep)],
) -> std::io::Result<Vec<State>> {
    let mut prefixes = Vec::from_iter((1..=steps.len()).map(|count| steps[..count].to_vec()));
    // A commit may also fall into a rename, which first begins the write-back.
    if let [(name, _), (_, FileStep::RenameTo("a"))] = steps {
        prefixes.push(vec![steps[0].clone(), (name, FileStep::StartWriteBack)]);
    }
    let mut states = Vec::new();
    for prefix in prefixes {
        let real = Mounted::copy_of(&folder.join("empty"), &folder.join("used"), kind);
        old.iter().try_for_each(|(name, step)| real.take(name, step))?;
        prefix.iter().try_for_each(|(name, step)| real.take_at_once(name, step))?;
        File::open(&real.0)?.sync_all()?;
        states.push(settled_state(folder, kind));
    }
    Ok(states)
}

/// Another program's sync commits the journal.
fn committed_state(real: &Mounted, folder: &Path, kind: FileSystem) -> std::io::Result<State> {
    real.take("other", &FileStep::Append(4096, b'x'))?;
    real.take("other", &FileStep::Sync(SyncKind::Full))?;
    let mut state = Mounted::copy_of(&folder.join("used"), &folder.join("copy"), kind).state();
    state.remove("other");
    Ok(state)
}

#[test]
#[ignore = "it mounts images; `xtask ext4` runs it"]
fn the_model_can_give_each_state_of_a_real_ext4() {
    let options = "-q -T default -b 4096 -E lazy_itable_init=0,lazy_journal_init=0";
    check_sequences(FileSystem::Ext4, ("mkfs.ext4", options), 16 << 20);
}

#[test]
#[ignore = "it mounts images; `xtask ext4 --xfs` runs it"]
fn the_model_can_give_each_state_of_a_real_xfs() {
    check_sequences(FileSystem::Xfs, ("mkfs.xfs", "-q"), 300 << 20);
}

fn check_sequences(kind: FileSystem, (mkfs, options): (&str, &str), image_bytes: u64) {
    let number = |name, default| std::env::var(name).map_or(default, |it| it.parse().unwrap());
    let (first, count) = (number("EXT4_FROM", 1), number("EXT4_SEQUENCES", SEQUENCES));
    let folder = tempfile::tempdir().unwrap();
    let empty = folder.path().join("empty");
    File::create_new(&empty).unwrap().set_len(image_bytes).unwrap();
    run(mkfs, options, &[&empty]);
    for steps in usual_saves() {
        check_save(folder.path(), kind, &steps).expect("the image takes each step");
    }
    let results = Vec::from_iter(
        (first..first + count).map(|seed| check_sequence(folder.path(), kind, seed)),
    );
    let of_bursts =
        (first..first + count).map(|seed| check_bursts(folder.path(), kind, seed).err());
    let unknown = results.iter().map(|it| it.clone().err()).chain(of_bursts);
    let unknown = Vec::from_iter(unknown.flatten());
    assert!(unknown.is_empty(), "the model cannot give these states:\n{}", unknown.join("\n"));
    // The list leaves out the states in which several writes are out of order.
    let unlisted: u64 = results.iter().flatten().sum();
    let all = count * u64::from(STEPS);
    assert!(unlisted <= all.div_ceil(100), "{unlisted} of {all} states are not listed");
}
