//! Files as people save them read as the clean file does, or are refused with the cause.

mod dialects;
mod numbers;

use super::*;

type Rows = Vec<Vec<String>>;

fn read_with(bytes: impl AsRef<[u8]>, format: Format, options: &Options) -> Result<Rows, String> {
    let read = || {
        let mut table = Csv::new(bytes.as_ref(), format, options)?;
        let (mut rows, mut row) = (vec![table.header().clone()], Record::default());
        while table.read(&mut row)? {
            rows.push(row.clone());
        }
        Ok::<_, Error>(rows.iter().map(|row| row.iter().map(String::from).collect()).collect())
    };
    read().map_err(|error| error.to_string())
}

fn read(bytes: impl AsRef<[u8]>) -> Result<Rows, String> {
    read_with(bytes, Format::Csv, &Options::default())
}

fn utf16(text: &str, unit: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(unit).collect()
}

#[test]
fn every_way_to_save_a_table_reads_the_same() {
    let clean = [["name", "price"], ["Zoë", "12.50"], ["Bo", "1200.75"]];
    let texts = [
        "name,price\nZoë,12.50\nBo,1200.75\n",
        "name;price\nZoë;12.50\nBo;1200.75",
        "name;price\r\nZoë;12,50\r\nBo;1.200,75\r\n",
        "name\tprice\rZoë\t12.50\rBo\t1200.75\r",
        "name|price\nZoë|12.50\nBo|1200.75\n",
        "\u{feff}\"name\",\"price\"\n\"Zoë\",\"12.50\"\n\"Bo\" ,1200.75\n",
        "sep=;\nname;price\nZoë;12.50\nBo;1200.75\n",
        "\n,\nname,price\n\nZoë,12.50\n ,\nBo,1200.75\n\n\n",
        "name, price\nZoë, \"12.50\"\nBo , 1200.75\n",
        ",name,price,\n,Zoë,12.50,\n,Bo,1200.75,\n",
    ];
    for text in texts {
        let marked = format!("\u{feff}{text}");
        let files = [
            text.into(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
            utf16(text, u16::to_le_bytes),
        ];
        for bytes in files {
            assert_eq!(read(&bytes).unwrap(), clean, "{text:?}");
            let counts = count(Format::Csv, &mut &bytes[..], &Options::default()).unwrap();
            assert_eq!(counts.rows, 2, "{text:?}");
        }
    }
}

#[test]
fn what_is_malformed_or_ambiguous_is_refused_with_the_line_and_the_option() {
    let files: [(&[u8], &str); 15] = [
        (
            b"Staff list,\nname,age\nAnn,31\n",
            "line 1 looks like a title, not a header; give skip=1",
        ),
        (b",Staff,\n,,\n,name,age\n,Ann,31\n", "give skip=2"),
        (b"Saved:,today\n\nname,age\nAnn,31\n", "give skip=2"),
        (b"Staff\n\nname,age\nAnn,31\n", "line 1 has 1 field, but line 3 has 2"),
        (b"Staff\nname;age\nAnn;31\nthe end\n", "give skip=1"),
        (b"Staff, March\nname;age\nAnn;31\n", "give skip=1"),
        (b"name;price, EUR\nAnn;12,50\n", "separator=comma or separator=semicolon"),
        (b"a;b\n1;2;3\n", "line 2 has 3 fields, but the header has 2"),
        (b"id,note\n1,a\n2,\"wide\n3,b\n", "line 3 opens a quote that is never closed"),
        (b"id,note\n1,\"wide\n2,b\n3,\"narrow\n", "line 2 has a stray quote"),
        (b"id,note\n1,\"a,b\" c\n", "line 2 has a stray quote"),
        (b"name,city\r\nJos\xe9,N\xeemes\r\n", "line 2 is not UTF-8 text; name its encoding"),
        (b"\xff\xfea\0\n\0\0\xd8a\0", "line 2 is not UTF-16LE text"),
        (b"\xff\xfe\0\0a\0\0\0", "UTF-32"),
        (b"ab\ncd\0\n", "line 2 is not UTF-8 text"),
    ];
    for (bytes, expected) in files {
        let said = read(bytes).unwrap_err();
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn options_decide_what_is_ambiguous() {
    let with = |bytes: &[u8], options| read_with(bytes, Format::Csv, &options).unwrap();
    let none = Options::default();
    let titled = b"Staff list,\nname,age\n";
    assert_eq!(with(titled, Options { skip: Some(1), ..none }), [["name", "age"]]);
    assert_eq!(with(titled, Options { skip: Some(0), ..none })[0], ["Staff list", ""]);
    let semicolons = Options { separator: Some(b';'), ..none };
    assert_eq!(with(b"a;b, EUR\nx;1,5\n", semicolons), [["a", "b, EUR"], ["x", "1.5"]]);
    let points = Options { decimal: Some(Mark::Point), ..none };
    assert_eq!(with(b"a;b\nx;1,5\n", points)[1], ["x", "1,5"]);
    let latin = Options { encoding: Encoding::for_label(b"latin1"), ..none };
    assert_eq!(with(b"name\nJos\xe9\n", latin)[1], ["José"]);
    assert_eq!(with(b"a,b\n\"x,y\n", Options { is_unquoted: true, ..none })[1], ["\"x", "y"]);
    let beyond = read_with("a\n", Format::Csv, &Options { skip: Some(2), ..none });
    assert_eq!(beyond.unwrap_err(), "line 1 is the last one, but skip=2");
}

#[test]
fn tables_that_only_look_odd_are_read_as_they_are() {
    assert_eq!(read(",a\n0,x\n").unwrap(), [["", "a"], ["0", "x"]]);
    assert_eq!(read("a,b\n\"Big\" Al,5\" nail\n").unwrap()[1], ["\"Big\" Al", "5\" nail"]);
    assert_eq!(read("a,b\n\"x\r\n\r\ny\",\"\"\"\"\n").unwrap()[1], ["x\r\n\r\ny", "\""]);
    assert_eq!(read("a,b\n\"\",\n").unwrap()[1], ["", ""]);
    assert_eq!(read("a\tb\nx\t1,2\n").unwrap()[1], ["x", "1,2"]);
    assert_eq!(read("a,b\nx, y\n").unwrap()[1], ["x", " y"]);
    assert_eq!(read("a;b\n1,5;192.168.100.200\n").unwrap()[1], ["1.5", "192.168.100.200"]);
    assert_eq!(read("name,score\nAnn,1\n\nBob,absent\nCy,3\n").unwrap().len(), 4);
    assert!(read(",".repeat(5 << 20)).unwrap_err().contains("more than 1048576 fields"));
    assert_eq!(read("").unwrap(), [[""; 0]]);
}

#[test]
fn rows_below_the_sample_are_checked_too() {
    let top = format!("a,b,\n{}", "1,2,\n".repeat(1500));
    assert!(read(format!("{top}1,2,3\n")).unwrap_err().starts_with("line 1502 has a value in"));
    assert!(read(format!("{top}1,\"2,\n")).unwrap_err().starts_with("line 1502 opens a quote"));
}

#[test]
fn counting_reports_blank_rows_and_accepts_any_encoding() {
    let counted = |format, mut bytes: &[u8]| {
        let counts = count(format, &mut bytes, &Options::default());
        counts.map(|it| (it.rows, it.blank_rows)).map_err(|error| error.to_string())
    };
    assert_eq!(counted(Format::Csv, b"a,b\n\xe9,1\n,\n\n2,3"), Ok((2, 2)));
    assert_eq!(counted(Format::JsonLines, b"\xef\xbb\xbf{}\r\n\r\n[NaN]"), Ok((2, 1)));
    let merged = counted(Format::JsonLines, b"{}\n{}{}\n");
    assert!(merged.unwrap_err().starts_with("line 2 is not a json object"));
}

#[test]
fn text_is_the_same_in_every_normalization_form() {
    assert!(text::is_same("caf\u{e9}", "cafe\u{301}") && !text::is_same("café", "cafe"));
    assert_eq!(text::folded("STRASSE CAFE\u{301} Ａ"), text::folded("straße café a"));
}
