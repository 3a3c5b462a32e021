//! The files of `testdata`, which a proxy has recorded between real clients and servers. A blank
//! line separates two connections.

use std::sync::LazyLock;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;

use crate::{Write, connection, exchanges, lines, writes};

macro_rules! recordings {
    ($($name:literal),+) => {
        &[$(($name, include_str!(concat!("../../testdata/", $name, ".txt")))),+]
    };
}

pub(crate) const RECORDINGS: &[(&str, &str)] = recordings![
    "grpc",
    "http1",
    "http2",
    "mysql_client",
    "mysql_prepared",
    "postgres_psql",
    "postgres_psycopg",
    "redis",
    "redis_replica",
    "tls",
    "websocket"
];
/// All recorded clients have used it.
pub(crate) const PASSWORD: &str = "hunter2";

pub(crate) static CONNECTIONS: LazyLock<Vec<Vec<Write>>> = LazyLock::new(|| {
    RECORDINGS.iter().flat_map(|(_, file)| file.split("\n\n")).map(writes).collect()
});

/// A recorded connection with a few wrong bytes.
pub(crate) fn damaged_writes() -> impl Strategy<Value = Vec<Write>> {
    let changes = vec(any::<(Index, Index, u8, u8)>(), 1..6);
    (any::<Index>(), changes).prop_map(|(chosen, changes)| {
        let mut writes = chosen.get(&CONNECTIONS).clone();
        for (write, offset, kind, byte) in changes {
            let (_, bytes) = write.get_mut(&mut writes);
            let offset = offset.index(bytes.len());
            match kind % 8 {
                0 => bytes.truncate(offset + 1),
                1 => bytes.insert(offset, byte),
                2 => bytes.iter_mut().skip(offset).take(8).for_each(|it| *it = u8::MAX),
                _ => bytes[offset] = byte,
            }
        }
        writes
    })
}

#[test]
fn real_traffic_is_shown_as_requests_and_answers_without_passwords() {
    for (name, file) in RECORDINGS {
        let show = |script| lines(connection(&writes(script), usize::MAX)).join("\n");
        let shown = Vec::from_iter(file.split("\n\n").map(show)).join("\n\n");
        assert!(!shown.contains(PASSWORD), "{shown}");
        insta::assert_snapshot!(*name, shown);
    }
}

#[test]
fn a_connection_that_ends_after_any_write_shows_no_password() {
    for writes in &*CONNECTIONS {
        for count in 0..writes.len() {
            let shown = lines(connection(&writes[..count], usize::MAX)).join("\n");
            assert!(!shown.contains(PASSWORD), "{shown}");
        }
    }
}

proptest! {
    #![proptest_config(quorate_testing::proptest_config())]

    #[test]
    fn the_size_of_the_packets_changes_nothing(chosen: Index, packet_bytes in 1..100_usize) {
        let writes = chosen.get(&CONNECTIONS);
        let whole = lines(connection(writes, usize::MAX));
        prop_assert_eq!(lines(connection(writes, packet_bytes)), whole);
    }

    #[test]
    fn damaged_traffic_still_gives_short_printable_lines(
        writes in damaged_writes(),
        packet_bytes in 10..500_usize,
    ) {
        let damaged = connection(&writes, packet_bytes);
        prop_assert!(!lines(damaged.clone()).concat().contains(char::is_control));
        prop_assert!(exchanges(damaged).iter().all(|it| it.request.chars().count() <= 200));
    }
}
