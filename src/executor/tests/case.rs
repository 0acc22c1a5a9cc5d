//! One job in a temporary folder.

use std::fs;
use std::path::PathBuf;

use ipfs_kit_executor::{INPUTS, Job, OUTPUT, Pool, Program};
use ipfs_kit_model::task::job::{Confinement, FailureClass, JobFailure, JobLimits};
use tempfile::TempDir;

pub const CHILD: &str = env!("CARGO_BIN_EXE_ipfs-kit-test-child");
pub const MIB: u64 = 1 << 20;

pub fn pool(spares: usize) -> Pool {
    Pool::new(CHILD.into(), Vec::new(), spares)
}

pub fn is_alive(pid: &str) -> bool {
    let pid: u32 = pid.trim().parse().unwrap();
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"));
    stat.is_ok_and(|stat| !stat.contains(") Z ") && !stat.contains(") X "))
}

pub struct Case {
    pub node: TempDir,
    pub job: Job,
    pub log: String,
}

impl Case {
    pub fn new(program: Program, args: &[&str]) -> Self {
        let node = tempfile::tempdir().unwrap();
        let folder = node.path().canonicalize().unwrap().join("job");
        fs::create_dir_all(folder.join(INPUTS)).unwrap();
        let args = args.iter().map(ToString::to_string).collect();
        let limits = JobLimits { wall_ms: 60_000, ..JobLimits::default() };
        Self { node, job: Job { program, args, folder, limits, gpus: None }, log: String::new() }
    }

    pub fn transform(words: &str) -> Self {
        Self::new(Program::Transform, &words.split_whitespace().collect::<Vec<_>>())
    }

    /// The script finds the tests' child in `$0`.
    pub fn shell(script: &str) -> Self {
        let program = Program::Exec { path: "/bin/sh".into(), readable: vec![CHILD.into()] };
        Self::new(program, &["-c", script, CHILD])
    }

    pub fn input(self, name: &str, content: impl AsRef<[u8]>) -> Self {
        let path = self.job.folder.join(INPUTS).join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
        self
    }

    pub fn link(self, name: &str, target: &str) -> Self {
        std::os::unix::fs::symlink(target, self.job.folder.join(INPUTS).join(name)).unwrap();
        self
    }

    pub fn limit(mut self, change: impl FnOnce(&mut JobLimits)) -> Self {
        change(&mut self.job.limits);
        self
    }

    pub fn run(&mut self, pool: &Pool) -> Result<Confinement, JobFailure> {
        pool.run(&self.job, &|| false, &mut |log| self.log += &String::from_utf8_lossy(log))
    }

    #[track_caller]
    pub fn succeeds(mut self) -> Self {
        assert_eq!(self.run(&pool(0)).err(), None, "{}", self.log);
        self
    }

    /// Also shows that the pool goes on.
    #[track_caller]
    pub fn fails(mut self, class: FailureClass, words: &str) -> Self {
        let pool = pool(1);
        let failure = self.run(&pool).unwrap_err();
        assert!(failure.class == class && failure.reason.contains(words), "{failure}");
        assert!(!failure.reason.contains('\n') && failure.reason.len() < 500, "{failure}");
        Self::shell("true").run(&pool).unwrap();
        self
    }

    pub fn output(&self, name: &str) -> PathBuf {
        self.job.folder.join(OUTPUT).join(name)
    }

    pub fn bytes(&self, name: &str) -> Vec<u8> {
        fs::read(self.output(name)).unwrap()
    }

    pub fn text(&self, name: &str) -> String {
        String::from_utf8(self.bytes(name)).unwrap()
    }
}
