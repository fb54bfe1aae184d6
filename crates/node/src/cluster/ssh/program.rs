//! The programs that a machine gets over SSH.

use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::process::{Output, Stdio};
use std::sync::Arc;
use std::time::Duration;

use ring::digest::{Context, SHA256};
use tokio::process::Command;

/// The file name of the agent. It is copied last, so a machine that has it has all programs.
const OWN: &str = "ringrift-agent";
/// Read at once.
const CHUNK_BYTES: usize = 64 * 1024;
/// Copying 30 MB takes minutes over a slow line.
const TIMEOUT: Duration = Duration::from_secs(600);
/// The exit code by which `ssh` says that it has failed itself.
const SSH_FAILED: i32 = 255;

/// This agent's program and the game runner.
#[derive(Debug, Clone)]
pub(super) struct Programs {
    files: Arc<[(&'static str, PathBuf)]>,
    /// Changes with their content.
    digest: String,
}

impl Programs {
    pub(super) async fn find(match_program: Option<PathBuf>) -> io::Result<Self> {
        let runner = match_program.map(|path| ("ringrift-match", path));
        let own = (OWN, PathBuf::from("/proc/self/exe"));
        let files: Arc<[_]> = runner.into_iter().chain([own]).collect();
        let read = Arc::clone(&files);
        let digest = tokio::task::spawn_blocking(move || digest(&read)).await;
        Ok(Self { files, digest: digest.map_err(io::Error::other)?? })
    }

    /// Copies the programs to a machine that lacks them. Returns their folder there, as seen from the user's home.
    /// `ssh` makes a command that runs there.
    pub(super) async fn install(
        &self,
        ssh: impl Fn(&[String], &str) -> Command,
    ) -> Result<String, String> {
        let folder = format!(".cache/ringrift/{}", self.digest);
        let look = format!("uname -sm && test -x {folder}/{OWN}");
        let look = run(ssh(&[], &look), Stdio::null()).await?;
        if look.status.code() == Some(SSH_FAILED) || look.stdout.is_empty() {
            return Err(last_line(&look));
        }
        // A home directory that machines share may already hold programs that cannot run there.
        check_platform(&String::from_utf8_lossy(&look.stdout))?;
        if look.status.success() {
            return Ok(folder);
        }
        for (name, path) in &*self.files {
            let about = |error: io::Error| format!("{}: {error}", path.display());
            let file = File::open(path).map_err(about)?;
            let length = file.metadata().map_err(about)?.len();
            // An interrupted copy is shorter, and two agents may copy at once. Versions of last month go.
            let copy = format!(
                "sh -c 'mkdir -p {folder} && f={folder}/{name}.$$ && cat > $f && test $(wc -c < $f) -eq {length} && \
                 chmod 755 $f && mv $f {folder}/{name} && find .cache/ringrift -mindepth 1 -maxdepth 1 -mtime +30 ! -name \
                 {digest} -exec rm -r {{}} + || {{ rm -f $f; exit 1; }}'",
                digest = self.digest
            );
            let copied = run(ssh(&["-C".to_owned()], &copy), Stdio::from(file)).await?;
            if !copied.status.success() {
                return Err(format!("cannot copy {name} there: {}", last_line(&copied)));
            }
        }
        Ok(folder)
    }
}

/// Refuses a machine on which this program cannot run. The last line of `output` is that of `uname -sm`; login scripts may
/// print others.
fn check_platform(output: &str) -> Result<(), String> {
    let here = format!("Linux {}", rustix::system::uname().machine().to_string_lossy());
    let there = output.trim_end().lines().next_back().unwrap_or_default();
    if there.ends_with(&here) {
        return Ok(());
    }
    Err(format!(
        "the machine runs {there}, and --ssh can only copy this agent's programs for {here}; install a Linux build for \
         its architecture there and start it with --join"
    ))
}

async fn run(mut ssh: Command, stdin: Stdio) -> Result<Output, String> {
    match tokio::time::timeout(TIMEOUT, ssh.stdin(stdin).output()).await {
        Ok(output) => output.map_err(|error| format!("cannot start ssh: {error}")),
        Err(_elapsed) => Err(format!("no reply within {TIMEOUT:?}")),
    }
}

fn last_line(output: &Output) -> String {
    let text = String::from_utf8_lossy(&output.stderr);
    let last = text.lines().rfind(|line| !line.trim().is_empty());
    last.map_or_else(|| output.status.to_string(), str::to_owned)
}

fn digest(files: &[(&str, PathBuf)]) -> io::Result<String> {
    let mut context = Context::new(&SHA256);
    let mut chunk = vec![0; CHUNK_BYTES];
    for (_, path) in files {
        let mut file = File::open(path)?;
        loop {
            match io::Read::read(&mut file, &mut chunk)? {
                0 => break,
                length => context.update(&chunk[..length]),
            }
        }
    }
    let digest = context.finish();
    Ok(digest.as_ref().iter().take(8).map(|byte| format!("{byte:02x}")).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_machine_of_the_same_platform_gets_the_programs() {
        let home = tempfile::tempdir().unwrap();
        let program = home.path().join("program");
        std::fs::write(&program, "code").unwrap();
        let programs = Programs { files: [(OWN, program)].into(), digest: "d".to_owned() };
        let install = async |login: &str| {
            let shell = |_: &[String], remote: &str| {
                let mut shell = Command::new("sh");
                shell.current_dir(home.path()).arg("-c").arg(format!("{login}; {remote}"));
                shell
            };
            programs.install(shell).await
        };
        let foreign = "uname() { echo Linux s390x; }";
        let error = install(foreign).await.unwrap_err();
        assert!(error.contains("runs Linux s390x") && error.contains("--join"), "{error}");
        assert!(!home.path().join(".cache").exists());
        let directory = install("echo Welcome").await.unwrap();
        assert_eq!(std::fs::read(home.path().join(directory).join(OWN)).unwrap(), b"code");
        assert_eq!(install(foreign).await, Err(error), "with a shared home directory");
    }
}
