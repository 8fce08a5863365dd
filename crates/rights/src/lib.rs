//! The rights of data [`subjects`], [`erasure`] requests, and the controller's [`accountability`].

pub mod accountability;
pub mod cascade;
pub mod cases;
pub mod clearance;
pub mod erasure;
pub mod moving;
mod notifier;
pub mod policy;
pub mod requests;
pub mod services;
mod stored;
pub mod subjects;
mod tenant_records;
