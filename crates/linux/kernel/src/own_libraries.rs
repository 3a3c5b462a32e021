//! The shared libraries that quorate puts on each machine.

use std::path::Path;

use crate::host_files::{HostFiles, Use};
use crate::{COVERAGE_LIBRARY, HOOK_LIBRARY, JAVA_TESTS_LIBRARY, sdk_library};

/// The contents of the library at a path. They depend on the compiler that has built quorate, so an
/// archive brings its own.
pub(crate) fn contents<'a>(host: &'a HostFiles, path: &Path, hides_host: bool) -> Option<&'a [u8]> {
    let own = built_in(path, hides_host)?;
    host.note(path, Use::OwnLibrary(own));
    Some(host.copied().and_then(|it| it.libraries.get(path)).map_or(own, Vec::as_slice))
}

/// That of this build. A plan without `hides_host` gets one whose messages need no carrier.
fn built_in(path: &Path, hides_host: bool) -> Option<&'static [u8]> {
    let (of_sdks, of_runtimes) = match hides_host {
        true => (&sdk_library::IMAGE, quorate_hooks::LIBRARIES),
        false => (&sdk_library::IMAGE_WITHOUT_CARRIER, quorate_hooks::LIBRARIES_WITHOUT_CARRIER),
    };
    match path.to_str()? {
        HOOK_LIBRARY => Some(of_runtimes.hooks),
        COVERAGE_LIBRARY => Some(of_runtimes.coverage),
        JAVA_TESTS_LIBRARY => Some(quorate_hooks::JAVA_TESTS_LIBRARY),
        _ => sdk_library::is_at(path).then(|| of_sdks.as_slice()),
    }
}
