//! `transform`: its verbs.

use std::fs;
use std::io::{self, Read, Write};
use std::os::unix::fs::symlink;
use std::path::Path;

use flate2::Compression;
use flate2::bufread::{GzEncoder, MultiGzDecoder};
use ipfs_kit_core::task::job::JobFailure;
use ipfs_kit_tabular::Format;
use tar::{EntryType, Header};

use super::arguments::Arguments;
use super::condition::Condition;
use super::files::{Input, create, each_entry, each_file, write_one};
use super::reading::{FORMATS, Reading};
use super::rows::{self, SeenFields};
use crate::failure::{Blame, user};
use crate::job::OUTPUT;

const VERBS: &str = "copy, concat, filter, convert, archive, compress or decompress";

pub(crate) fn run(args: &[String]) -> Result<(), JobFailure> {
    let Some((verb, words)) = args.split_first() else {
        return Err(user(format!("transform needs a verb; use {VERBS}")));
    };
    match verb.as_str() {
        "copy" => copy(words),
        "concat" => concat(words),
        "filter" => filter(words),
        "convert" => convert(words),
        "archive" => archive(words),
        "compress" => compress(words),
        "decompress" => decompress(words),
        _ => Err(user(format!("unknown verb {verb:?}; use {VERBS}"))),
    }
}

fn copy(words: &[String]) -> Result<(), JobFailure> {
    Arguments::parse(words, &[])?;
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

fn concat(words: &[String]) -> Result<(), JobFailure> {
    let arguments = Arguments::parse(words, &[&["name", "as"][..], &Reading::KEYS].concat())?;
    super::concat::run(output_name(&arguments)?.unwrap_or("concat"), &arguments)
}

fn filter(words: &[String]) -> Result<(), JobFailure> {
    let arguments = Arguments::parse(words, &[&Condition::keys()[..], &Reading::KEYS].concat())?;
    let reading = Reading::parse(&arguments)?;
    let condition = Condition::parse(&arguments, reading.options.decimal)?;
    let mut seen = SeenFields::default();
    each_file("filter", |input| {
        let (format, output) = (reading.required_format(input)?, create(&input.name)?);
        match format {
            Format::JsonLines => {
                rows::copy_json_lines(&reading, input, Some((&condition, &mut seen)), output)
            }
            _ => rows::copy_csv(&reading, input, (format, format), Some(&condition), output),
        }
    })?;
    seen.check(condition.field)
}

fn convert(words: &[String]) -> Result<(), JobFailure> {
    let arguments = Arguments::parse(words, &[&["to"][..], &Reading::KEYS].concat())?;
    let reading = Reading::parse(&arguments)?;
    let to = arguments.value("to", FORMATS, Format::named)?;
    let to = to.ok_or_else(|| user("convert needs a format; give to=csv, to=tsv or to=jsonl"))?;
    each_file("convert", |input| {
        let output = create(&input.name.with_extension(to.extension()))?;
        match (reading.required_format(input)?, to) {
            (Format::JsonLines, Format::JsonLines) => {
                rows::copy_json_lines(&reading, input, None, output)
            }
            (Format::JsonLines, _) => rows::json_lines_to_csv(&reading, input, to, output),
            (from, Format::JsonLines) => rows::csv_to_json_lines(&reading, input, from, output),
            formats => rows::copy_csv(&reading, input, formats, None, output),
        }
    })
}

fn archive(words: &[String]) -> Result<(), JobFailure> {
    let arguments = Arguments::parse(words, &["name"])?;
    write_one(output_name(&arguments)?.unwrap_or("archive.tar"), |output| {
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

fn compress(words: &[String]) -> Result<(), JobFailure> {
    let level = Arguments::parse(words, &["level"])?
        .value("level", "0 to 9", |text| text.parse().ok().filter(|level| *level <= 9))?
        .map_or_else(Compression::default, Compression::new);
    each_file("compress", |input| {
        save(GzEncoder::new(input.open()?, level), &input.name.with_added_extension("gz"))
    })
}

fn decompress(words: &[String]) -> Result<(), JobFailure> {
    Arguments::parse(words, &[])?;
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
