//! `transform`: its verbs.

use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::symlink;
use std::path::Path;

use flate2::Compression;
use flate2::bufread::{GzEncoder, MultiGzDecoder};
use ipfs_kit_model::task::job::JobFailure;
use ipfs_kit_tabular::Format;
use tar::{EntryType, Header};

use super::arguments::Arguments;
use super::condition::Condition;
use super::files::{Input, check_links, create, each_entry, each_file, write_one};
use super::reading::{FORMATS, Reading};
use super::rows::{self, SeenFields};
use crate::failure::{Blame, user};
use crate::job::OUTPUT;

const VERBS: &str = "copy, concat, filter, convert, archive, compress or decompress";

/// A verb with valid arguments.
pub(super) enum Verb<'a> {
    Copy,
    Concat { name: &'a str, reading: Reading, as_bytes: bool },
    Filter(Reading, Box<Condition<'a>>),
    Convert(Reading, Format),
    Archive(&'a str),
    Compress(Compression),
    Decompress,
}

pub(super) fn parse(args: &[String]) -> Result<Verb<'_>, JobFailure> {
    let Some((verb, words)) = args.split_first() else {
        return Err(user(format!("transform needs a verb; use {VERBS}")));
    };
    let for_files = |keys: &[&str]| {
        let arguments = Arguments::parse(words, &[keys, &["links"]].concat())?;
        arguments.is("links", "skip").map(|_| arguments)
    };
    let for_tables = |keys: &[&str]| {
        let arguments = for_files(&[keys, &Reading::KEYS].concat())?;
        Reading::parse(&arguments).map(|reading| (arguments, reading))
    };
    match verb.as_str() {
        "copy" => Arguments::parse(words, &[]).map(|_| Verb::Copy),
        "concat" => {
            let (arguments, reading) = for_tables(&["name", "as"])?;
            let name = output_name(&arguments)?.unwrap_or("concat");
            Ok(Verb::Concat { name, reading, as_bytes: arguments.is("as", "bytes")? })
        }
        "filter" => {
            let (arguments, reading) = for_tables(&Condition::keys())?;
            let condition = Condition::parse(&arguments, reading.options.decimal)?;
            Ok(Verb::Filter(reading, Box::new(condition)))
        }
        "convert" => {
            let (arguments, reading) = for_tables(&["to"])?;
            let to = arguments.value("to", FORMATS, Format::named)?;
            let missing = || user("convert needs a format; give to=csv, to=tsv or to=jsonl");
            Ok(Verb::Convert(reading, to.ok_or_else(missing)?))
        }
        "archive" => {
            let name = output_name(&Arguments::parse(words, &["name"])?)?;
            Ok(Verb::Archive(name.unwrap_or("archive.tar")))
        }
        "compress" => {
            let level = |text: &str| text.parse().ok().filter(|level| *level <= 9);
            let level = for_files(&["level"])?.value("level", "0 to 9", level)?;
            Ok(Verb::Compress(level.map_or_else(Compression::default, Compression::new)))
        }
        "decompress" => for_files(&[]).map(|_| Verb::Decompress),
        _ => Err(user(format!("unknown verb {verb:?}; use {VERBS}"))),
    }
}

pub(crate) fn run(args: &[String]) -> Result<(), JobFailure> {
    let verb = parse(args)?;
    if !matches!(verb, Verb::Copy | Verb::Archive(_)) && !args.iter().any(|it| it == "links=skip") {
        check_links()?;
    }
    match verb {
        Verb::Copy => copy(),
        Verb::Concat { name, reading, as_bytes } => super::concat::run(name, &reading, as_bytes),
        Verb::Filter(reading, condition) => filter(&reading, &condition),
        Verb::Convert(reading, to) => convert(&reading, to),
        Verb::Archive(name) => archive(name),
        Verb::Compress(level) => compress(level),
        Verb::Decompress => decompress(),
    }
}

fn copy() -> Result<(), JobFailure> {
    each_entry("copy", |input| {
        let target = Path::new(OUTPUT).join(&input.name);
        if input.metadata.is_dir() {
            fs::create_dir(target)
        } else if input.metadata.is_symlink() {
            symlink(input.path.read_link()?, target)
        } else {
            save(input.open()?, &input.name)
        }
    })
}

fn filter(reading: &Reading, condition: &Condition<'_>) -> Result<(), JobFailure> {
    let mut seen = SeenFields::default();
    each_file("filter", |input| {
        let (format, output) = (reading.required_format(input)?, create(&input.name)?);
        match format {
            Format::JsonLines => {
                rows::copy_json_lines(reading, input, Some((condition, &mut seen)), output)
            }
            _ => rows::copy_csv(reading, input, (format, format), Some(condition), output),
        }
    })?;
    seen.check(condition.field)
}

fn convert(reading: &Reading, to: Format) -> Result<(), JobFailure> {
    each_file("convert", |input| {
        let output = create(&input.name.with_extension(to.extension()))?;
        match (reading.required_format(input)?, to) {
            (Format::JsonLines, Format::JsonLines) => {
                rows::copy_json_lines(reading, input, None, output)
            }
            (Format::JsonLines, _) => rows::json_lines_to_csv(reading, input, to, output),
            (from, Format::JsonLines) => rows::csv_to_json_lines(reading, input, from, output),
            formats => rows::copy_csv(reading, input, formats, None, output),
        }
    })
}

fn archive(name: &str) -> Result<(), JobFailure> {
    write_one(name, |output| {
        let mut archive = tar::Builder::new(output);
        each_entry("archive", |input| {
            let Input { name, path, metadata } = input;
            if metadata.is_dir() {
                archive.append_data(&mut header(EntryType::Directory, 0o755, 0), name, io::empty())
            } else if metadata.is_symlink() {
                let target = path.read_link()?;
                archive.append_link(&mut header(EntryType::Symlink, 0o777, 0), name, target)
            } else {
                let mut header = header(EntryType::Regular, 0o644, metadata.len());
                archive.append_data(&mut header, name, input.open()?)
            }
        })?;
        archive.finish().or_task("finish the archive")
    })
}

/// Owners, modes and times differ from worker to worker, so none is taken from the file.
fn header(kind: EntryType, mode: u32, size: u64) -> Header {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size);
    header.set_uid(0);
    header.set_gid(0);
    header.set_mtime(0);
    header
}

fn compress(level: Compression) -> Result<(), JobFailure> {
    each_file("compress", |input| {
        save(GzEncoder::new(input.open()?, level), &input.name.with_added_extension("gz"))
    })
}

fn decompress() -> Result<(), JobFailure> {
    each_file("decompress", |input| {
        let name = match input.name.extension().and_then(|extension| extension.to_str()) {
            Some("gz") => input.name.with_extension(""),
            Some("tgz") => input.name.with_extension("tar"),
            _ => input.name.clone(),
        };
        save(MultiGzDecoder::new(input.open()?), &name)
    })
}

fn save(mut content: impl Read, name: &Path) -> io::Result<()> {
    let mut output = create(name)?;
    io::copy(&mut content, &mut output)?;
    output.flush()
}

fn output_name<'a>(arguments: &Arguments<'a>) -> Result<Option<&'a str>, JobFailure> {
    arguments.value("name", "a file name without a directory", |name| {
        Path::new(name).file_name().is_some_and(|last| last == name).then_some(name)
    })
}
