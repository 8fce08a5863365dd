//! The rights of data [`subjects`], [`erasure`] requests, and the controller's [`accountability`].

pub mod accountability;
pub mod cascade;
pub mod clearance;
pub mod erasure;
mod notifier;
pub mod requests;
pub mod services;
pub mod subjects;
