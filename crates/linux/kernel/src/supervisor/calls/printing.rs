//! Passes on what a program writes to one of its job's outputs.

use crate::kernel::output::Output;
use crate::kernel::world::World;
use crate::supervisor::answer::{Answer, NoResult};

pub(super) fn print(world: &mut World, output: &mut Output, bytes: &[u8]) -> Answer {
    world.printed.add(bytes).map_err(|limit| NoResult::Refused {
        action: format!("goes on printing, and the run's programs have printed {limit}"),
        remedy: "lower its level of logging, or send its output to /dev/null",
    })?;
    output.write(bytes, world.now, &mut world.notices);
    world.hash_bytes(bytes);
    Ok(bytes.len() as u64)
}
