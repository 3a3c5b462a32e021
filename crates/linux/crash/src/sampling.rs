//! Chooses the operations at which faults are tried.
//!
//! A command that treats a thousand files alike runs the same code for each, so a few of them stand
//! for all. Their names need not look alike. What makes them siblings is where they lie, their
//! extension, and what the whole run does to them. So the number of points depends on what a
//! command does, and not on how often.
//!
//! New files can be siblings even with different extensions. But a new file never stands for one
//! that existed, nor one in a subfolder for one in the caller's folder itself.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::path::Path;

use quorate_linux::fault_points::{FileOperation, OperationKind};
use quorate_linux::path_shapes::shape_of;

/// Fewer files than these may each have a meaning and code of their own, as a manifest and its lock
/// file have.
const MIN_SIBLINGS: usize = 8;

#[derive(Clone, Copy, Debug)]
pub(super) struct Sample<'a> {
    pub(super) operation: &'a FileOperation,
    /// How many operations have its shape.
    pub(super) repeats: usize,
}

/// Files with the same shape stand for each other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct FileShape<'a> {
    /// Whether it has or had the name of a file that existed. New files never stand for those.
    existed: bool,
    area: Area<'a>,
    /// Who does what to it.
    treatment: BTreeSet<(&'a str, OperationKind)>,
    /// These two are dropped from many siblings.
    extension: Option<String>,
    name: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Area<'a> {
    /// Right in the caller's folder.
    Top,
    /// Below one of its folders whose name begins with a dot, where a tool has its own files.
    Hidden(&'a OsStr),
    Below,
    Outside,
}

/// Up to `samples` operations of each shape, in their order.
pub(super) fn sample<'a>(
    operations: &'a [FileOperation],
    folder: &Path,
    existed: &dyn Fn(&Path) -> bool,
    samples: usize,
) -> Vec<Sample<'a>> {
    let mut files = file_shapes(operations, folder, existed);
    merge_siblings(&mut files, |file| FileShape { name: None, ..file.clone() });
    // What is unpacked or cached can have any number of extensions.
    merge_siblings(&mut files, |file| match file.existed {
        true => file.clone(),
        false => FileShape { name: None, extension: None, ..file.clone() },
    });
    let mut last_kinds = BTreeMap::new();
    let mut by_shape: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for operation in operations {
        // The write after a truncation finds another file than the write after a write.
        let previous = last_kinds.insert(operation.inode, operation.kind);
        // Only a large write can stop halfway, so small ones do not stand for it.
        let is_large = operation.middle().is_some();
        by_shape
            .entry((&files[&operation.inode], previous, operation.kind, is_large))
            .or_default()
            .push(operation);
    }
    let mut chosen = Vec::new();
    for all in by_shape.values() {
        chosen
            .extend(spread(all, samples).map(|operation| Sample { operation, repeats: all.len() }));
    }
    chosen.sort_by_key(|it| it.operation.number);
    chosen
}

/// Up to `count` items: the first, the last, and others at even distances.
pub(super) fn spread<T>(items: &[T], count: usize) -> impl Iterator<Item = &T> {
    let count = count.min(items.len());
    (0..count).map(move |number| &items[number * (items.len() - 1) / (count - 1).max(1)])
}

/// By their inodes. A file goes by its last name, so a temporary one is the file that it replaces.
fn file_shapes<'a>(
    operations: &'a [FileOperation],
    folder: &Path,
    existed: &dyn Fn(&Path) -> bool,
) -> BTreeMap<u64, FileShape<'a>> {
    let mut by_inode: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for operation in operations {
        by_inode.entry(operation.inode).or_default().push(operation);
    }
    by_inode.into_iter().map(|(inode, own)| (inode, FileShape::of(&own, folder, existed))).collect()
}

impl<'a> FileShape<'a> {
    fn of(own: &[&'a FileOperation], folder: &Path, existed: &dyn Fn(&Path) -> bool) -> Self {
        // The source of a link stays as it is, unlike that of a rename.
        let renames = own.iter().filter(|it| it.kind == OperationKind::Rename);
        let names = renames.flat_map(|it| &it.from).chain(own.iter().map(|it| &it.path));
        let old_name = BTreeSet::from_iter(names).into_iter().find(|path| existed(path));
        let path = old_name.unwrap_or(&own[own.len() - 1].path);
        let name = shape_of(path);
        FileShape {
            existed: old_name.is_some(),
            area: Area::of(path, folder),
            treatment: own.iter().map(|it| (&*it.program, it.kind)).collect(),
            extension: Path::new(&name).extension().map(|it| it.to_string_lossy().into_owned()),
            name: Some(name),
        }
    }
}

impl<'a> Area<'a> {
    fn of(path: &'a Path, folder: &Path) -> Area<'a> {
        let Ok(within) = path.strip_prefix(folder) else { return Area::Outside };
        match within.parent().and_then(|parent| parent.iter().next()) {
            None => Area::Top,
            Some(top) if top.as_encoded_bytes().starts_with(b".") => Area::Hidden(top),
            Some(_) => Area::Below,
        }
    }
}

/// Gives files their wider shape, where that stands for enough different ones.
fn merge_siblings<'a>(
    files: &mut BTreeMap<u64, FileShape<'a>>,
    widen: impl Fn(&FileShape<'a>) -> FileShape<'a>,
) {
    let mut siblings: BTreeMap<_, usize> = BTreeMap::new();
    for shape in BTreeSet::from_iter(files.values()) {
        *siblings.entry(widen(shape)).or_default() += 1;
    }
    for file in files.values_mut() {
        let wider = widen(file);
        if siblings[&wider] >= MIN_SIBLINGS {
            *file = wider;
        }
    }
}
