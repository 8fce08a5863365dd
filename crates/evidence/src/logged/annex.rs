//! The annex of a receipt: which recipients have acknowledged the erasure (GDPR Art. 19).

use super::{LoggedError, LoggedStatement, text};
use crate::encoding::encode_base64;
use crate::json::Object;
use crate::receipt::Receipt;

/// The state of one recipient's notification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Delivery {
    /// The recipient has not acknowledged it.
    Pending,
    /// It was acknowledged.
    Acknowledged {
        /// The role that acknowledged it: `recipient`, or `platform` on the recipient's behalf.
        by: String,
        /// When, in milliseconds since 1970.
        time_ms: u64,
    },
    /// The DPO decided that the recipient need not acknowledge it.
    Waived {
        /// The ground, such as `NOT_DISCLOSED`.
        ground: String,
        /// When, in milliseconds since 1970.
        time_ms: u64,
    },
}

impl Delivery {
    /// `PENDING`, `ACKNOWLEDGED` or `WAIVED`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Pending => "PENDING",
            Self::Acknowledged { .. } => "ACKNOWLEDGED",
            Self::Waived { .. } => "WAIVED",
        }
    }
}

/// A recipient that is notified of an erasure.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AnnexRecipient {
    /// Its name in the controller's policy.
    pub name: String,
    /// The state of its notification.
    pub delivery: Delivery,
}

/// The state of all notifications of one erasure. It shows what recipients have acknowledged, not that they
/// have deleted anything.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Annex {
    /// The erasure's id.
    pub erasure: [u8; 16],
    /// Every recipient that may have held the data when the erasure was requested.
    pub recipients: Vec<AnnexRecipient>,
    /// Keeps the digest from confirming a guess.
    pub salt: Vec<u8>,
}

impl Annex {
    /// Whether no notification is pending.
    pub fn is_complete(&self) -> bool {
        self.recipients.iter().all(|it| it.delivery != Delivery::Pending)
    }

    /// Whether the annex is about the erasure of this receipt.
    pub fn belongs_to(&self, receipt: &Receipt) -> bool {
        self.erasure == receipt.facts().request
    }
}

impl AnnexRecipient {
    fn to_json(&self) -> String {
        let name = text::encode(&self.name);
        let state = self.delivery.name();
        let (field, value, time) = match &self.delivery {
            Delivery::Pending => return format!(r#"{{"name":"{name}","state":"{state}"}}"#),
            Delivery::Acknowledged { by, time_ms } => ("by", text::encode(by), time_ms),
            Delivery::Waived { ground, time_ms } => ("ground", text::encode(ground), time_ms),
        };
        format!(r#"{{"{field}":"{value}","name":"{name}","state":"{state}","time_ms":{time}}}"#)
    }

    fn from_json(object: &Object<'_>) -> Result<Self, LoggedError> {
        let delivery = match object.text("state")? {
            "PENDING" => Delivery::Pending,
            "ACKNOWLEDGED" => Delivery::Acknowledged {
                by: text::decode(object, "by")?,
                time_ms: object.number("time_ms")?,
            },
            "WAIVED" => Delivery::Waived {
                ground: text::decode(object, "ground")?,
                time_ms: object.number("time_ms")?,
            },
            _ => return Err(LoggedError::Field),
        };
        let name = text::decode(object, "name")?;
        Ok(Self { name, delivery })
    }
}

impl LoggedStatement for Annex {
    const FORMAT: &'static str = "eunoe/receipt-annex@v1";

    fn to_json(&self) -> String {
        let recipients: Vec<String> = self.recipients.iter().map(AnnexRecipient::to_json).collect();
        format!(
            r#"{{"erasure":"{}","recipients":[{}],"salt":"{}"}}"#,
            hex::encode(self.erasure),
            recipients.join(","),
            encode_base64(&self.salt)
        )
    }

    fn from_json(object: &Object<'_>) -> Result<Self, LoggedError> {
        let recipients = object.objects("recipients")?.into_iter();
        Ok(Self {
            erasure: text::hex(object, "erasure")?,
            recipients: recipients
                .map(AnnexRecipient::from_json)
                .collect::<Result<_, _>>()?,
            salt: object.bytes("salt")?,
        })
    }
}
