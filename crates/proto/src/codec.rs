//! A protobuf codec for tonic that sizes its buffers to the message.
//!
//! tonic's default codec allocates 8 KiB per request and response, although most are a few hundred bytes. For
//! a page of messages it doubles the buffer repeatedly, copying the contents each time.

use std::marker::PhantomData;

use prost::Message;
use tonic::Status;
use tonic::codec::{BufferSettings, Codec, EncodeBuf, Encoder};
use tonic_prost::ProstDecoder;

/// Initial buffer size.
const INITIAL_BUFFER_BYTES: usize = 1 << 10;
/// Stream messages that are ready are sent together, up to this many bytes.
const YIELD_THRESHOLD_BYTES: usize = 32 << 10;

/// The sizes of a call's buffers.
pub fn buffers() -> BufferSettings {
    BufferSettings::new(INITIAL_BUFFER_BYTES, YIELD_THRESHOLD_BYTES)
}

/// Encodes `T` and decodes `U`.
#[derive(Default)]
pub struct SizedCodec<T, U>(PhantomData<(T, U)>);

impl<T: Message + 'static, U: Message + Default + 'static> Codec for SizedCodec<T, U> {
    type Encode = T;
    type Decode = U;
    type Encoder = Self;
    type Decoder = ProstDecoder<U>;

    fn encoder(&mut self) -> Self {
        Self(PhantomData)
    }

    fn decoder(&mut self) -> ProstDecoder<U> {
        ProstDecoder::new(buffers())
    }
}

impl<T: Message, U> Encoder for SizedCodec<T, U> {
    type Item = T;
    type Error = Status;

    fn encode(&mut self, item: T, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.reserve(item.encoded_len());
        // `encode` would compute the length a second time.
        item.encode_raw(buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffers()
    }
}
