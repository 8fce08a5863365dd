//! Generated gRPC code and its codec. No message has a `Debug` implementation that prints its fields, so a
//! request that is logged by accident reveals its type but no content.
#![allow(clippy::all, missing_docs, unreachable_pub)]

pub mod codec;

/// The descriptors of all public and internal services, for reflection.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

/// Package `eunoe.audit.v1`.
pub mod audit {
    tonic::include_proto!("eunoe.audit.v1");
}

/// Package `eunoe.chat.v1`.
pub mod chat {
    tonic::include_proto!("eunoe.chat.v1");
}

/// Package `eunoe.erasure.v1`.
pub mod erasure {
    tonic::include_proto!("eunoe.erasure.v1");
}

/// Package `eunoe.policy.v1`.
pub mod policy {
    tonic::include_proto!("eunoe.policy.v1");

    impl Controller {
        /// Returns the names of the fields that still have an example from the file of `eunoe policy init`.
        pub fn placeholders(&self) -> Vec<&'static str> {
            const EXAMPLES: [&str; 4] = [
                "your company",
                "@example.com",
                "1 example street",
                "your supervisory authority",
            ];
            let fields = [
                ("name", &self.name),
                ("contact", &self.contact),
                ("address", &self.address),
                ("dpo", &self.dpo),
                ("authority", &self.authority),
            ];
            let is_example = |value: &str| EXAMPLES.iter().any(|it| value.to_lowercase().contains(it));
            let examples = fields.into_iter().filter(|(_, value)| is_example(value));
            examples.map(|(name, _)| name).collect()
        }
    }

    impl Purpose {
        /// Whether a person has a right to object to it: GDPR Art. 21(1) and (2). An objection to a purpose that is
        /// based on consent withdraws that.
        pub fn admits_objection(&self) -> bool {
            use LegalBasis::{Consent, LegitimateInterests, PublicTask};
            self.marketing || matches!(self.basis(), Consent | PublicTask | LegitimateInterests)
        }
    }
}

/// Package `eunoe.accountability.v1`.
pub use packages::accountability::v1 as accountability;
/// Package `eunoe.cluster.v1`.
pub use packages::cluster::v1 as cluster;
/// Package `eunoe.desk.v1`.
pub use packages::desk::v1 as desk;
/// Package `eunoe.peer.v1`.
pub use packages::peer::v1 as peer;
/// Package `eunoe.record.v1`.
pub use packages::record::v1 as record;
/// Package `eunoe.rights.v1`.
pub use packages::rights::v1 as rights;

/// Generated code refers to another package by a relative path that includes its version.
mod packages {
    pub mod accountability {
        pub mod v1 {
            tonic::include_proto!("eunoe.accountability.v1");
        }
    }
    pub mod audit {
        pub use crate::audit as v1;
    }
    pub mod chat {
        pub use crate::chat as v1;
    }
    pub mod cluster {
        pub mod v1 {
            tonic::include_proto!("eunoe.cluster.v1");

            impl Link {
                /// The round trip in microseconds from which a link counts as slow, as in the alert. Europe's longest
                /// routes take half of that.
                pub const SLOW_US: u32 = 150_000;
            }

            impl NodeLoad {
                /// Converts a count of the period to a rate.
                pub fn per_second(&self, count: u64) -> f64 {
                    count as f64 * 1_000.0 / self.period_ms.max(1) as f64
                }

                /// Returns how full the disk is, if the node knows that.
                pub fn disk_used_percent(&self) -> Option<f64> {
                    let used = self.disk_bytes.saturating_sub(self.disk_free_bytes);
                    (self.disk_bytes > 0).then(|| used as f64 * 100.0 / self.disk_bytes as f64)
                }
            }
        }
    }
    pub mod desk {
        pub mod v1 {
            tonic::include_proto!("eunoe.desk.v1");
        }
    }
    pub mod peer {
        pub mod v1 {
            tonic::include_proto!("eunoe.peer.v1");
        }
    }
    pub mod policy {
        pub use crate::policy as v1;
    }
    pub mod record {
        pub mod v1 {
            tonic::include_proto!("eunoe.record.v1");
        }
    }
    pub mod rights {
        pub mod v1 {
            tonic::include_proto!("eunoe.rights.v1");
        }
    }
}
