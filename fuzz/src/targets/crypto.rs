//! Envelopes: any change to an envelope or its AAD makes decryption fail.

use std::sync::OnceLock;

use bytes::Bytes;
use eunoe_crypto::{
    ContentKey, ENVELOPE_OVERHEAD, Entropy, EntropyError, KeyArena, KeyKind, KeyRef, Locking, MessageAad,
    SecretKey, open, seal,
};
use eunoe_types::fuzzing::Reader;
use eunoe_types::{ConversationId, Day, Decoder, Kid, MessageId, Realm};

pub(super) const READERS: &[Reader] = &[
    ("forged envelope", |bytes| {
        let opened = open(key(), &aad(0), bytes).is_ok();
        assert!(!opened, "a forged envelope was decrypted");
        false
    }),
    ("changed envelope", changed),
];

/// Constant entropy, which is safe because nothing encrypted here is stored.
struct FixedEntropy;

impl Entropy for FixedEntropy {
    fn fill(&mut self, out: &mut [u8]) -> Result<(), EntropyError> {
        out.fill(5);
        Ok(())
    }
}

fn key() -> &'static ContentKey {
    static KEY: OnceLock<ContentKey> = OnceLock::new();
    KEY.get_or_init(|| {
        let arena = KeyArena::new(Locking::BestEffort, 16).expect("memory");
        let name = |kind, kid| KeyRef {
            kind,
            kid: Kid([kid; 16]),
            generation: 1,
        };
        let secret = SecretKey::from_bytes(&[9; 32]);
        let keys = [
            (name(KeyKind::Conv, 1), &secret),
            (name(KeyKind::Tenant, 2), &secret),
        ];
        ContentKey::derive(&arena, &keys).expect("two keys form a valid key list")
    })
}

fn aad(envelope: u8) -> MessageAad {
    MessageAad {
        realm: Realm([1; 16]),
        conversation: ConversationId([2; 16]),
        message: MessageId([3; 16]),
        envelope,
        day: Day(20_000),
    }
}

/// Reads three numbers and encrypts the rest of the input, then changes the AAD or a byte of the envelope as
/// the numbers specify.
fn changed(bytes: &Bytes) -> bool {
    let mut d = Decoder::new(bytes);
    let (Ok(aad_number), Ok(at), Ok(change)) = (d.u8(), d.varint(), d.u8()) else {
        return false;
    };
    let content = d.rest();
    let mut envelope =
        seal(key(), &aad(0), content, &mut FixedEntropy).expect("any content can be encrypted");
    assert!(
        envelope.len() >= ENVELOPE_OVERHEAD + content.len(),
        "an envelope is shorter than its content"
    );
    let target_byte = usize::try_from(at).ok().and_then(|at| envelope.get_mut(at));
    let untouched = match target_byte {
        Some(byte) => {
            *byte ^= change;
            change == 0
        }
        None => true,
    };
    match open(key(), &aad(aad_number), &envelope) {
        Ok(opened) => {
            assert!(untouched && aad_number == 0, "a modified envelope was decrypted");
            assert_eq!(opened.expose(), content, "decryption returned different content");
            true
        }
        Err(_) => {
            assert!(
                !untouched || aad_number != 0,
                "an unmodified envelope failed to decrypt"
            );
            false
        }
    }
}
