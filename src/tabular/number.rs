//! Decimal numbers of any size, as people write them.

use std::cmp::Ordering;

const CURRENCIES: [char; 8] = ['$', '€', '£', '¥', '₹', '₩', '₽', '₺'];
/// What groups thousands beside the point and the comma.
const GROUPERS: [char; 6] = [' ', '\u{a0}', '\u{202f}', '\u{2009}', '\'', '’'];

/// The character between the whole part and the fraction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mark {
    /// `1,200.75`
    Point,
    /// `1.200,75`
    Comma,
}

/// Why a text is not taken as a number.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum NumberError {
    /// It is none.
    #[error("is not a number")]
    Invalid,
    /// Like `1,200`, it has one value with each decimal mark.
    #[error("is an ambiguous number; give decimal=point or decimal=comma")]
    Ambiguous,
}

/// An exact decimal number. Equal values are equal however they were written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Number {
    /// -1, 0 or 1.
    sign: i8,
    /// The value is 0.`digits` times ten to this power.
    exponent: i128,
    /// Without leading or trailing zeros.
    digits: String,
}

impl Number {
    /// Reads the notation of programs: `-12.5`, `.5`, `1e-3`.
    pub fn plain(text: &str) -> Option<Self> {
        let sign = if text.starts_with('-') { -1 } else { 1 };
        let text = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (text, power) = match text.split_once(['e', 'E']) {
            Some((text, power)) => (text, power.parse::<i64>().ok()?),
            None => (text, 0),
        };
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        if whole.len() + fraction.len() == 0 || !is_digits(whole) || !is_digits(fraction) {
            return None;
        }
        let all = [whole, fraction].concat();
        let digits = all.trim_matches('0');
        if digits.is_empty() {
            return Some(Self { sign: 0, exponent: 0, digits: String::new() });
        }
        let zeros = all.len() - all.trim_start_matches('0').len();
        let exponent = i128::from(power) + whole.len() as i128 - zeros as i128;
        Some(Self { sign, exponent, digits: digits.to_owned() })
    }

    /// Reads a number that may have grouped thousands, a currency symbol, or parentheses for a minus sign.
    pub fn with_mark(text: &str, mark: Mark) -> Option<Self> {
        Self::plain(&without_format(&without_currency(text), mark)?)
    }

    /// Reads a number whose decimal mark is not known.
    ///
    /// # Errors
    /// It is no number, or its value depends on the mark.
    pub fn read(text: &str) -> Result<Self, NumberError> {
        match (Self::with_mark(text, Mark::Point), Self::with_mark(text, Mark::Comma)) {
            (Some(one), Some(other)) if one != other => Err(NumberError::Ambiguous),
            (one, other) => one.or(other).ok_or(NumberError::Invalid),
        }
    }

    /// Reads what somebody typed as an argument or a value: as [`Number::read`], but `1.200` has a decimal point.
    ///
    /// # Errors
    /// It is no number, or its value depends on the mark.
    pub fn typed(text: &str) -> Result<Self, NumberError> {
        Self::plain(text.trim()).map_or_else(|| Self::read(text), Ok)
    }

    pub(crate) fn resembles(text: &str) -> bool {
        text.len() < 100 && Self::read(text) != Err(NumberError::Invalid)
    }

    /// The currency symbol in a text.
    pub fn currency(text: &str) -> Option<char> {
        text.chars().find(|c| CURRENCIES.contains(c))
    }

    /// Whether a text has leading zeros, as identifiers and postal codes do. It then equals only the same text.
    pub fn is_zero_padded(text: &str) -> bool {
        matches!(text.trim_start().as_bytes(), [b'0', b'0'..=b'9', ..])
    }

    /// The nearest integers below and above, equal for an integer. They saturate far beyond 64 bits.
    pub fn floor_and_ceiling(&self) -> (i128, i128) {
        const PLACES_MAX: i128 = 30;
        let places = self.exponent.clamp(0, PLACES_MAX) as usize;
        let digits = self.digits.bytes().chain(std::iter::repeat(b'0')).take(places);
        let whole = digits.fold(0, |whole, digit| whole * 10 + i128::from(digit - b'0'));
        let beyond = whole + i128::from(self.digits.len() > places);
        if self.sign < 0 { (-beyond, -whole) } else { (whole, beyond) }
    }
}

impl Ord for Number {
    fn cmp(&self, other: &Self) -> Ordering {
        let size = (self.exponent, &self.digits).cmp(&(other.exponent, &other.digits));
        self.sign.cmp(&other.sign).then(if self.sign < 0 { size.reverse() } else { size })
    }
}

impl PartialOrd for Number {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Also turns `(5)` and `−5` into `-5`.
fn without_currency(text: &str) -> String {
    let text = text.trim();
    let (sign, text) = match text.strip_prefix('(').and_then(|it| it.strip_suffix(')')) {
        Some(inside) => ("-", inside),
        None => text.strip_prefix(['-', '−']).map_or(("", text), |rest| ("-", rest)),
    };
    let bare = text.strip_prefix(CURRENCIES).or_else(|| text.strip_suffix(CURRENCIES));
    [sign, bare.map_or(text, str::trim)].concat()
}

/// The same digits with a decimal point and ungrouped; `None` if it is not a number with this mark.
pub(crate) fn without_format(text: &str, mark: Mark) -> Option<String> {
    let (mark, other) = if mark == Mark::Point { ('.', ',') } else { (',', '.') };
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let sign = &text[..text.len() - unsigned.len()];
    let (whole, rest) =
        unsigned.split_at(unsigned.find([mark, 'e', 'E']).unwrap_or(unsigned.len()));
    if rest.contains(other) {
        return None;
    }
    let whole = match whole.chars().find(|c| *c == other || GROUPERS.contains(c)) {
        None => whole.to_owned(),
        Some(grouper) => {
            let groups: Vec<&str> = whole.split(grouper).collect();
            let is_grouped = (1..=3).contains(&groups[0].len())
                && !groups[0].starts_with('0')
                && groups[1..].iter().all(|group| group.len() == 3);
            is_grouped.then(|| groups.concat())?
        }
    };
    let plain = format!("{sign}{whole}{}", rest.replacen(mark, ".", 1));
    Number::plain(&plain).map(|_| plain)
}
