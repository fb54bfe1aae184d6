//! Runs every block of commands in the documents as a reader would, and compares the output with the one that is shown.
//!
//! The word after the language says where a block runs. Without one it is the first machine; "```sh gpu-2" is the second
//! machine of a cluster, and those blocks come last. `kubernetes` stands for a cluster, where `e2e.rs` runs them.
//! `developers` marks commands that build or test the project, and so cannot run in a test. `make empty-root` runs the block
//! that is marked `release`, and `make pytorch` those marked `pytorch`. `provider` needs Slurm or a cloud account, and no test runs it. The programs in
//! `tests/scripts/network` run those marked `head`, `laptop`, `fleet`, `node` and `gateway`.
//!
//! Needs root, for namespaces.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use ringrift_harness::agents::Binaries;
use ringrift_product::documents::{Block, blocks};

/// In the order in which somebody reads them. The first one installs the programs, and later ones use the runs of earlier ones.
const DOCUMENTS: &[&str] = &[
    "README.md",
    "docs/tutorials/install.md",
    "docs/tutorials/rented.md",
    "docs/tutorials/whole-story.md",
    "docs/tutorials/kubernetes.md",
    "docs/tutorials/sweep.md",
    "docs/tutorials/gauntlet.md",
    "docs/tutorials/training-any-language.md",
    "clients/python/README.md",
    "docs/guides/jobs.md",
    "docs/guides/upload.md",
    "docs/guides/provenance.md",
    "docs/guides/resources.md",
    "docs/guides/python.md",
    "docs/guides/gauntlets.md",
    "docs/guides/engines.md",
    "docs/guides/builds.md",
    "docs/guides/custom-games.md",
    "docs/guides/training.md",
    "docs/guides/training-python.md",
    "docs/guides/pytorch.md",
    "docs/guides/full-gpus.md",
    "docs/guides/tuning.md",
    "docs/guides/ratings.md",
    "docs/guides/data.md",
    "docs/guides/checkpoints.md",
    "docs/guides/kubernetes.md",
    "docs/guides/login.md",
    "docs/guides/web-ui.md",
    "docs/guides/other-tools.md",
    "docs/reference/queue-api.md",
    "docs/reference/events.md",
    "docs/reference/compatibility.md",
    "docs/operations/deploy.md",
    "docs/operations/membership.md",
    "docs/operations/autoscale.md",
    "docs/operations/backup.md",
    "docs/operations/tenants.md",
    "docs/operations/security.md",
    "docs/operations/notifications.md",
    "docs/guides/usage.md",
    "docs/operations/networks.md",
    "docs/operations/kubernetes.md",
    "CONTRIBUTING.md",
];
/// Texts that no command of a document may print.
const MISTAKES: &[&str] = &[
    "Usage:",
    "unexpected argument",
    "command not found",
    "No such file",
    "Traceback",
    "no agent replies",
    ", 400)",
    ", 404)",
    ", 409)",
    "make: ***",
    "curl: (",
];
/// Packages that the commands install. They are loaded beforehand, since the machines of the test reach no network.
const PYTHON_PACKAGES: &[&str] = &["hatchling", "pandas", "tqdm", "cloudpickle"];
/// All blocks together take three minutes, and several times that on a busy machine.
const LIMIT_SECONDS: &str = "1200";

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().unwrap()
}

/// Markdown files below a folder that have commands.
fn with_commands(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        if path.is_dir() && !name.starts_with('.') && name != "target" {
            with_commands(&path, found);
        } else if name.ends_with(".md") {
            let text = fs::read_to_string(&path).unwrap();
            found.extend((text.contains("```sh") || text.contains("```python")).then_some(path));
        }
    }
}

#[test]
fn no_document_with_commands_is_left_out() {
    let mut found = Vec::new();
    with_commands(&root(), &mut found);
    let mut expected: Vec<PathBuf> =
        DOCUMENTS.iter().map(|document| root().join(document)).collect();
    found.sort();
    expected.sort();
    assert_eq!(found, expected);
}

/// Otherwise a page could show anything above a pattern that still holds.
#[test]
fn the_shown_output_matches_its_hidden_patterns() {
    for block in DOCUMENTS.iter().flat_map(|document| blocks(&root(), document).unwrap()) {
        let shown = block.shown.join("\n");
        assert_eq!(block.missing(&shown), None, "{}:{}", block.document, block.line);
    }
}

/// The commands of a document that run at `place`.
fn commands(document: &str, place: &str) -> String {
    let all = blocks(&root(), document).unwrap().into_iter();
    all.filter(|block| block.place == place).map(|block| block.commands).collect()
}

#[test]
fn the_tutorial_has_the_kubernetes_commands_of_the_readme() {
    let tutorial = commands("docs/tutorials/kubernetes.md", "kubernetes");
    let readme = commands("README.md", "kubernetes");
    assert!(readme.contains("helm install"), "{readme}");
    for command in readme.lines() {
        assert!(tutorial.lines().any(|line| line == command), "{command}");
    }
}

/// The guide's commands run here, and `e2e.rs` applies the whole folder.
#[test]
fn the_guide_submits_every_example() {
    let guide = commands("docs/guides/jobs.md", "");
    let entries = fs::read_dir(root().join("examples")).unwrap().map(Result::unwrap);
    for entry in entries.filter(|entry| entry.path().is_file()) {
        let command = format!("ringrift submit --wait -f examples/{}", entry.file_name().display());
        assert!(guide.contains(&command), "{command}");
    }
}

/// `make test-full` runs these files.
#[test]
fn the_readme_and_the_training_tutorial_show_their_examples() {
    let read = |path| fs::read_to_string(root().join(path)).unwrap();
    assert!(read("README.md").contains(&read("examples/connect4/loop.py")));
    assert!(read("docs/tutorials/training.md").contains(&read("examples/openspiel/loop.py")));
}

