//! `eunoe witness` as a real process: what it cosigns, what it never cosigns, and what it remembers.

mod cosigns;
mod https;
mod refuses;
mod remembers;
mod world;
