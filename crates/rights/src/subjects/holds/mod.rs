//! Legal holds. The control group stores them without names, so that they work without keys.

mod calls;
mod target;
mod waiting;
