//! Turns a stream in any encoding into UTF-8 without a byte order mark.

use std::io::{self, BufRead, BufReader, Cursor, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8, UTF_16BE, UTF_16LE};

use crate::error::Error;

const BUFFER_BYTES: usize = 64 << 10;
/// Stands for a malformed sequence. It never occurs in UTF-8, so the line that contains it is reported.
const MALFORMED: u8 = 0xff;

/// The decoded stream and the encoding. UTF-8 passes through unchecked.
pub(crate) fn decoded<'a>(
    mut input: impl Read + 'a,
    given: Option<&'static Encoding>,
) -> Result<(Box<dyn BufRead + 'a>, &'static Encoding), Error> {
    let mut head = Vec::new();
    input.by_ref().take(4).read_to_end(&mut head)?;
    let (encoding, mark_bytes) = match (&head[..], Encoding::for_bom(&head), given) {
        ([0xff, 0xfe, 0, 0] | [0, 0, 0xfe, 0xff], ..) => {
            return Err(Error::at(1, "is in UTF-32, which is not supported; save it as UTF-8"));
        }
        (_, Some(marked), _) => marked,
        (.., Some(given)) => (given, 0),
        ([1..=255, 0, ..], ..) => (UTF_16LE, 0),
        ([0, 1..=255, ..], ..) => (UTF_16BE, 0),
        _ => (UTF_8, 0),
    };
    let input = Cursor::new(head.split_off(mark_bytes)).chain(input);
    let input = BufReader::with_capacity(BUFFER_BYTES, input);
    if encoding == UTF_8 {
        return Ok((Box::new(input), encoding));
    }
    let decoder = Some(encoding.new_decoder_without_bom_handling());
    Ok((Box::new(BufReader::with_capacity(BUFFER_BYTES, Decode { input, decoder })), encoding))
}

struct Decode<R> {
    input: R,
    /// `None` after the end of the input.
    decoder: Option<Decoder>,
}

impl<R: BufRead> Read for Decode<R> {
    /// Only called by the `BufReader` above, whose buffer has room for any character.
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(decoder) = &mut self.decoder {
            let piece = self.input.fill_buf()?;
            let (is_last, room) = (piece.is_empty(), buffer.len() - 1);
            let (result, read, mut written) =
                decoder.decode_to_utf8_without_replacement(piece, &mut buffer[..room], is_last);
            self.input.consume(read);
            match result {
                DecoderResult::Malformed(..) => {
                    buffer[written] = MALFORMED;
                    written += 1;
                }
                DecoderResult::InputEmpty if is_last => self.decoder = None,
                DecoderResult::InputEmpty | DecoderResult::OutputFull => {}
            }
            if written > 0 {
                return Ok(written);
            }
        }
        Ok(0)
    }
}