#[test]
fn the_pytorch_guide_quotes_its_examples() {
    let read = |path: &Path| fs::read_to_string(root().join(path)).unwrap();
    let directories = ["examples/pytorch", "examples/ppo"].map(|name| root().join(name));
    let files = directories.iter().flat_map(|directory| fs::read_dir(directory).unwrap());
    let paths = files.map(|file| file.unwrap().path()).filter(|path| path.is_file());
    let examples = String::from_iter(paths.map(|path| read(&path)));
    let guide = read(Path::new("docs/guides/pytorch.md"));
    let quotes = guide.split("```py\n").skip(1).map(|rest| rest.split_once("```").unwrap().0);
    assert!(quotes.clone().count() > 0);
    for quote in quotes {
        assert!(examples.contains(quote), "{quote}");
    }
}

/// The blocks for one machine, then those for several, in the order of the documents.
fn in_order() -> Vec<Block> {
    let all = DOCUMENTS.iter().flat_map(|document| blocks(&root(), document).unwrap());
    let mut first = Vec::new();
    let mut last = Vec::new();
    for block in all {
        match block.place.as_str() {
            "" => first.push(block),
            "kubernetes" | "developers" | "release" | "provider" | "pytorch" => {}
            "head" | "laptop" | "fleet" | "node" | "gateway" => {}
            "gpu-1" => last.push(block),
            // A third machine joins like the second one.
            "gpu-2" => {
                let place = "gpu-3".to_owned();
                let commands = block.commands.replace("10.0.0.2", "10.0.0.3");
                let document = block.document.clone();
                let language = block.language.clone();
                let third = Block { place, commands, document, language, ..Block::default() };
                last.extend([block, third]);
            }
            place => panic!("{}:{}: where is {place}?", block.document, block.line),
        }
    }
    first.append(&mut last);
    first
}

/// The step that runs a block. All Python of a document runs as one program, in the place of its last block.
fn step_of(steps: &[Block], at: usize) -> usize {
    if steps[at].language != "python" {
        return at;
    }
    steps.iter().rposition(|block| is_python(block, &steps[at].document)).unwrap()
}

/// One program out of all Python of a document: later blocks use what earlier ones made.
fn program(steps: &[Block], at: usize) -> String {
    let document = &steps[at].document;
    let all = steps.iter().filter(|block| is_python(block, document));
    let text: String = all.map(|block| block.commands.as_str()).collect();
    if step_of(steps, at) == at {
        format!("python3 - <<'END_OF_PROGRAM'\n{text}END_OF_PROGRAM\n")
    } else {
        String::new()
    }
}

fn is_python(block: &Block, document: &str) -> bool {
    block.language == "python" && block.document == document
}

#[test]
fn the_commands_of_the_documents_do_what_is_shown() {
    let dir = tempfile::tempdir().unwrap();
    let steps = dir.path().join("steps");
    let packages = dir.path().join("packages");
    fs::create_dir(&steps).unwrap();
    let blocks = in_order();
    for (number, block) in blocks.iter().enumerate() {
        let document = block.document.replace(['/', '.'], "-");
        let machine = if block.place.is_empty() { "gpu-1" } else { &block.place };
        let text = if block.language == "python" {
            program(&blocks, number)
        } else {
            block.commands.clone()
        };
        fs::write(steps.join(format!("{number:03}.{document}.{machine}")), text).unwrap();
    }
    let pip = Command::new("python3")
        .args(["-m", "pip", "download", "--quiet", "--dest"])
        .arg(&packages)
        .args(PYTHON_PACKAGES)
        .output()
        .unwrap();
    assert!(pip.status.success(), "{}", String::from_utf8_lossy(&pip.stderr));
    let python =
        Command::new("python3").args(["-c", "import sys; print(sys.executable)"]).output().unwrap();
    let python = PathBuf::from(String::from_utf8(python.stdout).unwrap().trim());
    let reader = Command::new("timeout")
        .args(["--signal=KILL", LIMIT_SECONDS])
        .args(["unshare", "--net", "--uts", "--mount", "--pid", "--mount-proc", "--fork"])
        .arg("--kill-child")
        .arg(root().join("tests/scripts/documents/read"))
        .arg(dir.path())
        .arg(Binaries::locate(None).unwrap().cli().parent().unwrap())
        .arg(python.parent().unwrap())
        .env("PIP_NO_INDEX", "1")
        // It takes half of the time.
        .env("PIP_NO_COMPILE", "1")
        .env("PIP_FIND_LINKS", &packages)
        // `ringrift ui` would open a browser.
        .env_remove("DISPLAY")
        .env_remove("WAYLAND_DISPLAY")
        .env_remove("CARGO_TARGET_DIR")
        .output()
        .unwrap();
    println!("{}", String::from_utf8_lossy(&reader.stdout));
    for (number, block) in blocks.iter().enumerate() {
        let Block { document, line, commands, .. } = block;
        let step = step_of(&blocks, number);
        let Ok(output) = fs::read(steps.join(format!("{step:03}.out"))) else {
            panic!(
                "{document}:{line} did not run: {}\n{commands}",
                String::from_utf8_lossy(&reader.stderr)
            );
        };
        let output = String::from_utf8_lossy(&output);
        println!("{document}:{line}\n{commands}\n{output}");
        assert_eq!(block.missing(&output), None, "{document}:{line}");
        let mistake = MISTAKES.iter().find(|mistake| output.contains(**mistake));
        assert_eq!(mistake, None, "{document}:{line}");
    }
    assert!(reader.status.success(), "{reader:?}");
}
