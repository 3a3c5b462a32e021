//! The capabilities of a process, and the rules of `capabilities(7)` by which they change.

use nix::errno::Errno;

use crate::container::Container;

/// A bit for each capability.
pub(crate) type CapabilitySet = u64;

/// Those of Linux 6.1, in the order of their numbers.
const NAMES: &str = "CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP \
    LINUX_IMMUTABLE NET_BIND_SERVICE NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE \
    SYS_RAWIO SYS_CHROOT SYS_PTRACE SYS_PACCT SYS_ADMIN SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME \
    SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL SETFCAP MAC_OVERRIDE MAC_ADMIN SYSLOG \
    WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE";
/// What Docker gives a container unless it is told otherwise.
const DOCKER_DEFAULT: &str = "CHOWN DAC_OVERRIDE FOWNER FSETID KILL SETGID SETUID SETPCAP \
    NET_BIND_SERVICE NET_RAW SYS_CHROOT MKNOD AUDIT_WRITE SETFCAP";

pub(crate) const LAST: u64 = 40;
pub(crate) const ALL: CapabilitySet = (2 << LAST) - 1;
pub(crate) const CHOWN: CapabilitySet = 1;
pub(crate) const DAC_OVERRIDE: CapabilitySet = 1 << 1;
pub(crate) const DAC_READ_SEARCH: CapabilitySet = 1 << 2;
pub(crate) const FOWNER: CapabilitySet = 1 << 3;
pub(crate) const FSETID: CapabilitySet = 1 << 4;
pub(crate) const KILL: CapabilitySet = 1 << 5;
pub(crate) const SETGID: CapabilitySet = 1 << 6;
pub(crate) const SETUID: CapabilitySet = 1 << 7;
const SETPCAP: CapabilitySet = 1 << 8;
const LINUX_IMMUTABLE: CapabilitySet = 1 << 9;
pub(crate) const SYS_CHROOT: CapabilitySet = 1 << 18;
pub(crate) const SYS_ADMIN: CapabilitySet = 1 << 21;
pub(crate) const SYS_RESOURCE: CapabilitySet = 1 << 24;
const MKNOD: CapabilitySet = 1 << 27;
pub(crate) const SETFCAP: CapabilitySet = 1 << 31;
const MAC_OVERRIDE: CapabilitySet = 1 << 32;
/// These follow the user that counts for files.
const FOR_FILES: CapabilitySet = CHOWN
    | DAC_OVERRIDE
    | DAC_READ_SEARCH
    | FOWNER
    | FSETID
    | LINUX_IMMUTABLE
    | MKNOD
    | MAC_OVERRIDE;

/// The secure bits. The bit above each one locks it.
const NO_ROOT: u64 = 1;
const NO_SETUID_FIXUP: u64 = 1 << 2;
pub(crate) const KEEP_CAPS: u64 = 1 << 4;
const NO_AMBIENT_RAISE: u64 = 1 << 6;
const LOCKS: u64 = (NO_ROOT | NO_SETUID_FIXUP | KEEP_CAPS | NO_AMBIENT_RAISE) << 1;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Capabilities {
    pub(crate) effective: CapabilitySet,
    pub(crate) permitted: CapabilitySet,
    pub(crate) inheritable: CapabilitySet,
    pub(crate) bounding: CapabilitySet,
    pub(crate) ambient: CapabilitySet,
    pub(crate) secure_bits: u64,
    pub(crate) has_no_new_privileges: bool,
}

/// What a program's file grants.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FileCapabilities {
    permitted: CapabilitySet,
    inheritable: CapabilitySet,
    is_effective: bool,
}

impl FileCapabilities {
    /// Reads Linux's `vfs_cap_data`: a word of flags, and then the halves of the two sets in turn.
    pub(crate) fn decode(bytes: &[u8]) -> Option<FileCapabilities> {
        let word =
            |at: usize| Some(u64::from(u32::from_le_bytes(*bytes.get(4 * at..)?.first_chunk()?)));
        let set = |at: usize| Some(word(at)? | word(at + 2).unwrap_or(0) << 32);
        let is_effective = word(0)? & 1 != 0;
        Some(FileCapabilities { permitted: set(1)?, inheritable: set(2)?, is_effective })
    }
}

/// Which of the user ids of a process are root's.
#[derive(Clone, Copy, Debug)]
pub(super) struct RootIds {
    /// The real, the effective or the saved one.
    pub(super) any: bool,
    pub(super) effective: bool,
    pub(super) file_system: bool,
}

/// Whether `cap_add` and `cap_drop` may have this name.
pub fn is_capability(name: &str) -> bool {
    named(name).is_some()
}

/// Docker takes the names in either case, and with or without `CAP_`.
fn named(name: &str) -> Option<CapabilitySet> {
    match name.to_ascii_uppercase().trim_start_matches("CAP_") {
        "ALL" => Some(ALL),
        name => NAMES.split(' ').position(|known| known == name).map(|number| 1 << number),
    }
}

