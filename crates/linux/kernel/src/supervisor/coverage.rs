//! The basic blocks of programs as features of the search.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use quorate_coverage::{Coverage, FeatureKind};
use quorate_world::NodeId;

use crate::binary::Binary;
use crate::kernel::Kernel;

/// Which code a run watches.
#[derive(Clone, Debug)]
pub struct CodeWatch {
    /// The ids of the features that need no breakpoint.
    pub common: Arc<BTreeSet<u64>>,
    /// The machines below this one are watched.
    pub machines: NodeId,
    /// The paths of the binaries that it has watched.
    pub programs: BTreeSet<String>,
}

/// The name of the feature of a basic block. Those of one binary lie together.
fn block_name(binary: &Binary, offset: u32) -> u64 {
    u64::from(binary.id) << 32 | u64::from(offset)
}

impl CodeWatch {
    /// Notes a binary by the name under which it was started, if that is a link beside it: Debian's
    /// `redis-server` is a link to `redis-check-rdb`.
    pub(super) fn note_program(&mut self, binary: &Binary, process: &str) {
        let link = binary.path.with_file_name(process);
        let is_link = link.is_symlink() && link.canonicalize().is_ok_and(|it| it == binary.path);
        let path = if is_link { &link } else { &binary.path };
        self.programs.insert(path.display().to_string());
    }

    /// Notes the hit of a breakpoint. Whether a common block still has one depends on earlier runs,
    /// so that is no feature.
    pub(super) fn note_hit(&self, binary: &Binary, offset: u32, kernel: &mut Kernel) {
        let name = block_name(binary, offset);
        if binary.blocks().binary_search(&offset).is_ok() && !self.common.contains(&(name << 8)) {
            kernel.world.note_feature(FeatureKind::Code, name, 0);
        }
    }

    /// The blocks that need a breakpoint.
    pub(super) fn unknown_blocks(&self, binary: &Binary, kernel: &Kernel) -> Vec<u32> {
        let ids = block_name(binary, 0) << 8..=block_name(binary, u32::MAX) << 8;
        let mut known = Vec::from_iter(
            self.common
                .range(ids.clone())
                .chain(kernel.world.features.seen.range(ids))
                .map(|id| (id >> 8) as u32),
        );
        known.sort();
        let mut known = known.into_iter().peekable();
        let is_unknown = |offset: &u32| {
            while known.next_if(|it| it < offset).is_some() {}
            known.peek() != Some(offset)
        };
        binary.blocks().iter().copied().filter(is_unknown).collect()
    }
}

/// The functions of a program that no run has entered.
pub fn coverage_of(program: &Path, is_reached: &dyn Fn(u64) -> bool) -> Option<Coverage> {
    let binary = Binary::at(&program.canonicalize().ok()?)?;
    let shown = program.file_name()?.to_string_lossy().into_owned();
    let (mut count, mut unreached) = (0, BTreeSet::new());
    for function in
        binary.own_functions().filter(|it| binary.blocks().binary_search(&it.offset).is_ok())
    {
        count += 1;
        if !binary
            .blocks_of(function)
            .iter()
            .any(|block| is_reached(block_name(&binary, *block) << 8))
        {
            unreached.insert((binary.name_of(function), function.offset));
        }
    }
    let unreached = unreached.into_iter().map(|(name, _)| name).collect();
    (count > 0).then(|| Coverage::new(shown, count, unreached))
}
