//! Entry points for the fuzzers. Built only with the feature `fuzzing`.

use eunoe_types::fuzzing::{Bytes, Form, Reader};
use eunoe_types::{Decoder, Encoder};

use crate::padding::{content_len, pad_into};
use crate::{DeferredShare, IndexRecord, KeyRecord, KeyRefs, RootShare, RowHeader, SecretBytes};

/// Encodings of the plaintext inside sealed data, and of lists of key references.
pub const FORMS: &[Form] = &[
    ("key record", |bytes| {
        let record = KeyRecord::decode(&SecretBytes::from(&bytes[..]))?;
        Ok(record.encode().expose().to_vec().into())
    }),
    ("index record", |bytes| {
        let record = IndexRecord::decode(&SecretBytes::from(&bytes[..]))?;
        Ok(record.encode().expose().to_vec().into())
    }),
    ("key refs", |bytes| {
        let mut d = Decoder::new(bytes);
        let refs = KeyRefs::decode(&mut d)?;
        d.finish()?;
        let mut e = Encoder::new();
        refs.encode(&mut e);
        Ok(e.finish().into())
    }),
    ("root", crate::root::recode),
    ("root share", crate::sharing::recode),
    ("padding", |bytes| {
        let mut out = Vec::new();
        pad_into(&bytes[..content_len(bytes)?], &mut out);
        Ok(out.into())
    }),
];

/// Parsers of sealed data, for attackers both with and without the keys.
pub const READERS: &[Reader] = &[
    ("row header", |bytes| RowHeader::split(bytes).is_ok()),
    ("forged page", crate::tree::fuzzing::forged_page),
    ("forged deferred share", forged_deferred_share),
    ("page content", crate::tree::fuzzing::page_content),
    ("meta content", crate::tree::fuzzing::meta_content),
];

/// Offers arbitrary bytes to a holder as its deferred share.
fn forged_deferred_share(bytes: &Bytes) -> bool {
    let share = SecretBytes::new([&[1, 1, 3, 2, 2][..], &[0x5a; 64]].concat());
    let deferred = DeferredShare::from_bytes(bytes);
    let is_refused = RootShare::decode(&share).map(|share| share.open_deferred(&deferred, b"root").is_err());
    assert_eq!(is_refused, Ok(true), "a forged deferred share was opened");
    false
}