fn union<'a>(names: impl Iterator<Item = &'a str>) -> CapabilitySet {
    names.filter_map(named).fold(0, |set, capability| set | capability)
}

/// The bounding set with which the commands of a container start.
pub(super) fn of_container(container: &Container) -> CapabilitySet {
    let added = union(container.cap_add.iter().map(String::as_str));
    let dropped = union(container.cap_drop.iter().map(String::as_str));
    if added == ALL && dropped != ALL {
        ALL & !dropped
    } else {
        union(DOCKER_DEFAULT.split(' ')) & !dropped | added
    }
}

pub(crate) fn numbered(number: u64) -> Result<CapabilitySet, Errno> {
    (number <= LAST).then(|| 1 << number).ok_or(Errno::EINVAL)
}

fn permit(is_allowed: bool) -> Result<(), Errno> {
    is_allowed.then_some(()).ok_or(Errno::EPERM)
}

impl Capabilities {
    pub(crate) fn has(&self, capability: CapabilitySet) -> bool {
        self.effective & capability != 0
    }

    /// Those that `access` counts, which asks what the real user may do.
    pub(super) fn of_real_user(&self, is_root: bool) -> CapabilitySet {
        match is_root {
            _ if self.secure_bits & NO_SETUID_FIXUP != 0 => self.effective,
            true => self.permitted,
            false => 0,
        }
    }

    /// `capset`.
    pub(crate) fn set(&mut self, sets: [CapabilitySet; 3]) -> Result<(), Errno> {
        let [effective, permitted, inheritable] = sets.map(|set| set & ALL);
        let available = if self.has(SETPCAP) { ALL } else { self.permitted };
        permit(inheritable & !(self.inheritable | available & self.bounding) == 0)?;
        permit(permitted & !self.permitted == 0 && effective & !permitted == 0)?;
        let ambient = self.ambient & permitted & inheritable;
        *self = Capabilities { effective, permitted, inheritable, ambient, ..*self };
        Ok(())
    }

    pub(crate) fn drop_bounding(&mut self, number: u64) -> Result<(), Errno> {
        permit(self.has(SETPCAP))?;
        self.bounding &= !numbered(number)?;
        Ok(())
    }

    pub(crate) fn raise_ambient(&mut self, capability: CapabilitySet) -> Result<(), Errno> {
        permit(self.permitted & self.inheritable & capability != 0)?;
        permit(self.secure_bits & NO_AMBIENT_RAISE == 0)?;
        self.ambient |= capability;
        Ok(())
    }

    pub(crate) fn set_secure_bits(&mut self, bits: u64) -> Result<(), Errno> {
        let open_locks = LOCKS & !self.secure_bits;
        let changed = bits ^ self.secure_bits;
        permit(self.has(SETPCAP) && changed & !(open_locks | open_locks >> 1) == 0)?;
        self.secure_bits = bits;
        Ok(())
    }

    pub(crate) fn set_keep_caps(&mut self, keeps: bool) -> Result<(), Errno> {
        permit(self.secure_bits & KEEP_CAPS << 1 == 0)?;
        self.secure_bits = self.secure_bits & !KEEP_CAPS | if keeps { KEEP_CAPS } else { 0 };
        Ok(())
    }

    pub(super) fn follow_user(&mut self, old: RootIds, new: RootIds) {
        if self.secure_bits & NO_SETUID_FIXUP != 0 {
            return;
        }
        if old.any && !new.any {
            self.ambient = 0;
            if self.secure_bits & KEEP_CAPS == 0 {
                self.permitted = 0;
                self.effective = 0;
            }
        }
        if old.effective != new.effective {
            self.effective = if new.effective { self.permitted } else { 0 };
        } else if old.file_system && !new.file_system {
            self.effective &= !FOR_FILES;
        } else if new.file_system && !old.file_system {
            self.effective |= self.permitted & FOR_FILES;
        }
    }

    /// What a new program gets.
    pub(super) fn exec(
        &mut self,
        root: RootIds,
        changes_ids: bool,
        file: Option<FileCapabilities>,
    ) {
        if changes_ids || file.is_some() {
            self.ambient = 0;
        }
        let file = file.unwrap_or_default();
        let mut granted = match root.any && self.secure_bits & NO_ROOT == 0 {
            true => self.bounding | self.inheritable,
            false => file.permitted & self.bounding | file.inheritable & self.inheritable,
        };
        if self.has_no_new_privileges {
            granted &= self.permitted;
        }
        self.permitted = granted | self.ambient;
        let is_effective = root.effective || file.is_effective;
        self.effective = if is_effective { self.permitted } else { self.ambient };
        self.secure_bits &= !KEEP_CAPS;
    }
}
