//! The connection to the token: finding it, logging in, and reconnecting after a failure.

use std::sync::{Arc, Mutex, PoisonError};

use cryptoki::context::{CInitializeArgs, CInitializeFlags, Pkcs11};
use cryptoki::error::{Error, RvError};
use cryptoki::mechanism::MechanismType;
use cryptoki::session::{Session, UserType};
use cryptoki::slot::Slot as TokenSlot;
use cryptoki::types::AuthPin;

use super::Pkcs11Options;
use crate::{VaultError, secret_file};

/// Substrings of the manufacturer or model that identify software tokens, which store keys in files.
const SOFTWARE: &[&str] = &[
    "softhsm",
    "kryoptic",
    "opencryptoki",
    "nss",
    "mozilla",
    "p11-kit",
    "swtpm",
];

/// Likewise for devices whose library stores keys in files on the node, encrypted for the device. Destroying a key then
/// only removes a file, and losing the node's disk loses it.
const HOST_FILES: &[&str] = &["ncipher", "nshield"];

/// Return codes of a token that does not support what a vault needs. After any other code, including a
/// vendor's, a later call may succeed.
const UNSUPPORTED: &[RvError] = &[
    RvError::AttributeTypeInvalid,
    RvError::AttributeValueInvalid,
    RvError::FunctionNotSupported,
    RvError::KeySizeRange,
    RvError::MechanismInvalid,
    RvError::MechanismParamInvalid,
    RvError::TemplateIncomplete,
    RvError::TemplateInconsistent,
];
/// Return codes of a login that rejects the PIN.
const WRONG_PIN: &[RvError] = &[
    RvError::PinIncorrect,
    RvError::PinInvalid,
    RvError::PinLenRange,
    RvError::PinExpired,
    RvError::PinLocked,
];

/// The information that a token reports about itself.
pub(super) struct TokenFacts {
    /// Manufacturer, model and serial number.
    pub(super) description: String,
    /// Whether the device itself performs the key operations and is not known to store keys in files.
    pub(super) is_hardware: bool,
    /// Whether it is a device whose keys are files on this node.
    pub(super) uses_host_files: bool,
}

/// What the token last reported about itself, or `None` if it has not been reached yet.
pub(super) type SharedFacts = Arc<Mutex<Option<TokenFacts>>>;

/// A loaded library, and the token in it once that is found.
pub(super) struct Connection {
    library: Pkcs11,
    options: Pkcs11Options,
    facts: SharedFacts,
    // Another vault of this process may have initialised the library. This one must then not finalise it.
    is_initialized: bool,
    slot: Option<TokenSlot>,
    // Tokens lock after a few wrong PINs.
    is_pin_wrong: bool,
}

impl Connection {
    /// Loads the library, without contacting the token.
    pub(super) fn load(options: Pkcs11Options, facts: SharedFacts) -> Result<Self, VaultError> {
        Ok(Self {
            library: Pkcs11::new(&options.module).map_err(failed("loading the token's library"))?,
            options,
            facts,
            is_initialized: false,
            slot: None,
            is_pin_wrong: false,
        })
    }

    /// Runs `call` in a new session. After an outage, the next call initialises the library and finds the
    /// token again, because many libraries reconnect only then and the token may return in another slot.
    pub(super) fn with_session<R>(
        &mut self,
        call: impl FnOnce(&Session) -> Result<R, VaultError>,
    ) -> Result<R, VaultError> {
        let result = self.session().and_then(|session| call(&session));
        if matches!(result, Err(VaultError::TokenUnavailable { .. })) {
            self.disconnect();
        }
        result
    }

    fn session(&mut self) -> Result<Session, VaultError> {
        if self.is_pin_wrong {
            return Err(VaultError::Pin);
        }
        let pin = secret_file::read_line(&self.options.pin_file, "the file");
        let pin = pin.map_err(|error| VaultError::TokenUnavailable {
            what: "reading vault.pin_file",
            problem: secret_file::problem(&error),
        })?;
        // The PIN is visible ASCII and is allocated at its exact length, so no reallocation leaves a copy.
        let pin = AuthPin::from(String::from_utf8_lossy(pin.expose()).into_owned());
        let slot = self.connect()?;
        let session = self
            .library
            .open_rw_session(slot)
            .map_err(failed("opening a session with the token"))?;
        match session.login(UserType::User, Some(&pin)) {
            Ok(()) | Err(Error::Pkcs11(RvError::UserAlreadyLoggedIn, _)) => Ok(session),
            Err(Error::Pkcs11(code, _)) if WRONG_PIN.contains(&code) || self.counts_wrong_pins(slot) => {
                self.is_pin_wrong = true;
                Err(VaultError::Pin)
            }
            Err(error) => Err(failed("logging in to the token")(error)),
        }
    }

    /// Whether the token has counted a failed login. A vendor's return code does not show that.
    fn counts_wrong_pins(&self, slot: TokenSlot) -> bool {
        let info = self.library.get_token_info(slot);
        info.is_ok_and(|info| {
            info.user_pin_count_low() || info.user_pin_final_try() || info.user_pin_locked()
        })
    }

