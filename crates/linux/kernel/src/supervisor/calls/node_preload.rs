//! Gets the adapter of Node's test frameworks into a Node whose script has replaced `NODE_OPTIONS`.
//!
//! Jest's manual tells projects with ES modules to do so.

use crate::supervisor::call::Call;
use crate::{NODE_PRELOAD_FILE, TEST_ORDER_FILE};

pub(super) fn is_provided(call: &Call<'_>) -> bool {
    call.kernel.provides_file(call.node, NODE_PRELOAD_FILE.as_ref())
}

/// What takes the place of the first argument of a program that is no script, if it is such a Node.
/// `arguments` and `environment` are the addresses of its lists.
pub(super) fn first_arguments(
    call: &Call<'_>,
    name: &str,
    arguments: u64,
    environment: u64,
) -> Option<Vec<Vec<u8>>> {
    // Once the tests have begun, it is one of them that starts this Node.
    let have_tests_begun =
        call.kernel.was_provided_file_opened(call.node, TEST_ORDER_FILE.as_ref());
    if name != "node" || !is_provided(call) || have_tests_begun {
        return None;
    }
    let options = texts_at(call, environment).find(|it| it.starts_with(b"NODE_OPTIONS="))?;
    if String::from_utf8_lossy(&options).contains(NODE_PRELOAD_FILE) {
        return None;
    }
    Some(vec![texts_at(call, arguments).next()?, format!("--require={NODE_PRELOAD_FILE}").into()])
}

/// It leaves out a text that cannot be read.
fn texts_at(call: &Call<'_>, list: u64) -> impl Iterator<Item = Vec<u8>> {
    let entries = (list..u64::MAX).step_by(size_of::<u64>());
    let addresses = entries.map_while(|entry| call.memory.read_words(entry).ok());
    addresses
        .take_while(|[address]| *address != 0)
        .filter_map(|[address]| call.memory.read_c_string(address).ok())
}
