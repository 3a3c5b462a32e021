//! The bytes of a file: the model of `quorate-vfs`, and a copy in Linux once a program maps the
//! file.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use quorate_vfs::{MemFile, SECTOR_BYTES};
use rustix::fs::{MemfdFlags, SeekFrom, memfd_create, seek};

/// How much of a mapped file is compared with the model at once.
const COMPARED_BYTES: u64 = 1 << 18;
const IN_MEMORY: &str = "the copy of a mapped file is in memory";

#[derive(Debug, Default)]
pub(crate) struct Contents {
    model: MemFile,
    copy: Option<File>,
    /// Whether programs may have changed the copy.
    is_mapped_for_writing: bool,
}

/// No program has mapped a clone, so that has no copy.
impl Clone for Contents {
    fn clone(&self) -> Contents {
        let mut model = self.model.clone();
        if let Some(copy) = self.copy.as_ref().filter(|_| self.is_mapped_for_writing) {
            write_changes(copy, &mut model);
        }
        Contents { model, ..Contents::default() }
    }
}

impl Contents {
    pub(crate) fn of(bytes: &[u8]) -> Contents {
        let mut contents = Contents::default();
        contents.write(0, bytes);
        contents
    }

    pub(super) fn len(&self) -> u64 {
        self.model.len()
    }

    pub(super) fn read(&self, offset: u64, len: usize) -> Vec<u8> {
        let mut bytes = Vec::from(self.model.read(offset, len));
        if let Some(copy) = self.copy.as_ref().filter(|_| self.is_mapped_for_writing) {
            copy.read_exact_at(&mut bytes, offset).expect(IN_MEMORY);
        }
        bytes
    }

    pub(super) fn write(&mut self, offset: u64, bytes: &[u8]) {
        self.model.write(offset, bytes);
        self.copy.iter().for_each(|copy| copy.write_all_at(bytes, offset).expect(IN_MEMORY));
    }

    pub(super) fn set_len(&mut self, len: u64) {
        self.model.set_len(len);
        self.copy.iter().for_each(|copy| copy.set_len(len).expect(IN_MEMORY));
    }

    /// The file that programs map. `name` distinguishes it from others in their memory maps.
    pub(crate) fn copy_for_mapping(
        &mut self,
        name: &str,
        is_for_writing: bool,
    ) -> io::Result<&File> {
        if self.copy.is_none() {
            self.copy = Some(memfd_create(name, MemfdFlags::CLOEXEC)?.into());
            self.update_copy();
        }
        self.is_mapped_for_writing |= is_for_writing;
        Ok(self.copy.as_ref().expect("it was just made"))
    }

    pub(super) fn sync(&mut self) {
        self.update_model();
        self.model.sync();
    }

    /// Frees the undo data of a file that no fault can strike.
    pub(super) fn forget_history(&mut self) {
        self.model.sync();
    }

    /// The contents without the unwritten tail of zeros.
    pub(super) fn written(&mut self) -> Vec<u8> {
        self.update_model();
        self.model.read(0, self.model.data_end() as usize).into()
    }

    /// Lets a fault change the model.
    pub(super) fn undo<T>(&mut self, fault: impl FnOnce(&mut MemFile) -> T) -> T {
        self.update_model();
        let was_clean = self.model.is_clean();
        let result = fault(&mut self.model);
        if !was_clean {
            self.update_copy();
        }
        result
    }

    fn update_copy(&self) {
        let Some(copy) = &self.copy else { return };
        let written = self.model.read(0, self.model.data_end() as usize);
        let update = || {
            copy.set_len(written.len() as u64)?;
            copy.write_all_at(&written, 0)?;
            copy.set_len(self.model.len())
        };
        update().expect(IN_MEMORY);
    }

    fn update_model(&mut self) {
        if let Some(copy) = self.copy.as_ref().filter(|_| self.is_mapped_for_writing) {
            write_changes(copy, &mut self.model);
        }
    }
}

/// Applies the changes that programs made through their mappings to the model, as writes.
fn write_changes(copy: &File, model: &mut MemFile) {
    let mut offset = 0;
    while let Ok(start) = seek(copy, SeekFrom::Data(offset)) {
        let known = model.read(start, COMPARED_BYTES as usize);
        let mut stored = vec![0; known.len()];
        copy.read_exact_at(&mut stored, start).expect(IN_MEMORY);
        let sectors = known.chunks(SECTOR_BYTES as usize).zip(stored.chunks(SECTOR_BYTES as usize));
        for (at, (known, stored)) in (start..).step_by(SECTOR_BYTES as usize).zip(sectors) {
            if known != stored {
                model.write(at, stored);
            }
        }
        offset = start + COMPARED_BYTES;
    }
}
