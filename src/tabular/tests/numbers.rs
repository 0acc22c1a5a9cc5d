//! Numbers are read as people mean them, and compared exactly.

use proptest::prelude::*;

use crate::{Csv, Format, Number, NumberError, Options, Record};

fn number(text: &str) -> Number {
    Number::plain(text).unwrap()
}

#[test]
fn formatted_numbers_are_read_if_they_have_one_meaning() {
    for (text, value) in [
        ("1,200.75", "1200.75"),
        ("1.200,75 €", "1200.75"),
        ("1\u{202f}200", "1200"),
        ("1'200'000", "1.2e6"),
        ("$99.00", "99"),
        ("-$5", "-5"),
        ("($5.10)", "-5.1"),
        ("−0,125", "-.125"),
        (" 45,5 ", "45.5"),
        ("1,5E+03", "1500"),
        ("-0", "0"),
    ] {
        assert_eq!(Number::read(text), Ok(number(value)), "{text}");
    }
    for text in ["1,200", "1.200", "$12,345"] {
        assert_eq!(Number::read(text), Err(NumberError::Ambiguous), "{text}");
    }
    for text in
        ["", "-", ".", "nan", "inf", "45%", "1.2.3", "1,2,3", "12 34", "--5", "(-5)", "1e", "0x1"]
    {
        assert_eq!(Number::read(text), Err(NumberError::Invalid), "{text}");
    }
}

#[test]
fn numbers_keep_their_order_at_any_magnitude() {
    let ascending = [
        "-1e400",
        "-2",
        "-1e-400",
        "0",
        "1e-400",
        "0.3",
        "0.30000000000000001",
        "9007199254740992",
        "9007199254740993",
        "1e400",
    ];
    assert!(ascending.map(number).is_sorted_by(|one, next| one < next));
}

fn last_column(text: &str) -> Result<Vec<Number>, NumberError> {
    let mut table = Csv::new(text.as_bytes(), Format::Csv, &Options::default()).unwrap();
    let column = table.header().width() - 1;
    let (mut marks, mut row, mut numbers) = (table.marks(column), Record::default(), Vec::new());
    while table.read(&mut row).unwrap() {
        numbers.push(marks.read(row.get(column))?);
    }
    Ok(numbers)
}

#[test]
fn the_other_numbers_of_a_column_decide_an_ambiguous_one() {
    for (text, first) in [
        ("a,n\nx,1.200\n", Some("1.2")),
        ("a,n\nx,\"1,200\"\n", None),
        ("a,n\nx,\"1,200\"\ny,0.5\n", Some("1200")),
        ("a,n\nx,1.200\ny,\"0,5\"\n", Some("1200")),
        ("a,n\nx,1.200\ny,\"0,5\"\nz,0.5\n", None),
        ("a;n\nx;1.200\n", None),
        ("a;n\n0,5;1.200\n", None),
        ("a;n\n0,5;1,200\n", Some("1.2")),
    ] {
        let expected = first.map(number).ok_or(NumberError::Ambiguous);
        assert_eq!(last_column(text).map(|numbers| numbers[0].clone()), expected, "{text:?}");
    }
    let late = format!("a;n\n{}y;1,250 €\n", "x;1,5\n".repeat(1500));
    assert_eq!(last_column(&late).unwrap().pop(), Some(number("1.25")));
    let late = format!("a,n\n{}y,\"0,5\"\n", "x,1.200\n".repeat(1500));
    assert_eq!(last_column(&late), Err(NumberError::Ambiguous));
}

proptest! {
    #[test]
    fn comparisons_agree_with_integer_arithmetic(
        one in any::<i64>(), step in -2..3_i128, places in 0..25_usize, zeros in 0..3_usize,
    ) {
        let (one, other) = (i128::from(one), i128::from(one) + step);
        let digits = format!("{:0>30}", other.abs());
        let (whole, fraction) = digits.split_at(30 - places);
        let sign = if other < 0 { "-" } else { "" };
        let written = number(&format!("{sign}{whole}.{fraction}{}", "0".repeat(zeros)));
        prop_assert_eq!(number(&format!("{one}e-{places}")).cmp(&written), one.cmp(&other));
        let scale = 10_i128.pow(places as u32);
        prop_assert_eq!(written.floor_and_ceiling(), (other.div_euclid(scale), -(-other).div_euclid(scale)));
    }
}
