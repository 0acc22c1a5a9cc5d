//! Times as people write them. Without an offset they are UTC.

use std::ops::Range;

use chrono::{DateTime, Months, NaiveDate, NaiveDateTime, NaiveTime};

const SECOND_MS: i64 = 1000;
const MINUTE_MS: i64 = 60 * SECOND_MS;

/// The time that a text names, from a millisecond to a year.
#[derive(Clone, Debug)]
pub(super) struct Period {
    /// Milliseconds since 1970.
    pub(super) span: Range<i64>,
    /// The last moment that is not after it. "After 12:00" starts at once, but "after 2026" starts in 2027.
    pub(super) last_ms: i64,
}

impl Period {
    /// Reads a year, a month, a day, a time of day, or milliseconds since 1970.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        Self::of_calendar(text).or_else(|| Self::of_clock(text)).or_else(|| {
            // These lengths are seconds, or a date without separators, rather than a time that a cluster has seen.
            let ms: i64 =
                text.parse().ok().filter(|_| !matches!(text.len(), 6 | 8 | 10 | 12 | 14))?;
            Some(Self { span: ms..ms.checked_add(1)?, last_ms: ms })
        })
    }

    fn of_calendar(text: &str) -> Option<Self> {
        let parts: Vec<&str> = match text.len() {
            8 if text.bytes().all(|byte| byte.is_ascii_digit()) => {
                vec![&text[..4], &text[4..6], &text[6..]]
            }
            _ => text.split(['-', '/']).collect(),
        };
        let year = parts[0].parse().ok().filter(|_| parts[0].len() == 4 && parts.len() <= 3)?;
        let part = |at: usize| parts.get(at).map_or(Some(1), |part| part.parse().ok());
        let first = NaiveDate::from_ymd_opt(year, part(1)?, part(2)?)?;
        let next = match parts.len() {
            1 => first.checked_add_months(Months::new(12)),
            2 => first.checked_add_months(Months::new(1)),
            _ => first.succ_opt(),
        };
        let ms = |day: NaiveDate| day.and_time(NaiveTime::MIN).and_utc().timestamp_millis();
        let span = ms(first)..ms(next?);
        Some(Self { last_ms: span.end - 1, span })
    }

    fn of_clock(text: &str) -> Option<Self> {
        let text =
            text.trim_end_matches(['Z', 'z']).trim_end_matches(" UTC").replacen([' ', 't'], "T", 1);
        let forms = [("%FT%R", MINUTE_MS), ("%FT%T", SECOND_MS), ("%FT%T%.f", 1)];
        forms.into_iter().find_map(|(form, len_ms)| {
            let in_utc = || Some(NaiveDateTime::parse_from_str(&text, form).ok()?.and_utc());
            let with_offset = DateTime::parse_from_str(&text, &format!("{form}%#z"));
            let ms = with_offset.ok().map(|time| time.to_utc()).or_else(in_utc)?.timestamp_millis();
            Some(Self { span: ms..ms + len_ms, last_ms: ms })
        })
    }
}
