//! Whether an answer is a success, in the terms of each protocol.
//!
//! | protocol | an error is | a server error is |
//! | --- | --- | --- |
//! | HTTP | a status from 400 on | a status from 500 on |
//! | gRPC | any status but `OK`, unless a message came first | one that gateways turn into 5xx |
//! | SQL, Redis | an error reply | none |

use std::sync::Arc;

use crate::http::grpc;
use crate::http::headers::Headers;
use crate::reader::{Reader, decimal};

/// `UNKNOWN`, `UNIMPLEMENTED`, `INTERNAL`, `UNAVAILABLE` and `DATA_LOSS`, which gateways turn into 5xx.
const GRPC_SERVER_ERRORS: [usize; 5] = [2, 12, 13, 14, 15];
/// The codes of Redis are single words, but a script may answer with any text.
const MAX_CODE_BYTES: usize = 16;

/// What the server has made of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The [shape](super::boundaries::Request::shape) of the request.
    pub shape: Arc<str>,
    pub status: Status,
}

/// An error has its code, such as `404`, `NOT_FOUND`, `SQLSTATE 23505` or `WRONGTYPE`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Status {
    Success,
    /// One that a sound server gives too. Databases do not say whose fault an error is, so all of
    /// theirs are of this kind.
    Error(String),
    /// The server says that it has failed itself: 5xx, or the like of gRPC.
    ServerError(String),
}

impl Status {
    /// `None` if these headers leave it open, as an interim answer and the head of gRPC do.
    pub(super) fn of_http(headers: &Headers) -> Option<Status> {
        if let Some(code) = headers.get("grpc-status").and_then(decimal) {
            return Some(match code {
                0 => Status::Success,
                _ if GRPC_SERVER_ERRORS.contains(&code) => {
                    Status::ServerError(grpc::status_name(code))
                }
                _ => Status::Error(grpc::status_name(code)),
            });
        }
        match headers.status() {
            code @ 500.. => Some(Status::ServerError(code.to_string())),
            code @ 400.. => Some(Status::Error(code.to_string())),
            101 | 200.. if !headers.is_grpc() => Some(Status::Success),
            _ => None,
        }
    }

    /// Reads the fields of an `ErrorResponse`, each of which begins with a letter for its type.
    pub(super) fn of_postgres_error(fields: &[u8]) -> Status {
        let state = fields.split(|byte| *byte == 0).find_map(|field| field.strip_prefix(b"C"));
        Status::Error(format!("SQLSTATE {}", leading_code(state.unwrap_or_default())))
    }

    /// Reads an `ERR` packet, after its first byte.
    pub(super) fn of_mysql_error(packet: &[u8]) -> Status {
        Status::Error(format!("error {}", Reader::new(packet).little_endian(2).unwrap_or(0)))
    }

    pub(super) fn of_redis_error(message: &[u8]) -> Status {
        Status::Error(leading_code(message))
    }
}

fn leading_code(text: &[u8]) -> String {
    let code = text.iter().take_while(|it| it.is_ascii_uppercase() || it.is_ascii_digit());
    let code = String::from_iter(code.take(MAX_CODE_BYTES).copied().map(char::from));
    if code.len() > 1 { code } else { "ERR".to_owned() }
}
