//! Adding and reading back, by one node with its client.

use std::time::{Duration, Instant};

use anyhow::Result;

use crate::Scale;
use crate::figure::{Figure, Goal, MB};
use crate::program::{Program, text};
use crate::{limits, sample};

const LARGE_BYTES: u64 = 2 << 30;
const SMALL_FILES: u64 = 50_000;
const SMALL_BYTES: u64 = 4096;

/// One large file in and out.
pub fn large(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let source = place.path().join("large");
    let len_bytes = scale.of(LARGE_BYTES);
    sample::file(&source, 1, len_bytes)?;
    let megabytes = len_bytes as f64 / MB;
    let per_s = |begun: Instant| megabytes / begun.elapsed().as_secs_f64();

    let write_limit = megabytes / limits::hash_and_write(&source, place.path())?.as_secs_f64();
    let node = program.node(&place.path().join("node"), &[])?;
    let begun = Instant::now();
    let root = node.add(&source, &[])?;
    let import = per_s(begun);

    let read_limit = megabytes / limits::hash(&source)?.as_secs_f64();
    let blocks = node.folder.join("blocks");
    let disk_before = limits::hash_from_disk(&blocks)? / MB;
    let read_back = || {
        let begun = Instant::now();
        node.run_unheard(&["cat", &root])?;
        anyhow::Ok(per_s(begun))
    };
    let from_disk = read_back()?;
    // Disks of rented machines are slowed down after a burst; the better of two counts.
    let disk_limit = disk_before.max(limits::hash_from_disk(&blocks)? / MB);
    // What is read a second time goes through the page cache, and is in it the third time, as the file of the limit
    // is.
    read_back()?;
    let read = read_back()?;
    Ok(vec![
        Figure::new("import_large", import, "MB/s").limit(write_limit).goal(Goal::Ratio(0.9)),
        Figure::new("read_back", read, "MB/s").limit(read_limit).goal(Goal::Ratio(0.5)),
        // For the first time: the bytes were written past the page cache, and so they come from the disk.
        Figure::new("read_back_disk", from_disk, "MB/s").limit(disk_limit).goal(Goal::Ratio(0.5)),
    ])
}

/// Many small files in.
pub fn small(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let source = place.path().join("small");
    let files = scale.of(SMALL_FILES);
    sample::tree(&source, 2, files, SMALL_BYTES)?;
    let limit = files as f64 / limits::walk_and_hash(&source)?.as_secs_f64();
    let node = program.node(&place.path().join("node"), &[])?;
    let begun = Instant::now();
    node.add(&source, &[])?;
    let value = files as f64 / begun.elapsed().as_secs_f64();
    let figure = Figure::new("import_small", value, "files/s").limit(limit);
    Ok(vec![figure.goal(Goal::Ratio(0.25)).goal(Goal::AtLeast(25_000.0))])
}

/// Many small files out again.
pub fn read_small(program: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let place = tempfile::tempdir()?;
    let source = place.path().join("small");
    let files = scale.of(SMALL_FILES);
    sample::folder(&source, 3, files, SMALL_BYTES)?;
    let node = program.node(&place.path().join("node"), &[])?;
    let root = node.add(&source, &[])?;
    let root = root.as_str();
    let copy = place.path().join("copy");
    // What was added is in no cache yet, as the files of the limits are.
    node.run_unheard(&["get", "--archive", root, "-o", "-"])?;

    let figure = |name: &str, limit: Duration, args: &[&str], least: f64| {
        let begun = Instant::now();
        node.run_unheard(args)?;
        let per_s = |took: Duration| files as f64 / took.as_secs_f64();
        anyhow::Ok(
            Figure::new(name, per_s(begun.elapsed()), "files/s")
                .limit(per_s(limit))
                .goal(Goal::Ratio(least)),
        )
    };
    let made = limits::make_files(&source, &place.path().join("made"), SMALL_BYTES)?;
    let archive = ["get", "--archive", root, "-o", "-"];
    Ok(vec![
        figure("read_small_ls", limits::list(&source)?, &["ls", root], 0.2)?,
        figure("read_small_archive", limits::walk_and_hash(&source)?, &archive, 0.4)?,
        figure("read_small_get", made, &["get", root, "-o", text(&copy)?], 0.4)?,
    ])
}
