//! The decimal mark of a column, inferred from its numbers.

use crate::number::{Mark, Number, NumberError};

/// Reads the numbers of one column. A number such as `1,200` is read only if the others show which mark is in use.
#[derive(Clone, Copy, Default, Debug)]
pub struct Marks {
    given: Option<Mark>,
    has_point: bool,
    has_comma: bool,
    /// Whether `1.200` needs evidence too, as in the files of spreadsheets that separate by semicolons.
    doubts_points: bool,
    /// The mark of the file's other columns. It only says that this character is the mark, not what the other one is.
    of_file: Option<Mark>,
    /// Whether the cells that could be are rewritten with a decimal point.
    pub(crate) is_converted: bool,
    /// The mark with which an ambiguous number was read.
    assumed: Option<Mark>,
}

impl Marks {
    /// For a column whose mark is given, or is still to be inferred.
    pub fn new(given: Option<Mark>) -> Self {
        Self { given, ..Self::default() }
    }

    /// For a column of a file that is separated by semicolons.
    pub(crate) fn or_of_file(self, file: Self) -> Self {
        Self { doubts_points: true, of_file: file.mark(), ..self }
    }

    pub(crate) fn observe(&mut self, cell: &str) {
        if cell.contains(['.', ',']) {
            let fits = |mark| Number::with_mark(cell, mark).is_some();
            let (point, comma) = (fits(Mark::Point), fits(Mark::Comma));
            self.has_point |= point && !comma;
            self.has_comma |= comma && !point;
        }
    }

    pub(crate) fn mark(&self) -> Option<Mark> {
        self.given.or(match (self.has_point, self.has_comma) {
            (true, false) => Some(Mark::Point),
            (false, true) => Some(Mark::Comma),
            _ => None,
        })
    }

    /// The mark with which an ambiguous cell is read.
    pub(crate) fn mark_of(&self, cell: &str) -> Option<Mark> {
        let own = if cell.contains(',') { Mark::Comma } else { Mark::Point };
        let is_plain = own == Mark::Point && !self.doubts_points;
        let may_guess = !self.has_comma && (is_plain || self.of_file == Some(own));
        self.mark().or(may_guess.then_some(own))
    }

    /// The value of the column's next cell.
    ///
    /// # Errors
    /// It is no number, it is ambiguous, or it contradicts the reading of an earlier ambiguous one.
    pub fn read(&mut self, cell: &str) -> Result<Number, NumberError> {
        if self.is_converted {
            let number =
                Number::plain(cell.trim()).or_else(|| Number::with_mark(cell, Mark::Comma));
            return number.ok_or(NumberError::Invalid);
        }
        if let Some(mark) = self.given {
            return Number::with_mark(cell, mark).ok_or(NumberError::Invalid);
        }
        if !cell.contains('.')
            && let Some(integer) = Number::plain(cell)
        {
            return Ok(integer);
        }
        self.observe(cell);
        let is_contradicted = match self.assumed {
            Some(Mark::Point) => self.has_comma,
            Some(Mark::Comma) => self.has_point,
            None => false,
        };
        match Number::read(cell) {
            Ok(_) if is_contradicted => Err(NumberError::Ambiguous),
            Err(NumberError::Ambiguous) => {
                let mark = self.mark_of(cell).ok_or(NumberError::Ambiguous)?;
                self.assumed = Some(mark);
                Number::with_mark(cell, mark).ok_or(NumberError::Invalid)
            }
            read => read,
        }
    }
}
