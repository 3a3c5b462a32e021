//! Describes the calls from which sequences are drawn, as syzkaller does.
//!
//! On Linux a sequence must never wait for long in its first thread, and must stay in its folder,
//! on loopback and among its own processes.

use std::ops::Range;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::strategy::Union;
use syscalls::Sysno;

use super::program::{Argument, Call, ProgramPart, Variable};

const MAX_STEPS: usize = 60;
const MAX_CALLS_OF_CHILD: usize = 6;
/// What a call has not written keeps this value.
const UNWRITTEN: u8 = b'.';

/// The arguments of which one is drawn. A number stands for itself.
#[derive(Clone)]
pub(super) struct Choice(BoxedStrategy<Argument>);

/// One or more calls that are made together.
#[derive(Clone)]
pub(super) struct Description {
    pub(super) names: Vec<Sysno>,
    calls: BoxedStrategy<Vec<Call>>,
    weight: u32,
}

/// A part of Linux.
pub(super) struct Area {
    /// Each sequence begins with these.
    pub(super) first: Vec<Description>,
    pub(super) then: Vec<Description>,
}

/// `call!(read: fd(), output(8), 8)`
macro_rules! call {
    ($name:ident $(: $($argument:expr),*)?) => {
        $crate::differential::description::Description::new(
            syscalls::Sysno::$name,
            vec![$($($argument.into()),*)?],
        )
    };
}

/// Makes a list of [`Choice`]s.
macro_rules! choices {
    ($($choice:expr),* $(,)?) => {
        vec![$($crate::differential::description::Choice::from($choice)),*]
    };
}
pub(super) use {call, choices};

impl From<Argument> for Choice {
    fn from(argument: Argument) -> Choice {
        Choice(Just(argument).boxed())
    }
}

macro_rules! numbers {
    ($($kind:ty),*) => {$(
        impl From<$kind> for Choice {
            fn from(number: $kind) -> Choice {
                Argument::Number(number as i64).into()
            }
        }
    )*};
}
numbers!(i32, u32, i64, u64);

impl From<Range<i64>> for Choice {
    fn from(numbers: Range<i64>) -> Choice {
        Choice(numbers.prop_map(Argument::Number).boxed())
    }
}

impl<T: Into<Choice>, const N: usize> From<[T; N]> for Choice {
    fn from(choices: [T; N]) -> Choice {
        one_of(choices.map(Into::into).into())
    }
}

/// The text, with a zero at its end.
impl From<&str> for Choice {
    fn from(text: &str) -> Choice {
        Argument::Bytes([text.as_bytes(), &[0]].concat(), Vec::new()).into()
    }
}

/// Its value.
impl From<Variable> for Choice {
    fn from(variable: Variable) -> Choice {
        Argument::Value(variable).into()
    }
}

pub(super) fn one_of(choices: Vec<Choice>) -> Choice {
    Choice(Union::new(choices.into_iter().map(|choice| choice.0)).boxed())
}

/// `always`, and up to two of the others.
pub(super) fn flags(always: i32, others: &[i32]) -> Choice {
    let combine = move |flags: Vec<i32>| flags.into_iter().fold(always, |all, flag| all | flag);
    let flags = vec(select(others.to_vec()), 0..3).prop_map(combine);
    Choice(flags.prop_map(|flags| Argument::Number((flags as u32).into())).boxed())
}

/// One of the first descriptors that a sequence opens. Linux and the simulator number them alike.
pub(super) fn fd() -> Choice {
    (3..9).into()
}

/// Letters for a call to read.
pub(super) fn input(len: usize) -> Choice {
    let letters =
        move |first: u8| (0..len).map(|at| b'a' + ((usize::from(first) + at) % 26) as u8).collect();
    Choice((0..26_u8).prop_map(move |first| Argument::Bytes(letters(first), Vec::new())).boxed())
}

/// Memory for a call to write, all of which is compared.
pub(super) fn output(len: usize) -> Choice {
    fields(len, std::slice::from_ref(&(0..len)))
}

