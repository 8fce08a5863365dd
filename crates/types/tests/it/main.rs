//! The codec of stored formats.

mod codec;
