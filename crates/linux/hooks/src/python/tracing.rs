//! The events of CPython 3.8 to 3.11, from a profile function and a trace function.
//!
//! The first sees functions begin and built-in ones return. The second sees the instructions of
//! watched code, and finds all other points. A thread has one function of each kind, and the
//! program's own come first: under coverage.py only the profile function remains.

use core::ffi::c_void;

use super::api::{self, Name, Object, Pointer, minor_version};
use super::switch_points::{self, F_BACK, offset_of};
use super::watched_code::is_watched;
use crate::global::Global;

/// The kinds of events, from `pystate.h`.
const CALL: i32 = 0;
const LINE: i32 = 2;
const RETURN: i32 = 3;
const C_RETURN: i32 = 6;
const OPCODE: i32 = 7;
/// `CO_GENERATOR`, `CO_COROUTINE` and `CO_ASYNC_GENERATOR`.
const GENERATOR_FLAGS: u32 = 0x20 | 0x80 | 0x200;

/// Opcodes, from `opcode.h`. These versions no longer change.
const EXTENDED_ARG: u8 = 144;
const JUMP_ABSOLUTE: u8 = 113;
/// `CALL_FUNCTION`, its forms `_KW` and `_EX`, and `CALL_METHOD`.
const CALLS_UNTIL_3_10: [u8; 4] = [131, 141, 142, 161];
/// `CALL` and `CALL_FUNCTION_EX`.
const CALLS_OF_3_11: [u8; 2] = [171, 142];
/// `JUMP_ABSOLUTE`, `POP_JUMP_IF_FALSE` and `POP_JUMP_IF_TRUE`.
const JUMPS_OF_3_10: [u8; 3] = [JUMP_ABSOLUTE, 114, 115];
/// `JUMP_BACKWARD`, and the four forms of `POP_JUMP_BACKWARD_IF`.
const JUMPS_OF_3_11: [u8; 5] = [140, 173, 174, 175, 176];
/// The loads and stores of items, names, attributes, globals and cells, and `DELETE_SUBSCR`.
const ACCESSES_UNTIL_3_9: [u8; 11] = [25, 60, 101, 90, 106, 95, 116, 97, 136, 137, 61];
/// No switch comes before `SETUP_FINALLY`, `SETUP_WITH`, `BEFORE_ASYNC_WITH` and `YIELD_FROM`.
const UNINTERRUPTED_UNTIL_3_10: [u8; 4] = [122, 143, 52, 72];

static CO_CODE: Name = Name::new(c"co_code");
static CO_FLAGS: Name = Name::new(c"co_flags");
static F_TRACE_OPCODES: Name = Name::new(c"f_trace_opcodes");
/// The address of a frame and the offset of its last instruction, unless anything has happened
/// since that instruction began.
static PREVIOUS: Global<Option<(u64, u32)>> = Global::new(None);

/// Holds for the present thread, and for the one that it is about to start.
pub(super) fn install() {
    // The interpreter makes a thread's state before the thread.
    api::watch_newest_thread(profile, trace);
    let is_free =
        |getter| Object::of_sys(getter).and_then(|it| it.call([])).is_some_and(|it| it.is_none());
    if is_free(c"getprofile") {
        api::set_profile(profile);
    }
    if is_free(c"gettrace") {
        api::set_trace(trace);
    }
}

extern "C" fn profile(_: *const c_void, frame: Pointer, event: i32, _: *const c_void) -> i32 {
    // SAFETY: The frame is running.
    let frame = unsafe { Object::borrowed(frame) };
    if event == C_RETURN {
        // The trace function must not report the same point.
        PREVIOUS.set(None);
        if offset_of(&frame).is_some_and(|call| may_switch_before(&frame, call + 2)) {
            switch_points::reach(&frame);
        }
    } else if event == CALL && may_switch_at_entry(&frame) {
        switch_points::enter_function(&frame);
    }
    0
}

