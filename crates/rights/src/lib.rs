//! The rights of data [`subjects`], [`erasure`] requests, and the controller's [`accountability`].
//!
//! The support [`desk`] is here too, because its search follows the links between a person and their visitors.

pub mod accountability;
pub mod cascade;
pub mod clearance;
pub mod desk;
pub mod erasure;
mod notifier;
pub mod requests;
pub mod search_index;
pub mod services;
pub mod subjects;
