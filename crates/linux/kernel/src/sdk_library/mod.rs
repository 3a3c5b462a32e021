//! The library through which Antithesis' SDKs draw random numbers and send their messages.
//!
//! An SDK that finds no library seeds a generator of its own, once. Runs that share their start
//! would then share all its numbers. With this library each draw is a call of `getrandom`, and so
//! follows the seed of the run's present branch.
//!
//! The code has no state, and calls no other library. So it suits any C library, and needs no care
//! in a checkpoint.

use std::path::Path;
use std::sync::LazyLock;

use crate::shared_object;

/// The SDKs load the first. The dynamic linker tries the second before it, for a program that was
/// linked with the library, and `/lib` is mostly a link to `/usr/lib`.
const PATHS: [&str; 2] = ["/usr/lib/libvoidstar.so", "/lib/libvoidstar.so"];

/// The number of its messages, beside those of [`quorate_hooks::protocol`]. The arguments are the
/// address and the length of a text.
pub(crate) const SEND_MESSAGE: u64 = 0x5100;

/// The contents of the library's file.
pub(crate) static IMAGE: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let functions = FUNCTIONS.map(|(name, offset)| match name {
        "fuzz_json_data" => (name, CODE.len() as u64),
        _ => (name, offset),
    });
    shared_object::library("libvoidstar.so", &[&CODE[..], &SEND_IN_CARRIER].concat(), &functions)
});

/// The same for runs with the host's layout.
pub(crate) static IMAGE_WITHOUT_CARRIER: LazyLock<Vec<u8>> =
    LazyLock::new(|| shared_object::library("libvoidstar.so", &CODE, &FUNCTIONS));

/// Where the code has a function that only returns 0. To the callers of `notify_coverage` that
/// means that they need not report the same edge again.
const RETURN_ZERO: u64 = 0x38;

/// The functions of Antithesis' `instrumentation.h`, and where the code has each.
const FUNCTIONS: [(&str, u64); 20] = [
    ("fuzz_get_random", 0x00),
    ("fuzz_getchar", 0x15),
    ("fuzz_coin_flip", 0x1e),
    ("fuzz_getblob", 0x27),
    ("fuzz_json_data", 0x31),
    ("fuzz_exit", 0x3b),
    // No message waits in a buffer, and the supervisor knows who has sent it.
    ("fuzz_flush", RETURN_ZERO),
    ("fuzz_set_source_name", RETURN_ZERO),
    // These attach data to Antithesis' own logs.
    ("fuzz_info_message", RETURN_ZERO),
    ("fuzz_info_data", RETURN_ZERO),
    ("fuzz_error_message", RETURN_ZERO),
    ("fuzz_error_data", RETURN_ZERO),
    ("fuzz_png", RETURN_ZERO),
    ("fuzz_bytes", RETURN_ZERO),
    ("fuzz_kv32_pairs", RETURN_ZERO),
    // The supervisor finds the coverage of machine code by breakpoints.
    ("init_coverage_module", RETURN_ZERO),
    ("notify_coverage", RETURN_ZERO),
    ("__sanitizer_cov_trace_pc_guard_init", RETURN_ZERO),
    ("__sanitizer_cov_trace_pc_guard", RETURN_ZERO),
    ("__sanitizer_cov_trace_pc_guard_internal", RETURN_ZERO),
];

/// No function has a frame, so a debugger finds its caller without tables.
#[rustfmt::skip]
const CODE: [u8; 0x42] = [
    // fuzz_get_random()
    0x48, 0x8d, 0x7c, 0x24, 0xf0,  // lea  rdi, [rsp - 16]    below the return address of the call
    0xbe, 0x08, 0x00, 0x00, 0x00,  // mov  esi, 8
    0xe8, 0x18, 0x00, 0x00, 0x00,  // call fuzz_getblob
    0x48, 0x8b, 0x44, 0x24, 0xf0,  // mov  rax, [rsp - 16]
    0xc3,                          // ret
    // fuzz_getchar()
    0xe8, 0xe6, 0xff, 0xff, 0xff,  // call fuzz_get_random
    0x0f, 0xb6, 0xc0, 0xc3,        // movzx eax, al; ret
    // fuzz_coin_flip()
    0xe8, 0xdd, 0xff, 0xff, 0xff,  // call fuzz_get_random
    0x83, 0xe0, 0x01, 0xc3,        // and  eax, 1; ret
    // fuzz_getblob(buffer, length)
    0x31, 0xd2,                    // xor  edx, edx
    0xb8, 0x3e, 0x01, 0x00, 0x00,  // mov  eax, SYS_getrandom
    0x0f, 0x05, 0xc3,              // syscall; ret
    // fuzz_json_data(message, length), without a carrier
    0xb8, 0x00, 0x51, 0x00, 0x00,  // mov  eax, SEND_MESSAGE
    0x0f, 0x05,                    // syscall
    // RETURN_ZERO
    0x31, 0xc0, 0xc3,              // xor  eax, eax; ret
    // fuzz_exit(code)
    0xb8, 0xe7, 0x00, 0x00, 0x00,  // mov  eax, SYS_exit_group
    0x0f, 0x05,                    // syscall
];

/// `fuzz_json_data(message, length)`.
#[rustfmt::skip]
const SEND_IN_CARRIER: [u8; 15] = [
    0x48, 0xb8, 0x27, 0x00, 0x00, 0x00, 0x00, 0x51, 0x00, 0x00,  // mov  rax, in_carrier(SEND_MESSAGE)
    0x0f, 0x05,                                                  // syscall
    0x31, 0xc0, 0xc3,                                            // xor  eax, eax; ret
];

pub(crate) fn is_at(path: &Path) -> bool {
    PATHS.iter().any(|own| path.as_os_str() == *own)
}
