//! A copy of a binary's code that has the breakpoints, and that processes map instead of the original.
//!
//! Writing breakpoints into a process makes Linux copy every page of its code, at each start and
//! after each checkpoint. A change of the copy reaches all processes at once, except in the pages
//! that one has changed for itself. So a block also stops only the first node that reaches it.
//!
//! All runs of a tracer thread use the same copy, one after the other. A needless breakpoint changes
//! nothing, and each run sets all that it needs, so no run depends on those before it.
//!
//! A run begins with breakpoints on exactly the blocks that are not common. A hit removes one from
//! the copy only if no other process can need it. Pages that a process has changed, which `pagemap`
//! tells, get their breakpoints directly. The copy's name holds the original's path, for stack
//! traces and `/proc/self/maps`. Replays watch no blocks, so gdb and core files never meet a copy.

use std::cell::{Cell, RefCell};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::rc::Rc;
use std::sync::Arc;

use crate::PAGE_BYTES;
use crate::binary::Binary;
use crate::tracee::{INT3, Mapping, Tracee, Tracer, create_code_copy};

/// Mapping a copy takes about ten stops, which cost as much as writing this much code.
const MIN_CODE_BYTES: u64 = 128 << 10;

thread_local! {
    static COPIES: RefCell<Vec<Rc<CodeCopy>>> = const { RefCell::new(Vec::new()) };
}

#[derive(Debug)]
pub(super) struct CodeCopy {
    binary: Arc<Binary>,
    /// The part of the binary that it has. It lies at the same offsets in both files.
    offsets: Range<u64>,
    file: File,
    inode: u64,
    pages: RefCell<Vec<Page>>,
    /// The generation of the stalls whose breakpoints it has.
    generation: Cell<u64>,
}

/// The offsets of a page's breakpoints, in order.
#[derive(Clone, Debug, Default)]
struct Page {
    coverage: Vec<u32>,
    stalls: Vec<u32>,
}

impl CodeCopy {
    /// The copy behind a mapping, if there is one.
    pub(super) fn mapped_by(mapping: &Mapping) -> Option<Rc<CodeCopy>> {
        CodeCopy::find(|copy| mapping.is_code_copy && copy.inode == mapping.inode)
    }

    /// Replaces a process's code at these addresses with a copy, unless that would not pay or is
    /// not possible. The process loses the breakpoints that it had there.
    pub(super) fn map(
        binary: &Arc<Binary>,
        addresses: &Range<u64>,
        (tracee, tracer): (&mut Tracee, &mut Tracer),
        scratch: u64,
    ) -> Option<Rc<CodeCopy>> {
        let len = addresses.end - addresses.start;
        if len < MIN_CODE_BYTES || binary.blocks().is_empty() {
            return None;
        }
        // A process can unmap or protect its code without a stop.
        let mapping = tracee.mappings().into_iter().find(|it| it.addresses == *addresses)?;
        if mapping.path != binary.path || mapping.is_shared || mapping.is_writable {
            return None;
        }
        let offsets = mapping.offset..mapping.offset + len;
        let known = CodeCopy::find(|it| Arc::ptr_eq(&it.binary, binary) && it.offsets == offsets);
        let copy = known.or_else(|| CodeCopy::create(binary, offsets).ok())?;
        let original = binary.bytes_in(copy.offsets.clone());
        tracee.replace_code(tracer, scratch, &mapping, &copy.file, original).ok()?;
        Some(copy)
    }

    fn find(is_meant: impl Fn(&CodeCopy) -> bool) -> Option<Rc<CodeCopy>> {
        COPIES.with_borrow(|all| all.iter().find(|copy| is_meant(copy)).cloned())
    }

    fn create(binary: &Arc<Binary>, offsets: Range<u64>) -> io::Result<Rc<CodeCopy>> {
        let file = create_code_copy(&binary.path)?;
        let code = binary.bytes_in(offsets.clone());
        file.write_all_at(code, offsets.start)?;
        let copy = Rc::new(CodeCopy {
            binary: Arc::clone(binary),
            offsets,
            inode: file.metadata()?.ino(),
            file,
            pages: vec![Page::default(); code.len().div_ceil(PAGE_BYTES as usize)].into(),
            generation: Cell::new(0),
        });
        COPIES.with_borrow_mut(|all| all.push(Rc::clone(&copy)));
        Ok(copy)
    }

    /// Replaces the breakpoints for coverage. The offsets are in order, and each comes once.
    pub(super) fn set_coverage(&self, offsets: &[u32]) {
        self.change_pages(offsets, |page, wanted| {
            let is_changed = page.coverage != wanted;
            if is_changed {
                wanted.clone_into(&mut page.coverage);
            }
            is_changed
        });
    }

    /// Adds breakpoints for stalls, and removes those of other generations. The offsets are in order.
    pub(super) fn add_stalls(&self, generation: u64, offsets: &[u32]) {
        let is_new = self.generation.replace(generation) != generation;
        self.change_pages(offsets, |page, wanted| {
            let is_outdated = is_new && !page.stalls.is_empty();
            if is_outdated {
                page.stalls.clear();
            }
            let lacks_some = wanted.iter().any(|it| page.stalls.binary_search(it).is_err());
            if lacks_some {
                page.stalls.extend(wanted);
                page.stalls.sort_unstable();
                page.stalls.dedup();
            }
            is_outdated || lacks_some
        });
    }

    /// Gives `change` each page with the offsets in it, and writes those for which it returns true.
    fn change_pages(&self, offsets: &[u32], change: impl Fn(&mut Page, &[u32]) -> bool) {
        let mut rest =
            &offsets[offsets.partition_point(|it| u64::from(*it) < self.offsets.start)..];
        let starts = self.offsets.clone().step_by(PAGE_BYTES as usize);
        for (page, start) in self.pages.borrow_mut().iter_mut().zip(starts) {
            let end = start + PAGE_BYTES;
            let count = rest.iter().take_while(|it| u64::from(**it) < end).count();
            if change(page, &rest[..count]) {
                let mut bytes = self.binary.bytes_in(start..end).to_vec();
                for offset in page.coverage.iter().chain(&page.stalls) {
                    bytes[(u64::from(*offset) - start) as usize] = INT3;
                }
                self.write(start, &bytes);
            }
            rest = &rest[count..];
        }
    }

    /// The breakpoints for coverage in the page that has an offset.
    pub(super) fn coverage_in_page(&self, offset: u32) -> Vec<u32> {
        self.with_page(offset, |page| page.coverage.clone()).unwrap_or_default()
    }

    /// Removes a breakpoint of either kind. `hidden` is the program's own byte.
    pub(super) fn remove(&self, offset: u32, hidden: u8) {
        self.with_page(offset, |page| {
            for offsets in [&mut page.coverage, &mut page.stalls] {
                if let Ok(position) = offsets.binary_search(&offset) {
                    offsets.remove(position);
                    self.write(offset.into(), &[hidden]);
                }
            }
        });
    }

    pub(super) fn has_stall(&self, offset: u32) -> bool {
        self.with_page(offset, |page| page.stalls.contains(&offset)).unwrap_or(false)
    }

    fn with_page<T>(&self, offset: u32, work: impl FnOnce(&mut Page) -> T) -> Option<T> {
        let number = u64::from(offset).checked_sub(self.offsets.start)? / PAGE_BYTES;
        self.pages.borrow_mut().get_mut(number as usize).map(work)
    }

    pub(super) fn write(&self, offset: u64, bytes: &[u8]) {
        self.file.write_all_at(bytes, offset).expect("the pages are in memory");
    }
}