    /// Finds the token and checks that it supports the required mechanism, unless that is already done.
    fn connect(&mut self) -> Result<TokenSlot, VaultError> {
        if let Some(slot) = self.slot {
            return Ok(slot);
        }
        match self
            .library
            .initialize(CInitializeArgs::new(CInitializeFlags::OS_LOCKING_OK))
        {
            Ok(()) => self.is_initialized = true,
            // A library may fail to finalise during an outage.
            Err(Error::Pkcs11(RvError::CryptokiAlreadyInitialized, _)) if self.is_initialized => {}
            Err(error) => return Err(failed("initializing the token's library")(error)),
        }
        let slot = find_token(&self.library, &self.options.token)?;
        let facts = inspect(&self.library, slot)?;
        *self.facts.lock().unwrap_or_else(PoisonError::into_inner) = Some(facts);
        self.slot = Some(slot);
        Ok(slot)
    }

    fn disconnect(&mut self) {
        self.slot = None;
        if self.is_initialized && self.library.clone().finalize().is_ok() {
            self.is_initialized = false;
        }
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.disconnect();
    }
}

/// Queries the token's information, and rejects a token without AES-GCM.
fn inspect(library: &Pkcs11, slot: TokenSlot) -> Result<TokenFacts, VaultError> {
    let what = "checking for AES-GCM support";
    let mechanism = library
        .get_mechanism_info(slot, MechanismType::AES_GCM)
        .map_err(failed(what))?;
    if !mechanism.encrypt() || !mechanism.decrypt() {
        return Err(VaultError::Token {
            what,
            problem: "the token cannot encrypt and decrypt with it".to_owned(),
        });
    }
    let what = "querying the token's information";
    let info = library.get_token_info(slot).map_err(failed(what))?;
    let slot = library.get_slot_info(slot).map_err(failed(what))?;
    let maker = info.manufacturer_id();
    let model = info.model();
    Ok(TokenFacts {
        description: format!("{maker}, {model}, serial number {}", info.serial_number()),
        is_hardware: is_hardware(maker, model, mechanism.hardware() || slot.hardware_slot()),
        uses_host_files: is_among(HOST_FILES, maker, model),
    })
}

fn find_token(library: &Pkcs11, label: &str) -> Result<TokenSlot, VaultError> {
    let what = "finding the token";
    let slots = library.get_slots_with_initialized_token().map_err(failed(what))?;
    let mut found = None;
    for slot in slots {
        let info = library.get_token_info(slot).map_err(failed(what))?;
        if info.label() == label && found.replace(slot).is_some() {
            return Err(VaultError::Token {
                what,
                problem: "several tokens have the label".to_owned(),
            });
        }
    }
    found.ok_or_else(|| VaultError::TokenUnavailable {
        what,
        problem: "no token has the label".to_owned(),
    })
}

/// A token counts as hardware only if it reports so and is not known to store keys in files.
fn is_hardware(maker: &str, model: &str, reports_hardware: bool) -> bool {
    reports_hardware && !is_among(SOFTWARE, maker, model) && !is_among(HOST_FILES, maker, model)
}

fn is_among(names: &[&str], maker: &str, model: &str) -> bool {
    let description = format!("{maker} {model}").to_lowercase();
    names.iter().any(|name| description.contains(name))
}

/// For `map_err`. The library's errors contain only codes and function names.
pub(super) fn failed(what: &'static str) -> impl FnOnce(Error) -> VaultError {
    move |error| {
        let problem = error.to_string();
        if matches!(&error, Error::Pkcs11(code, _) if !UNSUPPORTED.contains(code)) {
            VaultError::TokenUnavailable { what, problem }
        } else {
            VaultError::Token { what, problem }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hardware_must_be_reported_and_not_a_known_software_token() {
        assert!(is_hardware("Example AG", "HSM 7", true));
        assert!(!is_hardware("Example AG", "HSM 7", false));
        assert!(!is_hardware("SoftHSM project", "SoftHSM v2", true));
        assert!(!is_hardware("Kryoptic", "v1", true));
        assert!(!is_hardware("nCipher Corp. Ltd", "", true));
    }

    #[test]
    fn a_lost_connection_is_transient_and_a_missing_feature_is_not() {
        for (code, expected) in [
            (RvError::DeviceError, true),
            (RvError::DeviceRemoved, true),
            (RvError::TokenNotPresent, true),
            (RvError::SessionHandleInvalid, true),
            (RvError::GeneralError, true),
            (RvError::CryptokiNotInitialized, true),
            (RvError::VendorDefined(0x8000_0001), true),
            (RvError::MechanismInvalid, false),
            (RvError::TemplateInconsistent, false),
        ] {
            let error = Error::Pkcs11(code, cryptoki::context::Function::OpenSession);
            assert_eq!(failed("calling")(error).is_transient(), expected, "{code:?}");
        }
    }
}
