//! A machine's shared memory and semaphores of System V. They outlive processes, but not a boot.

use std::collections::BTreeMap;

use nix::errno::Errno;
use nix::libc;

use super::ids::ProcessId;

pub(crate) const MAX_SEMAPHORE_VALUE: i32 = 32_767;

#[derive(Clone, Debug, Default)]
pub(crate) struct Ipc {
    /// The kernel knows only the size of a segment. Linux has its memory.
    pub(crate) segments: Objects<Segment>,
    pub(crate) semaphores: Objects<Vec<Semaphore>>,
}

/// Objects by their ids.
#[derive(Clone, Debug, Default)]
pub(crate) struct Objects<T> {
    all: BTreeMap<i32, Object<T>>,
    next_id: i32,
}

#[derive(Clone, Debug)]
pub(crate) struct Object<T> {
    pub(crate) key: i32,
    pub(crate) mode: u32,
    pub(crate) value: T,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Segment {
    pub(crate) len: u64,
    pub(crate) creator: u32,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Semaphore {
    pub(crate) value: i32,
    /// The process that has changed it last.
    pub(crate) changer: u32,
    /// What the end of each process adds to the value.
    undo: BTreeMap<ProcessId, i32>,
}

/// `sembuf`.
#[derive(Clone, Copy, Debug, bytemuck::Pod, bytemuck::Zeroable)]
#[repr(C)]
pub(crate) struct Operation {
    number: u16,
    change: i16,
    flags: u16,
}

impl<T> Objects<T> {
    /// The id of the object that has a key, or `None` if the flags ask for a new one.
    pub(crate) fn find(&self, key: i32, flags: i32) -> Result<Option<i32>, Errno> {
        let creates = flags & libc::IPC_CREAT != 0;
        match self.all.iter().find(|(_, object)| object.key == key) {
            _ if key == libc::IPC_PRIVATE => Ok(None),
            Some(_) if creates && flags & libc::IPC_EXCL != 0 => Err(Errno::EEXIST),
            Some((id, _)) => Ok(Some(*id)),
            None => creates.then_some(None).ok_or(Errno::ENOENT),
        }
    }

    pub(crate) fn add(&mut self, key: i32, flags: i32, value: T) -> i32 {
        self.all.insert(self.next_id, Object { key, mode: flags as u32 & 0o777, value });
        self.next_id += 1;
        self.next_id - 1
    }

    pub(crate) fn get(&mut self, id: i32) -> Result<&mut Object<T>, Errno> {
        self.all.get_mut(&id).ok_or(Errno::EINVAL)
    }

    pub(crate) fn remove(&mut self, id: i32) {
        self.all.remove(&id);
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (i32, &Object<T>)> {
        self.all.iter().map(|(id, object)| (*id, object))
    }
}

impl Semaphore {
    pub(crate) fn set(&mut self, value: i32, by: ProcessId) {
        *self = Semaphore { value, changer: by.0, undo: BTreeMap::new() };
    }
}

impl Objects<Vec<Semaphore>> {
    /// Carries out all operations or none. Returns false if the caller has to wait.
    pub(crate) fn operate(
        &mut self,
        id: i32,
        by: ProcessId,
        operations: &[Operation],
    ) -> Result<bool, Errno> {
        let set = &mut self.get(id)?.value;
        if operations.iter().any(|operation| usize::from(operation.number) >= set.len()) {
            return Err(Errno::EFBIG);
        }
        let mut changed = BTreeMap::new();
        for operation in operations {
            let (number, change, flags) = (
                usize::from(operation.number),
                i32::from(operation.change),
                i32::from(operation.flags),
            );
            let semaphore = changed.entry(number).or_insert_with(|| set[number].clone());
            (semaphore.value, semaphore.changer) = (semaphore.value + change, by.0);
            if semaphore.value < 0 || (change == 0 && semaphore.value != 0) {
                return if flags & libc::IPC_NOWAIT == 0 { Ok(false) } else { Err(Errno::EAGAIN) };
            } else if semaphore.value > MAX_SEMAPHORE_VALUE {
                return Err(Errno::ERANGE);
            } else if flags & libc::SEM_UNDO != 0 {
                *semaphore.undo.entry(by).or_default() -= change;
            }
        }
        changed.into_iter().for_each(|(number, semaphore)| set[number] = semaphore);
        Ok(true)
    }

    /// Takes back what a process that has ended did with `SEM_UNDO`. Returns whether there was any.
    pub(super) fn undo(&mut self, process: ProcessId) -> bool {
        let mut is_any = false;
        for semaphore in self.all.values_mut().flat_map(|set| &mut set.value) {
            if let Some(change) = semaphore.undo.remove(&process) {
                (semaphore.value, is_any) =
                    ((semaphore.value + change).clamp(0, MAX_SEMAPHORE_VALUE), true);
            }
        }
        is_any
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_finds_its_object_unless_it_is_private() {
        let mut objects = Objects::default();
        assert_eq!(objects.find(7, 0), Err(Errno::ENOENT));
        let [id, _] = [7, libc::IPC_PRIVATE].map(|key| objects.add(key, 0o600, ()));
        assert_eq!(objects.find(7, libc::IPC_CREAT), Ok(Some(id)));
        assert_eq!(objects.find(7, libc::IPC_CREAT | libc::IPC_EXCL), Err(Errno::EEXIST));
        assert_eq!(objects.find(libc::IPC_PRIVATE, 0), Ok(None));
    }

    #[test]
    fn operations_wait_as_a_whole_and_the_end_of_their_process_undoes_them() {
        let (mut sets, process) = (Objects::default(), ProcessId(101));
        let id = sets.add(7, 0o600, vec![Semaphore::default(); 2]);
        let change = |number, change| Operation { number, change, flags: libc::SEM_UNDO as u16 };
        assert_eq!(sets.operate(id, process, &[change(0, 2), change(1, -1)]), Ok(false));
        assert_eq!(sets.operate(id, process, &[change(0, 3), change(0, -1)]), Ok(true));
        assert_eq!(sets.get(id).unwrap().value[0].value, 2);
        assert!(sets.undo(process));
        assert_eq!(sets.get(id).unwrap().value[0].value, 0);
    }
}
