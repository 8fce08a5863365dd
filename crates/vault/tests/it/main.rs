//! Tests the vault guarantees against every provider: a file, a real token library and a real server.

mod conformance;
mod file;
mod file_vault;
mod media;
mod openbao;
mod own_process;
mod pkcs11;
mod softhsm;
mod standby;
mod transit;
