//! The oracle itself: it sees what is wrong and nothing else, and its two ways of looking at an order agree.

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
