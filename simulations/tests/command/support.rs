//! Runs the binary in a directory of its own.

use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

pub struct Sim(TempDir);

pub struct Ran {
    pub status: i32,
    pub out: String,
    pub errors: String,
}

impl Sim {
    /// With this text in `scenario.yaml`.
    pub fn with(scenario: &str) -> Self {
        let sim = Self(TempDir::new().unwrap());
        std::fs::write(sim.0.path().join("scenario.yaml"), scenario).unwrap();
        sim
    }

    /// Runs it with these words, and expects an exit status.
    pub fn run(&self, words: &str, status: i32) -> Ran {
        let mut command = Command::new(env!("CARGO_BIN_EXE_ipfs-kit-sim"));
        let output = command.args(words.split(' ')).current_dir(self.0.path()).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        let (out, errors) = (text(output.stdout), text(output.stderr));
        let ran = Ran { status: output.status.code().unwrap(), out, errors };
        assert_eq!(ran.status, status, "{words}\n{}\n{}", ran.out, ran.errors);
        ran
    }

    pub fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.0.path().join(file)).unwrap()
    }
}

impl Ran {
    pub fn json(&self) -> Value {
        serde_json::from_str(&self.out).unwrap()
    }

    /// The verdicts of this name.
    pub fn verdicts(&self, name: &str) -> Vec<Value> {
        let all = self.json()["expectations"].as_array().unwrap().clone();
        all.into_iter().filter(|verdict| verdict["name"] == name).collect()
    }
}