/// Like [`output`], if only some ranges of bytes are the same each time.
pub(super) fn fields(len: usize, compared: &[Range<usize>]) -> Choice {
    Argument::Bytes(vec![UNWRITTEN; len], compared.to_vec()).into()
}

/// A structure of 64-bit fields, and the ranges of its bytes that are compared afterwards.
pub(super) fn words(words: Vec<Choice>, compared: &[Range<usize>]) -> Choice {
    let (words, compared) = (Vec::from_iter(words.into_iter().map(|it| it.0)), compared.to_vec());
    Choice(words.prop_map(move |words| Argument::Words(words, compared.clone())).boxed())
}

/// A word of two 32-bit numbers.
pub(super) fn halves(low: impl Into<Choice>, high: impl Into<Choice>) -> Choice {
    let join = |halves| match halves {
        (Argument::Number(low), Argument::Number(high)) => {
            Argument::Number(low & 0xffff_ffff | high << 32)
        }
        other => panic!("{other:?} are not both numbers"),
    };
    Choice((low.into().0, high.into().0).prop_map(join).boxed())
}

/// A few of these, in any order.
pub(super) fn some(descriptions: Vec<Description>) -> Description {
    let calls = vec(any_of(&descriptions), 0..8).prop_map(|calls| calls.concat()).boxed();
    Description {
        names: descriptions.into_iter().flat_map(|it| it.names).collect(),
        calls,
        weight: 1,
    }
}

fn any_of(descriptions: &[Description]) -> Union<BoxedStrategy<Vec<Call>>> {
    Union::new_weighted(descriptions.iter().map(|it| (it.weight, it.calls.clone())).collect())
}

impl Description {
    pub(super) fn new(name: Sysno, arguments: Vec<Choice>) -> Description {
        let arguments = Vec::from_iter(arguments.into_iter().map(|choice| choice.0));
        let call = move |arguments| vec![Call::new(name, arguments)];
        Description { names: vec![name], calls: arguments.prop_map(call).boxed(), weight: 1 }
    }

    fn change_last(self, change: impl Fn(&mut Call) + 'static) -> Description {
        let change = move |mut calls: Vec<Call>| {
            change(calls.last_mut().unwrap());
            calls
        };
        Description { calls: self.calls.prop_map(change).boxed(), ..self }
    }

    /// Only the success is compared, since the result is an id, an address or a time.
    pub(super) fn varies(self) -> Description {
        self.change_last(|call| call.varies = true)
    }

    /// Later calls can use the result, which varies.
    pub(super) fn saves(self, variable: Variable) -> Description {
        self.varies().change_last(move |call| call.saves = Some(variable))
    }

    /// A second thread makes the call, and may wait in it while the first makes those that follow.
    /// A signal ends it if they do not.
    pub(super) fn waits(self) -> Description {
        self.change_last(|call| call.waits = true)
    }

    pub(super) fn and(self, next: Description) -> Description {
        let calls = (self.calls, next.calls).prop_map(|(first, next)| [first, next].concat());
        Description { names: [self.names, next.names].concat(), calls: calls.boxed(), ..self }
    }

    /// It is drawn this many times as often.
    pub(super) fn times(self, weight: u32) -> Description {
        Description { weight, ..self }
    }
}

impl Area {
    pub(super) fn sequences(&self) -> impl Strategy<Value = Vec<ProgramPart>> + use<> {
        let first = Vec::from_iter(self.first.iter().map(|it| it.calls.clone()));
        let any = any_of(&self.then);
        let child = vec(any.clone(), 0..MAX_CALLS_OF_CHILD)
            .prop_map(|calls| ProgramPart::Child(calls.concat()));
        let step = prop_oneof![19 => any.prop_map(ProgramPart::Calls), 1 => child];
        (first, vec(step, 0..MAX_STEPS))
            .prop_map(|(first, steps)| [vec![ProgramPart::Calls(first.concat())], steps].concat())
    }
}
