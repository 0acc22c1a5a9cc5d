//! The numbers, strings and checksums that all LevelDB files are made of.

/// The error says what is wrong with the file.
pub type Parsed<T> = Result<T, &'static str>;

/// The bytes that are not read yet.
pub struct Cursor<'a>(pub &'a [u8]);

impl<'a> Cursor<'a> {
    /// Reads `len` bytes.
    pub fn take(&mut self, len: u64) -> Parsed<&'a [u8]> {
        let rest: &'a [u8] = self.0;
        let split = usize::try_from(len).ok().and_then(|len| rest.split_at_checked(len));
        let (taken, rest) = split.ok_or("a length points past the end of the data")?;
        self.0 = rest;
        Ok(taken)
    }

    /// Reads a little-endian number of up to 8 bytes.
    pub fn fixed(&mut self, len: u64) -> Parsed<u64> {
        Ok(self.take(len)?.iter().rev().fold(0, |number, byte| (number << 8) | u64::from(*byte)))
    }

    /// Reads a number with 7 bits in each byte.
    pub fn varint(&mut self) -> Parsed<u64> {
        let (number, rest) =
            unsigned_varint::decode::u64(self.0).map_err(|_| "a number is malformed")?;
        self.0 = rest;
        Ok(number)
    }

    /// Reads a length and that many bytes.
    pub fn prefixed(&mut self) -> Parsed<&'a [u8]> {
        let len = self.varint()?;
        self.take(len)
    }
}

/// The CRC-32C of `bytes`, rotated and offset as LevelDB stores it.
pub fn checksum(bytes: &[u8]) -> u64 {
    crc32c::crc32c(bytes).rotate_right(15).wrapping_add(0xa282_ead8).into()
}
