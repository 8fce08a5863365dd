//! Tests of the oracle itself: it reports real violations and nothing else, and its two ordering checkers
//! agree.

mod agreement;
mod builder;
mod cancellations;
mod changes;
mod fences;
mod files;
mod generator;
mod mutations;
mod ordering;
mod tails;
