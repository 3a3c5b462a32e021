//! Charges each piece of a response to its connection, until the HTTP library has sent it.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame, SizeHint};
use tonic::Status;
use tonic::body::Body;

use crate::member_channel::{CallAccount, Charge, MIN_COUNTED_BYTES};

pub(super) struct ChargedBody {
    pub(super) body: Body,
    pub(super) call: CallAccount,
}

struct ChargedBytes {
    bytes: Bytes,
    _charge: Charge,
}

impl AsRef<[u8]> for ChargedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl ChargedBody {
    fn charge(&self, bytes: Bytes) -> Bytes {
        match bytes.len() as u64 {
            ..MIN_COUNTED_BYTES => bytes,
            length => {
                Bytes::from_owner(ChargedBytes { bytes, _charge: self.call.hand_over(length) })
            }
        }
    }
}

impl HttpBody for ChargedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let polled = Pin::new(&mut self.body).poll_frame(context);
        polled.map_ok(|frame| frame.map_data(|bytes| self.charge(bytes)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
