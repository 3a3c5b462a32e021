//! What is said of a request when its connection or the run ends.

use quorate_trace::capture::{Connection, Ending};

use crate::{connection, exchanges, exchanges_with_steps_of, lines, writes};

/// The server's last write does not arrive.
fn ended(script: &str, ending: Option<Ending>) -> Connection {
    let mut ended = connection(&writes(script), usize::MAX);
    ended.server.packets.last_mut().expect("the server writes").arrived_in = None;
    ended.client.ending = ending;
    ended
}

#[test]
fn a_response_whose_head_has_arrived_is_not_lost() {
    let script = "> GET /log HTTP/1.0%0A%0A\n< HTTP/1.0 200 OK%0A%0Aone%0A\n< two";
    for (ending, answer) in [
        (None, "200 (incomplete: the run ends)"),
        (Some(Ending::Closed), "200 (incomplete: the client closes the connection)"),
        (Some(Ending::Reset), "error: 200 (incomplete: the connection is reset)"),
    ] {
        assert_eq!(lines(ended(script, ending)), [format!("> GET /log → {answer} one two")]);
        assert_eq!(exchanges(ended(script, ending))[0].completed_in, Some(3));
    }
}

#[test]
fn an_open_stream_of_grpc_has_an_answer() {
    let script = "> PRI * HTTP/2.0%0D%0A%0D%0ASM%0D%0A%0D%0A\n\
                  > %00%00%1A%01%05%00%00%00%01%04%06/Watch%5F%10application/grpc\n\
                  < %00%00%01%01%04%00%00%00%01%88\n\
                  < %00%00%07%00%00%00%00%00%01%00%00%00%00%02%08%07";
    let first_line = |script: &str| lines(connection(&writes(script), usize::MAX)).remove(0);
    assert_eq!(first_line(script), "> Watch → stream (incomplete: the run ends)");
    let cancelled = format!("{script}\n> %00%00%04%03%00%00%00%00%01%00%00%00%08");
    assert_eq!(
        first_line(&cancelled),
        "> Watch → stream (incomplete: the client cancels the request)"
    );
}

#[test]
fn only_a_recent_answer_to_an_open_socket_is_in_flight() {
    let script = "> GET / HTTP/1.1%0A%0A\n< HTTP/1.1 204 No Content%0A%0A";
    assert!(exchanges(ended(script, None))[0].is_in_flight);
    assert!(!exchanges(ended(script, Some(Ending::Closed)))[0].is_in_flight);
    assert!(!exchanges_with_steps_of(1_000_000_000, ended(script, None))[0].is_in_flight);
    assert!(!exchanges(connection(&writes(script), usize::MAX))[0].is_in_flight);
}

#[test]
fn an_idle_connection_that_breaks_is_an_error_and_no_lost_request() {
    let mut idle = connection(&writes("> take\n< done"), usize::MAX);
    idle.client.ending = Some(Ending::Reset);
    idle.client.failed_in = Some(3);
    assert_eq!(lines(idle)[1], "> connection to port 0 → error: the connection is reset");
}
