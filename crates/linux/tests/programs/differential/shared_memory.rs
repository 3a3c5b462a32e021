//! Futexes, and System V's shared memory and semaphores.

use nix::libc::*;

use super::description::{Area, Choice, call, choices, fields, flags, one_of, output, some, words};
use super::program::{Argument, Variable};

const WORD: Variable = Variable(2);
const OTHER_WORD: Variable = Variable(3);
const ID: Variable = Variable(4);
const ATTACHED: Variable = Variable(5);

fn futex_operation(commands: impl IntoIterator<Item = i32>) -> Choice {
    one_of(commands.into_iter().map(|command| flags(command, &[FUTEX_PRIVATE_FLAG])).collect())
}

pub(super) fn futexes() -> Area {
    let word = || {
        one_of(choices![
            Argument::Address(WORD),
            Argument::Address(WORD),
            Argument::Address(OTHER_WORD),
            2
        ])
    };
    let value = || Choice::from([0, 1, 5, 0x3fff_f000]);
    let short = || words(choices![0, [0, 1000, 1000, -1]], &[]);
    let change =
        [FUTEX_OP_SET, FUTEX_OP_ADD, FUTEX_OP_ANDN, FUTEX_OP_XOR].map(|it| it << 28 | 5 << 12);
    Area {
        first: Vec::new(),
        then: vec![
            call!(futex: word(), futex_operation([FUTEX_WAIT, FUTEX_WAIT_BITSET]), value(), short(), 0, [-1, 1, 0]).times(4),
            call!(futex: word(), futex_operation([FUTEX_WAKE, FUTEX_WAKE_BITSET, 99]), 1, 0, 0, [1, 0]),
            call!(futex: word(), futex_operation([FUTEX_REQUEUE, FUTEX_CMP_REQUEUE]), [1, -1], 1, word(), value()),
            call!(futex: word(), futex_operation([FUTEX_WAKE_OP]), 1, 1, word(), change).times(2),
            call!(futex: 0x1000, futex_operation([FUTEX_WAIT, FUTEX_WAKE]), 0, words(choices![0, 0], &[])),
            call!(set_robust_list: 0, [24, 8]),
        ],
    }
}

/// Each object is private, and is removed right after its use.
pub(super) fn system_v() -> Area {
    let sembuf = |number: i64, change: i64, flags: i32| {
        number | (change & 0xffff) << 16 | i64::from(flags) << 32
    };
    let operation = || {
        let changes = [(0, 1), (0, -1), (1, 2), (1, -1), (0, 0), (1, 32_767), (3, 1)];
        let with =
            |flags| Choice::from(changes.map(|(number, change)| sembuf(number, change, flags)));
        one_of(choices![with(IPC_NOWAIT), with(IPC_NOWAIT | SEM_UNDO)])
    };
    let on_set = vec![
        call!(semop: ID, words(choices![operation(), 0], &[]), [1, 1, 1, 0]).times(3),
        call!(semtimedop: ID, words(choices![[sembuf(0, -1, 0), sembuf(1, 0, 0)]], &[]), 1, words(choices![0, [1000, -1]], &[])),
        call!(semctl: ID, 0..4, SETVAL, [0, 3, 32_768]),
        call!(semctl: ID, 0..4, [GETVAL, GETVAL, 99]),
        call!(semctl: ID, 0, SETALL, words(choices![[0, 0x2_0001, 0x8000]], &[])),
        call!(semctl: ID, 0, GETALL, output(8)).times(2),
        call!(semctl: ID, 0, IPC_STAT, fields(104, &[0..4, 20..24, 80..88])),
    ];
    let on_segment = vec![
        call!(shmat: ID, [0, 0, 0, 7], [0, SHM_RDONLY, SHM_REMAP]).saves(ATTACHED).times(2),
        call!(shmdt: ATTACHED),
        call!(shmctl: ID, [IPC_STAT, IPC_STAT, 99], fields(112, &[0..4, 20..24, 48..56, 88..96]))
            .times(2),
        call!(shmctl: ID, IPC_RMID, 0),
    ];
    let create = || flags(0o600, &[IPC_CREAT, IPC_EXCL, 0o040]);
    Area {
        first: Vec::new(),
        then: vec![
            call!(semget: IPC_PRIVATE, 1..4, create())
                .saves(ID)
                .and(some(on_set))
                .and(call!(semctl: ID, 0, IPC_RMID)),
            call!(shmget: IPC_PRIVATE, [1, 5000], create())
                .saves(ID)
                .and(some(on_segment))
                .and(call!(shmctl: ID, IPC_RMID, 0)),
            call!(semget: IPC_PRIVATE, [0, -1], create())
                .and(call!(shmget: IPC_PRIVATE, 0, create())),
        ],
    }
}
