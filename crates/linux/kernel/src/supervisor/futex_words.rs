//! Futexes in a program's memory: which of them processes share, and which a thread holds at its
//! end.

use nix::errno::Errno;

use crate::kernel::Kernel;
use crate::kernel::futexes::ANY_BITS;
use crate::kernel::ids::AddressSpace;
use crate::kernel::scheduler::WaitKey;
use crate::tracee::Tracee;

/// The word of a robust futex has these bits beside the id of its owner.
const WAITERS: u32 = 1 << 31;
const OWNER_DIED: u32 = 1 << 30;
/// Linux follows a list this far, since it may be a circle.
const MAX_ROBUST_FUTEXES: usize = 2048;

/// The key of a word in shared memory, which other processes may have at other addresses.
pub(super) fn shared_key(tracee: &Tracee, address: u64) -> Result<Option<WaitKey>, Errno> {
    let mapping = tracee.mappings().into_iter().find(|it| it.addresses.contains(&address));
    let mapping = mapping.ok_or(Errno::EFAULT)?;
    let offset = mapping.offset + (address - mapping.addresses.start);
    Ok(mapping.is_shared.then_some(WaitKey::SharedFutex(mapping.inode, offset)))
}

/// Tells the next owners of the futexes on a thread's list that this one has died. `space` is that
/// of its process, if other threads go on in it.
pub(super) fn release_robust_futexes(
    kernel: &mut Kernel,
    owner_tid: u32,
    tracee: &Tracee,
    head: u64,
    space: Option<AddressSpace>,
) {
    let memory = tracee.memory();
    let Some(Ok([first, offset, unlisted])) = (head != 0).then(|| memory.read_words(head)) else {
        return;
    };
    // The lowest bit of an entry marks a futex that inherits priorities.
    let next = |entry: &u64| memory.read_words(entry & !1).ok().map(|[next]| next);
    let listed = std::iter::successors(Some(first), next).take_while(|entry| *entry != head);
    for entry in listed.take(MAX_ROBUST_FUTEXES).chain([unlisted]).filter(|entry| *entry != 0) {
        let (address, mut word) = ((entry & !1).wrapping_add(offset), [0; 4]);
        let word = memory.read_into(address, &mut word).map_or(0, |()| u32::from_le_bytes(word));
        if word & !(WAITERS | OWNER_DIED) != owner_tid {
            continue;
        }
        let _ = memory.write(address, &(word & WAITERS | OWNER_DIED).to_le_bytes());
        let private = space.map(|space| WaitKey::Futex(space, address));
        if let Some(key) = shared_key(tracee, address).ok().flatten().or(private) {
            kernel.wake_futex(key, 1, ANY_BITS);
        }
    }
}
