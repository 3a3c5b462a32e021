//! What a thread does at a point at which the interpreter could take the GIL from it.

use super::api::{self, Name, Object};
use super::watched_code::{CO_FILENAME, is_watched};
use crate::events;
use crate::protocol::{BEGIN_STALL, PYTHON_EVENT};

/// About what CPython takes for a few lines without hooks, on a slow machine.
const EVENT_NANOS: u64 = 250;

pub(super) static F_BACK: Name = Name::new(c"f_back");
static F_LASTI: Name = Name::new(c"f_lasti");
static F_LINENO: Name = Name::new(c"f_lineno");
static CO_NAME: Name = Name::new(c"co_name");

/// A function begins. That counts as a place of its caller, so a call of the standard library has
/// one too.
pub(super) fn enter_function(frame: &Object) {
    events::pass_time(EVENT_NANOS);
    let caller = frame.get(&F_BACK).filter(|it| !it.is_none());
    if caller.and_then(|caller| offer_stall(&caller, true)).is_none() {
        offer_stall(frame, true);
    }
}

/// Any other point.
pub(super) fn reach(frame: &Object) {
    events::pass_time(EVENT_NANOS);
    offer_stall(frame, false);
}

/// The offset of a frame's present instruction in bytes.
pub(super) fn offset_of(frame: &Object) -> Option<u32> {
    frame.get(&F_LASTI)?.to_number()
}

/// `None` if the frame is not watched.
fn offer_stall(frame: &Object, is_entry: bool) -> Option<()> {
    let code = frame.code().filter(is_watched)?;
    // Offsets are even.
    let place = offset_of(frame).unwrap_or(0) | u32::from(is_entry);
    if !events::count(code.address(), place) {
        return Some(());
    }
    let file = code.get(&CO_FILENAME)?;
    let function = code.get(&CO_NAME)?;
    let line = frame.get(&F_LINENO)?.to_number().unwrap_or(0);
    let names = [file.to_text()?, function.to_text()?].map(|it| it.as_ptr() as u64);
    if events::report(PYTHON_EVENT, [names[0], names[1], line.into(), place.into()]).must_stall {
        api::without_gil(|| {
            events::report(BEGIN_STALL, [0; 4]);
        });
    }
    Some(())
}
