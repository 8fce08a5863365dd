//! Converts CRLF and CR to LF, so that a text reads the same however its file was saved.

use std::io::{self, Read};

struct Normalized {
    reader: Box<dyn Read>,
    follows_cr: bool,
}

/// Wraps a stream in an encoding that is compatible with ASCII.
pub(super) fn normalized(reader: Box<dyn Read>) -> impl Read {
    Normalized {
        reader,
        follows_cr: false,
    }
}

impl Read for Normalized {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let count = self.reader.read(buffer)?;
            let mut kept = 0;
            for at in 0..count {
                let byte = buffer[at];
                if byte != b'\n' || !self.follows_cr {
                    buffer[kept] = if byte == b'\r' { b'\n' } else { byte };
                    kept += 1;
                }
                self.follows_cr = byte == b'\r';
            }
            if kept > 0 || count == 0 {
                return Ok(kept);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_ending_may_span_reads() {
        let pieces = b"a\r".chain(&b"\n"[..]).chain(&b"\nb\rc\r\n"[..]);
        let text = io::read_to_string(normalized(Box::new(pieces))).unwrap();
        assert_eq!(text, "a\n\nb\nc\n");
    }
}
