//! One round: new servers and new data, each case on both sides in turn, and the checks of the results.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use ipfs_kit_launcher::stdout_of;

use super::api::{Api, Stored, WriteRequest};
use super::cost::{Comparison, Cost, measure};
use super::{Case, Metric, Options};
use crate::figure::MB;
use crate::kubo::Kubo;
use crate::program::{Node, Program, text, wait};
use crate::sample::{self, FOLDER_FILES};

const ADDRESS_FILE: &str = "kubo.addr";
const SMALL_BYTES: u64 = 4096;
/// At most this many small files of a case are read back. Equal CIDs cover the content of the others.
const READ_BACK_FILES: u64 = 64;

/// The state of a round.
pub(super) struct Round<'a> {
    program: &'a Program,
    kubo: &'a Kubo,
    options: &'a Options,
    /// From 1.
    number: u64,
    directory: &'a Path,
    /// What the cases have read back; an import must have it too.
    stored: Vec<Stored>,
    comparisons: Vec<Comparison>,
}

/// The servers that are compared.
struct Servers {
    own: Api,
    kubo: Api,
}

impl Round<'_> {
    /// Runs the selected cases, and those that they depend on.
    pub fn run(
        program: &Program,
        kubo: &Kubo,
        options: &Options,
        number: u64,
    ) -> Result<Vec<Comparison>> {
        let temporary = tempfile::tempdir()?;
        let (directory, stored, comparisons) = (temporary.path(), Vec::new(), Vec::new());
        let mut round = Round { program, kubo, options, number, directory, stored, comparisons };
        round.cases()?;
        Ok(round.comparisons)
    }

    fn cases(&mut self) -> Result<()> {
        let (node, own) = self.start_node("own")?;
        let repo = self.kubo.init(&self.directory.join("kubo"))?;
        // Our node has the IPFS network off, so neither side announces what it adds.
        let daemon = repo.daemon("Addresses.API", &["--offline"])?;
        wait("Kubo's API is up", || Ok(repo.directory.join("api").exists()))?;
        let servers = Servers { own, kubo: self.api(daemon.address.clone(), daemon.pid()) };

        if self.options.runs(Case::Add) {
            self.large_file(&servers)?;
        }
        if self.options.runs(Case::AddTree) {
            self.tree(&servers)?;
        }
        if self.options.runs(Case::Write) {
            self.writes(&servers)?;
        }
        if self.options.runs(Case::Import) {
            let (pins, root) = (servers.kubo.pins()?, servers.kubo.files_root()?);
            servers.kubo.run(&["shutdown"])?;
            daemon.wait_for_exit()?;
            drop(node);
            std::fs::remove_dir_all(self.directory.join("own"))?;
            self.import(&repo.directory, &pins, &root).context("import")?;
        }
        Ok(())
    }

    fn large_file(&mut self, servers: &Servers) -> Result<()> {
        let (source, seed) = self.sample("large", Case::Add);
        let len_bytes = self.options.large_mib << 20;
        sample::file(&source, seed, len_bytes)?;
        let amount = len_bytes as f64 / MB;
        let metric = |case, name, goal| Metric { case, name, amount, unit: "MB/s", goal };
        let add = |api: &Api| api.run(&["add", "-Q", text(&source)?]);
        let cids = self.on_both(servers, metric(Case::Add, "add", Some(2.0)), add)?;
        let files = [Stored { path: format!("/ipfs/{}", same("CIDs of add", cids)?), source }];
        if self.options.runs(Case::Cat) {
            self.on_both(servers, metric(Case::Cat, "cat_first", None), |api| {
                api.read_back(&files)
            })?;
            self.on_both(servers, metric(Case::Cat, "cat", Some(1.5)), |api| {
                api.cat(&files[0].path)
            })?;
            self.stored.extend(files);
            return Ok(());
        }
        self.read_back(servers, files.into())
    }

    fn tree(&mut self, servers: &Servers) -> Result<()> {
        let (case, count) = (Case::AddTree, self.options.files);
        let (source, seed) = self.sample("tree", case);
        sample::tree(&source, seed, count, SMALL_BYTES)?;
        let (name, amount) = ("add_tree", count as f64);
        let metric = Metric { case, name, amount, unit: "files/s", goal: Some(5.0) };
        let cids =
            self.on_both(servers, metric, |api| api.run(&["add", "-Q", "-r", text(&source)?]))?;
        let root = same("CIDs of add -r", cids)?;
        let name_of = |number: u64| format!("d{}/f{number}", number / FOLDER_FILES);
        self.read_back(servers, spread(&root, &source, count, name_of))
    }

    fn writes(&mut self, servers: &Servers) -> Result<()> {
        let (case, count, clients) = (Case::Write, self.options.writes, self.options.clients);
        let (source, seed) = self.sample("writes", case);
        sample::folder(&source, seed, count, SMALL_BYTES)?;
        let name_of = |number: u64| format!("f{number}");
        let mut requests = Vec::new();
        for name in (0..count).map(name_of) {
            let content = std::fs::read(source.join(&name))?;
            requests.push(WriteRequest::new(format!("/writes/{name}"), &content));
        }
        for api in [&servers.own, &servers.kubo] {
            api.run(&["files", "mkdir", "/writes"])?;
        }
        let (name, amount) = ("write", count as f64);
        let metric = Metric { case, name, amount, unit: "writes/s", goal: Some(3.0) };
        self.on_both(servers, metric, |api| api.write_all(&requests, clients))?;
        let root = same("MFS roots", (servers.own.files_root()?, servers.kubo.files_root()?))?;
        self.read_back(servers, spread(&format!("{root}/writes"), &source, count, name_of))
    }

    /// `pins` and `root` are what Kubo had in `repository` when it stopped.
    fn import(&mut self, repository: &Path, pins: &[String], root: &str) -> Result<()> {
        let (node, api) = self.start_node("imported")?;
        let copy = self.directory.join("copy");
        let (case, amount) = (Case::Import, size_bytes(repository)? as f64 / MB);
        let metric = Metric { case, name: "import", amount, unit: "MB/s", goal: Some(0.5) };
        let import = || node.run(&["import", "kubo", text(repository)?]).map(drop);
        let copy_and_sync = || -> Result<()> {
            stdout_of(Command::new("cp").arg("-r").arg(repository).arg(&copy))?;
            rustix::fs::sync();
            Ok(())
        };
        self.in_turn(metric, || measure(Some(api.pid), import), || measure(None, copy_and_sync))?;

        stdout_of(Command::new("diff").arg("-rq").arg(repository).arg(&copy))?;
        same("pins", (api.pins()?.join(" "), pins.join(" ")))?;
        same("MFS roots", (api.files_root()?, root.to_owned()))?;
        api.read_back(&self.stored)
    }

    fn on_both<T>(
        &mut self,
        servers: &Servers,
        metric: Metric,
        work: impl Fn(&Api) -> Result<T>,
    ) -> Result<(T, T)> {
        let side = |api: &Api| measure(Some(api.pid), || work(api));
        self.in_turn(metric, || side(&servers.own), || side(&servers.kubo))
    }

    /// Records the cost of both sides, and returns our result and the baseline's. The order alternates between rounds.
    fn in_turn<T>(
        &mut self,
        metric: Metric,
        own: impl FnOnce() -> Result<(Cost, T)>,
        baseline: impl FnOnce() -> Result<(Cost, T)>,
    ) -> Result<(T, T)> {
        let (name, number) = (metric.name, self.number);
        let other = if metric.case == Case::Import { "cp" } else { "Kubo" };
        let own = || own().with_context(|| format!("{name} with ipfs-kit"));
        let baseline = || baseline().with_context(|| format!("{name} with {other}"));
        let ((own, own_result), (baseline, baseline_result)) = if number.is_multiple_of(2) {
            let first = baseline()?;
            (own()?, first)
        } else {
            (own()?, baseline()?)
        };
        eprintln!("round {number}, {name}: ipfs-kit {own}; {other} {baseline}");
        self.comparisons.push(Comparison { metric, own, baseline });
        Ok((own_result, baseline_result))
    }

    fn read_back(&mut self, servers: &Servers, files: Vec<Stored>) -> Result<()> {
        servers.own.read_back(&files).context("reading back from ipfs-kit")?;
        servers.kubo.read_back(&files).context("reading back from Kubo")?;
        self.stored.extend(files);
        Ok(())
    }

    /// The path of a case's data, and a seed that no other case or round has.
    fn sample(&self, name: &str, case: Case) -> (PathBuf, u64) {
        (self.directory.join(name), (self.number << 8) + case as u64)
    }

    fn start_node(&self, name: &str) -> Result<(Node, Api)> {
        let node = self.program.node(&self.directory.join(name), &[])?;
        let api = self.api(node.listener_address(ADDRESS_FILE)?, node.pid());
        Ok((node, api))
    }

    fn api(&self, address: String, pid: u32) -> Api {
        Api { client: self.kubo.client(&self.directory.join("client")), address, pid }
    }
}

/// The value that both sides must have.
fn same(what: &str, (own, kubo): (String, String)) -> Result<String> {
    ensure!(
        !own.is_empty() && own == kubo,
        "the {what} differ: ipfs-kit has {own:?}, Kubo {kubo:?}"
    );
    Ok(own)
}

/// An evenly spread selection of the `count` files that are below both `root` and `source`.
fn spread(root: &str, source: &Path, count: u64, name_of: impl Fn(u64) -> String) -> Vec<Stored> {
    let names = (0..count).step_by(count.div_ceil(READ_BACK_FILES) as usize).map(name_of);
    names
        .map(|name| Stored { path: format!("/ipfs/{root}/{name}"), source: source.join(name) })
        .collect()
}

/// The total length of the files below a directory.
fn size_bytes(directory: &Path) -> Result<u64> {
    let mut total = 0;
    for entry in std::fs::read_dir(directory)? {
        let entry = entry?;
        let metadata = entry.metadata()?;
        total += if metadata.is_dir() { size_bytes(&entry.path())? } else { metadata.len() };
    }
    Ok(total)
}
