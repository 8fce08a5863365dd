//! Tests `eunoe witness` as a real process: what it cosigns, rejects and persists.

mod cosignatures;
mod https;
mod persistence;
mod refusals;
mod world;
