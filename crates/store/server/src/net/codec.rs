//! Encodes and decodes the messages of all services.
//!
//! tonic's own codec allocates 8 KiB for each request and each response, which costs more than
//! encoding them. This codec starts with a buffer that fits a typical message.

use std::marker::PhantomData;

use bytes::BufMut;
use prost::Message;
use tonic::Status;
use tonic::codec::{self, BufferSettings};
use tonic_prost::ProstCodec;

/// A buffer grows by steps of this size.
const BUFFER_BYTES: usize = 512;
/// The responses of a stream are batched up to this size, as in tonic.
const MAX_BATCH_BYTES: usize = 32 * 1024;

/// Each message begins with a byte that says whether it is compressed, and with its length.
pub(crate) const PREFIX_BYTES: usize = 5;

/// Encodes an uncompressed gRPC message with its prefix, for callers that bypass tonic.
pub(crate) fn framed(message: &impl Message) -> Result<Vec<u8>, Status> {
    let length = message.encoded_len();
    let prefix = prefix(length as u64)?;
    let mut bytes = Vec::with_capacity(PREFIX_BYTES + length);
    bytes.put_slice(&prefix);
    message.encode_raw(&mut bytes);
    Ok(bytes)
}

/// The prefix of a message that is not compressed.
pub(crate) fn prefix(length: u64) -> Result<[u8; PREFIX_BYTES], Status> {
    let encoded = u32::try_from(length).map_err(|_| {
        Status::resource_exhausted(format!("grpc: message too large ({length} bytes)"))
    })?;
    let mut prefix = [0; PREFIX_BYTES];
    prefix[1..].copy_from_slice(&encoded.to_be_bytes());
    Ok(prefix)
}

#[derive(Debug)]
pub(crate) struct Codec<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for Codec<T, U> {
    fn default() -> Codec<T, U> {
        Codec(PhantomData)
    }
}

impl<T, U> codec::Codec for Codec<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = <ProstCodec<T, U> as codec::Codec>::Encoder;
    type Decoder = <ProstCodec<T, U> as codec::Codec>::Decoder;

    fn encoder(&mut self) -> Self::Encoder {
        ProstCodec::<T, U>::raw_encoder(BufferSettings::new(BUFFER_BYTES, MAX_BATCH_BYTES))
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstCodec::<T, U>::raw_decoder(BufferSettings::new(BUFFER_BYTES, MAX_BATCH_BYTES))
    }
}