extern "C" fn trace(_: *const c_void, frame: Pointer, event: i32, _: *const c_void) -> i32 {
    // SAFETY: The frame is running.
    let frame = unsafe { Object::borrowed(frame) };
    #[cfg(not(without_coverage))]
    super::line_events::note_event(&frame, event);
    let position = |frame: &Object| Some((frame.address(), offset_of(frame)?));
    let previous = PREVIOUS.get().filter(|it| it.0 == frame.address()).map(|it| it.1);
    match event {
        LINE if previous.is_none() && frame.code().is_some_and(|it| is_watched(&it)) => {
            frame.set_true(&F_TRACE_OPCODES);
        }
        LINE => {}
        OPCODE => {
            let present = position(&frame);
            if let Some((from, (_, to))) = previous.zip(present)
                && may_switch_between(&frame, from, to)
            {
                switch_points::reach(&frame);
            }
            PREVIOUS.set(present);
        }
        // These versions end a call of Python's functions like any other.
        RETURN if minor_version() <= 10 => {
            let caller = frame.get(&F_BACK).filter(|it| !it.is_none());
            PREVIOUS.set(caller.as_ref().and_then(position));
        }
        _ => PREVIOUS.set(None),
    }
    0
}

/// A generator has this event also when it goes on after `await` or by `throw`, with no switch.
fn may_switch_at_entry(frame: &Object) -> bool {
    let flags = frame.code().and_then(|code| code.get(&CO_FLAGS)?.to_number());
    flags.is_some_and(|it| it & GENERATOR_FLAGS == 0) && may_switch_before(frame, 0)
}

fn may_switch_before(frame: &Object, offset: u32) -> bool {
    minor_version() > 10
        || instruction_at(frame, offset).is_some_and(|it| !UNINTERRUPTED_UNTIL_3_10.contains(&it.0))
}

/// Whether the interpreter could switch after the instruction at `from`, which has led to `to`.
fn may_switch_between(frame: &Object, from: u32, to: u32) -> bool {
    let Some((opcode, end)) = instruction_at(frame, from) else { return false };
    let has_jumped = to != end;
    let looks_for_request = match minor_version() {
        // These look after most instructions. Only the ones matter that other threads can notice.
        ..=9 => {
            opcode == JUMP_ABSOLUTE
                || ACCESSES_UNTIL_3_9.contains(&opcode)
                || CALLS_UNTIL_3_10.contains(&opcode)
        }
        10 if has_jumped => JUMPS_OF_3_10.contains(&opcode),
        10 => CALLS_UNTIL_3_10.contains(&opcode),
        _ if has_jumped => JUMPS_OF_3_11.contains(&opcode),
        // A function of Python that only makes a generator has had no event, and no switch.
        // SAFETY: This is 3.11, and the call has left its result on the stack.
        _ => CALLS_OF_3_11.contains(&opcode) && !unsafe { top_of_stack(frame) }.is_generator(),
    };
    looks_for_request && may_switch_before(frame, to)
}

/// The opcode of an instruction, and the offset of its end.
fn instruction_at(frame: &Object, offset: u32) -> Option<(u8, u32)> {
    let code = frame.code()?.get(&CO_CODE)?;
    let rest = code.to_bytes()?.get(offset as usize..)?;
    let mut opcodes = rest.iter().copied().zip(offset..).step_by(2);
    let (opcode, _) = opcodes.find(|it| it.0 != EXTENDED_ARG)?;
    // In 3.11 zeros follow as room for a cache.
    Some((opcode, opcodes.find(|it| it.0 != 0).map_or(u32::MAX, |it| it.1)))
}

/// # Safety
/// The frame has to be one of 3.11 within a trace function, with an object on its stack.
unsafe fn top_of_stack(frame: &Object) -> Object {
    // The offsets of these fields, from `pycore_frame.h`.
    const F_FRAME: u64 = 24;
    const STACKTOP: u64 = 64;
    const LOCALSPLUS: u64 = 72;
    // SAFETY: The interpreter stores the stack's height before it calls a trace function.
    unsafe {
        let data = *((frame.address() + F_FRAME) as *const u64);
        let height = *((data + STACKTOP) as *const u32);
        Object::borrowed(*((data + LOCALSPLUS) as *const Pointer).add(height as usize - 1))
    }
}
