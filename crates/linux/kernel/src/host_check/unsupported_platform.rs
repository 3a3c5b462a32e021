//! The verdict on systems that cannot run programs under quorate at all.

use std::env::consts::{ARCH, OS};

use quorate_base::Error;

use super::finding::Finding;

pub fn require(_hides_host: bool) -> Result<(), Error> {
    Err(unsupported())
}

pub fn new_plans_hide_host() -> bool {
    true
}

pub fn warnings() -> Vec<Error> {
    Vec::new()
}

pub fn findings() -> Vec<Finding> {
    vec![Finding::missing("Linux on x86-64", unsupported())]
}

pub fn unsupported() -> Error {
    let what = format!(
        "programs run under a seed only in Linux on x86-64, whose system calls quorate simulates, \
         and this is {OS} on {ARCH}"
    );
    Error::with_remedy(what, "use such a machine, real or virtual")
}
