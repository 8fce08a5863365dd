//! `eunoe witness` as a real process: what it cosigns, what it never cosigns, and what it remembers.

mod cosignatures;
mod https;
mod persistence;
mod refusals;
mod world;
