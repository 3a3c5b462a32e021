//! The shared libraries that quorate puts on each machine.

use std::path::Path;

use crate::{COVERAGE_LIBRARY, HOOK_LIBRARY, sdk_library};

/// The contents of the library at a path. The trace of a stored run depends on their code, so a
/// plan without `hides_host` gets those of its time.
pub(crate) fn contents(path: &Path, hides_host: bool) -> Option<&'static [u8]> {
    let (of_sdks, of_runtimes) = match hides_host {
        true => (&sdk_library::IMAGE, quorate_hooks::LIBRARIES),
        false => (&sdk_library::IMAGE_WITHOUT_CARRIER, quorate_hooks::LIBRARIES_WITHOUT_CARRIER),
    };
    match path.to_str()? {
        HOOK_LIBRARY => Some(of_runtimes.hooks),
        COVERAGE_LIBRARY => Some(of_runtimes.coverage),
        _ => sdk_library::is_at(path).then(|| of_sdks.as_slice()),
    }
}
