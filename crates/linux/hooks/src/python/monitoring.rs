//! The events of CPython 3.12 and later, from `sys.monitoring`. These versions switch threads when a
//! function begins, after a call of anything but a function of Python, and at a jump backwards.

use core::ffi::c_void;

use super::api::{Method, Name, Object, Pointer};
use super::switch_points;
use super::watched_code::is_watched;
use crate::global::Global;

/// PEP 669 gives the other ids to debuggers, coverage, profilers and optimisers.
const FREE_TOOL_IDS: [i64; 2] = [4, 3];

static CALLBACKS: [(Name, Method); 5] = [
    (Name::new(c"PY_START"), Method::new(on_start)),
    (Name::new(c"JUMP"), Method::new(on_jump)),
    // The next three can be switched on only together.
    (Name::new(c"CALL"), Method::new(on_call)),
    (Name::new(c"C_RETURN"), Method::new(on_c_return)),
    (Name::new(c"C_RAISE"), Method::new(ignore)),
];
static IS_INSTALLED: Global<bool> = Global::new(false);

/// Holds for all threads.
pub(super) fn install() -> Option<()> {
    if IS_INSTALLED.replace(true) {
        return Some(());
    }
    let monitoring = Object::of_sys(c"monitoring")?;
    let member = |name| monitoring.get(&Name::new(name));
    let claim =
        |id| member(c"use_tool_id")?.call([Object::integer(id)?, Object::string(c"quorate")?]);
    let tool = FREE_TOOL_IDS.into_iter().find(|id| claim(*id).is_some())?;
    let mut all = 0;
    for (name, method) in &CALLBACKS {
        let event = member(c"events")?.get(name)?;
        all |= event.to_number()?;
        member(c"register_callback")?.call([
            Object::integer(tool)?,
            event,
            Object::function(method)?,
        ])?;
    }
    member(c"set_events")?.call([Object::integer(tool)?, Object::integer(all.into())?]).map(drop)
}

extern "C" fn on_start(_: *const c_void, _: *const Pointer, _: usize) -> Option<Object> {
    Object::current_frame().inspect(switch_points::enter_function);
    Object::none()
}

extern "C" fn on_jump(_: *const c_void, arguments: *const Pointer, _: usize) -> Option<Object> {
    // SAFETY: The event has these three arguments.
    let [code, from, to] = [0, 1, 2].map(|at| unsafe { Object::borrowed(*arguments.add(at)) });
    if to.to_number() > from.to_number() || !is_watched(&code) {
        return disable();
    }
    Object::current_frame().inspect(switch_points::reach);
    Object::none()
}

extern "C" fn on_call(_: *const c_void, arguments: *const Pointer, _: usize) -> Option<Object> {
    // SAFETY: The first argument of each event is its code.
    let code = unsafe { Object::borrowed(*arguments) };
    if is_watched(&code) { Object::none() } else { disable() }
}

extern "C" fn on_c_return(_: *const c_void, _: *const Pointer, _: usize) -> Option<Object> {
    Object::current_frame().inspect(switch_points::reach);
    Object::none()
}

extern "C" fn ignore(_: *const c_void, _: *const Pointer, _: usize) -> Option<Object> {
    Object::none()
}

/// The result after which an instruction has no more events.
pub(super) fn disable() -> Option<Object> {
    static DISABLE: Name = Name::new(c"DISABLE");
    Object::of_sys(c"monitoring").and_then(|it| it.get(&DISABLE)).or_else(Object::none)
}
