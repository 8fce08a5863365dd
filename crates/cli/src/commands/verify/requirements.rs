//! What `eunoe verify receipt` can require beyond a valid receipt.

use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use eunoe_cli_common::evidence::unproved;
use eunoe_cli_common::failure::Failure;
use eunoe_evidence::{Agreement, Policy, VaultClass, Verdict};

const CLASSES: [VaultClass; 5] = [
    VaultClass::Test,
    VaultClass::File,
    VaultClass::Delegated,
    VaultClass::Tpm,
    VaultClass::Hsm,
];

/// The requirements.
#[derive(clap::Args)]
pub(crate) struct Requirements {
    /// Require that no attesting node's vault is weaker than this class. A test vault, as in `eunoe dev`, guarantees
    /// nothing. They are listed from the weakest
    #[arg(long, value_name = "CLASS", default_value = "file",
        value_parser = PossibleValuesParser::new(CLASSES.map(VaultClass::name))
        .try_map(|name| CLASSES.into_iter().find(|class| class.name() == name).ok_or("is no class")))]
    min_strength: VaultClass,
    /// Also require a cosignature from a witness in the policy that is not a node of the cluster
    #[arg(long)]
    require_witness: bool,
}

/// Whether a cosigner's key is not named as a node's is, whatever the policy calls it.
fn has_witness(agreement: &Agreement, policy: &Policy) -> bool {
    let is_node = |name: &str| {
        name.strip_prefix("eunoe/")
            .and_then(|rest| rest.split_once("/node-"))
            .is_some()
    };
    let mut witnesses = policy
        .witnesses()
        .filter(|(_, key, _)| !is_node(key.name().as_str()));
    witnesses.any(|(name, ..)| agreement.cosigners.iter().any(|it| it.name == name))
}

impl Requirements {
    pub(super) fn check(&self, verdict: &Verdict, policy: &Policy) -> Result<(), Failure> {
        let strength = verdict.facts.strength;
        if strength < self.min_strength {
            let problem = format!(
                "the weakest vault has the class {}, which is below {}; to accept that, give --min-strength {0}",
                strength.name(),
                self.min_strength.name()
            );
            return Err(unproved("strength", &problem));
        }
        match self.require_witness && !has_witness(&verdict.agreement, policy) {
            true => Err(unproved(
                "witness",
                &"no witness outside the cluster has cosigned the checkpoint",
            )),
            false => Ok(()),
        }
    }
}
