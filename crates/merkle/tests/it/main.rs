//! Known answers and properties of the Merkle tree.

mod known_answers;
mod properties;
