//! Small, distinct CSV files, and the results that every system must produce for them.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use ipfs_kit_content::hash::sha2_256;
use serde_json::{Value, json};
use tempfile::TempDir;

pub const SHELL: &str = "/bin/sh";
/// Copies the first row of the file that matches `$1` to `output/`. It uses only built-ins, so it is one process.
pub const FIRST_ROW: &str = r#"for file in $1; do
  { read -r header && read -r row; } <"$file" && echo "$row" >"output/${file##*/}"
done"#;

const FILES_PER_DIRECTORY: u64 = 1_000;

/// A temporary directory of input files.
pub struct Inputs {
    directory: TempDir,
    pub files: Vec<InputFile>,
}

pub struct InputFile {
    /// Unique among all files.
    pub name: String,
    /// Relative to the root of the inputs.
    pub path: PathBuf,
    text: String,
}

impl Inputs {
    /// Sets with different labels share no content, so that one cannot reuse the results of another.
    pub fn generate(label: &str, count: u64) -> Result<Self> {
        let directory = tempfile::Builder::new().prefix("fan-out-").tempdir()?;
        let mut files = Vec::new();
        for number in 0..count {
            let parent = PathBuf::from(format!("{:03}", number / FILES_PER_DIRECTORY));
            std::fs::create_dir_all(directory.path().join(&parent))?;
            let name = format!("{number:06}.csv");
            let rows: Vec<String> = (0..10 + number % 20)
                .map(|row| format!("{row},{label} {number},{}\n", row * number))
                .collect();
            let (path, text) = (parent.join(&name), format!("id,name,value\n{}", rows.concat()));
            std::fs::write(directory.path().join(&path), &text)?;
            files.push(InputFile { name, path, text });
        }
        Ok(Self { directory, files })
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Appends a row to every hundredth file, and returns the number of changed files.
    pub fn change_one_percent(&mut self) -> Result<usize> {
        for file in self.files.iter_mut().step_by(100) {
            file.text.push_str("99,appended,0\n");
            std::fs::write(self.directory.path().join(&file.path), &file.text)?;
        }
        Ok(self.files.len().div_ceil(100))
    }

    /// Checks the JSON object that `analyze` or a peer wrote for each file.
    pub fn verify_analyses(&self, locate: impl Fn(&InputFile) -> PathBuf) -> Result<()> {
        for file in &self.files {
            let found: Value = serde_json::from_str(&read(&locate(file))?)?;
            let digest = sha2_256(file.text.as_bytes()).map(|byte| format!("{byte:02x}")).concat();
            let lines = file.text.lines().count();
            for (field, expected) in [
                ("path", json!(file.path)),
                ("size", json!(file.text.len())),
                ("sha256", json!(digest)),
                ("rows", json!(lines - 1)),
                ("lines", json!(lines)),
                ("words", json!(file.text.split_whitespace().count())),
            ] {
                ensure!(found[field] == expected, "{field} should be {expected} in {found}");
            }
        }
        Ok(())
    }

    /// Checks what [`FIRST_ROW`] wrote for each file.
    pub fn verify_first_rows(&self, locate: impl Fn(&InputFile) -> PathBuf) -> Result<()> {
        for file in &self.files {
            let found = read(&locate(file))?;
            let expected = file.text.lines().nth(1);
            ensure!(Some(found.trim_end()) == expected, "wrong row for {}: {found}", file.name);
        }
        Ok(())
    }
}

fn read(result: &Path) -> Result<String> {
    std::fs::read_to_string(result).with_context(|| format!("can't read {}", result.display()))
}
