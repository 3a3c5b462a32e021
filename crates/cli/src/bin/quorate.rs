//! The one binary. Its code is a library, so that `quorate-harness` can build it into a test.

use std::process::ExitCode;

/// The allocators of musl and glibc cost a busy server, and the simulator, a tenth of their time or
/// more.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    quorate::main()
}
